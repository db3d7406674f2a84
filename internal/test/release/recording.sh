# What the scripts that pin a release share. They set programs, python and out, and go on in a scratch folder.
# shellcheck shell=bash disable=SC2154
unset "${!LANCEMASTER_@}"
export PATH=$programs:$PATH AWS_EC2_METADATA_DISABLED=true

ports_script=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../../deploy/demo/ports.py")

# The state holds this path, so it is the same on every machine.
scratch=/tmp/lancemaster-release
mkdir "$scratch"
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -r "$scratch"' EXIT
mkdir -p "$out"
cd "$scratch"
umask 077

retry() {
  for _ in $(seq 240); do
    "$@" >/dev/null 2>&1 && return
    sleep 0.5
  done
  "$@"
}
shows() { lancemaster "${@:2}" | grep "$1"; }

# answers runs the command lines on its input, and prints each with its exit status and its JSON.
answers() {
  while read -r -a words; do
    status=0
    json=$(lancemaster "${words[@]}" -o json </dev/null) || status=$?
    line=${words[*]}
    printf '{"command":"%s","status":%d,"output":%s}\n' "${line//\"/\\\"}" "$status" "${json:?no JSON from ${words[*]}}"
  done | "$python" -c '
import json, sys
rest = sys.stdin.read()
while rest := rest.lstrip():
    value, end = json.JSONDecoder().raw_decode(rest)
    print(json.dumps(value, separators=(",", ":")))
    rest = rest[end:]'
}

# ports prints some free ones.
ports() { "$python" "$ports_script" "$1"; }
