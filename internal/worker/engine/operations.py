"""The kinds of jobs that this engine runs."""

from __future__ import annotations

import contextlib
import pkgutil
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any, cast

import lance

from engine import commit, failures, figures, pin
from engine.commit import Change
from engine.job import Cluster, Job
from engine.lancelib import disk, relative
from engine.maintenance import marks
from engine.maintenance.overwritten import caught_up
from engine.message import Message, Reason, Severity
from engine.outcome import Failure, LackOfMemory, Outcome, Refusal
from engine.protocol import Result, Supervisor, failure_result
from engine.request import BuildRequest, Step, decode, merging_of
from engine.safety import compatibility, denial, diskwatch, formats, owner, readers, writers

Run = Callable[[Job[Any]], Result]


@dataclass(frozen=True)
class Operation:
    function: str  # as module:name
    idempotent: bool = False  # it proves nothing from the table's history, so it may cache what it reads
    reads_data: bool = True  # or only manifests
    creates_files: bool = True
    frees_space: bool = False  # so it may use the disk's reserve
    read_only: bool = False  # so it needs no precautions
    on_damage: bool = False  # it works on a table that does not open
    waits_for_holds: bool = False
    plans_writes: bool = False  # so only the pylance that would make them can run it

    @property
    def takes_any_pylance(self) -> bool:
        return self.read_only and not self.on_damage and not self.plans_writes


# By the names in request.KINDS.
OPERATIONS = {
    "CREATE": Operation("indexes.create:create"),
    "REPLACE": Operation("indexes.create:create"),
    "DROP": Operation("indexes.drop:drop", reads_data=False, frees_space=True),
    "OPTIMIZE": Operation("maintenance.optimize:optimize", idempotent=True),
    "COMPACT": Operation("maintenance.erase:compact", idempotent=True, waits_for_holds=True),
    "CLEANUP": Operation(
        "maintenance.cleanup:cleanup",
        idempotent=True,
        reads_data=False,
        creates_files=False,
        frees_space=True,
        waits_for_holds=True,
    ),
    "CHECK": Operation("indexes.check:check", idempotent=True, read_only=True),
    "VERIFY": Operation("integrity.verify:verify", idempotent=True, reads_data=False, read_only=True, on_damage=True),
    "REPAIR": Operation(
        "integrity.repair:repair", idempotent=True, reads_data=False, on_damage=True, waits_for_holds=True
    ),
    "UNDO": Operation("integrity.undo:undo", idempotent=True, reads_data=False, on_damage=True, waits_for_holds=True),
    "FIND": Operation("redaction.jobs:find", idempotent=True, reads_data=False, read_only=True, plans_writes=True),
    "ERASE": Operation("redaction.jobs:erase", idempotent=True, reads_data=False, waits_for_holds=True),
}

# They run in place of the job.
ERRANDS = {
    Step.SETTLE: "settle:settle",
    Step.ABANDON: "indexes.create:abandon",
    Step.DISCARD_DRAFTS: "maintenance.landing:discard_drafts",
}


def load(function: str) -> Run:
    """Import what a job uses, and no more: a command on one small table spends most of its time on imports."""
    return cast(Run, pkgutil.resolve_name(f"engine.{function}"))


def offered() -> list[str]:
    """Return the kinds of jobs that this pylance may do. What any other than the measured one writes is not known."""
    if compatibility.may_write():
        return list(OPERATIONS)
    return [name for name, operation in OPERATIONS.items() if operation.takes_any_pylance]


@relative.linked()
def run(dispatch: Mapping[str, Any], supervisor: Supervisor, cluster: Cluster | None = None) -> Result:
    """Do what the worker has sent, and say how it ended."""
    kind = dispatch["mutation_type"]
    if kind not in OPERATIONS:
        return failure_result(Refusal(Reason.WORKER_OUTDATED, f"this worker runs no {kind} jobs", "upgrade it"))
    operation = OPERATIONS[kind]
    job = Job(decode(dispatch), supervisor, cluster)
    try:
        with disk.reclaiming(job.request.reclaim), figures.counting_requests(job):
            result = perform(job, operation)
    except BaseException as error:  # a panic in Lance is no Exception
        index = job.index if operation.reads_data and job.request.step != Step.SETTLE else None
        column = job.request.column_name if isinstance(job.request, BuildRequest) else ""
        failure = failures.classify(error, job.table, index, column)
        result = failed(job, denial.explain(failure, job.table, writes=not operation.read_only))
    if operation.waits_for_holds:
        result = until_hold_ends(job, result)
    if job.figures:
        result["figures"] = job.figures
    if job.measurements:
        result["measurements"] = job.measurements
    if job.probed:
        result["probed"] = True
    return result


def until_hold_ends(job: Job, result: Result) -> Result:
    """Ask for another attempt if a hold has postponed any part of a person's job. A rule orders the rest by itself."""
    held = job.writers.held if job.writers else None
    is_orderly = result["outcome"] in (Outcome.DONE, Outcome.NOTHING_TO_DO, Outcome.CONFLICT)
    if not held or not is_orderly or job.request.others.unattended:
        return result
    why = replace(held, code=Reason.TABLE_HELD).after("postponed: ")
    return failure_result(Failure(Outcome.CONFLICT, why, retry=True))


def perform(job: Job, operation: Operation) -> Result:
    """Run the job's operation, with the precautions that keep the application's own writes working."""
    work = load(ERRANDS.get(job.request.step, operation.function))  # before this process may become another user
    if operation.takes_any_pylance and job.request.step != Step.SETTLE:
        ds = job.table.open()
        formats.check_table(job, ds)
        formats.check_segments(job, ds)
        return work(job)
    if not compatibility.may_write():
        why = f"this worker has pylance {lance.__version__}, and changes tables only with {pin.PYLANCE}"
        raise Failure(Outcome.FAILED, Message(Reason.WORKER_OUTDATED, why, "install that"), retry=True)
    if operation.read_only and job.request.step != Step.SETTLE:  # another pylance could take a whole file for damaged
        return work(job)
    with owner.adopted(job.table.uri, creates=operation.creates_files), job.table.durable():
        if job.request.step in ERRANDS:
            return work(job)
        result = change(job, operation, work)
        if result["outcome"] == Outcome.DONE:
            marks.leave(job)
        return result


def change(job: Job, operation: Operation, work: Run) -> Result:
    """Run an operation that changes the table, after the guards that apply to the whole job."""
    if operation.waits_for_holds:
        writers.of(job).check_holds()
    if operation.on_damage:
        with caught_up(job):
            return work(job)
    if operation.idempotent:
        job.table.cache()
    ds = job.table.open()
    formats.check_table(job, ds)
    if operation is OPERATIONS["CLEANUP"]:
        commit.check_cleanup(job, ds)
    else:
        commit.check(job, ds, Change(commits=0))
    readers.check_maintenance(job, ds)
    with contextlib.ExitStack() as precautions:
        if not operation.frees_space:
            precautions.enter_context(diskwatch.watched(job.table.uri, job.admitted))
            precautions.enter_context(caught_up(job, is_compaction=operation is OPERATIONS["COMPACT"]))
        return work(job)


def failed(job: Job, failure: Failure) -> Result:
    result = failure_result(failure)
    if job.request.step == Step.SETTLE:  # the question stays open, and the master decides when to give up
        result["retry"] = True
        if failure.outcome == Outcome.STALE:
            result["outcome"] = Outcome.UNPROVABLE
    elif job.landed:  # a drop goes on after its first commit
        result["outcome"] = Outcome.UNKNOWN
    elif merging_of(job.request).merge_only and failure.outcome == Outcome.REFUSED:  # the table can do without
        outcome = Outcome.DONE if job.figures.get("bytes_written") else Outcome.NOTHING_TO_DO
        left = Message(Reason.OF_OUTCOME, "the merge was not finished")
        notices = [replace(failure.message, severity=Severity.NOTE)]
        return {"outcome": outcome, "message": str(failure), "parts": left, "notices": notices, "retry": False}
    if result["outcome"] != failure.outcome:  # the cause and the cure are those of the other outcome
        result.pop("reason", None)
        result["parts"] = Message(Reason.OF_OUTCOME, failure.message.detail)
    return result | {"starved": True} if isinstance(failure, LackOfMemory) else result
