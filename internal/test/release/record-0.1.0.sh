#!/bin/bash
# Pins the data of release 0.1.0 and its answers: record-0.1.0.sh PROGRAMS
#
# PROGRAMS is the folder with the release's lancemaster and lanceworker-stub. Beside the data
# folder and the snapshot that each release has, files.tar.gz holds:
#
#   behind.db   the state file of data at an earlier entry
#   compacted   data after Raft has made a snapshot and cut its log, and after kill -9
#   churned     data with more changes of settings than their history keeps
#   old-restored, old-recovered   what snapshot restore and cluster recover leave
#   quarantined                   old-restored after a start
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
programs=$(realpath "$1") python=python3 out=$here/testdata/0.1.0
# shellcheck source=internal/test/release/recording.sh
source "$here/recording.sh"

read -r admin http raft report port heartbeat < <(ports 6)
lancemaster config show --data-dir data --admin-listen "127.0.0.1:$admin" --http-listen "127.0.0.1:$http" \
  --raft-listen "127.0.0.1:$raft" --report-listen "127.0.0.1:$report" --log-level error >config.yaml
export LANCEMASTER_ADDR=127.0.0.1:$admin LANCEMASTER_CLIENT_NAME=ann
serve() {
  lancemaster serve --config config.yaml "$@" &
  master=$!
  retry lancemaster settings list
}
stop() {
  kill "$@" "$master"
  wait "$master" || true
}
contract='{"scv":1,"flds":[{"fid":0,"nn":"id","nt":"int64","nul":false}]}'
vectors='{"scv":1,"flds":[{"fid":1,"nn":"vec","nt":"fixed_size_list","nul":false,"fsd":8,"vet":"float32","ven":true}]}'
table() { echo "--catalog lake --table shop.$1 --dataset s3://lake/$1.lance --dataset-version 3"; }
# shellcheck disable=SC2046
create() { lancemaster index create "$1" $(table "$2") --column id --type btree --schema-contract "$contract" "${@:3}"; }

serve
lancemaster settings set admission.enabled=true local_datasets.allowed=true dispatch.interval=100ms
lancemaster catalog create lake
lancemaster catalog create lake && exit 1 # a refusal, which a replay must repeat
lancemaster settings set upkeep.paused=true && exit 1
lancemaster catalog create remote --option region=eu --secret-option aws_secret_access_key=env:LAKE_KEY \
  --refresher http --refresh-url http://127.0.0.1:1/refresh --refresh-timeout 1500ms
lancemaster catalog create lenient --option 'user_agent=basic client' # later releases take it for a secret
lancemaster catalog create gone
lancemaster catalog remove gone
lancemaster token create reader --role read >reader.token
lancemaster token create ci --role submit >ci.token
lancemaster token create gone --role submit >/dev/null
lancemaster token revoke gone

# Jobs 1 to 5: NOT_COMMITTED, UNKNOWN, RUNNING, and two COMMITTED.
lancemaster settings set dispatch.max_inflight_per_backend=8
lanceworker-stub --listen "127.0.0.1:$port" --heartbeat-listen "127.0.0.1:$heartbeat" --simulate lost:report=NATIVE_IO \
  --simulate slow:status=OK --simulate 'good*:report=NATIVE_OK,proof=CHILD_REAPED' 2>/dev/null &
lancemaster backend add 127.0.0.1 --be-port "$port" --heartbeat-port "$heartbeat" --label zone=a
for index in refused lost slow; do
  create $index orders
done
retry shows RUNNING job show 3
# shellcheck disable=SC2046
lancemaster index create good_vec $(table items) --column vec --type ivf_pq --schema-contract "$vectors" --request-id vec \
  --property num_sub_vectors=2 --property num_partitions=4 --property metric=COSINE --execute-deadline 6h --wait --for resolved
stop
cp data/state.db behind.db
serve
create good_id items --request-id shared --token-file ci.token --wait --for resolved

# Jobs 6 and 7: cancelled. 8 to 11: PENDING, three of them under one request id.
lancemaster settings set dispatch.paused=true
lancemaster backend drain 1
create cancelled items
lancemaster job cancel 6 --note "wrong column"
create . items # a name that later releases refuse
lancemaster job cancel 7 --note "$(printf 'long: %01000d' 0)"
create pending items --request-id own --token-file ci.token
create first items --request-id shared
create second items --request-id shared --client-name bob
# shellcheck disable=SC2046
lancemaster index drop Old $(table items) --if-exists --request-id shared --client-name eve
lancemaster snapshot save snapshot.lms
stop
jobs -pr | xargs kill
wait
date -u +%FT%TZ >stopped_at
cluster=$(lancemaster snapshot inspect snapshot.lms -o json | sed -n 's/.*"cluster_id": *\([0-9]*\).*/\1/p')

cp -r data compacted
serve --data-dir compacted --raft-snapshot-interval 1s --raft-snapshot-threshold 1 --raft-trailing-logs 1
retry compgen -G 'compacted/raft/snapshots/*[0-9]/state.bin'
stop
serve --data-dir compacted
lancemaster token create late --role read >/dev/null
stop -9

cp -r data churned
serve --data-dir churned
for n in $(seq 101 294); do
  lancemaster settings set {admission.max_{num_partitions,num_sub_vectors,unresolved_global,unresolved_per_table},dispatch.max_per_round}="$n" >/dev/null
done
lancemaster settings set dispatch.max_per_round=5 admission.max_num_partitions=5 admission.max_num_sub_vectors=5
stop

lancemaster snapshot restore snapshot.lms --config config.yaml --data-dir old-restored --expect-cluster-id "$cluster"
cp -r data old-recovered
lancemaster cluster recover --config config.yaml --data-dir old-recovered --yes-i-know "$cluster"
rm -r old-recovered/replaced-*
cp -r old-restored quarantined
serve --data-dir quarantined
stop

tar czf "$out/files.tar.gz" --sparse --owner=0 --group=0 --numeric-owner config.yaml data behind.db compacted churned \
  old-restored old-recovered quarantined snapshot.lms reader.token ci.token stopped_at
serve

answers >"$out/state.jsonl" <<EOF
job list
job list --open --token-file reader.token
job show 2
job show 4
job show 7
job history 4
job history 6
catalog list
catalog show remote
token list
backend list
settings list
settings get dispatch.paused
settings history dispatch.paused
snapshot inspect snapshot.lms
config show --config config.yaml
EOF
