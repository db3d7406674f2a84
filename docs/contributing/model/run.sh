#!/usr/bin/env bash
# Checks the models of the dispatch protocol and of the commit: what `make model` runs.
#
# First it checks that every invariant holds in every state. A model that does nothing would pass that, so it then
# checks that the model can do its work. README.md explains both.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

failed=0

# holds WHAT SWITCHES... expects every invariant to hold.
holds() {
  local what=$1
  shift
  verify "$@" || return
  if [[ $result == holds ]]; then
    printf 'ok      %-66s %9s states %4ss\n' "$what" "$states" "$took"
  else
    printf 'FAILED  %s: %s is violated\n' "$what" "$invariant"
    return 1
  fi
}

# with_and_without WHAT SWITCHES... expects every invariant to hold, whether or not backends check the process epoch
# that a call names. Both searches run at once.
with_and_without() {
  local what=$1 search code=0
  shift
  holds "$what" "$@" >"$WORK/1" 2>&1 &
  local -a ids=($!)
  holds "$what, backends that check the epoch" "$@" checks_epoch >"$WORK/2" 2>&1 &
  ids+=($!)
  for search in "${ids[@]}"; do wait "$search" || code=1; done
  cat "$WORK/1" "$WORK/2"
  if ((code)); then failed=1; fi
}

# reaches NUMBER WHAT SWITCHES... expects that it can happen in the model.
reaches() {
  local number=$1 what=$2
  shift 2
  verify "reach=$number" "$@"
  if [[ $result == fails && $invariant == "reach=$number" ]]; then
    printf 'ok      can happen: %s\n' "$what"
  else
    printf 'FAILED  never happens: %s\n' "$what"
    failed=1
  fi
}

build dispatch
with_and_without 'one name, three leaders' same_name
with_and_without 'two names at once, one leader' terms=1 restarts=1

reaches 1 'a job is COMMITTED' same_name
reaches 2 'a job is NOT_COMMITTED' same_name
reaches 3 'a job is UNKNOWN' same_name
reaches 4 'an owner concludes that nothing was sent' same_name
reaches 12 'an owner that leads again concludes that nothing was sent in its older term' same_name no_restore
reaches 5 "two heartbeats release the slot of the leader's own send" same_name
reaches 11 'two heartbeats release an inherited slot' same_name
reaches 6 'a later leader accepts the report of a send that it inherited' same_name
reaches 9 'a leader that was deposed sends within the window' same_name no_restore
reaches 8 'two jobs of one name work at once, after a force release' same_name
reaches 10 'a job that the restored journal has lost is sent by a master of the old incarnation' same_name
reaches 7 'after quarantine and re-opening a new job is sent' same_name

build commit
holds 'two jobs commit to one index, any number of versions' || failed=1
reaches 1 'an attempt has committed, and the verdict is COMMITTED'
reaches 2 'a seal ends a job, and the verdict is NOT_COMMITTED'
reaches 3 'the second attempt commits, and the write of the first comes too late'
reaches 4 'the late write of an attempt arrives before the seal'
reaches 5 'a seal arrives before the late write of an attempt'
reaches 6 'both jobs commit'
exit "$failed"
