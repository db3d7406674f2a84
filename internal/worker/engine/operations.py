"""The kinds of jobs that this engine runs."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import dataclass

from engine import faults
from engine.indexes.create import create
from engine.indexes.drop import drop
from engine.job import Cluster, Job
from engine.maintenance.cleanup import cleanup
from engine.maintenance.compaction import compact
from engine.maintenance.optimize import optimize
from engine.outcome import Failure, Outcome
from engine.protocol import Request, Result, Supervisor
from engine.quality.check import check
from engine.safety import diskwatch, owner
from engine.settle import settle


@dataclass(frozen=True)
class Operation:
    run: Callable[[Job], Result]
    idempotent: bool = False  # it proves nothing from the table's history, so it may cache what it reads
    reads_data: bool = True  # or only manifests
    creates_files: bool = True
    frees_space: bool = False  # so it may use the disk's reserve
    read_only: bool = False  # so it needs no precautions


# By the names in internal/job/kinds.go.
OPERATIONS = {
    "CREATE": Operation(create),
    "REPLACE": Operation(create),
    "DROP": Operation(drop, reads_data=False, frees_space=True),
    "OPTIMIZE": Operation(optimize, idempotent=True),
    "COMPACT": Operation(compact, idempotent=True),
    "CLEANUP": Operation(cleanup, idempotent=True, reads_data=False, creates_files=False, frees_space=True),
    "CHECK": Operation(check, idempotent=True, read_only=True),
}


def run(request: Request, supervisor: Supervisor, cluster: Cluster | None = None) -> Result:
    """Do what the request says, and say how it ended."""
    job, operation = Job(request, supervisor, cluster), OPERATIONS.get(request["mutation_type"])
    if not operation:
        return failed(job, Failure(Outcome.REFUSED, f"this worker runs no {request['mutation_type']} jobs; upgrade it"))
    try:
        result = perform(job, operation)
    except BaseException as error:  # a panic in Lance is no Exception
        index = job.index if operation.reads_data and not request.get("settle") else None
        result = failed(job, faults.classify(error, job.table, index))
    if job.figures:
        result["figures"] = job.figures
    if job.measurements:
        result["measurements"] = job.measurements
    if job.probed:
        result["probed"] = True
    return result


def perform(job: Job, operation: Operation) -> Result:
    """Run the job's operation, with the precautions that keep the application's own writes working."""
    if operation.read_only and not job.request.get("settle"):
        return operation.run(job)
    with owner.adopted(job.table.uri, creates=operation.creates_files), job.table.durable():
        if job.request.get("settle"):
            return settle(job)
        if operation.idempotent:
            job.table.cache()
        job.check_store()
        with contextlib.nullcontext() if operation.frees_space else diskwatch.watched(job.table.uri, job.admitted):
            return operation.run(job)


def failed(job: Job, failure: Failure) -> Result:
    outcome, retry = failure.outcome, failure.retry
    if job.request.get("settle"):  # the question stays open, and the master decides when to give up
        outcome, retry = Outcome.UNPROVABLE if outcome == Outcome.STALE else outcome, True
    elif job.landed:  # a drop goes on after its first commit
        outcome = Outcome.UNKNOWN
    return {"outcome": outcome, "message": str(failure), "retry": retry}
