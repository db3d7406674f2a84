#!/usr/bin/env bash
# The replicated journal and the Thrift boundary: what `make demo-cluster` shows.
#
# It starts three masters and the stub on loopback, with all data in a temporary folder. The stub refuses a job, the leader
# is killed, and the next one still has that job. No table is read.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# shellcheck source=deploy/demo/lib.sh
source deploy/demo/lib.sh
declare -A http=()

# await_leader answers in $REPLY with the master that leads and serves.
await_leader() {
  local deadline=$((SECONDS + start_limit))
  while ((SECONDS < deadline)); do
    for REPLY in "${!http[@]}"; do
      if curl --silent --fail --max-time 2 --output /dev/null "http://${http[$REPLY]}/readyz"; then return; fi
    done
    sleep 0.2
  done
  fail "no master leads after $start_limit s"
}

say "Starting three masters, and the stub in place of a worker"
# The members must know each other's Raft ports before they start.
read -ra ports < <(python3 deploy/demo/ports.py 3)
for i in 1 2 3; do
  start "m$i" "$master" serve --node-id "m$i" --data-dir "$work/m$i" --http-listen 127.0.0.1:0 --report-listen 127.0.0.1:0 \
    --raft-listen "127.0.0.1:${ports[i - 1]}" --cluster-members "m1=127.0.0.1:${ports[0]},m2=127.0.0.1:${ports[1]},m3=127.0.0.1:${ports[2]}"
done
for name in m1 m2 m3; do
  printed "$name" 's/.*msg=started .*http=\([^ ]*\).*/\1/p'
  http[$name]=$REPLY
done
export LANCEMASTER_ADDR=${http[m1]},${http[m2]},${http[m3]}
await_leader
start stub bin/lanceworker-stub --listen 127.0.0.1:0 --heartbeat-listen 127.0.0.1:0
printed stub 's/^lanceworker-stub .*; backend \([^ ]*\) heartbeat \([^ ]*\)$/\1 \2/p'
at=${REPLY% *}
run backend add 127.0.0.1 --be-port "${at##*:}" --heartbeat-port "${REPLY##*:}"
run settings set admission.enabled=true
run catalog create demo --option endpoint=https://localhost:9000
run cluster status

say "The leader calls submit_lance_index_job. The stub answers not-implemented, so the job ends NOT_COMMITTED"
ends 3 index drop s3://demo/items.lance vector_idx --catalog demo --dataset-version 1 --wait

await_leader
say "Killing the leader, $REPLY"
kill -KILL "${pids[$REPLY]}"
wait "${pids[$REPLY]}" 2>/dev/null || true
unset "pids[$REPLY]" "http[$REPLY]"
await_leader
leader=$REPLY

say "$leader leads now, and has the job in its own journal"
run job list | tee "$work/jobs"
grep -q NOT_COMMITTED "$work/jobs" || fail "the new leader lacks the job"

say "Some of what Prometheus would scrape at http://${http[$leader]}/metrics"
curl --silent --fail --max-time 10 "http://${http[$leader]}/metrics" | grep -E '^lancemaster_(leader|raft_term|members|jobs|backends_online)[ {]'
