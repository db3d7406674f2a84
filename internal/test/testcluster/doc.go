// Package testcluster runs real masters and scripted backends inside one process. A test can cut and slow the network
// in each direction, and set each master's clock.
//
// It is made for testing/synctest. Time in a bubble is virtual, so an hour of leases, elections and retries takes a
// second. That works only if all waiting is on channels and timers. Files are real, and in memory if the system has a
// place for them. A write takes no virtual time, since the clock stands still during a system call.
//
// A crash copies the directory of a master, takes the master off the network, and starts another one on the copy.
// Nothing is being written then, because writes take no time. But messages do. So a crash can fall between any two
// steps of replication, and between a step and its answer.
//
// The seed alone decides the schedule of faults and load. It does not decide how goroutines interleave, nor Raft's
// random timeouts. So a second run with the same seed is similar, but not the same in every step.
//
// In every other run a deposed master still believes that it leads, since no promise may depend on a timeout. The tests
// in aimed_test.go each create the one moment in which a single guard keeps a promise. The tests of
// internal/leader/dispatch and internal/cluster/raftnode cover the guards that no cluster test reaches.
//
// `make faults-seeded` plays as many seeds as fit in two minutes. LANCEMASTER_FAULTS_SEED sets the first seed,
// LANCEMASTER_FAULTS_RUNS their number, and LANCEMASTER_FAULTS_TIME the time. To repeat the seed of a failure:
//
//	go test ./internal/test/testcluster -run TestSeeded -seed 1043 [-logs]
package testcluster
