#!/usr/bin/env bash
# Checks that `make demo` tells its whole story on one screen. Its programs must be built already.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
readonly max_lines=60 max_columns=100

fail() {
  echo "demo-test: $*" >&2
  exit 1
}

code=0
output=$(make --no-print-directory demo 2>&1) || code=$?
echo "$output"

((code == 0)) || fail "make demo exited with $code"
lines=$(wc -l <<<"$output")
((lines <= max_lines)) || fail "it prints $lines lines, and may print $max_lines"
columns=$(LC_ALL=C.UTF-8 wc -L <<<"$output")
((columns <= max_columns)) || fail "its widest line has $columns columns, and may have $max_columns"
for want in \
  '^\$ lancemaster learn tables --yes -- python3 app.py$' \
  'searches: vector cosine, limit 10, where shop = \?' \
  '^\$ lancemaster run tables$' \
  'built vector_idx, recall' 'built shop_idx' \
  '^search +[0-9.]+ ms +[0-9.]+ ms .* of 200$' \
  '^filtered search +[0-9.]+ ms +[0-9.]+ ms .* of 200$' \
  '^job [0-9]+: NOT_COMMITTED' 'NOT_ACCEPTED: .*\(not implemented\): lanceworker-stub accepts no'; do
  grep -qE "$want" <<<"$output" || fail "no line matches $want"
done
