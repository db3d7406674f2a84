# Runs steps one after another. .ci/run and .ci/nightly source it and list theirs:
#
#   setup SECONDS COMMAND...   always runs
#   step SECONDS COMMAND...    runs if COMMAND matches the script's argument, a regular expression; without one, all do
#
# A step fails when its command does, takes longer than SECONDS, or leaves a process behind. The steps after it
# run all the same. At the end it prints how each one went, and then "N passed, N failed".
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

TMPDIR=$(mktemp -d)
export TMPDIR CI=true
# In the environment of every process that a step starts, so that it is found wherever it went.
readonly mark=CI_RUN=$TMPDIR
readonly only=${1:-}
passed=0 failed=0 chosen=0 report=''

left() { grep -lzsFx "$mark" /proc/[0-9]*/environ | cut -d / -f 3; }

# end_left gives the processes that are left ten seconds to end, then kills them and fails.
end_left() {
  local pid deadline=$((SECONDS + 10))
  while [[ -n $(left) ]]; do
    if ((SECONDS >= deadline)); then
      for pid in $(left); do
        echo "left behind, killed now: $pid $(tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline")" >&2
        kill -KILL "$pid" 2>/dev/null || true
      done
      return 1
    fi
    sleep 0.1
  done
}

run() {
  local limit=$1 start=$SECONDS code=0 result=ok
  shift
  printf '\n==> %s\n' "$*"
  setsid env "$mark" timeout --kill-after=15 "$limit" "$@" </dev/null &
  wait $! || code=$?
  if ((code == 124)); then echo "it did not end within $limit s" >&2; fi
  end_left || code=1
  if ((code)); then result=FAILED failed=$((failed + 1)); else passed=$((passed + 1)); fi
  report+=$(printf '%5d s  %-6s  %s' $((SECONDS - start)) "$result" "$*")$'\n'
}

setup() { run "$@"; }

step() {
  [[ -z $only || ${*:2} =~ $only ]] || return 0
  chosen=$((chosen + 1))
  run "$@"
}

# Node may come from elsewhere than Debian, whose packages conflict with it.
setup_node() { setup 300 bash -c 'node --version && npm --version || bash .ci/install.sh nodejs npm'; }

finish() {
  local code=$? pid
  trap - EXIT
  if ((code == 0 && chosen == 0)); then echo "no step of $0 matches '$only'" >&2; code=1; fi
  for pid in $(left); do kill "$pid" 2>/dev/null || true; done # after a signal; they clean up
  end_left || true
  chmod -R u+w "$TMPDIR" && rm -rf "$TMPDIR" || true
  printf '\n%s%5d s in all\n%d passed, %d failed\n' "$report" "$SECONDS" "$passed" "$failed"
  exit $((code || failed))
}
trap finish EXIT
trap 'echo "stopped by a signal" >&2; failed=$((failed + 1)); exit 130' INT TERM HUP
