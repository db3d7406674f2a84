"""Rebuilds a damaged index as it was, with the code and the checks of any other build, or else drops it."""

from __future__ import annotations

import contextlib
import uuid
from dataclasses import dataclass, field, fields, replace
from typing import Any

from lance import LanceOperation

from engine import commit, failures
from engine.attempts import Attempts
from engine.commit import Change
from engine.damage.structure import CorruptError, decoding
from engine.damage.versions import Version
from engine.indexes import definition
from engine.indexes.build import requested
from engine.indexes.create import create
from engine.integrity import tested
from engine.integrity.record import Record
from engine.job import Job
from engine.lancelib import descriptions
from engine.lancelib.descriptions import Parameters
from engine.lancelib.kinds import KINDS
from engine.lancelib.transactions import stub
from engine.message import Reason
from engine.outcome import Failure, Outcome
from engine.protocol import Supervisor
from engine.request import BuildRequest, ReplaceRequest, Request
from engine.safety import diskwatch, readers

PERMANENT = (Outcome.REFUSED, Outcome.REJECTED, Outcome.UNSUPPORTED, Outcome.FAILED)
# These are about the table or the worker. They may arise during a build, and be gone by the next one.
NOT_OF_THE_INDEX = (
    Reason.AUTO_CLEANUP,
    Reason.DISK_FULL,
    Reason.FILE_ARCHIVED,
    Reason.FILE_OWNER,
    Reason.FOREIGN_FILES,
    Reason.LANCE_TOO_NEW,
    Reason.STORE_UNSAFE,
    Reason.TABLE_BUSY,
)


class Within(Supervisor):
    """Passes on how a build goes. It announces no commit, since the repair may be stopped at any time."""

    def __init__(self, supervisor: Supervisor) -> None:
        self._supervisor = supervisor

    def progress(self, stage: str, done: int = 0, total: int = 0, unit: str = "") -> None:
        self._supervisor.progress(stage, done, total, unit)

    def memory(self, need: int) -> None:
        self._supervisor.memory(need)

    def permit(self) -> None:
        self._supervisor.permit()

    def drafts(self, names: list[str]) -> None:
        self._supervisor.drafts(names)

    def plan(self, request: Request, question: dict[str, object]) -> dict[str, Any]:
        return self._supervisor.plan(request, question)


@dataclass(frozen=True)
class Damaged:
    """A damaged index of a newest version."""

    head: Version
    name: str
    type: str = ""  # empty if it is not known
    column: str = ""
    properties: Parameters = field(default_factory=dict)  # that its manifest lacks
    obstacle: str = ""  # why it cannot be rebuilt

    @property
    def segments(self) -> list[str]:
        return [segment.id for segment in self.head.segments if segment.name == self.name]


def assess(job: Job, head: Version, name: str, lost: int = 0) -> Damaged:
    """Find out how an index was built, and whether that can be repeated once so many rows are lost."""
    index = describe(job, Damaged(head, name))
    if index.type not in KINDS:
        return replace(index, obstacle="only its damaged files knew how it was built")
    if lost > 0 and head.rows - lost < KINDS[index.type].rows:
        return replace(index, obstacle=f"too few rows remain for {index.type}")
    build = builder(job, index)
    try:
        with contextlib.suppress(CorruptError), decoding():  # some checks read rows, which are repaired first
            recipe = requested(build, head.ds)
            readers.check_build(build, head.ds, recipe.type, recipe.settings)
    except Failure as failure:
        return replace(index, obstacle=obstacle_in(failure))
    return index


def describe(job: Job, index: Damaged) -> Damaged:
    ds = index.head.ds
    with contextlib.suppress(CorruptError), decoding():
        if found := next((d for d in ds.describe_indices() if d.name == index.name), None):
            return replace(index, type=descriptions.type_of(found), column=found.field_names[0])
    # The manifests of old writers name neither the type nor the metric of a vector index.
    for segment in (s for s in index.head.segments if s.name == index.name):
        old = definition.in_vector_files(builder(job, index), index.name, segment.id)
        if old.type and (column := next((f for f in ds.lance_schema.fields() if (f.id(),) == segment.fields), None)):
            properties = old.parameters | {"num_partitions": old.partitions}
            return replace(index, type=old.type, column=column.name(), properties=properties)
    return index


def builder(job: Job, index: Damaged) -> Job[BuildRequest]:
    """Return a job that replaces the index, under the guards of the given one. The index keeps its text format."""
    inherited = {one.name: getattr(job.request, one.name) for one in fields(Request)}
    request = replace(
        ReplaceRequest(**inherited, column_name=index.column, index_type=index.type),
        job_uuid=str(uuid.uuid4()),
        attempt=1,
        admitted_dataset_version=index.head.number,
        admitted_transaction="",
        index_name=index.name,
        properties=index.properties,
        guesses_type=bool(index.properties) and "index_type" not in index.properties,
    )
    build = Job(request, Within(job.supervisor))
    build.table = index.head.history.table
    build.probed = job.probed
    build.damaged = job.damaged | set(index.segments)
    return build


def obstacle_in(failure: Failure) -> str:
    """Return the cause of a failure that each build would end with, without its advice. Raise any other."""
    if failure.retry or failure.outcome not in PERMANENT or failure.message.code in NOT_OF_THE_INDEX:
        raise failure
    return failure.message.detail


def rebuild(job: Job, index: Damaged, record: Record) -> None:
    """Rebuild an index. If only the build shows that this is impossible, note why for the next plan."""
    build, history = builder(job, index), index.head.history
    commit.check(build, history.table.open(), Change())  # to spare a build that would be refused
    record.commit(history.branch, index.head.number, Attempts(build).ids[-1], index.name)
    try:
        with diskwatch.watched(history.table.uri, index.head.number):
            create(build)
    except Exception as error:
        failure = error if isinstance(error, Failure) else failures.told(error, history.table)
        if not failure:
            raise
        record.add(unbuildable=[[index.segments[0], obstacle_in(failure)]])
    else:
        job.count(indexes_rebuilt=1, **{key: n for key, n in build.figures.items() if key.startswith("bytes_")})


def drop(job: Job, index: Damaged, record: Record) -> None:
    head = index.head
    operation = LanceOperation.CreateIndex([], [stub(uid, index.name) for uid in index.segments])
    uid = record.commit(head.history.branch, head.number, index=index.name)
    tested.prepare(job, tested.Planned(head, operation, head.rows, head), uid)()
