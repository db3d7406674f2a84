"""Rebuilds an index as it is, within an optimize or a compaction."""

from __future__ import annotations

import tempfile
from dataclasses import replace
from pathlib import Path

from lance import Index, LanceDataset, LanceOperation, Transaction

from engine import commit
from engine.commit import Change
from engine.damage.versions import History, Roots
from engine.indexes import definition
from engine.indexes.create import create
from engine.indexes.parameters import parameters
from engine.indexes.recipe import Recipe
from engine.integrity import rebuild
from engine.job import Job
from engine.lancelib import descriptions, transactions
from engine.lancelib.clone import cloned
from engine.lancelib.kinds import KINDS
from engine.outcome import Failure, Outcome
from engine.quality.vectors import is_vector
from engine.request import BuildRequest
from engine.safety import exposure, readers


class ObstacleError(Exception):
    """Says why an index cannot be rebuilt."""


class RejectedError(ObstacleError):
    """The new index has failed its test."""


class OvertakenError(Exception):
    """Others have changed the index meanwhile. The next compaction sees what is left to do."""


def describe(job: Job, ds: LanceDataset, name: str) -> rebuild.Damaged:
    head = History(Roots(job.table)).at(ds.version)
    index = next((d for d in ds.describe_indices() if d.name == name), None)
    if not head or not index:
        raise OvertakenError
    if (kind := descriptions.stored_type(ds, index)) not in KINDS:
        raise ObstacleError(f"this worker builds no index of type {kind}")
    return rebuild.Damaged(head, name, kind, index.field_names[0])


def builder(job: Job, ds: LanceDataset, name: str) -> Job[BuildRequest]:
    """Return the job that rebuilds an index."""
    found = rebuild.assess(job, describe(job, ds, name).head, name)
    if found.obstacle:
        raise ObstacleError(found.obstacle)
    build = rebuild.builder(job, found)
    build.table = job.table
    build.request = replace(build.request, goal=replace(job.request.goal, no_worse=True))
    return build


def run(job: Job, name: str, recall: float = 0, *, grows: bool = False) -> int:
    """Rebuild and verify an index, and return the version that has it.

    A vector index gets its unindexed rows only if it `grows`: those may have been left out for the sake of its recall.
    Rows that updates have moved out of an index stay in it, since an older Lance finds their phrases only there.
    With a `recall` to reach, it is trained as in any rebuild: on all rows, and with partitions that follow the table.
    """
    ds = job.table.open()
    commit.check(job, ds, Change())
    build = builder(job, ds, name)
    index = next(index for index in ds.describe_indices() if index.name == name)
    updated = set() if grows else exposure.with_updated_rows(job, ds, index)
    if updated or (not grows and is_vector(index) and index.num_rows_indexed):
        build.coverage = updated.union(*(segment.fragment_ids for segment in index.segments))
    if recall:
        build.damaged = set(job.damaged)
        build.request = replace(build.request, goal=replace(job.request.goal, min_recall=recall, no_worse=False))
    try:
        version = create(build)["version"]
    except Failure as failure:
        if failure.outcome in (Outcome.STALE, Outcome.UNKNOWN):
            raise OvertakenError from failure
        error = RejectedError if failure.outcome == Outcome.REJECTED else ObstacleError
        raise error(rebuild.obstacle_in(failure)) from failure
    job.supervisor.again()  # the compaction may be stopped again, as at its memory limit
    job.count(indexes_rebuilt=1, **{key: n for key, n in build.figures.items() if key.startswith("bytes_")})
    return version


def coverage(job: Job, ds: LanceDataset, name: str) -> set[int]:
    """Return the fragments that a rebuild would index."""
    index = describe(job, ds, name)
    return set(exposure.fragments_to_index(rebuild.builder(job, index), ds, index.type, {}))


def empty(job: Job, ds: LanceDataset, name: str) -> int:
    """Replace an index by one without rows, which a later optimize fills. Return the version that has it."""
    index = describe(job, ds, name)
    build = rebuild.builder(job, index)
    build.table = job.table
    try:
        recipe = Recipe(index.type, parameters(build, index.type, ds, 0, definition.replaced(build, ds)))
        readers.check_build(build, ds, recipe.type, recipe.settings)
    except Failure as failure:
        raise ObstacleError(rebuild.obstacle_in(failure)) from failure
    if descriptions.is_vector(index.type):
        segment = ds.create_index_uncommitted(
            index.column, name=name, replace=True, fragment_ids=[], train=False, **recipe.arguments()
        )
    else:
        segment = empty_scalar_segment(job, ds, index, recipe)
    operation = LanceOperation.CreateIndex([segment], [transactions.stub(uid, name) for uid in index.segments])
    return int(commit.transaction(job, ds, Transaction(ds.version, operation), indexes_of=ds).version)


def empty_scalar_segment(job: Job, ds: LanceDataset, index: rebuild.Damaged, recipe: Recipe) -> Index:
    """Lance builds some types without rows only in the call that commits them, so that is made in a clone."""
    with tempfile.TemporaryDirectory() as folder, cloned(job.table, ds, 0, folder) as clone:
        train = not ds.count_rows()  # without training, the rows that the table has stay unindexed
        clone.create_scalar_index(index.column, name=index.name, replace=True, train=train, **recipe.arguments())
        made = transactions.read(clone, clone.version)
        if not made:
            raise ObstacleError("pylance cannot build it without rows")
        (segment,) = transactions.added(made)
        for file in Path(folder, "_indices", segment.uuid).iterdir():
            job.table.files.put(f"_indices/{segment.uuid}/{file.name}", file)
    return replace(segment, dataset_version=ds.version)
