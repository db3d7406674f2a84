"""Rebuilds the indexes that may have removed values, for erase.py. A merge would keep their bounds and training."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.erasure import ledger
from engine.erasure.ledger import Ledger
from engine.indexes import shelf
from engine.job import Job
from engine.lancelib import descriptions, errors, fieldpaths, manifest
from engine.lancelib.kinds import KINDS
from engine.maintenance import rebuilds
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import Failure, Outcome
from engine.safety import compatibility, exposure

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

OPENS_EMPTY_VECTOR_INDEXES = (7, 0)
TRAININGS = 3  # each is random, and may fall behind the old one
AGAIN = "try again while those writes pause"


class Cures:
    """The work of one job. It adds what it has done to a list."""

    def __init__(self, job: Job, base: LanceDataset, proofs: Ledger, done: list[str], held: set[str]) -> None:
        """The data files of `base` are free of what was removed before the job began, except those among `held`."""
        self.job = job
        self.base = base
        self.ledger = proofs
        self.done = done
        self.held = held
        self.spared: set[str] = set()  # the units of the doubtful indexes that are held as a whole
        self.cured: set[str] = set()
        self.proven: set[str] = set()  # segments; a later removal is not this job's

    def run(self) -> list[Failure]:
        """Return why some indexes stay as they are."""
        obstacles: list[Failure] = []
        for name in self.doubtful():
            with noted_in(obstacles, name):
                self.cure(name)
        return obstacles

    def doubtful(self) -> list[str]:
        """Return the indexes that may have values which were removed before the job began, and are not spared."""
        ds = self.job.table.open()
        self.ledger.advance(self.job.table, ds.version)
        had = {index.name for index in self.base.describe_indices()}
        found = []
        self.spared = set()
        for name, parts in ledger.indexes_of(manifest.stored(self.job.table, ds.version)[1]).items():
            is_new = name in self.cured or (name not in had and not ledger.is_trained(parts))
            is_fresh = is_new and all(part.read_version >= self.base.version for part in parts)
            ids = {part.id for part in parts}
            if name in self.ledger.clean:
                self.proven |= ids
            elif not is_fresh and not ids <= self.proven:
                units = {f"_indices/{number}" for number in ids}
                if units <= self.held:
                    self.spared |= units
                else:
                    found.append(name)
        return found

    def cure(self, name: str) -> None:
        version = rebuild(self.job, name)
        self.done.append(f"rebuilt {name}")
        self.cured.add(name)
        self.ledger.prove(self.job.table, name, self.base.version, version)
        self.ledger.save_beside_cleanups(self.job.table)


@contextlib.contextmanager
def noted_in(obstacles: list[Failure], name: str) -> Iterator[None]:
    """Add to a list why an index is not rebuilt."""
    try:
        yield
    except rebuilds.ObstacleError as error:
        why = Message(Reason.NOT_ERASED, f"{name} may have removed values, and cannot be rebuilt: {error}")
        cure = "remove that cause, or create the index again after an erasure without it, and drop it now with"
        obstacles.append(Failure(Outcome.REFUSED, why).then(cure, lancemaster("index", "drop", TABLE, name)))
    except rebuilds.OvertakenError:
        obstacles.append(Failure(Outcome.CONFLICT, f"others were changing {name}").then(AGAIN))


def rebuild(job: Job, name: str) -> int:
    """Return the version that has the new index."""
    ds = job.table.open()
    index = described(ds, name)
    shelf.Shelf(job.table, shelf.folder_of(name)).empty()  # its parts may be from before the removal
    kind = KINDS.get(descriptions.type_of(index))
    is_vector = descriptions.is_vector(descriptions.type_of(index))
    rows = ds.count_rows(f"{fieldpaths.quoted(index.field_names[0])} IS NOT NULL" if is_vector else None)
    may_be_empty = not is_vector or compatibility.reader(job.request) >= OPENS_EMPTY_VECTOR_INDEXES
    stays_empty = exposure.kept_coverage(job, ds, name, descriptions.type_of(index)) == set()
    if kind and (rows < kind.rows or stays_empty) and may_be_empty:
        return rebuilds.empty(job, ds, name)
    try:
        return retrain(job, name) if is_vector else rebuilds.run(job, name)
    except (OSError, RuntimeError) as error:
        if not may_be_empty or not errors.says(error, errors.NO_VECTORS, errors.FEW_VECTORS):
            raise
    return rebuilds.empty(job, job.table.open(), name)  # the other vectors are not finite, or zeros under cosine


def retrain(job: Job, name: str) -> int:
    for _ in range(TRAININGS - 1):
        with contextlib.suppress(rebuilds.RejectedError):
            return rebuilds.run(job, name)
    return rebuilds.run(job, name)


def described(ds: LanceDataset, name: str) -> IndexDescription:
    index = next((d for d in ds.describe_indices() if d.name == name), None)
    if not index:
        raise rebuilds.OvertakenError
    return index
