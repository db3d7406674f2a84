"""Finds the commits of the upserts that the application's log has shown to send whole rows.

A log has no versions, so they are found by their time, which the same process has written into both. Another writer's
upserts may lie between them. Then there are more commits than the log has plans, and none is proven.
"""

from __future__ import annotations

import bisect
import functools
import itertools
from collections.abc import Callable, Iterator

from lance import LanceDataset

from engine.lancelib.history import written
from engine.protocol import WholeUpserts

MOST_VERSIONS = 4096  # that are read
LONGEST = 60  # seconds from the plan of an upsert to its commit


def versions(ds: LanceDataset, seen: WholeUpserts, upserts: Callable[[range], Iterator[int]]) -> list[int]:
    """`upserts` yields those of some versions that may be upserts, in their order."""

    def first_from(second: float) -> int:
        return bisect.bisect_left(range(ds.version + 1), second, lo=1, key=functools.partial(written, ds))

    last = seen["last_ms"] // 1000  # a log has whole seconds
    during = range(first_from(seen["first_ms"] // 1000), first_from(last + 1))
    if len(during) > max(MOST_VERSIONS, seen["count"]):  # too many to count
        return []
    if found := list(upserts(during[-MOST_VERSIONS:])):
        return found if len(found) <= seen["count"] else []
    # A single one may have taken longer.
    return list(itertools.islice(upserts(range(during.stop, first_from(last + LONGEST))[:MOST_VERSIONS]), 1))
