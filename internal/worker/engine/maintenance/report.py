"""Ends a job that worked on a whole table."""

from __future__ import annotations

from collections.abc import Iterable

from lance import LanceDataset

from engine.damage import diagnosis
from engine.job import Job
from engine.message import Message, lines
from engine.outcome import Failure, Outcome
from engine.protocol import Result, done_result


def report(job: Job, ds: LanceDataset, done: list[str], notices: list[Message], written: Iterable[str] = ()) -> Result:
    """Say what was done, or why nothing was. Fail if a segment that the job has not just written lacks its files."""
    try:
        diagnosis.check_indexes(job.table, ds, sound=written)
    except Failure as failure:
        raise failure.after(done) from None
    if done:
        return done_result(done, notices)
    return {"outcome": Outcome.NOTHING_TO_DO, "message": lines(notices), "notices": notices}
