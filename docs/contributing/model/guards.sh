#!/usr/bin/env bash
# Removes the guards of the dispatch protocol and the rules of a commit from the models, one at a time.
#
# Each line of a table names a guard and the invariant that breaks without it. "holds" means that the guard is redundant
# within the bounds of the search. For the dispatch protocol there are two answers: for backends that ignore the process
# epoch of a call, and for backends that check it. The script fails if a model gives another answer, so that a person
# looks.
#
# MODEL_FULL=1 uses the bounds of the full model where that is feasible.
set -euo pipefail
if [[ -n ${MODEL_FULL:-} ]]; then : "${MODEL_TIMEOUT:=3600}"; fi
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

failed=0 fails=0 redundant=0 began=$SECONDS

# Two leaders (a change or a restore) and one restart of a backend are enough to break what can break. Some lines need
# other bounds.
usual='terms=2 restarts=1'
races='terms=2 restarts=0' # MarkRunning against MarkRunning: many states, and backends do not matter
if [[ -n ${MODEL_FULL:-} ]]; then usual='terms=3 restarts=2'; fi

said=$WORK/said
mkdir "$said"

# says FILE WORDS... writes the answer of a search to a file.
says() {
  local file=$1
  shift
  verify "$@" || return
  if [[ $result == holds ]]; then invariant=holds; fi
  echo "$invariant" >"$file"
}

# without WHAT SWITCHES BOUNDS EXPECTED [EXPECTED_WITH_EPOCHS_CHECKED]
#
# Both searches run at once, except the full ones: one of those may fill the memory.
without() {
  local what=$1 switches=$2 bounds=$3 variant got
  local -a variants=('' checks_epoch) all=()
  shift 3
  variants=("${variants[@]:0:$#}")
  rm -f "$said"/*
  for variant in "${variants[@]}"; do
    # shellcheck disable=SC2086 # words
    says "$said/of.$variant" $switches $bounds $variant &
    if [[ -n ${MODEL_FULL:-} ]]; then wait $! || exit 1; fi
  done
  wait
  for variant in "${variants[@]}"; do
    [[ -f $said/of.$variant ]] || exit 1 # it has said why
    got=$(<"$said/of.$variant")
    if [[ $got == holds ]]; then redundant=$((redundant + 1)); else fails=$((fails + 1)); fi
    all+=("$got")
    # shellcheck disable=SC2053 # a pattern, where several invariants can be the first to fail
    if [[ $got != $1 ]]; then
      echo "FAILED  without $what${variant:+, $variant}: $got, where $1 is expected" >&2
      failed=1
    fi
    shift
  done
  row "$what" "${all[@]}"
}

row() { printf '%-58s %-20s %s\n' "$1" "$2" "${3:-}"; }

build dispatch
row 'taken out' 'epochs not checked' 'epochs checked'

# Three guards belong together: the window, its second check after the dial, and the wait for inherited jobs. An old leader
# may dial late, when the new one has already seen two processes of the backend, and the call must not reach the second.
echo '-- what safety rests on'
without 'the check in MarkRunning'                     'same_name no_mark_check'                     "$usual" STATES_GO_ON STATES_GO_ON
without '  the same, states aside'                     'same_name no_mark_check STATES_GO_ON'        "$usual" FENCE_HELD FENCE_HELD
without 'the check of the slots in MarkRunning'        'no_slot_check'                               'terms=1 restarts=0' WITHIN_CAP WITHIN_CAP
without 'the latch'                                    'same_name no_latch'                          "$usual" OUTCOME_TRUE OUTCOME_TRUE
without 'ambiguous never sends: answer and recheck'    'same_name ambiguous_sends no_recheck_record' "$usual" OUTCOME_TRUE OUTCOME_TRUE
without '  the same, outcomes and fences aside'        'same_name ambiguous_sends no_recheck_record OUTCOME_TRUE FENCE_HELD SLOT_HELD ONE_WORKER_PER_NAME WITHIN_CAP' "$races" ONE_SEND ONE_SEND
without 'only the owner concludes that nothing was sent' 'same_name anybody_concludes'               "$usual" OUTCOME_TRUE OUTCOME_TRUE
without 'the window check'                             'same_name no_window'                         "$usual" SLOT_HELD holds
without 'the window check after the dial (one before it)' 'same_name no_window_after_dial'           "$usual" SLOT_HELD holds
without 'the second heartbeat'                         'same_name one_heartbeat'                     "$usual" SLOT_HELD holds
without 'heartbeats requested after the send ended'    'same_name no_after_send_ended'               'terms=2 restarts=2' SLOT_HELD SLOT_HELD
without 'the wait for inherited jobs'                  'same_name no_inherited_wait'                 "$usual" SLOT_HELD holds
without 'Quarantine'                                   'same_name no_quarantine'                     "$usual" ONE_SEND ONE_SEND
without 'Quarantine: PENDING becomes UNKNOWN'          'same_name no_quarantine_pending'             "$usual" ONE_SEND ONE_SEND
without 'Quarantine: the gate closes, dispatch pauses' 'same_name no_quarantine_pause'               "$usual" ONE_WORKER_PER_NAME ONE_WORKER_PER_NAME
without 'Quarantine: the jump of the next job id'      'same_name no_id_jump'                        "$usual" ID_GIVEN_ONCE ID_GIVEN_ONCE
without 're-opening: the old masters are stopped'      'same_name no_masters_stopped'                "$usual" '@(SLOT_HELD|OUTCOME_TRUE)' '@(SLOT_HELD|OUTCOME_TRUE)'
without 're-opening: the backends are restarted'       'same_name no_backends_restarted'             "$usual" OUTCOME_TRUE OUTCOME_TRUE

echo '-- what the backends are trusted with'
without 'a connection stays with one process (no proxy)' 'same_name proxy no_restore'                "$usual" SLOT_HELD holds
without 'what was refused never runs'                  'same_name refused_may_run no_restore'        "$usual" SLOT_HELD SLOT_HELD

echo '-- pairs of which either is enough'
without 'the match of a report, where an id is re-used' 'same_name no_report_match no_id_jump ID_GIVEN_ONCE' "$usual" OUTCOME_TRUE OUTCOME_TRUE
without '  the match alone'                            'same_name no_report_match'                   "$usual" holds holds
without '  the jump of ids alone, re-use itself aside' 'same_name no_id_jump ID_GIVEN_ONCE'          "$usual" holds holds
without 'both matches of a conclusion (dispatch, Complete)' 'same_name no_own_record no_report_match' 'terms=3 restarts=0' SLOT_HELD SLOT_HELD
without '  the owner looks whether it is its dispatch' 'same_name no_own_record'                     "$usual" holds holds
without 'ambiguous never sends: the answer alone'      'same_name ambiguous_sends'                   "$races" holds holds
without 'recheck: the record alone'                    'same_name no_recheck_record'                 "$usual" holds holds

# These stay for reasons outside the model:
# - The term at the recheck spares a job that a deposed leader could not follow up.
# - One attempt at a time and both barriers save work, and keep a job from staying RUNNING with nobody to conclude it.
# - A quarantine makes RUNNING jobs UNKNOWN, since somebody may have seen that state in the lost part of the journal.
# - The refusal of an older incarnation protects Raft's log, which the model takes as given.
# - No invariant promises anything after a force release, so none needs the wait before it.
echo '-- redundant in this model'
without 'recheck: the term'                            'same_name no_recheck_term'                   "$usual" holds holds
without 'one attempt at a job at a time in a process'  'same_name no_sends_table'                    "$races" holds holds
without 'the barrier at the start of a term'           'same_name no_term_barrier'                   "$usual" holds holds
without 'the barrier before a doubtful send is moot'   'same_name no_settle_barrier'                 "$races" holds holds
without 'Quarantine: RUNNING becomes UNKNOWN'          'same_name no_quarantine_running'             "$usual" holds holds
without 'the refusal of masters of an older incarnation' 'same_name no_incarnation'                  "$usual" holds holds
without 'the wait before a force release'              'same_name no_force_wait'                     "$usual" holds holds

build commit
echo
row 'taken out of the commit' 'what breaks'
without 'the guard in a repeated commit'               no_guard_again                 '' VERDICT_TRUE
without '  the same, verdicts aside'                   'no_guard_again VERDICT_TRUE'  '' NAME_HELD
without 'the look before a repeated commit'            no_look_again                  '' VERDICT_TRUE
without 'the current indexes in a repeated commit'     old_indexes                    '' ONE_INDEX
without 'the order: first open, then look'             look_first                     '' VERDICT_TRUE
without '  the same, verdicts and names aside'         'look_first VERDICT_TRUE NAME_HELD' '' ONE_COMMIT
without 'the seal before the verdict'                  no_seal                        '' VERDICT_TRUE
without 'the look before the seal'                     no_seal_look                   '' VERDICT_TRUE

echo
echo "model: of $((fails + redundant)) searches $fails end with a broken invariant and $redundant without, in $((SECONDS - began))s"
if ((failed)); then echo 'model: a table and its model disagree' >&2; fi
exit "$failed"
