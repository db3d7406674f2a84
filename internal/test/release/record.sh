#!/bin/bash
# Pins a release: record.sh NAME PROGRAMS SOURCE
#
# PROGRAMS is the folder with the release's lancemaster and lanceworker-stub, SOURCE its source tree.
# LANCEMASTER_PYTHON is a Python with pylance. The result is testdata/NAME. The script follows the newest release.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
name=$1 programs=$(realpath "$2") source=$(realpath "$3") python=$LANCEMASTER_PYTHON
out=$here/testdata/$name
# shellcheck source=internal/test/release/recording.sh
source "$here/recording.sh"

# requests does the same for HTTP requests: method, path and body. An answer that is no JSON has only its status.
requests() {
  "$python" -c '
import http.client, json, sys
for line in sys.stdin.read().splitlines():
    master = http.client.HTTPConnection(sys.argv[1], timeout=60)
    database = {"X-Lancedb-Database": "lake"} if " /v1/jobs/" in line else {}
    master.request(*line.split(" ", 2), headers={"Content-Type": "application/json"} | database)
    answer = master.getresponse()
    output = json.load(answer) if "json" in answer.getheader("Content-Type", "") else None
    print(json.dumps({"command": line, "status": answer.status, "output": output}, separators=(",", ":")))' "$LANCEMASTER_ADDR"
}

read -r http raft report port heartbeat < <(ports 5)
"$python" -c '
import lance, pyarrow as pa
for folder in "tables", "more":
    for name in "items", "orders":
        for mode in "create", "append":
            vectors = pa.array([[float(i)] * 8 for i in range(300)], pa.list_(pa.float32(), 8))
            lance.write_dataset(pa.table({"id": range(300), "vec": vectors}), f"{folder}/{name}.lance", mode=mode)
        lance.dataset(f"{folder}/{name}.lance").create_scalar_index("id", "BTREE", name="first")'
# measured appends random vectors to a table, on which recall is measured.
measured() {
  "$python" -c '
import lance, numpy as np, pyarrow as pa, sys
rows = int(sys.argv[1])
vectors = pa.FixedSizeListArray.from_arrays(np.random.default_rng(rows).normal(size=rows * 8).astype("float32"), 8)
lance.write_dataset(pa.table({"id": range(rows), "vec": vectors}), "tables/measured.lance", mode="append")' "$1"
}
# newest prints the id of a table's last job. Further arguments are flags of job list.
newest() {
  lancemaster job list --table "$@" --limit 1 -o json | sed -n 's/.*"job_id": *\([0-9]*\).*/\1/p'
}
cat >rules.yaml <<'EOF'
rules:
  - tables: more/orders
    indexes:
      - {column: vec, recall: 0.97, max_size: 2GB, set: {metric: cosine}}
      - {column: id, type: btree, name: first}
    lag: 30m
    rows: 2%
    keep_versions: 14d
    hours: 22:00-06:00 Europe/Berlin
    never: [cleanup, compact]
    oldest_reader: lancedb-0.30.0
    fresh_handles: true
    verify: 3d
  - tables: more/later
    indexes: [{column: vec, metric: dot}, other]
    metric: cosine
    recall: 0.9
    filters: [id]
    max_size: 1GB
    fresh_handles: true
    erase_within: 30d
    learned:
      - {column: id, operators: [equals, range], key: true}
      - {column: vec, metrics: [dot], filters: [id], filtered_percent: 30}
      - {column: body, text: true}
EOF

lancemaster config show --data-dir data --http-listen "127.0.0.1:$http" --raft-listen "127.0.0.1:$raft" \
  --report-listen "127.0.0.1:$report" --log-level error >config.yaml
export LANCEMASTER_ADDR=127.0.0.1:$http
serve() {
  lancemaster serve --config config.yaml &
  master=$!
  retry lancemaster settings list
}
serve
lancemaster settings set admission.enabled=true local_datasets.allowed=true admission.nullable_columns=allow
lancemaster catalog create lake "$scratch/tables"
lancemaster catalog create remote --option region=eu --option aws_secret_access_key=env:LAKE_KEY
lancemaster catalog create lake && exit 1 # a refusal, which a replay must repeat
lancemaster token create reader --role read >reader.token
lancemaster token create w1 --role worker >w1.token
lancemaster token create gone --role submit >/dev/null
lancemaster token revoke gone
lancemaster token create limited --role maintain --tables 'lake/**' --expires 90d >limited.token
lancemaster token create hook --role notify >/dev/null
lancemaster token create nightly --role backup >/dev/null

# Release 0.7.0 takes a copy of its journal for a restore, so the log gets a hold of deletions and its end.
kill "$master"
wait "$master"
cp -r data copy
rm -r data
mv copy data
serve
lancemaster rule confirm --yes

# Jobs 1 to 3: NOT_COMMITTED, UNKNOWN and RUNNING.
lanceworker-stub --listen "127.0.0.1:$port" --heartbeat-listen "127.0.0.1:$heartbeat" \
  --simulate lost:report=NATIVE_IO --simulate slow:status=OK 2>/dev/null &
lancemaster backend add 127.0.0.1 --be-port "$port" --heartbeat-port "$heartbeat" --label zone=a
for index in refused lost slow; do
  lancemaster index create lake/orders vec --name $index --type ivf_pq
done
retry shows RUNNING job show 3
lancemaster backend drain 1

# Jobs 4 to 7: COMMITTED by a worker, with maintenance records.
lancemaster worker --python "$python" --token-file w1.token --port 0 --heartbeat-port 0 --log-level error &
worker=$!
retry shows '^2 .* yes' backend list
lancemaster index create lake/items id --type bitmap --wait
lancemaster index drop lake/items first --wait
lancemaster table compact lake/items --wait
lancemaster table cleanup lake/items --wait || true

# Jobs 8 and 9: a build to a recall target and a check. Then a rule's optimize leaves a table status.
measured 2000
lancemaster index create lake/measured vec --recall 0.9 --metric cosine --max-size 1GB --wait
lancemaster index check lake/measured
lancemaster keep lake/measured --index vec --recall 0.9 --metric cosine --max-size 1GB --lag 10s --rows 2% \
  --never check --oldest-reader lancedb-0.42.1
measured 100
retry shows 'OPTIMIZE.*COMMITTED' job list --table lake/measured
lancemaster keep lake/items --index id:bitmap --lag 10m --rows 500 --keep-versions 30d --hours '22:00-06:00 Europe/Berlin' \
  --never cleanup,compact,optimize

# A repair after a crash, its undo, a check under a filter, and a rule with the fields of feature level 3.
cp -r more/items.lance tables/crashed.lance
manifests=(tables/crashed.lance/_versions/*.manifest)
truncate --size 0 "${manifests[0]}"
touch --date '1 hour ago' "${manifests[0]}"
repair=$(lancemaster repair lake/crashed --yes -o json | sed -n 's/.*"job_id": *\([0-9]*\).*/\1/p')
lancemaster undo "$repair" </dev/null
lancemaster repair lake/crashed --yes
lancemaster index check lake/measured --filter id
lancemaster keep lake/crashed --repair --verify 3d --verify-bytes 2GB --fresh-handles --never cleanup,compact,optimize
retry shows 'VERIFY.*DONE' job list --table lake/crashed --limit 1

# Feature level 4: a reclaim, an optimize that skips an index, the reason code of a refusal, and a table that needs attention.
cp -r more/items.lance tables/reclaimed.lance
lancemaster reclaim lake/reclaimed --yes --orphan-age 2d
reclaim=$(newest lake/reclaimed)
cp -r more/items.lance tables/old.lance
lancemaster index create lake/old id --type bitmap --wait
"$python" -c '
import lance
lance.write_dataset(lance.dataset("more/items.lance").to_table(), "tables/old.lance", mode="append")'
lancemaster table optimize lake/old --oldest-reader lancedb-0.21.2 --wait
skipping=$(newest lake/old)
lancemaster keep lake/old --index id:btree --oldest-reader lancedb-0.21.2 --lag 10s --never cleanup,compact,verify
retry shows READER_TOO_OLD table show lake/old -o json

# Feature level 5: a build for learned queries, a count of keys, an erasure, and a rule with a deadline for erasures.
"$python" -c '
import lance, numpy as np, pyarrow as pa
vectors = pa.FixedSizeListArray.from_arrays(np.random.default_rng(5).normal(size=6000 * 8).astype("float32"), 8)
lance.write_dataset(pa.table({"id": [0, *range(5999)], "vec": vectors}), "tables/learned.lance")
lance.write_dataset(pa.table({"id": range(300)}), "tables/erased.lance").delete("id = 7")'
cat >learned.yaml <<'EOF'
rules:
  - tables: lake/learned
    indexes: [vec]
    lag: 10s
    never: [cleanup, compact]
    learned:
      - {column: vec, metrics: [cosine], limits: [5, 20], exact_distances: true}
      - {column: id, operators: [equals], key: true}
EOF
lancemaster apply learned.yaml
retry shows 'CREATE.*COMMITTED' job list --table lake/learned
learned=$(newest lake/learned --index vec_idx)
lancemaster verify lake/learned || true # it finds the duplicate key
keys=$(newest lake/learned)
lancemaster reclaim lake/erased --erase --yes
erasure=$(newest lake/erased)
lancemaster keep lake/erased --erase-within 30d --fresh-handles --never verify </dev/null
"$python" -c 'import lance; lance.dataset("tables/erased.lance").delete("id = 8")'
lancemaster table show lake/erased

# Feature level 6: a rule that only learn has made, the trial of its index, and a job that a changed rule has stopped.
"$python" -c '
import lance, pyarrow as pa
lance.write_dataset(pa.table({"id": range(200_000)}), "tables/implied.lance")
lance.write_dataset(pa.table({"id": range(300)}), "tables/stopped.lance", max_rows_per_file=100)'
lancemaster learn "$scratch/tables" --yes -- "$python" -c '
import lance
for n in range(20):
    lance.dataset("tables/implied.lance").to_table(filter=f"id = {n}")'
retry shows 'CREATE.*COMMITTED' job list --table lake/implied
tried=$(newest lake/implied --index id_idx)
lancemaster settings set dispatch.paused=true
lancemaster table compact 'lake/stop*'
stopped=$(newest lake/stopped)
lancemaster keep lake/stopped --never cleanup,compact,verify
retry shows stopped_by_rule job show "$stopped" -o json

# Feature level 7: a hold with a job that waits for its end, a check of a graph, and a rule for searches without filters.
"$python" -c '
import lance, numpy as np, pyarrow as pa
vectors = pa.FixedSizeListArray.from_arrays(np.random.default_rng(7).normal(size=1000 * 8).astype("float32"), 8)
lance.write_dataset(pa.table({"id": range(300)}), "tables/held.lance", max_rows_per_file=100)
lance.write_dataset(pa.table({"vec": vectors}), "tables/graph.lance").create_index("vec", "IVF_HNSW_FLAT", num_partitions=1)'
lancemaster settings set dispatch.paused=false
lancemaster hold lake/held --holder nightly -- lancemaster table compact lake/held
waited=$(newest lake/held)
lancemaster job wait "$waited"
lancemaster index check lake/graph
moved=$(newest lake/graph)
lancemaster keep lake/graph --unfiltered --never cleanup,compact,verify,check
lancemaster settings set dispatch.paused=true

# Enough cancelled jobs to fill several packed blocks, and a PENDING one.
submit() {
  lancemaster index create lake/items vec --name "$1" --request-id "$1" -o json |
    "$python" -c 'import json, sys; print(json.load(sys.stdin)["job"]["job_id"])'
}
for n in $(seq 80); do
  cancelled=$(submit "cancelled_$n")
  lancemaster job cancel "$cancelled" --note "wrong column" >/dev/null
done
pending=$(submit pending)

# A worker that stops on purpose, and a REST catalog. Its key is never set, so no master contacts it.
kill "$worker"
wait "$worker"
mkdir named
lancemaster catalog create named "$scratch/named" --option "rest.uri=http://$LANCEMASTER_ADDR" --option rest.header.x-api-key=env:LANCEMASTER_NO_KEY
lancemaster snapshot save snapshot.lms

# The test has neither the backends nor the tables at this path.
kill "$master"
wait "$master"
jobs -pr | xargs kill
wait
rm -r tables named
sed -i 's/,"born":[0-9]*//' data/node.json # or the unpacked folder would count as a restored backup
date -u +%FT%TZ >stopped_at
tar czf "$out/files.tar.gz" --owner=0 --group=0 --numeric-owner \
  config.yaml data snapshot.lms rules.yaml reader.token limited.token more stopped_at
serve

answers >"$out/state.jsonl" <<EOF
job list --limit 5
job list --index cancelled_40
job list --state committed
job list --open --token-file reader.token
job show 2
job show 4
job history 4
job show 8
job show 9
job show $repair
job list --table lake/crashed
job show 1
job show $reclaim
job show $skipping
job show $learned
job show $keys
job show $erasure
job show $tried
job show $stopped
job show $waited
job show $moved
job list --limit 2 --token-file limited.token
job history $cancelled
catalog list
catalog show remote
catalog show named
rule list
rule history
rule confirm --dry-run
token list
backend list
worker list
settings list
settings get dispatch.paused
settings history dispatch.paused
snapshot inspect snapshot.lms
config show --config config.yaml
EOF

answers <<EOF | sed 's/"lm_[^"]*"/"TOKEN"/' >"$out/calls.jsonl"
version
catalog remove named
health
cluster status
doctor
status
scan ./more
scan ./more --listing
catalog create more ./more
catalog update remote --option region=us
catalog tables more
table inspect more/items
table show more/items
table list
index list more/items
index create more/items vec
index create more/orders vec --recall 0.9 --max-size 1GB --oldest-reader lancedb-0.30.0 --dry-run
index check more/orders --dry-run
index drop more/items first
table optimize more/orders --dry-run
table cleanup more/orders --dry-run
table compact more/orders
table optimize more/** --dry-run
job explain $pending
job cancel $pending
job wait 4
job release-slot 2 --note gone --yes
plan rules.yaml
apply rules.yaml
keep more/items --keep-versions 1d --dry-run
keep more/items --never cleanup,compact
rule remove more/items
catalog remove remote
settings set dispatch.interval=20s
settings reset dispatch.interval
token create ci --role submit
token revoke ci
token create shop --role maintain --tables more/** --expires 30d
backend undrain 1
backend drain 1
worker drain 2
worker undrain 2
worker remove 2
snapshot save again.lms
snapshot save . --keep 2
snapshot restore snapshot.lms --data-dir restored --node-id master-1 --expect-cluster-id $(lancemaster snapshot inspect snapshot.lms -o json | sed -n 's/.*"cluster_id": *\([0-9]*\).*/\1/p')
EOF

sed "s/PENDING/$pending/" <<'EOF' | requests >"$out/requests.jsonl"
GET /livez
GET /readyz
GET /readyz?standbyok
GET /leader
GET /metrics
GET /
GET /tables
GET /tables/more/items
GET /catalogs/more
GET /rules
GET /jobs
GET /jobs/4
GET /workers
GET /cluster
POST /api/v1/holds {"id":"nightly","holder":"merge.py","tables":["more/items"]}
POST /api/v1/holds/nightly/renew {}
GET /api/v1/holds
DELETE /api/v1/holds/nightly
GET /v1/namespace/$/list
GET /v1/namespace/more/table/list
GET /v1/table
POST /v1/namespace/more/describe {}
POST /v1/namespace/more/exists {}
POST /v1/table/more$items/describe {"id":["more","items"]}
POST /v1/table/more$items/exists {}
POST /v1/table/more$items/index/list {}
POST /v1/table/more$items/index/first/stats {}
POST /v1/table/more$items/index/absent/drop {}
POST /v1/table/more$items/create_index/ {"column":"vec","index_type":"IVF_PQ","metric_type":"cosine","name":"near"}
POST /v1/table/more$items/create_scalar_index {"column":"id","index_type":"BTREE","name":"sorted"}
POST /v1/jobs/describe {"job_id":"4"}
POST /v1/jobs/list {"database":"lake","table_ref":{"db_name":"lake","table_id":{"table_name":"items"}}}
POST /v1/jobs/cancel {"job_id":"PENDING"}
POST /v1/transaction/4/describe {}
EOF

cd "$here"
LANCEMASTER_PYTHON=$python go test . -run TestInterfaces -to "$out/interfaces.txt" -programs "$programs" -source "$source"
