"""The part that a cleanup has in an erasure."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from datetime import timedelta

from lance import LanceDataset

from engine.erasure import census, kept, ledger, retries
from engine.erasure.ledger import Ledger, Roots
from engine.erasure.remnants import Kept, Remnants
from engine.job import Job
from engine.lancelib.files import Entry
from engine.maintenance import held
from engine.message import Message, Severity
from engine.outcome import Failure
from engine.request import CleanupRequest, Erasure
from engine.safety import owner
from engine.safety.permit import Permit
from engine.safety.plan import Plan

AFTER_THE_ROWS = ("_deletions/", "_transactions/")  # a write makes these last


def ledger_of(job: Job, ds: LanceDataset) -> Ledger:
    """Add what the data files show to the history. A stale handle can append a column that was dropped."""
    found = Ledger.of(job.table, ds.version)
    spared = set(found.spared.units if found.spared else ())
    if not found.unwritten and any(held.of_data(paths) - spared for paths in held.dead_files(ds).values()):
        found.note(found.committed)
    return found


def keep_history(job: Job, plan: Plan) -> Ledger | None:
    """Bring the ledger up to date before versions go. Only a table that is erased has one."""
    if job.erasure is None and ledger.PATH not in plan.files:
        return None
    found = ledger_of(job, plan.ds)
    unnamed = plan.dead().unnamed
    found.copies = {file.path: found.copies[file.path] for file in unnamed if file.path in found.copies}
    found.copies |= retries.originals(plan, [file for file in unnamed if file.path not in found.copies], plan.files)
    return save(job, found, found.last_free)


def without_short_writes(orphan_age_ms: int, plan: Plan, found: Ledger, unnamed: list[Entry]) -> list[Entry]:
    """Leave out the young files of writes that have ended. On a busy table they would pass for one endless write."""
    quiet = time.time() - orphan_age_ms / 1000
    old = [file for file in unnamed if file.arrived <= quiet]
    if not old:
        return unnamed
    young = [file for file in unnamed if file.arrived > quiet and not file.path.startswith(AFTER_THE_ROWS)]
    young = census.after_running_writes(plan, young, plan.files, found.copies)
    ended = plan.named([file.path for file in young]).union(found.copies)
    return old + [file for file in young if file.path not in ended]


def save(job: Job, found: Ledger, judged: int) -> Ledger:
    """Return the ledger with what an erasure has saved meanwhile. The cleanup knows better up to the version `judged`.

    No lack of space or of rights may stop a cleanup. The old ledger stays true.
    """
    if found.is_overtaken(job.table):
        ours, found = found, Ledger.of(job.table, found.version)
        found.adopt(ours, judged)
    with contextlib.suppress(Failure, OSError, ValueError):
        owner.check_creates(job.table.uri)
        found.save(job.table)
    return found


def remove_kept(
    job: Job, plan: Plan, found: Ledger, retention: timedelta, remove: Callable[[list[Entry]], int]
) -> set[str]:
    """Remove our own copies of removed values. Return the files of checkpoints, which `remove` does not get."""
    if not found.rewritten:
        return set()
    last = found.rewritten[-1]
    expired = time.time() - retention.total_seconds()
    copies = [f for f in plan.files.values() if kept.is_set_aside(f.path) and last.may_be_in(f.path)]
    copies = [f for f in copies if f.arrived <= expired]
    if copies:
        Permit(job).require()
    kept.close_repairs(job.table, copies)
    remove(copies)
    return set() if job.erasure and job.erasure.busy else kept.remove_checkpoints(job, plan, last)


def settle(job: Job[CleanupRequest], plan: Plan, found: Ledger, removed: set[str], why: Kept) -> list[Message]:
    """Strike the removals that are erased, and name what keeps the others. The master gets the time of the oldest."""
    found.advance(job.table, plan.ds.version)  # a restore during the cleanup would have kept old files alive
    remnants = Remnants(job, plan, removed, why, found.copies)
    foreseen = foresee(job, plan, found, remnants)
    notices: list[Message] = []
    judged = found.last_free
    waiting = found.rewritten_by(plan.ds.version)
    while waiting and (named := remnants.of(waiting[-1])):  # what blocks a removal also blocks the later ones
        notices = notices or named
        waiting.pop()
    found.removals = [removal for removal in found.removals if removal not in waiting]
    found = save(job, found, judged)
    beyond_reach = [*why.undeleted, *remnants.in_branches()]
    notices = list(dict.fromkeys([*foreseen, *notices, *(notice for _, notice in beyond_reach)]))
    notices.sort(key=lambda notice: notice.severity != Severity.WARNING)
    job.count(erasure_checked_version=found.version)
    if times := found.times + [at for at, _ in beyond_reach]:
        job.count(unerased_since_ms=milliseconds(min(times)))
    if found.unwritten:
        job.count(unwritten_since_ms=milliseconds(found.unwritten.at))
    return notices + remnants.left_alone()


def foresee(job: Job[CleanupRequest], plan: Plan, found: Ledger, remnants: Remnants) -> list[Message]:
    """Name what will keep removed values beyond a rule's deadline, before the rewrite. Reopen what is released."""
    deadline = (job.erasure or Erasure()).deadline(min(found.times)) if found.times else 0
    roots = Roots(deadline, sorted(job.request.keep_versions))
    found.roots = roots if deadline and held.versions(job.table, roots) else None
    if found.spared and not set(found.spared.units) <= remnants.newest & held.units(job.table, plan.ds, found.roots):
        found.reopen()
    if not found.roots or not (found.unwritten or found.spared):
        return []
    clean = remnants.newest - held.unclean(job.table, plan.ds, found)
    return list(remnants.of_roots(plan.ds.version + 1, clean, deadline))


def milliseconds(at: float) -> int:
    return max(int(1000 * at), 1)  # 0 stands for none
