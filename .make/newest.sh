#!/usr/bin/env bash
# newest.sh PACKAGE prints the version of the newest release that pip would install.
set -euo pipefail

"$LANCEMASTER_PYTHON" -m pip install --dry-run --no-deps --ignore-installed --quiet --disable-pip-version-check --report - "$1" |
  "$LANCEMASTER_PYTHON" -c 'import json, sys; print(json.load(sys.stdin)["install"][0]["metadata"]["version"])'
