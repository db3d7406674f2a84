#!/usr/bin/env bash
# Runs the benchmarks of docs/performance.md one after another, and prints their figures: make bench. The argument is a
# regular expression that chooses some by name.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
only=${1:-} log=$LANCEMASTER_BIN/bench.log failed=0
: >"$log"

# measure NAME PACKAGE runs BenchmarkNAME, or TestBenchNAME if it needs a testing.T.
measure() {
  [[ $1 =~ $only ]] || return 0
  if ! "${GO:-go}" test -tags bench,faults,real -count=1 -v -timeout 2h -run "^TestBench$1\$" -bench "^Benchmark$1\$" -benchtime 1x "./internal/$2" 2>&1 |
    tee -a "$log" | awk -F '\t' '/figure:\t/ { sub(/.*figure:\t/, ""); printf "%s\n  measured  %s\n  baseline  %s\n  goal      %s\n", $1, $2, $3, $4; fflush() }'; then
    echo "$1 failed; see $log" >&2
    failed=1
  fi
}

measure StaleTables test/real
measure CPUOfManyTables test/real
measure CPUOnABusyMachine test/real
measure CPUWithAnOlderReader test/real
measure CPUOfOneTinyTable test/real
measure CPUOfLargeTables test/real
measure CPUOfStaleTables test/real
measure Syncing test/real
measure Verify test/real
measure StaleTablesOnS3 test/real
measure RequestsToS3 test/real
measure IdleTables test/real
measure JobsPerSecond test/testcluster
measure Event leader/upkeep
measure Day leader/upkeep
measure Admissions test/bench
measure EndedJobs test/bench
measure FleetOfTenThousand test/bench
measure FleetOfAHundredThousand test/bench
measure FleetOfAMillion test/bench
measure Stop test/faults
measure DiskFailure test/faults
measure MaintenanceLag test/real
exit $failed
