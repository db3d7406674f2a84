#!/usr/bin/env bash
# workerimage.sh CONTEXT builds the worker's image with buildah, on a base made of Debian packages. Then a worker in a
# container builds an index for a master outside.
set -euo pipefail

context=$(cd "$1" && pwd)
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
if ! command -v buildah mmdebstrap >/dev/null || ((EUID != 0)); then
  echo "image: buildah, mmdebstrap and root are needed; on Debian, apt-get install buildah mmdebstrap" >&2
  exit 1
fi

store=$(mktemp -d)
chmod 0755 "$store"
b() { buildah --root "$store/root" --runroot "$store/run" --storage-driver vfs "$@"; }
container='' master='' worker=''
finish() {
  # The program itself, not buildah, which would leave it behind.
  kill $(grep -lzsFx "IMAGE_TEST=$$" /proc/[0-9]*/environ | cut -d / -f 3) 2>/dev/null || true
  if [[ -n $worker ]]; then wait "$worker" || true; fi
  if [[ -n $master ]]; then kill "$master" && wait "$master" || true; fi
  if [[ -n $container ]]; then b rm "$container" >/dev/null || true; fi
  rm -rf "$store"
}
trap finish EXIT

mkdir "$store/base"
mmdebstrap --quiet --variant=minbase --include=python3-venv,ca-certificates bookworm "$store/base/system.tar"
# A package index of this machine's own, and the CAs for it.
cp /etc/ssl/certs/ca-certificates.crt "$store/base/"
printf 'FROM scratch\nADD system.tar /\nCOPY ca-certificates.crt /etc/ssl/certs/\n' >"$store/base/Dockerfile"
b build --isolation chroot --quiet -t base "$store/base" >/dev/null
rm -r "$store/base"
b build --isolation chroot --format docker --quiet --build-arg BASE=localhost/base -t lanceworker:test -f deploy/docker/worker.Dockerfile "$context" >/dev/null
container=$(b from lanceworker:test)

export LANCEMASTER_ADDR=127.0.0.1:18931 # of the test's own, on this machine's loopback, which the container shares
mkdir -m 0777 "$store/tables"
mkdir -m 0755 "$store/keys"
in_container() { b run --isolation chroot --user 65532:65532 --env IMAGE_TEST=$$ --volume "$store/tables:$store/tables" --volume "$store/keys:/keys:ro" "$container" -- "$@"; }
in_container python3 -c "
import lance, pyarrow as pa
lance.write_dataset(pa.table({'id': range(1000)}), '$store/tables/items.lance')"
# The worker is another user than the master, so it needs a token.
for role in admin worker; do
  printf 'lm_%s' "$(head -c 32 /dev/urandom | base64 | tr '+/' '-_' | tr -d '=\n')" >"$store/keys/$role"
  echo "$role $role $(sha256sum <"$store/keys/$role" | cut -d ' ' -f 1)" >>"$store/tokens"
done
chmod 0600 "$store"/keys/*
chown 65532 "$store/keys/worker"
LANCEMASTER_HTTP_AUTH=required LANCEMASTER_HTTP_TOKENS_FILE=$store/tokens \
  bin/lancemaster serve --data-dir "$store/data" --http-listen "$LANCEMASTER_ADDR" --raft-listen 127.0.0.1:0 --report-listen 127.0.0.1:0 >"$store/master" 2>&1 &
master=$!
in_container lancemaster worker --master "$LANCEMASTER_ADDR" --token-file /keys/worker --port 0 --heartbeat-port 0 </dev/null >"$store/worker" 2>&1 &
worker=$!
for ((i = 0; ; i++)); do
  if grep -q 'worker is registered' "$store/worker"; then break; fi
  if ((i > 120)) || ! kill -0 "$worker"; then
    cat "$store/master" "$store/worker" >&2
    exit 1
  fi
  sleep 0.5
done
export LANCEMASTER_TOKEN_FILE=$store/keys/admin
bin/lancemaster settings set admission.enabled=true local_datasets.allowed=true
bin/lancemaster catalog create lake "$store/tables"
bin/lancemaster index create lake/items id --wait --timeout 1m
echo "image: a worker in a container has built an index"
