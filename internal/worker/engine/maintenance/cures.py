"""Takes removed values out of the indexes of a table, for erase.py."""

from __future__ import annotations

from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.erasure import ledger, vectors
from engine.erasure.ledger import Ledger
from engine.indexes import shelf
from engine.job import Job
from engine.lancelib import descriptions, errors, fieldpaths, manifest
from engine.lancelib.kinds import KINDS
from engine.maintenance import rebuilds, segments
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import Failure, Outcome
from engine.safety import compatibility, readers
from engine.safety.features import Features

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

OPENS_EMPTY_VECTOR_INDEXES = (7, 0)
UNCOVERS_OVERWRITTEN_ROWS = (0, 33)  # the partial upserts of an older Lance leave their fragments in an index
AGAIN = "try again when the table is less busy"


class Cures:
    """The work of one job, which began at the version `first`. It adds what it has done to a list."""

    def __init__(self, job: Job, first: LanceDataset, proofs: Ledger, done: list[str]) -> None:
        self.job = job
        self.first = first
        self.ledger = proofs
        self.done = done
        self.cured: set[str] = set()

    def run(self) -> list[Failure]:
        """Return why some indexes stay as they are."""
        obstacles = []
        for name in self.doubtful():
            try:
                self.cure(name)
            except rebuilds.ObstacleError as error:
                why = Message(Reason.NOT_ERASED, f"{name} may have removed values, and cannot be rebuilt: {error}")
                drop = lancemaster("index", "drop", TABLE, name)
                cure = "change that, or create the index again after you have dropped it with"
                obstacles.append(Failure(Outcome.REFUSED, why).then(cure, drop))
            except rebuilds.OvertakenError:
                obstacles.append(Failure(Outcome.CONFLICT, f"others were changing {name}").then(AGAIN))
        return obstacles

    def doubtful(self) -> list[str]:
        """Return the indexes that may have values which were removed before the job began."""
        ds = self.job.table.open()
        self.ledger.advance(self.job.table, ds.version)
        had = {index.name for index in self.first.describe_indices()}
        found = []
        for name, parts in ledger.indexes_of(manifest.stored(self.job.table, ds.version)[1]).items():
            is_new = name not in had and all(part.read_version >= self.first.version for part in parts)
            if not is_new and name not in self.cured and name not in self.ledger.clean:
                found.append(name)
        return found

    def cure(self, name: str) -> None:
        """Take the cheapest way that is proven to work. A merge keeps the training of a vector index."""
        job = self.job
        ds = job.table.open()
        index = described(ds, name)
        version = self.by_entries(ds, index) or self.rebuild(name)
        self.cured.add(name)
        self.ledger.prove(job.table, name, self.first.version, version)
        self.ledger.save(job.table)

    def by_entries(self, ds: LanceDataset, index: IndexDescription) -> int:
        """Return a version in which the entries of a vector index prove it clean, after a merge if need be, or 0."""
        job, kind = self.job, descriptions.type_of(index)
        if not descriptions.is_vector(kind) or index.name in self.ledger.overwritten:
            return 0
        if compatibility.reader(job.request) < UNCOVERS_OVERWRITTEN_ROWS:
            return 0
        if vectors.has_only_rows_since(job.table, self.first, ds, index):
            return int(ds.version)
        objection = readers.objection(job.request, "optimize", kind, Features.of(ds, index), {})
        if objection or index.name in descriptions.spoiled(ds):
            return 0
        job.supervisor.progress(f"optimizing {index.name}")
        merged = segments.Index(job, job.table.open(), index.name)
        try:
            merged.optimize(len(merged.segments))
        except OSError as error:
            if errors.is_conflict(error):
                raise rebuilds.OvertakenError from error
            if not errors.says(error, errors.TRAINED_APART):
                raise
        if not vectors.has_only_rows_since(job.table, self.first, merged.ds, merged.description):
            return 0
        self.done.append(f"took removed rows out of {index.name}")
        return int(merged.ds.version)

    def rebuild(self, name: str) -> int:
        job = self.job
        ds = job.table.open()
        index = described(ds, name)
        shelf.Shelf(job.table, shelf.folder_of(name)).empty()  # its parts may be from before the removal
        kind = KINDS.get(descriptions.type_of(index))
        rows = ds.count_rows()
        may_be_empty = True
        if descriptions.is_vector(descriptions.type_of(index)):
            rows = ds.count_rows(f"{fieldpaths.quoted(index.field_names[0])} IS NOT NULL")
            may_be_empty = compatibility.reader(job.request) >= OPENS_EMPTY_VECTOR_INDEXES
        if not kind or rows >= kind.rows or not may_be_empty:
            version = rebuilds.run(job, name)
        else:
            version = rebuilds.empty(job, ds, name)
        self.done.append(f"rebuilt {name}")
        return version


def described(ds: LanceDataset, name: str) -> IndexDescription:
    index = next((d for d in ds.describe_indices() if d.name == name), None)
    if not index:
        raise rebuilds.OvertakenError
    return index
