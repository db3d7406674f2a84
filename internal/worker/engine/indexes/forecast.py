"""Forecasts the recall of a graph of the whole table, for a fraction of its build time.

The neighbourhoods alone flatter a graph: the more rows lie between them, the more searches lose their way. Misses grow
about as a power of the rows, which two samples tell.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from engine.indexes.trials import Bar, Trial

CROWD = 10  # the larger sample has one of so many rows
LEAST_POWER, MOST_POWER = 0.25, 1  # as on real vectors; samples with few misses suggest any power
FEW_MISSES = 0.001


def forecast(among: Callable[[int], Trial | None], rows: int, bar: Bar) -> Trial | None:
    """Return None if a sample misses the bar already. `among` tries the graph with so many further rows."""
    small = among(0)
    if not small or not bar.cleared(small):
        return None
    large = among(rows // CROWD)
    if not large or not bar.cleared(large):
        return None
    growth = max(FEW_MISSES, large.misses) / max(FEW_MISSES, small.misses)
    power = math.log(growth, large.rows / small.rows) if large.rows > small.rows else LEAST_POWER
    factor = (rows / large.rows) ** min(MOST_POWER, max(LEAST_POWER, power))
    return large.lowered(large.misses * (factor - 1))
