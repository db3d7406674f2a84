// Package planner decides what a table needs. [For] is a pure function from a rule, a manifest, the table's durable status
// and the time to tasks, each with its reason. The leader's loop, plan, scan and table show all call it, so they agree.
//
// It first brings the status up to date with the manifest (observe.go). Then each kind of work adds its tasks, with the time
// at which they are due. What must hold for all of them comes last: the rule's hours and prohibitions, backoff, and the
// refusals that admission would give (plan.go, safety.go).
package planner
