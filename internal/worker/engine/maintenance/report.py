"""Ends a job that worked on a whole table."""

from __future__ import annotations

from collections.abc import Iterable

from lance import LanceDataset

from engine.damage import diagnosis
from engine.job import Job
from engine.outcome import Failure, Outcome
from engine.protocol import Result


def report(job: Job, ds: LanceDataset, done: list[str], idle: str, written: Iterable[str] = ()) -> Result:
    """Say what was done, or else the idle text. Fail if a segment that the job has not just written lacks its files."""
    try:
        diagnosis.check_indexes(job.table, ds, sound=written)
    except Failure as failure:
        raise failure.after(done) from None
    return {"outcome": Outcome.DONE if done else Outcome.NOTHING_TO_DO, "message": "; ".join(done) or idle}
