"""Finishes compactions that were made with defer_index_remap. Until then, Lance refuses an ordinary one.

Each index that depends on the fragment reuse index is remapped or rebuilt, and then that is removed. The table is right
after each of these commits.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING

from lance import Index, LanceDataset, LanceOperation, Transaction

from engine import commit
from engine.damage import diagnosis
from engine.job import Job
from engine.lancelib import descriptions, errors, reuse
from engine.lancelib.clone import previewed
from engine.lancelib.descriptions import spoiled
from engine.lancelib.errors import is_conflict
from engine.maintenance import rebuilds, segments
from engine.maintenance.rebuilds import ObstacleError, OvertakenError
from engine.message import Reason
from engine.outcome import Failure, Outcome, Refusal
from engine.readback import indexes as readback
from engine.safety import compatibility, readers, writers
from engine.safety.features import Features

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

CAUSE = "the table was compacted with defer_index_remap"
# With Lance 3 and 7, upserts and text searches failed after a rebuild and a compaction, and not on the untouched twin.
REBUILDS_SINCE = "10.0.0"


def finish(job: Job, ds: LanceDataset) -> list[str]:
    """Remove the fragment reuse index, if the table has one. Return what was done."""
    record = reuse.entry(job.table, ds)
    if not record:
        return []
    if record.index_version or ds.has_stable_row_ids:
        raise Refusal(
            Reason.DEFERRED_REMAP,
            f"{CAUSE}, in a form that pylance cannot finish",
            "keep compacting it with the program that did so, and give its rule --never compact",
        )
    diagnosis.check_indexes(job.table, ds)
    work = CatchUp(job, record)
    try:
        work.run(ds)
    except Failure as failure:
        raise failure.after(work.done) from failure
    except BaseException as error:  # a panic in Lance is no Exception
        if not is_conflict(error):
            raise
        raise overtaken().after(work.done) from error
    return [*work.done, "finished a compaction that was made with defer_index_remap"]


class CatchUp:
    """The work for one state of the reuse index. Another deferred compaction ends it."""

    def __init__(self, job: Job, record: Index) -> None:
        self.job = job
        self.record = record
        self.cleared: set[str] = set()  # segments that do not need the reuse index
        self.done: list[str] = []

    def run(self, ds: LanceDataset) -> None:
        indexes = self.dependents(ds)
        remappable = {index.name for index in indexes if self.remappable(ds, index)}
        for index in indexes:
            if index.name not in remappable:
                self.check_rebuild(ds, index.name)  # refuses before anything is written
        writers.of(self.job).foresee()
        for index in indexes:
            if index.name not in remappable or not self.remap(index.name):
                self.rebuild(index.name)
        self.remove()

    def dependents(self, ds: LanceDataset) -> list[IndexDescription]:
        if reuse.entry(self.job.table, ds) != self.record:
            raise overtaken()
        return reuse.dependents(self.job.table, ds, self.cleared)

    def remappable(self, ds: LanceDataset, index: IndexDescription) -> bool:
        """A merge translates the addresses of a vector index and keeps its training, so searches find the same rows."""
        kind = descriptions.type_of(index)
        if not descriptions.is_vector(kind) or index.name in spoiled(ds):
            return False
        return not readers.objection(self.job.request, "optimize", kind, Features.of(ds, index), {})

    def remap(self, name: str) -> bool:
        """Merge the segments of an index, and say whether that has made it independent."""
        self.job.supervisor.progress(f"remapping {name}")
        ds = self.job.table.open()
        count = len(described(ds, name).segments)
        try:
            segments.Index(self.job, ds, name).optimize(count)
        except segments.UnindexableError:
            return False
        except OSError as error:
            if not errors.says(error, errors.TRAINED_APART):
                raise
            return False
        if any(index.name == name for index in self.dependents(ds)):
            return False
        self.done.append(f"remapped {name}")
        return True

    def check_rebuild(self, ds: LanceDataset, name: str) -> None:
        with explained(name):
            rebuilds.describe(self.job, ds, name)
            if compatibility.reader(self.job.request) < compatibility.version(REBUILDS_SINCE):
                raise ObstacleError("that is safe only once the application has Lance 10 (lancedb 0.37.1) or newer")
            rebuilds.builder(self.job, ds, name)

    def rebuild(self, name: str) -> None:
        ds = self.job.table.open()
        self.check_rebuild(ds, name)
        with explained(name):
            version = rebuilds.run(self.job, name)
        self.cleared.update(s.uuid for s in described(ds.checkout_version(version), name).segments)
        self.done.append(f"rebuilt {name}")

    def remove(self) -> None:
        """Drop the reuse index by its id, which another deferred compaction changes.

        An index with old addresses cannot be committed after the drop. But Lance sees no conflict with one that lands
        between our last check and the drop, and has no way to ask for that. Then the reuse index is put back at once.
        """
        table = self.job.table
        writers.of(self.job).foresee()  # a build that began before the deferred compaction needs the reuse index
        ds = table.open()
        if self.dependents(ds):
            raise overtaken()
        operation = LanceOperation.CreateIndex([], [self.record])
        self.read(ds, operation)
        drop = commit.prepare(self.job, ds, Transaction(ds.version, operation))
        with table.synced():  # the slow sync comes before the last check
            if self.has_unknown_segments(table.open()):
                raise overtaken()
            ds = drop()
            if reuse.entry(table, ds):
                raise overtaken()
            if self.has_unknown_segments(ds):
                back = Transaction(ds.version, LanceOperation.CreateIndex([self.record], []))
                commit.transaction(self.job, ds, back, exempt=set(commit.Guard))  # until then, queries miss rows
                raise overtaken()

    def read(self, ds: LanceDataset, drop: LanceOperation.CreateIndex) -> None:
        """Query all indexes as they will be without the reuse index."""
        names = [index.name for index in ds.describe_indices() if index.fields and index.name != reuse.NAME]
        try:
            with previewed(self.job.table, ds, drop) as preview:
                readback.check(self.job, ds, preview, names)
        except readback.WrongAnswersError as error:
            why = f"{CAUSE}, and {error.index} still needs that: {error}"
            raise Refusal(Reason.DEFERRED_REMAP, why, "rebuild that index with --replace") from error

    def has_unknown_segments(self, ds: LanceDataset) -> bool:
        return any(s.uuid not in self.cleared for d in reuse.indexes(ds) for s in d.segments)


def described(ds: LanceDataset, name: str) -> IndexDescription:
    for index in ds.describe_indices():
        if index.name == name:
            return index
    raise overtaken()


@contextlib.contextmanager
def explained(index: str) -> Iterator[None]:
    """Say what the failure of a rebuild means for this job."""
    try:
        yield
    except ObstacleError as error:
        raise Refusal(
            Reason.DEFERRED_REMAP,
            f"{CAUSE}, so {index} has to be rebuilt first, but {error}",
            "drop that index, compact, and create it again",
        ) from error
    except OvertakenError as error:
        raise overtaken() from error


def overtaken() -> Failure:
    why = f"{CAUSE}, and others changed its indexes while they were caught up"
    return Failure(Outcome.CONFLICT, why).then("try again")
