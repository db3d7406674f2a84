// Package upkeep maintains tables as their rules say. It is a service of the leader, and this package only puts its parts
// together. Each part uses only those above it:
//
//	background, queue   goroutines that end with the term; a priority queue
//	pace                how often tables are polled, and the budget of requests
//	policy              the rules, catalogs, settings and holds in force
//	workers             the slots of the workers
//	visit               reads one table, asks package planner, and journals the transitions of its status
//	scheduler           which due tasks become jobs next
//	idle                the tables that are not in memory, in the journal's inventory
//	discovery           lists the folders of the rules
//	tracker             the reconciler, with the busy tables in memory
//	unwatched           the statuses of tables that nobody polls
//	overview            totals, lists and troubles
//	preview             what changed rules would do
//
// Each task becomes a job, submitted like those of people. So the locks and proofs are the same, and there is only one way
// to change a table.
//
// The journal has the rules, each table's [job.TableRecord], and the inventory. A new leader goes on from those. Only the
// catch-ups are lost with a leader, and their callers repeat them.
package upkeep
