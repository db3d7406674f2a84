// Package faults runs clusters of the real programs under faults. Masters are killed and stopped under load. Disks fill
// up, fail or hang, and networks are cut. Addresses change, and builds are upgraded one by one.
//
// Its files have the build tag faults. `make faults` builds the programs and runs a short mix, and `make faults FOR=2h`
// a long one. `make faults RUN=TestBench` measures, and RUN=regexp chooses any other tests. The disk tests need root,
// strace and tmpfs, and TestNetPartitions needs root, ip and nft.
//
// A cluster is three masters on loopback addresses of their own, two scripted backends, and clients that submit, read
// and release. After each run internal/test/oracle judges it, and compares the state files of all nodes.
//
// A run prints its seed, and SEED=n repeats its random choices. The kernel schedules the processes differently each
// time, so a fault may need several runs of its seed.
//
// LANCEMASTER_BIN is the directory of the programs; nextlevel in it has the build of the next feature level.
// LANCEMASTER_FAULTS_SEED is the seed, and LANCEMASTER_FAULTS_TIME is how long each random mix runs.
// LANCEMASTER_FAULTS_RUNS is how often the benchmark kills a leader.
package faults
