#!/usr/bin/env bash
# compile.sh PACKAGE... compiles what the packages need and Go's cache does not have. If that is much, it says how far it is.
set -euo pipefail
go=${GO:-go}

missing=$("$go" list -deps -f '{{if .Stale}}{{.ImportPath}}{{end}}' "$@" | grep -c . || true)
if ((missing < 100)); then exit 0; fi
echo "Compiling $missing Go packages, most of them the clients of object stores. That takes a few minutes, once."
compiled=0 said=$SECONDS
# The packages themselves are left to the caller, who links them.
"$go" build -v $("$go" list -f '{{join .Imports " "}}' "$@") 2>&1 | while IFS= read -r line; do
  if [[ $line == *[\ :]* ]]; then # not the name of a package
    echo "$line" >&2
  elif ((++compiled, SECONDS - said >= 15)); then
    said=$SECONDS
    echo "  $compiled of $missing"
  fi
done
