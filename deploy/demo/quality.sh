#!/usr/bin/env bash
# A build that is rejected, and the check of an index: the first part of what `make demo-outcomes` shows.
#
# It runs `lancemaster up` on a free port, with all data in a temporary folder. LANCEMASTER_PYTHON is a Python with pylance.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# shellcheck source=deploy/demo/lib.sh
source deploy/demo/lib.sh
export LANCE_LOG=error

say "A master and a real worker build an index"
"${LANCEMASTER_PYTHON:?run make demo-outcomes}" deploy/demo/sample.py "$work/tables/items.lance"
up "$work/tables"
run index create local/items vector --wait

say "NOT_COMMITTED: an index that misses its recall target does not go live (exit code 3)"
ends 3 index create local/items vector --replace --type ivf_rq --set num_bits=1 --recall 0.95 --wait

say "The first one is still there, and can be measured at any time"
run index check local/items vector_idx
run job list
