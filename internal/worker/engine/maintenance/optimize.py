"""Indexes the new rows of a table."""

from __future__ import annotations

import contextlib
from dataclasses import replace

from lance import LanceDataset

from engine.damage import diagnosis
from engine.failures import classify
from engine.job import ROUNDS, Job
from engine.keys import faults
from engine.lancelib import errors
from engine.lancelib.descriptions import spoiled
from engine.lancelib.errors import is_conflict
from engine.maintenance.segments import Index, UnindexableError
from engine.message import Message, Reason
from engine.outcome import Failure, Outcome
from engine.protocol import Result, Skipped, done_result, line_of
from engine.report import counted
from engine.request import MergeRequest
from engine.safety import exposure, formats, partial_upserts, readers

SYSTEM = "__lance"  # begins the names of Lance's own indexes
FAILING_NO_RUN = (Reason.EXPOSES_BUG, Reason.PREVIEW_FAILED, Reason.RECALL_LOW)  # the answers stay right


class ExposedError(Exception):
    """An optimize of the index would expose the application to a bug."""

    def __init__(self, why: Message) -> None:
        self.why = why


def optimize(job: Job[MergeRequest]) -> Result:
    """Optimize the index, or each index of the table. One that fails does not keep the others from it."""
    ds = job.table.open()
    there = {d.name for d in ds.describe_indices() if not d.name.startswith(SYSTEM)}
    if job.index and job.index not in there:
        raise Failure(Outcome.STALE, f"the table has no index {job.index!r}")
    names = [job.index] if job.index else sorted(there)
    unsafe = spoiled(ds) | formats.unwritable(ds) | readers.unreadable(job.request, ds)
    with contextlib.suppress(OSError, ValueError, Failure):  # this job removes no trace, but the application may
        partial_upserts.remember(job, ds)
    skipped = [replace(unsafe[name], subject=name) for name in names if name in unsafe]
    names = [name for name in names if name not in unsafe]
    done: list[str] = []
    harms: list[Message] = []
    failures: list[Failure] = []
    for i, name in enumerate(names):
        job.supervisor.progress(f"optimizing {name}", i, len(names), "indexes")
        try:
            ds = update(job, ds, name, harms, done)
        except ExposedError as refusal:
            skipped.append(refusal.why)
        except UnindexableError as refusal:
            skipped.append(replace(refusal.message, subject=name))
            ds = job.table.open()
        except BaseException as error:  # a panic in Lance is no Exception
            if errors.is_full(str(error)):  # diskwatch.py has to see it
                raise
            failure = classify(error, job.table, name)
            if failure.outcome == Outcome.UNREACHABLE:
                raise failure.after(done) from error
            failures.append(failure.within(f"cannot optimize {name}"))
            if name != names[-1]:
                ds = job.table.open()
    if done:
        maintained = there.difference(unsafe, (why.subject for why in skipped))
        job.count(bytes_next_optimize=sum(recurring(job, ds, name) for name in maintained))
    if failures:
        *others, last = sorted(failures, key=lambda failure: failure.retry)  # retry if that helps any index
        raise last.after([*done, *map(str, others)])
    if not done:
        return unchanged(job, skipped)
    result = done_result(done, readers.warnings(job.request, ds, names) + list(dict.fromkeys(harms)) + skipped)
    return with_skipped(result, skipped)


def unchanged(job: Job[MergeRequest], skipped: list[Message]) -> Result:
    """End a job that has changed nothing. A failure has one reason and no index, so a rule may get a list instead."""
    if not skipped:
        return {"outcome": Outcome.NOTHING_TO_DO, "message": "no index has unindexed rows"}
    first, *more = sorted(skipped, key=lambda why: why.code in FAILING_NO_RUN)
    of_all = not job.index and job.request.merging.budgeted and first.code != Reason.EXPOSES_BUG
    if (more or of_all) and first.code in FAILING_NO_RUN and not job.request.by_name:
        return with_skipped(done_result(["indexed no rows"], skipped) | {"outcome": Outcome.NOTHING_TO_DO}, skipped)
    raise Failure(Outcome.REFUSED, first).within(f"skipped {first.subject}").after([*map(line_of, more)])


def with_skipped(result: Result, skipped: list[Message]) -> Result:
    if skipped:
        result["skipped"] = [Skipped(index=why.subject, code=why.code, detail=str(why)) for why in skipped]
    return result


def update(job: Job, ds: LanceDataset, name: str, harms: list[Message], done: list[str]) -> LanceDataset:
    """Optimize one index, again if others win the commit. Return the newest version, and add to `done`.

    Rows that make the index unsafe are added to `harms` once they are in it. Most do the same harm outside of it.
    """
    diagnosis.check_indexes(job.table, ds, name)
    for _ in range(ROUNDS):
        if not any(d.name == name for d in ds.describe_indices()):
            return ds
        try:
            index = Index(job, ds, name)
            exposed = exposure.of_optimize(job, ds, index.description)
            if exposed and exposure.forbids(exposed):
                raise ExposedError(replace(exposed, subject=name))
            found = faults.harms(job, ds, index.description, index.unindexed)
            ds = optimized(index, done)
            harms += [replace(why, subject=name) for why in found] + ([exposed] if exposed else [])
            return ds
        except BaseException as error:
            if not is_conflict(error):
                raise
        ds = job.table.open()
    raise Failure(Outcome.CONFLICT, f"others changed the table during each of {ROUNDS} tries", retry=True)


def recurring(job: Job, ds: LanceDataset, name: str) -> int:
    """Forecast an index's part in the next optimize, for the master's space budget."""
    try:
        return Index(job, ds, name).recurring()
    except BaseException:  # one that is damaged or gone must not fail a job that has committed
        return 0


def optimized(index: Index, done: list[str]) -> LanceDataset:
    before = {s.uuid for s in index.description.segments}
    try:
        index.update()
    except UnindexableError:  # it may have taken some of the rows
        done += outcome(index, before)
        raise
    done += outcome(index, before)
    return index.ds


def outcome(index: Index, before: set[str]) -> list[str]:
    after = {s.uuid for s in index.description.segments}
    rebuilt = [index.rebuilt] if index.rebuilt else []
    if index.indexed:
        return [f"indexed {counted(index.indexed, 'row')} in {index.name}", *rebuilt]
    if after != before and not rebuilt:
        return [f"rewrote {index.name}, which had {counted(len(before), 'segment')} and has {len(after)}"]
    return rebuilt
