"""Asks test queries in steps, and stops once more of them would not change the verdict."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from engine.quality import truth
from engine.quality.query import K, Query
from engine.quality.space import Space
from engine.quality.truth import Graded, Recall

# Queries of the first step. An index may fail a few queries entirely, and a small sample has none. One that is
# exact can only be wrong, and one that is exhaustive cannot be led astray by a filter.
LEAST, LEAST_IF_EXACT = 100, 50
LEAST_FILTERED, LEAST_FILTERED_IF_EXHAUSTIVE = 48, truth.LEAST_ASKED
PRECISION = 0.01  # the largest error at which a plain recall is reported early
OVERSTATED = 0.02  # the most by which a reported recall may exceed the true one
CLEAR = 2  # errors between a recall and its target; one would not do, since each step is another chance to be misled


@dataclass(frozen=True)
class Stop:
    """When a sample is large enough."""

    least: int
    certain: Callable[[Recall], bool]


NEVER = Stop(1 << 30, lambda _: False)


def for_plain(target: float, exact: bool) -> Stop:
    def certain(recall: Recall) -> bool:
        if exact and recall.value == 1:
            return True
        clear = abs(recall.value - target) >= CLEAR * recall.error
        return len(recall.each) >= LEAST and recall.error <= PRECISION and clear

    return Stop(LEAST_IF_EXACT if exact else LEAST, certain)


def for_filter(space: Space, target: float, plain: Recall, binding: bool) -> Stop:
    """Filtered recall is reported as at most the plain one, so an exhaustive index only has to confirm that."""

    def certain(recall: Recall) -> bool:
        if space.exhaustive and (not binding or plain.value == 1):
            return recall.value >= max(plain.value - PRECISION / 2, target) or recall.value - recall.error >= target
        return recall.value - recall.error >= target

    return Stop(LEAST_FILTERED_IF_EXHAUSTIVE if space.exhaustive else LEAST_FILTERED, certain)


def for_limit(limit: int, target: float) -> Stop:
    """Each row of an answer is a trial, so a small limit takes more queries."""

    def certain(recall: Recall) -> bool:
        flawless = recall.value == 1 and recall.error <= OVERSTATED
        return flawless or abs(recall.value - target) >= CLEAR * recall.error

    return Stop(LEAST if limit < K else LEAST_FILTERED, certain)


def cautious(recall: Recall, bar: float) -> float:
    """Return the figure to report for a filter. Clearly below the bar, queries vary too much to trust their mean."""
    if recall.value + recall.error >= bar:
        return recall.value
    return max(0, recall.value - max(0, recall.error - OVERSTATED))


def graded(space: Space, lists: Sequence[Sequence[Query]], stop: Stop, most: float = math.inf) -> list[list[Graded]]:
    """Grade the first queries of each list, until the hardest list is certain, or they have read the most bytes."""
    known: dict[Query, Graded] = {}
    count, step = stop.least, max(truth.LEAST_ASKED, stop.least // 2)
    while True:
        new = [[query for query in some[:count] if query not in known] for some in lists]
        known |= {one.query: one for some in truth.graded_lists(space, new, most=most) for one in some}
        found = [answered for some in lists if (answered := [known[q] for q in some[:count] if q in known])]
        spent = sum(one.answer.bytes_read for one in known.values())
        if count >= max(map(len, lists)) or spent > most or stop.certain(truth.recall(truth.hardest(found))):
            return found
        count += step
