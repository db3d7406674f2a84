#!/usr/bin/env bash
# Runs the commands of README.md, docs/quick-start.md and docs/reference/http-api.md as they stand there, and compares what they
# print with what the pages show; see .ci/docs.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# Built, since `go run` would change the PATH of the commands. With the caller's PATH and TMPDIR the Go tool knows the
# results of a `make test` that has just been run, and does not run the tests again.
"${GO:-go}" build -o "$work/docs" ./.ci/docs
for page in README.md docs/quick-start.md docs/reference/http-api.md; do
  "$work/docs" -tmp "${TMPDIR:-}" "$page"
done
