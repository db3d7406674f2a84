"""Finds the commits of the upserts that the application's log has shown to send whole rows.

A log has no versions, so they are found by their time, which the same process has written into both. Another writer's
upserts may lie between them. Then there are more commits than the log has plans, and none is proven.
"""

from __future__ import annotations

import bisect
import itertools
from collections.abc import Callable, Iterable, Iterator

from lance import LanceDataset

from engine.lancelib.history import written
from engine.protocol import WholeUpserts

MOST_VERSIONS = 4096  # that are read
TICK = 1  # seconds: the precision of a log's times
LONGEST = 60  # seconds from the plan of an upsert to its commit


def versions(ds: LanceDataset, seen: WholeUpserts, upserts: Callable[[range], Iterator[int]]) -> list[int]:
    """`upserts` yields those of some versions that may be upserts, in their order."""
    first = float(seen["first_ms"] // 1000)
    last = float(seen["last_ms"] // 1000)
    start = bisect.bisect_left(range(ds.version + 1), first, lo=1, key=lambda version: written(ds, version))
    later = range(start, ds.version + 1)
    found = list(itertools.islice(upserts(later[:MOST_VERSIONS]), seen["count"] + 1))
    proven, beyond = found[: seen["count"]], found[seen["count"] :]
    if not beyond and len(later) > MOST_VERSIONS:
        beyond = [later[MOST_VERSIONS]]
    if any(written(ds, version) < last - TICK for version in beyond):
        return []
    return until(ds, proven, last + LONGEST)


def until(ds: LanceDataset, versions: Iterable[int], end: float) -> list[int]:
    """An upsert that fails has a plan and no commit, so the last ones may be of a later time."""
    known = list(versions)
    return known[: bisect.bisect_right(known, end, key=lambda version: written(ds, version))]
