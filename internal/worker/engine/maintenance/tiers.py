"""Chooses the fragments and index segments to merge: queries meet few, and no small write causes a large rewrite.

Both merge in tiers: neighbours are rewritten once that makes the largest of them half as large again. Below a floor,
which the master takes from the table's space budget, they merge sooner. A segment costs a query as much as twenty
fragments, so segments merge with each optimize, and fragments once several have gathered. A query also pays for each
fragment that has one of its hits, so larger ones are merged where they are a good part of the table.

The master predicts this in internal/lance/health. tiers.json, bulk.json and segments.json in testdata hold both
to one answer.
"""

from __future__ import annotations

import math
from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from itertools import groupby

# A fragment of either size is merged no further, and a compaction writes none of over twice that. A build cannot resume
# within a fragment.
FULL_ROWS, FULL_BYTES = 500_000, 256_000_000
FULL_SEGMENT = 1_000_000_000  # bytes; it is merged only for the limit on segments
LEAST_GROWTH = 1.5  # of a merge over its largest part
FLOOR = 16_000_000  # bytes, unless the master names less
PLAIN_TIERS = 1  # a floor that nothing is below
GRAPH_COST = 16  # times that a byte of HNSW counts against the floor, since each rewrite builds the graph again
SMALL_RUN = 8  # fragments below the floor, from which they are merged
BATCH = FLOOR // SMALL_RUN  # bytes, from which a write is no small one
HITS = 10  # of a usual query
EAGERNESS = 32  # a segment below the floor is rewritten for this many times fewer rows than it has
WRITE_SHARE = 0.1  # of the new rows' bytes, up to which a segment below the floor is rewritten for them
# With several segments, Lance tests each row that a query probes against its segment's fragments. From so many rows on,
# that costs a third of a query, which is worth a merge of much less growth.
MANY_PROBED, GROWTH_IF_PROBED = 75_000, 1.1
# Partitions of fewer rows are narrow. Each segment has all of their centroids, which are half of what a cold search
# reads. That is worth the same merge.
NARROW_ROWS = 3000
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
    weight: float = math.inf  # bytes of the largest piece that its rewrite writes: itself, or one of its segments
    partition: Hashable = None  # it merges only with those of the same; see partitions.py

    @property
    def kin(self) -> Hashable:
        """Return what the fragments of one group have in common."""
        return self.segments, self.partition


@dataclass(frozen=True)
class Segment:
    rows: int
    size: int  # 0 if an old writer dropped it from the manifest


Group = list[Fragment]


def compaction(fragments: list[Fragment], floor: int = 0, *, all_worn: bool = False) -> list[Group]:
    """Return the groups to rewrite: the lowest tier, those below the floor, and fragments with many deleted rows.

    All tiers are merged at once if that writes less than twice as much.
    """
    runs = mergeable(fragments)
    groups = list(tier(runs, LEAST_GROWTH))
    most = saved(groups)
    lowest = lowest_tier(runs, groups)
    if 2 * written(lowest) <= written(groups):
        groups = lowest
    groups += [run for run in below_floor(fragments, floor) if ids(groups).isdisjoint(ids([run]))]
    merged = ids(groups)
    size = written(groups)
    for f in fragments:
        # A large rewrite that frees little gets a job of its own, or the merges would wait for space along with it.
        waits = not all_worn and most >= CROWD and f.size > size and 2 * f.deleted < f.rows
        if f.id not in merged and sparse(f) and not waits:
            groups.append([f])
    return groups


def mergeable(fragments: list[Fragment]) -> list[Group]:
    """Return the runs of neighbours that are not full, and are in the same index segments."""
    return [list(run) for (done, _), run in groupby(fragments, lambda f: (full(f), f.kin)) if not done]


def bulk(fragments: list[Fragment]) -> Group:
    """Return the best group of batches, up to one full fragment, in which most queries have a hit. It may be empty.

    Unindexed fragments come first, since their merge rewrites no segment. Others must be several to be worth that.
    """
    least = max(FLOOR, written([fragments]) / HITS)

    def pays(part: Group) -> bool:
        enough = len(part) >= (SMALL_RUN if part[0].segments else 2)
        size = written([part])
        return enough and size >= max(least, len(part) * BATCH) and math.isfinite(part[0].weight)

    parts = [part for group in tier(mergeable(fragments), LEAST_GROWTH) for part in cut(group) if pays(part)]
    return max(parts, key=lambda part: (not part[0].segments, len(part)), default=[])


def below_floor(fragments: list[Fragment], floor: int) -> list[Group]:
    runs = groupby(fragments, lambda f: (f.weight < floor and not full(f), f.kin))
    return [run for run in (list(run) for (small, _), run in runs if small) if len(run) >= SMALL_RUN]


def bounded(group: Group) -> list[Group]:
    """Cut a group. A single fragment is rewritten only for its deleted rows."""
    return [part for part in cut(group) if len(part) > 1 or sparse(part[0])]


def cut(group: Group) -> list[Group]:
    """Cut a group into parts that are just full."""
    parts: list[Group] = []
    size = math.inf
    for f in group:
        if size >= FULL_BYTES:
            parts.append([])
            size = 0
        parts[-1].append(f)
        size += f.size
    return parts


def ids(groups: list[Group]) -> set[int]:
    return {f.id for group in groups for f in group}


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


def segments_to_merge(segments: list[Segment], new_rows: int, floor: int, new_bytes: int = 0) -> int:
    """Return how many of the newest segments to merge with the new rows. With 0 those get a segment of their own.

    Without a floor, the space budget is spent, and only the limit on segments forces a merge.
    """
    worthwhile = worthwhile_tail(segments, new_rows, floor, new_bytes) if floor else 0
    count = max(cheap_tail(segments) if new_rows else 0, worthwhile)
    if len(segments) - count + bool(new_rows) <= MAX_SEGMENTS:
        return count

    def growth(count: int) -> float:
        rows = [new_rows, *(s.rows for s in segments[-count:])]
        return sum(rows) / max(*rows, 1)

    return max(range(len(segments), len(segments) - MAX_SEGMENTS, -1), key=growth)


def worthwhile_tail(segments: list[Segment], new_rows: int, floor: int, new_bytes: int) -> int:
    """Return the most of the newest segments of which each is small beside the others, or beside the new data."""
    largest = max(segments, key=lambda s: s.rows)
    negligible = max(floor / EAGERNESS, min(floor, WRITE_SHARE * new_bytes))

    def small(s: Segment, others: int) -> bool:
        size = s.size or math.inf
        if size < negligible or (size < floor and s is not largest and s.rows < EAGERNESS * others):
            return True
        return s.size < FULL_SEGMENT and LEAST_GROWTH * s.rows < s.rows + others

    for count in range(len(segments), 0 if new_rows else 1, -1):
        rows = new_rows + sum(s.rows for s in segments[-count:])
        if all(small(s, rows - s.rows) for s in segments[-count:]):
            return count
    return 0


def pays_as_one(segments: list[Segment], new_rows: int, room: float, idle: bool, narrow: bool = False) -> bool:
    """Say whether to merge all of an index that is narrow, or whose queries probe every row.

    `room` is what merges may still write.
    """
    largest = max(segments, key=lambda s: s.rows)
    rows = new_rows + sum(s.rows for s in segments)
    if not largest.rows or rows < max(0 if narrow else MANY_PROBED, 0 if idle else GROWTH_IF_PROBED * largest.rows):
        return False
    return 0 < largest.size * rows / largest.rows <= min(room, FULL_SEGMENT)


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
