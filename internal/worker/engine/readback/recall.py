"""Decides whether a changed vector index keeps its recall.

To find exact neighbours takes a scan of the whole column, which would outweigh most changes. So a few queries first
estimate the loss against a wider search of the index itself, and only a doubtful index is measured as in a check.
"""

from __future__ import annotations

import math
import statistics
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from lance import LanceDataset, LanceFragment

from engine.job import Job
from engine.lancelib import fieldpaths, flat, sources
from engine.outcome import share
from engine.quality import columns, truth, vectors, workload
from engine.quality.query import K, Query, Vector
from engine.quality.space import FIXED_PROBES, Space
from engine.quality.truth import Recall
from engine.readback.sample import IndexChange
from engine.request import KnownRecall

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

LOSS = 0.05  # of recall, that an index without a target may have
DOUBT, DOUBT_AT_TARGET = LOSS / 2, 0.005  # estimated losses from which the recall is measured
STEPS = (8, 16, 32, 64)  # queries of an estimate, until it is clear
LEAST = 4  # of the old rows and of the gained ones
WIDE = 5 * K  # the limit of the wider search, which also probes twice as many partitions


@dataclass(frozen=True)
class Shortfall:
    """A recall that is too low."""

    recall: float
    least: float
    standard: str  # what that follows from, as the end of a sentence
    target: float

    @property
    def figures(self) -> str:
        return f"{share(self.recall)}, {self.standard}"

    def __str__(self) -> str:
        return f"its recall would be {self.figures}"


def shortfall(change: IndexChange) -> Shortfall | None:
    """A compaction is not to blame for what the index has lost earlier."""
    facts = change.job.request.recalls.indexes.get(change.name, KnownRecall())
    target = facts.target
    built = min(segment.dataset_version_at_last_update for segment in change.old.segments)
    grows = change.gained and not change.moves_rows
    past = [one.recall for one in facts.measured if grows and one.version > built] or [0]
    trained = past[0]
    before, after = space_in(change.job, change.before, change.old), space_in(change.job, change.after, change.new)
    searchable = not flat.is_too_large(change.old) and not flat.is_too_large(change.new)
    had_rows = any(fragment.count_rows() for fragment in columns.covered(change.before, change.old))
    if not had_rows or (vectors.is_exact(after, change.new) and not (change.moves_rows and searchable)):
        return None
    is_eroded = not target and past[-1] < trained - LOSS
    if not is_eroded and not is_doubtful(change, before, after, target, trained):
        return None
    change.job.supervisor.progress("measuring recall")
    had = workload.recall(before) if change.moves_rows else on_covered_rows(change.job, change.before, change.old)
    return judged(had, workload.recall(after), target, trained)


def judged(before: Recall | None, after: Recall | None, target: float, trained: float) -> Shortfall | None:
    """An index that has not reached its target so far is treated like one without."""
    if not before or not after:  # the column has too few different vectors
        return None
    if target and before.value + before.error >= target:
        missed = after.value + after.error < target
        return Shortfall(after.value, target, f"and its target is {target:g}", target) if missed else None
    had = max(before.value, trained)
    when = "after its training" if trained >= before.value else "on the rows that it covers"
    found = Shortfall(after.value, had - LOSS, f"down from {share(had)} {when}", target)
    return found if after.value < found.least else None


def space_in(job: Job, ds: LanceDataset, index: IndexDescription) -> Space:
    return vectors.searched(vectors.space_of(job.request, ds, index), index)


def on_covered_rows(job: Job, ds: LanceDataset, index: IndexDescription) -> Recall | None:
    """Measure an index without the unindexed rows. Those are searched exactly, which flatters it."""
    covered = {number for segment in index.segments for number in segment.fragment_ids}
    fragments = {number: fragment for number, fragment in sources.fragments_of(ds).items() if number in covered}
    part = sources.handle_with(job.table, ds, fragments, vectors.cache_for(ds, index))
    return workload.recall(space_in(job, part, index))


def is_doubtful(change: IndexChange, before: Space, after: Space, target: float, trained: float) -> bool:
    """Ask both indexes the same queries, and the new one also some from the gained rows. Each count by their share."""
    old = stored_vectors(before, columns.covered(change.before, change.old))
    new = [] if change.moves_rows else stored_vectors(after, change.gained)
    if not old:
        return False
    growth = sum(f.count_rows() for f in change.gained) / after.ds.count_rows() if new else 0
    allowed = DOUBT_AT_TARGET if target else DOUBT
    had: list[float] = []
    kept: list[float] = []
    added: list[float] = []
    for count in STEPS:
        had += estimated(before, old[len(had) : count])
        kept += estimated(after, old[len(kept) : max(LEAST, round(count * (1 - growth)))])
        added += estimated(after, new[len(added) : max(LEAST, round(count * growth))])
        losses = [one - other for one, other in zip(had, kept, strict=False)]
        loss = (1 - growth) * mean(losses) + growth * (mean(had) - mean(added))
        if abs(loss - allowed) > math.hypot((1 - growth) * error(losses), growth * error(had), growth * error(added)):
            break
    recall = mean(had) - loss
    if target and recall - error(had) >= target:
        return False
    return loss > allowed or (growth >= LOSS and recall + error(had) < trained - LOSS)


def mean(values: list[float]) -> float:
    return statistics.fmean(values) if values else 0


def error(values: list[float]) -> float:
    """Return half the 95 % confidence interval of the mean."""
    return truth.Z * statistics.stdev(values) / math.sqrt(len(values)) if len(values) > 1 else 0


def stored_vectors(space: Space, fragments: list[LanceFragment]) -> list[Vector]:
    rows = columns.sample(space.ds, fieldpaths.quoted(space.column), STEPS[-1], fragments) if fragments else None
    return [query.vector for query in truth.queries_of(space, rows, STEPS[-1])] if rows else []


def estimated(space: Space, asked: list[Vector]) -> list[float]:
    """Return the recall of each query among the rows that a wider search finds."""
    if not asked:
        return []
    space = replace(space, indexed_only=True)
    queries = [Query(vector) for vector in asked]
    answers = truth.ask(space, queries)
    options = {"nprobes": 2 * max(answer.partitions or FIXED_PROBES for answer in answers)}
    wide = truth.ask(space, [replace(query, k=WIDE) for query in queries], options)
    rows = [{*narrow.rows, *more.rows} for narrow, more in zip(answers, wide, strict=True)]
    solved = [
        replace(query, nearest=nearest) for query, nearest in zip(queries, space.distances(asked, rows), strict=True)
    ]
    return [one.recall if one.query.nearest else 0 for one in truth.grade(space, solved, answers)]
