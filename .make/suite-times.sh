#!/usr/bin/env bash
# Copies the times of the steps that passed from bin/results.tsv into the last column of the testing page's tables.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
page=docs/contributing/testing.md

updated=$(awk '
  FILENAME != ARGV[2] { if ($2 == "passed") seconds["`" $1 "`"] = $3; next }
  $1 == "|" && $2 in seconds { sub(/\|[^|]*\|$/, "| " seconds[$2] " s |") }
  { print }' bin/results.tsv "$page")
echo "$updated" >"$page"
