"""Drops an index."""

from __future__ import annotations

from lance import LanceOperation, Transaction

from engine.commit import Guard, success
from engine.job import ROUNDS, Job
from engine.outcome import Failure, Outcome
from engine.protocol import Result
from engine.safety import autocleanup, memwal


def drop(job: Job) -> Result:
    """Drop the index. It is done once a version after the admitted one has none of that name."""
    guard = Guard(job)
    for _ in range(ROUNDS):
        ds = job.table.open()  # before the look for a seal: the other order lets an ended job commit
        commits = guard.commits(ds, job.admitted)
        if guard.end(ds, job.admitted):
            raise Failure(Outcome.STALE, "the job was ended before this attempt began")
        ours = [(version, tx) for version, tx in commits.items() if tx.uuid in guard.attempts]
        gone = guard.gone(ds, commits)
        guard.check_history(ds)  # after the look: what is there now was there then
        if gone:
            if ours:
                return success("dropped", *ours[-1])
            raise Failure(Outcome.NOTHING_TO_DO, f"the index {job.index!r} is gone already")
        segments = guard.segments(ds)
        if not segments:
            raise Failure(Outcome.NOTHING_TO_DO, f"there is no index {job.index!r}")
        memwal.check_drop(job, ds)
        autocleanup.check(job, ds)
        job.supervisor.ready()
        # After a compaction the segments have new ids, and this removes nothing. The next round sees it.
        guard.commit(Transaction(ds.version, LanceOperation.CreateIndex([], segments), uuid=guard.attempts[-1]))
        if not job.landed:
            job.supervisor.again()
    raise Failure(Outcome.CONFLICT, f"others changed the index during each of {ROUNDS} tries to drop it", retry=True)
