"""Drops an index."""

from __future__ import annotations

from lance import LanceOperation, Transaction

from engine import commit
from engine.attempts import Attempts, success
from engine.job import ROUNDS, Job
from engine.outcome import Failure, Outcome
from engine.protocol import Result


def drop(job: Job) -> Result:
    """Drop the index. It is done once a version after the admitted one has none of that name."""
    attempts = Attempts(job)
    for _ in range(ROUNDS):
        ds = job.table.open()  # before the look for a seal: the other order lets an ended job commit
        commits = attempts.commits(ds, job.admitted)
        if attempts.end(ds, job.admitted):
            raise Failure(Outcome.STALE, "the job was ended before this attempt began")
        ours = [(version, tx) for version, tx in commits.items() if tx.uuid in attempts.ids]
        gone = attempts.gone(ds, commits)
        attempts.check_history(ds)  # after the look: what is there now was there then
        if gone:
            if ours:
                return success("dropped", *ours[-1])
            raise Failure(Outcome.NOTHING_TO_DO, f"the index {job.index!r} is gone already")
        segments = attempts.segments(ds)
        if not segments:
            raise Failure(Outcome.NOTHING_TO_DO, f"there is no index {job.index!r}")
        tx = Transaction(ds.version, LanceOperation.CreateIndex([], segments), uuid=attempts.ids[-1])
        send = commit.prepare(job, ds, tx)
        job.supervisor.ready()
        # After a compaction the segments have new ids, and this removes nothing. The next round sees it.
        attempts.commit(tx, send)
        if not job.landed:
            job.supervisor.again()
    raise Failure(Outcome.CONFLICT, f"others changed the index during each of {ROUNDS} tries to drop it", retry=True)
