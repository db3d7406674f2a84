"""Writes the files of an index."""

from __future__ import annotations

from dataclasses import dataclass

import pyarrow as pa
from lance import Index, LanceDataset

from engine import faults
from engine.indexes import definition
from engine.indexes.definition import Parameters
from engine.indexes.kinds import KINDS
from engine.indexes.parameters import parameters
from engine.job import Job
from engine.outcome import Failure, Outcome, brief
from engine.safety import disk, readers


@dataclass(frozen=True)
class Recipe:
    """An index type with all its parameters."""

    type: str
    settings: Parameters
    centroids: pa.Array | None = None  # if they are trained already

    def trained(self) -> Parameters:
        return {} if self.centroids is None else {"ivf_centroids": self.centroids}

    def arguments(self) -> Parameters:
        return definition.arguments(self.type, self.settings) | self.trained()


def requested(job: Job, ds: LanceDataset, name: str = "") -> Recipe:
    """Return the index that the request names, or one of the given type."""
    rows, old = ds.count_rows(), definition.replaced(job, ds)
    name = name or definition.index_type(job.request, old)
    if name not in KINDS:
        raise Failure(Outcome.REFUSED, f"this worker builds no index of type {name}, only {', '.join(KINDS)}")
    if rows < KINDS[name].rows:
        raise Failure(Outcome.REFUSED, f"{name} needs at least {KINDS[name].rows} rows, the table has {rows}")
    return Recipe(name, parameters(job, name, ds, rows, old))


def build(job: Job, ds: LanceDataset, recipe: Recipe | None = None) -> Index:
    """Write the files of an index over all rows. Nobody sees them before the commit."""
    recipe = recipe or requested(job, ds)
    column, name, settings = job.request["column_name"], recipe.type, recipe.settings
    readers.check_build(job, ds, name, settings)
    disk.require_for_index(job.table.uri, ds, column, name)
    job.supervisor.memory(memory(ds, name, column, ds.count_rows()))
    fragments = [fragment.fragment_id for fragment in ds.get_fragments()]
    job.supervisor.progress("building")  # Lance reports its training only afterwards
    try:
        segment = job.cluster.build(job, ds, name, settings | recipe.trained()) if job.cluster else None
        if not segment:
            segment = ds.create_index_uncommitted(
                column,
                name=job.index,
                replace=True,
                fragment_ids=fragments,
                progress_callback=lambda p: job.supervisor.progress(p.stage, p.completed or 0, p.total or 0, p.unit),
                **recipe.arguments(),
            )
            if name == "INVERTED":  # without this it has no files
                segment = ds.merge_existing_index_segments([segment])
    except (KeyError, NotImplementedError, TypeError, ValueError) as error:
        if faults.about_storage(error):
            raise
        raise Failure(Outcome.UNSUPPORTED, f"{name} cannot be built on column {column!r}: {brief(error)}") from error
    if not set(segment.fragment_ids).issuperset(fragments):
        raise Failure(Outcome.REFUSED, f"{name} needs at least {KINDS[name].rows} rows where {column!r} is not null")
    definition.verify(job, segment, name, settings)
    return segment


def check_files(job: Job, segment: Index) -> None:
    """Look for the new files. If a cleanup took them, the commit would succeed, and queries would fail ever after."""
    paths = [file.path for file in segment.files or []]
    if missing := [path for path in paths if not job.table.files.contains(f"_indices/{segment.uuid}/{path}")]:
        raise Failure(Outcome.FAILED, f"a cleanup removed files of the new index: {', '.join(missing)}", retry=True)


def memory(ds: LanceDataset, name: str, column: str, rows: int) -> int:
    """Estimate how many bytes a build needs at its peak."""
    try:
        some = ds.scanner(columns=[column], limit=100).to_table()
    except ValueError:  # Lance builds on a name in another case, but does not read it
        return 0
    least, times = KINDS[name].memory
    return (least << 20) + times * rows * (some.nbytes // max(1, some.num_rows) + 8)
