"""Finds the near copies of a stored vector. Any index finds those, and a new query has none.

They end at a gap: a place in the neighbourhood where twice as many rows are much farther away. How much is usual
depends on the data, so the outer part of the same neighbourhood sets the scale.
"""

from __future__ import annotations

import itertools
import math

from engine.quality.query import ROUNDING, Hits, K, Query

MOST = 64  # near copies; to rank the rows of a larger group is itself no easier than a new query
CLEAR = math.log(1.5)  # this growth is a gap in any data
STEEPER, CHANCE = 1.75, 3  # times the usual growth; the second shrinks with the root of the count, as chance does
INNER = 3 / 8  # of a neighbourhood is searched for a gap


def near(query: Query, hits: Hits) -> frozenset[int]:
    """Return the rows before the last gap. The hits are without the query's exact copies."""
    distances = distinct([distance for _, distance in hits])
    inner = int(INNER * len(distances))
    if query.own is None or not inner or distances[0] <= 0:  # with the metric dot, rows can be nearer than a copy
        return frozenset()
    usual = math.log(distances[-1] / distances[inner - 1]) / math.log2(len(distances) / inner)
    for count in range(inner, 0, -1):
        growth = math.log(distances[2 * count - 1] / distances[count - 1])
        if growth >= min(CLEAR, usual * (STEEPER + CHANCE / math.sqrt(count))):
            rows = frozenset(row for row, distance in hits if distance < distances[count])
            if len(rows) <= min(MOST, len(hits) - K):
                return rows
    return frozenset()


def distinct(distances: list[float]) -> list[float]:
    """Count the duplicates of a neighbour once, or each step between two of them would look like a gap."""
    steps = itertools.pairwise(distances)
    return distances[:1] + [farther for nearer, farther in steps if not math.isclose(nearer, farther, rel_tol=ROUNDING)]
