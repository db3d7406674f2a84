// Package bench measures storage beside a baseline from the same run: durable admissions beside etcd, and the size and
// restore time of a long history. The benchmarks need the build tag bench, and print one line for each figure.
//
// LANCEMASTER_BIN names the folder with the lancemaster program, and etcd must be in PATH. LANCEMASTER_BENCH_SCALE
// shrinks the work, as in 0.1.
package bench
