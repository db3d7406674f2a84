// Package upkeep keeps tables as their rules say: it builds missing indexes, folds new rows into them, compacts, and
// removes old versions. It is a service of the leader.
//
// # How it works
//
// The service looks at each table under a rule: often if the table was written lately, rarely if not. A look mostly asks
// whether the next version is there, which is one small request. Only then it reads the manifest. From that follow the
// table's chores, with the time at which each is due (chores.go). They are pure decisions.
//
// Each chore becomes a job, submitted like those of people. So the locks, limits and proofs are the same, and there is
// only one way to change a table. The service submits no more than the workers can run, and leaves room for people.
//
// # What is remembered
//
// The journal has the rules, what upkeep did for each table, and the facts that keep it from doing harm (safety.go). All
// else is in memory, and a new leader finds it out by polling.
package upkeep
