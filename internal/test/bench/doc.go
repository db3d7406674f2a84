// Package bench measures masters beside a baseline from the same run: durable admissions beside etcd, the size and restore
// time of a long history, and a leader of 100,000 tables. make bench runs them, and docs/contributing/benchmarks.md has the method.
//
// They need the build tag bench. LANCEMASTER_BIN names the folder with the lancemaster program, and etcd must be in PATH.
// LANCEMASTER_BENCH_SCALE shrinks the work, as in 0.1.
package bench
