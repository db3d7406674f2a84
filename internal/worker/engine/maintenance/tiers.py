"""Chooses the fragments and index segments to merge, so that a small write never causes a large rewrite.

The master predicts compactions in internal/lance/health/tiers.go. testdata/tiers.json holds both to the same answers.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import groupby

FULL_ROWS, FULL_BYTES = 500_000, 1_000_000_000  # a fragment of either size is merged no further
LEAST_GROWTH = 1.5  # of a merged fragment over its largest part
CROWD = 25  # fragments that merging must save before a rule compacts
DELETED_SHARE = 0.1  # of a fragment's rows; with more it is rewritten
MAX_SEGMENTS = 10  # of one index


@dataclass(frozen=True)
class Fragment:
    id: int
    rows: int  # with the deleted ones
    deleted: int
    size: float  # bytes of the remaining rows
    segments: frozenset[str]  # that cover it; Lance merges only neighbours that have the same
    placed: bool = False  # it must stay as it is, as where its owner has put it in another base


@dataclass(frozen=True)
class Segment:
    rows: int
    size: int  # 0 if an old writer dropped it from the manifest


Group = list[Fragment]


def compaction(fragments: list[Fragment]) -> list[Group]:
    """Return the groups to rewrite: the lowest tier, and the fragments with many deleted rows.

    All tiers are merged at once if that writes less than twice as much.
    """
    runs = [list(run) for (done, _), run in groupby(fragments, lambda f: (full(f), f.segments)) if not done]
    groups = list(tier(runs, LEAST_GROWTH))
    most = saved(groups)
    lowest = lowest_tier(runs, groups)
    if 2 * written(lowest) <= written(groups):
        groups = lowest
    merged = {f.id for group in groups for f in group}
    size = written(groups)
    for f in fragments:
        # A large rewrite that frees little gets a job of its own, or the merges would wait for space along with it.
        waits = most >= CROWD and f.size > size and 2 * f.deleted < f.rows
        if f.id not in merged and sparse(f) and not waits:
            groups.append([f])
    return groups


def lowest_tier(runs: list[Group], widest: list[Group]) -> list[Group]:
    """Return the groups of the highest growth that saves half of what the widest save, and leaves no crowd."""
    groups = widest
    most = saved(widest)
    growth = 2 * LEAST_GROWTH
    while (lower := list(tier(runs, growth))) and 2 * saved(lower) >= most and most - saved(lower) < CROWD:
        groups = lower
        growth *= 2
    return groups


def written(groups: list[Group]) -> float:
    return sum(f.size for group in groups for f in group)


def full(f: Fragment) -> bool:
    return f.placed or f.rows >= FULL_ROWS or f.size >= FULL_BYTES


def sparse(f: Fragment) -> bool:
    return not f.placed and f.deleted > DELETED_SHARE * f.rows


def saved(groups: list[Group]) -> int:
    return sum(len(group) - 1 for group in groups)


def tier(runs: list[Group], growth: float) -> Iterator[Group]:
    """Cut the large fragments out of the runs, until each rest is growth times the size of its largest fragment."""
    for run in runs:
        limit = sum(f.size for f in run) / growth
        parts = [list(part) for small, part in groupby(run, lambda f: f.size < limit) if small]  # noqa: B023
        yield from parts if parts == [run] else tier(parts, growth)


def segments_to_merge(segments: list[Segment], new_rows: int) -> int:
    """Return how many of the newest segments to merge with the new rows. With 0 those get a segment of their own."""
    count = cheap_tail(segments) if new_rows else 0
    if len(segments) - count + bool(new_rows) <= MAX_SEGMENTS:
        return count

    def growth(count: int) -> float:
        rows = [new_rows, *(s.rows for s in segments[-count:])]
        return sum(rows) / max(*rows, 1)

    return max(range(len(segments), len(segments) - MAX_SEGMENTS, -1), key=growth)


def cheap_tail(segments: list[Segment]) -> int:
    """Return how many of the newest segments are merged with any new rows."""
    count, largest = 0, max(segments, key=lambda s: s.rows)
    while count < len(segments) and mostly_overhead(segments[-count - 1], largest):
        count += 1
    return count


def mostly_overhead(s: Segment, largest: Segment) -> bool:
    """Say whether rewriting a segment costs little more than adding one: each has its own centroids and codebook."""
    share = s.size / largest.size if s.size and largest.size else 1
    return 3 * s.rows <= share * largest.rows
