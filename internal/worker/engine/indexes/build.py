"""Writes the files of an index."""

from __future__ import annotations

import uuid
from typing import Any

from lance import Index, LanceDataset

from engine import budget
from engine.indexes import definition, deltas, parts, streamed
from engine.indexes.assembly import Assembly
from engine.indexes.checkpoint import Checkpoint
from engine.indexes.parameters import column_of, parameters
from engine.indexes.recipe import ENDS, Recipe
from engine.indexes.training import Trainer
from engine.indexes.trials import unless_refused
from engine.job import Job
from engine.lancelib import descriptions, disk, errors, pages, widths
from engine.lancelib.errors import brief
from engine.lancelib.flat import COPIES
from engine.lancelib.kinds import KINDS
from engine.lancelib.sizes import of_index
from engine.message import Message, Reason
from engine.outcome import Failure, Outcome, Refusal
from engine.request import BuildRequest
from engine.safety import division, exposure, readers

REFUSALS = (KeyError, NotImplementedError, TypeError, ValueError)  # of arguments or a column


def requested(job: Job[BuildRequest], ds: LanceDataset, name: str = "") -> Recipe:
    """Return the index that the request names, or one of the given type."""
    rows, old = ds.count_rows(), definition.replaced(job, ds)
    name = name or definition.index_type(job.request, old)
    if name not in KINDS:
        raise Refusal(Reason.WORKER_OUTDATED, f"this worker builds no index of type {name}, only {', '.join(KINDS)}")
    if rows < KINDS[name].rows:
        raise Refusal(Reason.TOO_FEW_ROWS, f"{name} needs at least {KINDS[name].rows} rows, the table has {rows}")
    return Recipe(name, parameters(job, name, ds, rows, old))


def build(
    job: Job[BuildRequest], ds: LanceDataset, recipe: Recipe | None = None, checkpoint: Checkpoint | None = None
) -> list[Index]:
    """Write the segments of an index over all rows. Nobody sees them before the commit."""
    recipe = recipe or requested(job, ds)
    column, name, settings = job.request.column_name, recipe.type, recipe.settings
    readers.check_build(job, ds, name, settings)
    fragments = exposure.fragments_to_index(job, ds, name, settings)
    if len(fragments) < len(ds.get_fragments()) and not job.damaged:
        rows = sum(fragment.count_rows() for fragment in ds.get_fragments() if fragment.fragment_id in fragments)
        what = f"it has only {rows:,} of {ds.count_rows():,} rows, since more would expose the application to a bug"
        job.warnings.append(Message(Reason.EXPOSES_BUG, what))
    try:
        width = widths.of_row(ds, column)
        job.supervisor.memory(least_memory(job, ds, recipe))
        with budget.batches(width):
            segments = written(checkpoint or Checkpoint(job, ds), recipe, width * ds.count_rows())
    except REFUSALS as error:
        if errors.about_storage(error):
            raise
        raise Failure(Outcome.UNSUPPORTED, f"{name} cannot be built on column {column!r}: {brief(error)}") from error
    if not {number for segment in segments for number in segment.fragment_ids}.issuperset(fragments):
        raise Refusal(
            Reason.TOO_FEW_ROWS, f"{name} needs at least {KINDS[name].rows} rows where {column!r} is not null"
        )
    definition.verify(job, segments[0], name, settings)
    return segments


def written(checkpoint: Checkpoint, recipe: Recipe, size: int) -> list[Index]:
    """Build in parts if the column is large or there is a cluster, unless Lance cannot."""
    job, ds = checkpoint.job, checkpoint.ds
    column = job.request.column_name
    job.resumed = 0
    need = of_index(ds, column, recipe.type, recipe.settings)
    disk.require_for_index(job.table.uri, recipe.type, need, checkpoint.shelf.size() if job.checkpointed else 0)
    if recipe.type == deltas.TYPE:
        recipe = Trainer(job, ds, recipe.metric).with_old_range(recipe)
    too_large = streamed.applies(job, ds, recipe, size)
    spread = job.cluster and ds.count_rows() >= parts.ROWS and recipe.type not in parts.NOT_SPREAD
    sizes = widths.of_fragments(ds, column) if spread or too_large or size > parts.PART // 2 else {}
    large = sum(sizes.values()) > parts.PART
    obstacle = parts.obstacle(job, ds, recipe.type, recipe.settings) if large or spread or too_large else "it is small"
    if too_large and not division.suits_build(job.request):
        obstacle = obstacle or "the application's Lance needs the index in one segment"
    if "HNSW" in recipe.type and not job.cluster:
        obstacle = obstacle or "Lance builds the graphs again when it merges parts"
    if len(exposure.fragments_to_index(job, ds, recipe.type, recipe.settings)) < len(ds.get_fragments()):
        obstacle = obstacle or "it covers only some fragments"
    if not obstacle:
        try:
            return in_parts(checkpoint, recipe, sizes)
        except REFUSALS as error:
            if errors.about_storage(error):
                raise
            obstacle = f"Lance cannot build it in parts ({brief(error)})"
            checkpoint.clear()
    if too_large:
        job.supervisor.progress("building")
        fragments = exposure.fragments_to_index(job, ds, recipe.type, recipe.settings)
        return [streamed.build(job, ds, recipe, fragments, str(uuid.uuid4()))]
    if descriptions.is_vector(recipe.type) and size > budget.current().sample:
        recipe = Trainer(job, ds, recipe.metric).for_one_piece(recipe)
    if not large:
        return [in_one_piece(job, ds, recipe)]
    loss = "was not spread over Ray" if job.cluster else "would have started over after an interruption"
    job.warnings.append(Message(Reason.BUILD_LIMITED, f"the build {loss}: {obstacle}"))
    checkpoint.begin(recipe)  # at least the choice is kept
    return [in_one_piece(job, ds, recipe, "build_whole")]


def in_parts(checkpoint: Checkpoint, recipe: Recipe, sizes: dict[int, int]) -> list[Index]:
    if descriptions.is_vector(recipe.type):
        recipe = Trainer(checkpoint.job, checkpoint.ds, recipe.metric).for_parts(recipe)
    assembly = Assembly(checkpoint, recipe, sizes)
    if assembly.job.cluster and assembly.left and not assembly.is_divided:  # that is a mere copy
        assembly.job.cluster.build(assembly)
    assembly.build_here()
    return assembly.merged()


def in_one_piece(job: Job[BuildRequest], ds: LanceDataset, recipe: Recipe, stage: str = "") -> Index:
    job.supervisor.progress(stage or "building")  # Lance reports its training only afterwards
    budget.release()
    fragments = exposure.fragments_to_index(job, ds, recipe.type, recipe.settings)
    if ENDS in recipe.models:
        # Only a seed can give Lance a range. If Lance refuses that, it takes its own, and the test of recall decides.
        with unless_refused():
            seed = deltas.seed(ds, job.request.column_name, recipe)
            return deltas.build(job, ds, seed, fragments, str(uuid.uuid4()))

    def report(progress: Any) -> None:
        job.supervisor.progress(stage or progress.stage, progress.completed or 0, progress.total or 0, progress.unit)

    with pages.view(job.table, ds, pages.large(job.table, ds, fragments, column_of(job, ds))) as view:
        segment = view.create_index_uncommitted(
            job.request.column_name,
            name=job.index,
            replace=True,
            fragment_ids=fragments,
            progress_callback=report,
            **recipe.arguments(),
        )
    if recipe.type == "INVERTED":  # without this it has no files
        segment = ds.merge_existing_index_segments([segment])
    return segment


def check_files(job: Job, segments: list[Index]) -> None:
    """Look for the new files. If a cleanup took them, the commit would succeed, and queries would fail ever after."""
    files = [(segment.uuid, file.path) for segment in segments for file in segment.files or []]
    if missing := [path for name, path in files if not job.table.files.contains(f"_indices/{name}/{path}")]:
        raise Failure(Outcome.FAILED, f"a cleanup removed files of the new index: {', '.join(missing)}", retry=True)


def folders(segments: list[Index]) -> list[str]:
    return [f"_indices/{segment.uuid}" for segment in segments]


def least_memory(job: Job[BuildRequest], ds: LanceDataset, recipe: Recipe) -> int:
    """Estimate what no smaller buffer saves: a partition must fit. 0 is not known."""
    if not descriptions.is_vector(recipe.type):
        return 0
    column = widths.of_row(ds, job.request.column_name) * ds.count_rows()
    if streamed.applies(job, ds, recipe, column):
        return 0
    share = 1 if recipe.type.endswith(("FLAT", "HNSW_PQ")) else 1 / 4
    return int(budget.LIBRARIES + COPIES * share * column / recipe.settings["num_partitions"])
