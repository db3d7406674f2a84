#!/usr/bin/env bash
# A slow application, learn, run, and the same calls afterwards: what `make demo` shows.
#
# All data is in a temporary folder. LANCEDB_ENV is a virtual environment with LanceDB, for the application, and
# LANCEMASTER_PYTHON is a Python with pylance, for the worker.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# shellcheck source=deploy/demo/lib.sh
source deploy/demo/lib.sh
readonly demo=$PWD/deploy/demo
PATH=${LANCEDB_ENV:?run make demo}/bin:$PATH
unset LANCEMASTER_ADDR # the commands would ask that master
cp "$demo/app.py" "$work"
cd "$work"

# wrapped breaks the long lines of a command, which does that itself only on a terminal.
wrapped() {
  "$@" 2>&1 | fold -s -w 100
}

heading "1. A LanceDB application (deploy/demo/app.py) is slow on a table of 100,000 rows"
python3 "$demo/items.py"
echo '$ python3 app.py'
python3 app.py before.json

say "2. learn watches its queries"
wrapped run learn tables --yes -- python3 app.py

say "3. run builds the indexes that they need"
wrapped run run tables

say "4. The same calls, from the unchanged application"
python3 app.py after.json >/dev/null
python3 "$demo/compare.py" before.json after.json

say "5. A stub in place of the worker (up --stub) refuses every job, and the table stays as it is"
up tables --stub
wrapped ends 3 index create local/items id --wait
