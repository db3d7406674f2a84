#!/usr/bin/env bash
# vuln.sh GOVULNCHECK looks for known vulnerabilities in what the programs call, with the Go that builds them.
#
# Go's database is also a module, so the check works wherever Go can download modules. GOVULNDB names another source.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
go=${GO:-go}

if [[ -z ${GOVULNDB:-} ]]; then
  module=$("$go" list -m -f '{{.Path}}@{{.Version}}' golang.org/x/vulndb@latest)
  "$go" -C / mod download "$module"
  advisories=$("$go" env GOMODCACHE)/$module/data/osv
  if ! compgen -G "$advisories/GO-*.json" >/dev/null; then
    echo "vuln: $module has no advisories in data/osv; set GOVULNDB to Go's vulnerability database" >&2
    exit 1
  fi
  echo "vuln: $("$go" env GOVERSION) and the dependencies, against $module"
  GOVULNDB=file://$advisories
fi
exec "$1" -db "$GOVULNDB" ./...
