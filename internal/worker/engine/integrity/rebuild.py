"""Rebuilds a damaged index as it was, with the code and the checks of any other build."""

from __future__ import annotations

import uuid

from engine.commit import Guard
from engine.indexes import definition
from engine.indexes.create import create
from engine.indexes.kinds import KINDS
from engine.integrity.flaws import CorruptError, decoding
from engine.integrity.lines import Version
from engine.integrity.record import Record
from engine.job import Job
from engine.outcome import Failure, Outcome
from engine.protocol import Request, Supervisor


class Within(Supervisor):
    """Passes on how a build goes. It needs no leave to commit: the repair may be stopped at any time."""

    def __init__(self, supervisor: Supervisor) -> None:
        self._supervisor = supervisor

    def progress(self, stage: str, done: int = 0, total: int = 0, unit: str = "") -> None:
        self._supervisor.progress(stage, done, total, unit)

    def memory(self, need: int) -> None:
        self._supervisor.memory(need)


def builder(job: Job, head: Version, name: str) -> Job:
    """Return the job that rebuilds an index, or fail with the reason why the same index cannot be built."""
    try:
        with decoding():
            index = next((d for d in head.ds.describe_indices() if d.name == name), None)
    except CorruptError:
        index = None
    kind = definition.type_of(index) if index else ""
    if not index or kind not in KINDS:
        raise Failure(Outcome.REFUSED, "only its damaged files knew how it was built")
    request: Request = {
        **job.request,
        "mutation_type": "REPLACE",
        "job_uuid": str(uuid.uuid4()),
        "attempt": 1,
        "admitted_dataset_version": head.number,
        "admitted_transaction": "",
        "index_name": name,
        "column_name": index.field_names[0],
        "index_type": kind,
        "properties_json": "",
    }
    request.pop("text_format_version", None)  # it keeps its own
    build = Job(request, Within(job.supervisor))
    build.table = head.line.table
    build.repairs = True
    old = definition.replaced(build, head.ds)
    if old and old.obstacle:
        raise Failure(Outcome.REFUSED, old.obstacle)
    return build


def rebuild(job: Job, head: Version, name: str, record: Record) -> None:
    build = builder(job, head, name)
    record.commit(head.line.branch, head.number, Guard(build).attempts[-1], name)
    with job.table.synced():
        create(build)
    job.count(indexes_rebuilt=1, **{key: n for key, n in build.figures.items() if key.startswith("bytes_")})
