"""Warns where a new vector index changes the scores that an application gets."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

import pyarrow as pa

from engine.indexes import definition
from engine.indexes.build import Recipe
from engine.job import Job
from engine.lancelib import descriptions, errors, fieldpaths
from engine.message import Message, Reason, note
from engine.quality import scores, vectors
from engine.quality.exam import Exam
from engine.quality.space import Space
from engine.request import BuildRequest

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription


def warnings(job: Job[BuildRequest], exam: Exam, recipe: Recipe) -> Iterator[Message]:
    ds, metric = exam.ds, recipe.settings.get("metric", "l2").lower()
    column = fieldpaths.spelled(ds, job.request.column_name)
    old = next((x for x in ds.describe_indices() if x.field_names[:1] == [column] and vectors.is_vector(x)), None)
    space = vectors.space_of(job.request, ds, old) if old else unindexed(Space(ds, column, "l2"))
    was_exact = bool(old and descriptions.type_of(old).endswith("FLAT"))
    if space.metric != metric:
        yield from other_metric(job, space, metric, replaces=bool(old))
    elif old and old.num_rows_indexed and not was_exact and (factor := old_scale(job, exam, space, old)):
        what = f"the old index gave {factor:.1f} times the exact distances"
        yield Message(Reason.SCORES_CHANGE, what, "adjust thresholds on _distance")
    if was_exact and not recipe.type.endswith("FLAT"):
        cure = "for exact ones, query with .refine_factor(1), or rebuild without a type and without --max-size"
        yield Message(Reason.SCORES_CHANGE, "_distance was exact, and is now an estimate", cure)
    if descriptions.optimize_ruins(recipe.type, metric):
        what = f"any optimize() ruins the recall of {recipe.type} with the metric dot, so new rows need a rebuild"
        yield Message(Reason.REBUILD_NEEDED, what)
    was_doubled = old and scores.doubled(descriptions.type_of(old), space)
    halved = not scores.doubling_tolerated(job.request, recipe.type)  # by the application's LanceDB
    by_lancedb = job.request.goal.metric_is_sent and not job.request.goal.exact_distances  # as it was seen
    if scores.doubled(recipe.type, replace(space, metric=metric)) and halved and not was_doubled and not by_lancedb:
        what = "this index returns correct cosine distances through LanceDB, but doubled ones through pylance"
        yield note(Reason.SCORES_CHANGE, what, "if you search through pylance, halve _distance")


def other_metric(job: Job, before: Space, metric: str, replaces: bool) -> Iterator[Message]:
    """Say that the metric changes: a query that names none adopts the index's, or else Lance's default.

    A person who names the metric of a column's first index expects just that.
    """
    named = job.request.goal.metric_is_named
    if job.request.goal.metric_is_sent or (named and not replaces):
        return
    what = (
        f"queries that name no metric now get {metric} distances in place of {before.metric}, so their scores "
        "change, and perhaps their rows"
    )
    if named:
        yield note(Reason.SCORES_CHANGE, what, "check thresholds on _distance")
    elif before.metric == unindexed(replace(before, metric="l2")).metric:
        yield Message(
            Reason.SCORES_CHANGE, what, f"if your searches set no metric, rebuild with --metric {before.metric}"
        )
    else:
        yield Message(Reason.SCORES_CHANGE, what, "check thresholds on _distance")


def old_scale(job: Job, exam: Exam, space: Space, old: IndexDescription) -> float | None:
    """An old index that does not work must not keep its repair from being committed."""
    with definition.unless_damaged(job, old.name):
        try:
            return scores.other_scale(job.request, space, old, exam.workload(space, few=True).plain)
        except BaseException as error:  # a panic in Lance is no Exception
            if not errors.blames_index(error):
                raise
    return None


def unindexed(space: Space) -> Space:
    """Bits and multivectors have only one metric."""
    if space.multivector:
        return replace(space, metric="cosine")
    return replace(space, metric="hamming") if space.type.value_type == pa.uint8() else space
