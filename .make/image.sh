#!/usr/bin/env bash
# image.sh CONTEXT DOCKERFILE TAG VERSION builds an image with docker, or with buildah where no docker engine runs.
set -euo pipefail
context=$1
file=$2
tag=$3
label=org.opencontainers.image.version=$4

if command -v docker >/dev/null && docker info >/dev/null 2>&1; then
  exec docker build --label "$label" -t "$tag" -f "$file" "$context"
elif command -v buildah >/dev/null; then
  exec buildah build --isolation chroot --label "$label" -t "$tag" -f "$file" "$context"
fi
echo "image: neither a docker engine nor buildah is here; on Debian, apt-get install buildah" >&2
exit 1
