"""Ends a job whose commit is in doubt."""

from __future__ import annotations

from lance import LanceDataset, LanceOperation, Transaction
from lance.commit import CommitConflictError

from engine import commit
from engine.attempts import Attempts, error_of, success
from engine.indexes import checkpoint
from engine.indexes.create import committed
from engine.job import ROUNDS, Job
from engine.lancelib.transactions import added, stub
from engine.outcome import Failure, Outcome
from engine.protocol import Result
from engine.request import DropRequest


def settle(job: Job) -> Result:
    """End the job for good, wherever its workers are, and find out whether one of them committed."""
    attempts = Attempts(job)
    for _ in range(ROUNDS):
        ds = job.table.open()
        end = attempts.end(ds, job.admitted)
        gap = attempts.gap(ds)  # after the look: what is there now was there then
        if gap and not end:
            end = attempts.end(ds, 0)
        if end and isinstance(job.request, DropRequest):
            return dropped(attempts, ds)
        if end and added(end[1]):
            checkpoint.end(job, committed=True)
            return committed(job, ds, "committed", *end)
        if end and gap:
            raise Failure(
                Outcome.UNPROVABLE, f"no attempt can commit any more, but whether one did is not known: {gap}"
            )
        if end:
            return {"outcome": Outcome.SEALED, "message": "it did not change the table"}
        # Under the index's own name the seal would get in the way of a user who creates it.
        seal = LanceOperation.CreateIndex([], [stub(attempts.guard, f"guard-{attempts.guard}")])
        # Without its seal a job could commit twice, which is worse than the loss of expired versions.
        send = commit.prepare(
            job, ds, Transaction(ds.version, seal, uuid=attempts.seal), exempt=[commit.Guard.AUTO_CLEANUP]
        )
        # A seal that lands late does no harm, so its error is reported at once. The master asks again.
        error = error_of(send)
        if error and not isinstance(error, CommitConflictError):
            raise error
    raise Failure(Outcome.UNKNOWN, f"others won each of {ROUNDS} commits that would end the job for good", retry=True)


def dropped(attempts: Attempts, ds: LanceDataset) -> Result:
    """Say what became of a sealed drop. One that is on its way names the old index, so it cannot touch a newer one."""
    commits = attempts.commits(ds, attempts.admitted)
    if version := attempts.gone(ds, commits):
        return success("dropped", version, commits[version])
    raise Failure(Outcome.UNPROVABLE, "no attempt begins any more, but one may still be on its way to the table")
