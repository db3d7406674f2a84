"""Measures recall at the limits that the application's queries have, beside the usual one."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence

from engine.outcome import share
from engine.protocol import LimitRecall
from engine.quality import sampling, truth
from engine.quality.query import Query
from engine.quality.space import Space
from engine.quality.workload import Workload


def measure(space: Space, workload: Workload, target: float, most: float = math.inf) -> Iterator[LimitRecall]:
    """Yield the recall at each limit: without a filter, and under the worst one if the job names filter columns."""
    for limit, queries in workload.at_limits.items():
        yield measured(space, limit, queries.plain_lists, target, most)
        cases = [measured(space, limit, [case.queries], target, most) for case in queries.filtered]
        if cases:
            yield worst(cases) | {"filtered": True}


def measured(space: Space, limit: int, lists: Sequence[list[Query]], target: float, most: float) -> LimitRecall:
    graded = sampling.graded(space, lists, sampling.for_limit(limit, target), most)
    recall = truth.recall(truth.hardest(graded))
    return {"limit": limit, "recall": round(recall.value, 4), "recall_error": round(recall.error, 4)}


def credited(found: LimitRecall) -> float:
    """Return the figure that has to reach the target.

    A query with limit 1 scores all or nothing, so the few under a filter would fail a good index by chance. It gets
    the benefit of the error beyond the usual one.
    """
    return found["recall"] + max(0, found["recall_error"] - sampling.OVERSTATED)


def worst(found: Iterable[LimitRecall]) -> LimitRecall:
    return min(found, key=credited)


def lowest(found: Iterable[LimitRecall]) -> float:
    return min(map(credited, found), default=1)


def words(found: LimitRecall, digits: int = 2) -> str:
    return f"recall@{found['limit']} {share(found['recall'], digits)}{' with filters' * found.get('filtered', False)}"
