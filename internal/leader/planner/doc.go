// Package planner decides what a table needs. [For] is a pure function from a rule, a manifest, the table's durable status
// and the time to tasks, each with its reason. The leader's loop, plan, scan and table show all call it, so they agree.
//
// It compares the table's indexes with the rule (indexes.go), and brings the status up to date with the manifest (observe.go).
// Then each kind of work adds its tasks, with the time at which they are due. What must be true for all of them comes last:
// the rule's hours and prohibitions, backoff, and the refusals that admission would give (schedule.go, safety.go). That
// leaves each task in one [State].
package planner
