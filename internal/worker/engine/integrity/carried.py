"""Finds the rows that were deleted while a compaction ran.

Its new fragments hold the live rows of the version that it has read, in their order. Those that were deleted before its
commit are in deletion files from the start.
"""

from __future__ import annotations

import bisect
import itertools
from array import array
from collections.abc import Iterable, Iterator, Mapping

import pyarrow as pa
from lance import LanceOperation
from lance.fragment import FragmentMetadata

from engine.damage.structure import CorruptError
from engine.damage.versions import Version
from engine.integrity.lineage import deletions
from engine.lancelib import transactions

Group = LanceOperation.RewriteGroup


def rows_of(made: Version) -> int:
    """Return the version that a compaction has read, or 0 if it has carried no deletes over."""
    tx = made.transaction()
    properties = tx.transaction_properties if tx else None
    return int((properties or {}).get(transactions.ROWS_OF.decode(), 0))


def offsets(made: Version, group: Group, fragment: FragmentMetadata, later: Mapping[int, Iterable[int]]) -> list[int]:
    """Derive a new fragment's deleted rows from those of its sources, or raise CorruptError.

    `later` has more offsets in the sources, which count as deleted too.
    """
    read = made.history.at(rows_of(made))
    if not read:
        raise CorruptError("the version that the compaction has read is gone")
    left = {f.id: f for f in group.old_fragments}
    start = -sum(f.physical_rows for f in itertools.takewhile(lambda f: f.id != fragment.id, group.new_fragments))
    found: list[int] = []
    for source in sources(read, made, group):
        if source.id not in left:
            found += range(start, start + source.num_rows)
        else:
            dropped = sorted(deletions(read, source))
            since = {*deletions(made, left[source.id]), *later.get(source.id, ())}.difference(dropped)
            found += (start + offset - bisect.bisect_left(dropped, offset) for offset in since)
        start += source.num_rows
    return sorted(offset for offset in found if 0 <= offset < fragment.physical_rows)


def sources(read: Version, made: Version, group: Group) -> list[FragmentMetadata]:
    """Return the fragments of a group as they were read, with those that were emptied and which it does not list.

    They were neighbours. So they are proven if only one run of neighbours has as many rows as the new fragments.
    """
    listed = {f.id for f in group.old_fragments}
    replaced = {f.id for each in transactions.compacted(made.transaction()) for f in each.old_fragments}
    possible = listed | (read.fragments.keys() - made.fragments.keys() - replaced)
    fragments = [f for f in read.fragments.values() if f.num_rows]
    starts = [0, *itertools.accumulate(f.num_rows for f in fragments)]
    positions = {start: position for position, start in enumerate(starts)}
    copied = sum(f.physical_rows for f in group.new_fragments)
    runs = (fragments[first : positions.get(start + copied, first)] for first, start in enumerate(starts))
    fitting = [run for run in runs if listed <= {f.id for f in run} <= possible]
    if len(fitting) != 1:
        raise CorruptError("the sources of the compaction are not known")
    return fitting[0]


def padded(batches: Iterable[pa.RecordBatch], deleted: Iterable[int], rows: int) -> Iterator[pa.RecordBatch]:
    """Spread live rows over a fragment. A deleted offset repeats a neighbour, so no deleted value is written again."""
    gone = set(deleted)
    counts = itertools.accumulate(offset not in gone for offset in range(rows))
    ranks = array("I", (max(count - 1, 0) for count in counts))
    seen = 0
    size = 1  # no batch gets larger than those that were read
    for batch in batches:
        size = max(size, len(batch))
        end = bisect.bisect_left(ranks, seen + len(batch))
        for start in range(bisect.bisect_left(ranks, seen), end, size):
            yield batch.take([rank - seen for rank in ranks[start : min(start + size, end)]])
        seen += len(batch)
