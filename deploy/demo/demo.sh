#!/usr/bin/env bash
# Three indexes on 200,000 rows, what they change, and their recall: what `make demo` shows.
#
# It runs `lancemaster up` on free ports, with all data in a temporary folder. LANCEMASTER_PYTHON is a Python with pylance.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# shellcheck source=deploy/demo/lib.sh
source deploy/demo/lib.sh
readonly python=${LANCEMASTER_PYTHON:?run make demo}
export LANCE_LOG=error

# up ARGUMENT... starts `lancemaster up` for the demo's folder.
up() {
  start up "$master" up "$work/tables" --listen 127.0.0.1:0 --log-level error "$@"
  printed up 's/^ *export LANCEMASTER_ADDR=//p'
  export LANCEMASTER_ADDR=$REPLY
}

# wrapped runs a command and breaks its long lines.
wrapped() {
  "$@" 2>&1 | while IFS= read -r line; do fold -s -w 79 <<<"$line"; done
}

say "A table without an index"
"$python" deploy/demo/items.py write "$work/tables/items.lance"
"$python" deploy/demo/items.py query "$work/tables/items.lance"

say "A master and a worker build three indexes"
echo '$ lancemaster up tables &'
up --python "$python"
wrapped run index create local/items vec --wait
wrapped run index create local/items id --wait
wrapped run index create local/items text --type fts --wait

say "The same queries with them"
"$python" deploy/demo/items.py query "$work/tables/items.lance"

say "An index that misses its recall target does not go live"
wrapped ends 3 index create local/items vec --replace --type ivf_rq --set num_bits=1 --recall 0.95 --wait

say "The first one is still there, and can be measured at any time"
wrapped run index check local/items vec_idx
run job list

say "What was gained"
wrapped run status -o wide
stop up

say "A stub in place of the worker refuses every job, and the table stays as it was"
echo '$ lancemaster up tables --stub &'
up --stub
wrapped ends 3 index create local/items id --name second --wait
