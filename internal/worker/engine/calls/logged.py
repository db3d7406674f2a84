"""Finds the commits of the upserts that the application's log has shown to send whole rows.

A log has no versions, so they are found by their time, which the same process has written into both. Another writer's
upserts may lie between them. Then there are more commits than the log has plans, and none is proven. But the last plan
may be committed after its second. So if further upserts follow, one of those that were found may be another writer's.
"""

from __future__ import annotations

import bisect
import functools
import itertools
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from lance import LanceDataset

from engine.lancelib.history import written
from engine.request import WholeUpserts

MOST_VERSIONS = 4096  # that are read
LONGEST = 60  # seconds from the plan of an upsert to its commit


@dataclass(frozen=True)
class Proof:
    versions: Sequence[int] = ()
    strays: int = 0  # how many of them may be another writer's


def find(ds: LanceDataset, seen: WholeUpserts, upserts: Callable[[range], Iterator[int]]) -> Proof:
    """`upserts` yields those of some versions that may be upserts, in their order."""

    def first_from(second: float) -> int:
        return bisect.bisect_left(range(ds.version + 1), second, lo=1, key=functools.partial(written, ds))

    last = seen.last_ms // 1000  # a log has whole seconds
    during = range(first_from(seen.first_ms // 1000), first_from(last + 1))
    if len(during) > max(MOST_VERSIONS, seen.count):  # too many to count
        return Proof()
    found = list(upserts(during[-MOST_VERSIONS:]))
    missing = seen.count - len(found)
    if missing < 0:
        return Proof()
    after = range(during.stop, first_from(last + LONGEST))[:MOST_VERSIONS]
    later = list(itertools.islice(upserts(after), missing + 1))
    return Proof(found or later[:1], strays=int(len(later) > missing))  # a single one may have taken longer
