# shellcheck shell=bash
# Runs steps one after another, for .ci/run, .ci/release-check and .ci/nightly.
#
# A step fails when its command fails, skips a part, exceeds its limit, or leaves a process behind. The steps after it run
# all the same. Each leaves its output in bin/logs/NAME.log, and its result and time in bin/results.tsv.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

umask 022
TMPDIR=$(mktemp -d)
export TMPDIR CI=true
# In the environment of every process that a step starts, so that it is found wherever it went.
readonly mark=CI_RUN=$TMPDIR
readonly results=bin/results.tsv
passed=0
failed=0
report=''
mkdir -p bin/logs
touch "$results"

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

# record NAME VERDICT SECONDS COMMIT replaces the step's line in the results, and adds one to the summary of a hosted job.
record() {
  local others
  others=$(awk -v name="$1" '$1 != name' "$results")
  printf '%s%s\t%s\t%d\t%s\t%s\n' "${others:+$others$'\n'}" "${@:1:3}" "$(date -u +%FT%TZ)" "$4" >"$results"
  printf -- '- %s: **%s** in %d s\n' "${@:1:3}" >>"${GITHUB_STEP_SUMMARY:-/dev/null}"
  report+=$(printf '%5d s  %-10s  %s' "$3" "$2" "$1")$'\n'
}

# step NAME MINUTES COMMAND runs a line of shell.
step() {
  local name=$1 minutes=$2 command=$3
  local log=bin/logs/$name.log start=$SECONDS code=0 verdict=passed pid commit
  commit=$(git describe --always --dirty 2>/dev/null || echo unknown)
  printf '\n==> %s: %s\n' "$name" "$command"
  : >"$log"
  # Not through a pipe, which a process that is left behind would keep open.
  setsid env "$mark" timeout --kill-after=15 "${minutes}m" bash -c "$command" </dev/null >>"$log" 2>&1 &
  pid=$!
  tail --lines=+1 --follow --sleep-interval=0.2 --pid="$pid" "$log" &
  wait "$pid" || code=$?
  wait $! || true
  if ((code == 124)); then echo "$name did not end within $minutes minutes" | tee -a "$log" >&2; fi
  end_left || code=1
  if grep -E '^[a-z-]+: SKIPPED' "$log" >&2; then code=1; fi # this machine lacks something, so it was not checked
  if ((code)); then
    verdict=FAILED
    failed=$((failed + 1))
  else
    passed=$((passed + 1))
  fi
  record "$name" "$verdict" $((SECONDS - start)) "$commit"
}

finish() {
  local code=$? pid
  trap - EXIT
  for pid in $(left); do kill "$pid" 2>/dev/null || true; done # after a signal; they clean up
  end_left || true
  if ((failed)) && [[ -n $(ls -A "$TMPDIR") ]]; then
    echo "what the failed steps have left is in $TMPDIR" >&2
  else
    { chmod -R u+w "$TMPDIR" && rm -rf "$TMPDIR"; } || true
  fi
  printf '\n%s%5d s in all\n%d passed, %d failed\n' "$report" "$SECONDS" "$passed" "$failed"
  exit $((code || failed))
}
trap finish EXIT
trap 'echo "stopped by a signal" >&2; failed=$((failed + 1)); exit 130' INT TERM HUP
