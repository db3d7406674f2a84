"""Tells what has become of the fragments that a compaction has read, and where their deleted rows are in the new ones.

Two manifests prove that a fragment has only lost rows, whatever the commits between them were: it has the same files,
and more deletions. That one has lost all of its rows is proven only by the commit that has removed it.
"""

from __future__ import annotations

import bisect
import functools
from array import array
from collections.abc import Iterable
from collections.abc import Set as AbstractSet

from lance import LanceDataset

from engine.lancelib import access, manifest, protobuf, reuse, transactions
from engine.lancelib.conflicts import fragment_id, listed_ids
from engine.lancelib.deletions import Deletions
from engine.lancelib.manifest import ManifestFile, StoredSegment
from engine.lancelib.private import serialized_manifest
from engine.lancelib.table import Table, new_session
from engine.lancelib.transactions import Operation

REMOVED_IDS: dict[int, int] = {Operation.DELETE: 2, Operation.UPDATE: 1}  # their fields
# Of DataFile: its path, fields, columns and base. Some writers drop the sizes, and others add them.
FILE_IDENTITY = (manifest.FILE_PATH, 2, 3, manifest.FILE_BASE)


def fragments_in(message: bytes) -> dict[int, bytes]:
    return {fragment_id(fragment): fragment for fragment in protobuf.repeated(message, manifest.FRAGMENTS)}


def fragments_of(ds: LanceDataset) -> dict[int, bytes]:
    return fragments_in(serialized_manifest(ds))


def handle_with(table: Table, ds: LanceDataset, fragments: dict[int, bytes], index_cache: int = 0) -> LanceDataset:
    """Return a handle of a version that has other fragments. It must not commit."""
    changed = manifest.stored(table, ds.version)[1].with_fragments(fragments)
    options = access.arguments(table.options)
    session = new_session(index_cache)
    return LanceDataset(table.address, ds.version, **options, serialized_manifest=changed.message, session=session)


def rows_in(fragment: bytes) -> int:
    """Count the deleted ones too."""
    return int(dict(protobuf.fields(fragment)).get(manifest.PHYSICAL_ROWS, 0))


def same(one: bytes, other: bytes, *, but_deletions: bool) -> bool:
    def identity(fragment: bytes) -> list[tuple[int, object]]:
        return [
            (
                number,
                [f for f in protobuf.fields(value) if f[0] in FILE_IDENTITY] if number == manifest.FILES else value,
            )
            for number, value in protobuf.fields(fragment)
            if number != manifest.DELETIONS or not but_deletions
        ]

    return one == other or identity(one) == identity(other)


class Sources:
    """The fragments of the handle from which a compaction reads. They are those of the version `rows_of`."""

    def __init__(self, table: Table, ds: LanceDataset, rows_of: int) -> None:
        self.rows_of = rows_of
        self.read = fragments_of(ds)
        self.planned = manifest.stored_for(table, ds)[1]  # for its columns and indexes
        self._table = table
        self._deletions = Deletions(table, ds)
        self._dropped: dict[int, AbstractSet[int]] = {}  # the offsets of the rows that are not copied
        self._seen = dict.fromkeys(self.read, rows_of)  # the last version that is known to have each
        self._emptied: dict[int, bool] = {}  # of those that are gone: whether their rows were deleted
        self._sorted = functools.cache(lambda number: array("I", self._dropped[number]))

    def remember(self, ids: Iterable[int]) -> None:
        """Read their deletions before the long work, during which a cleanup may remove those files."""
        self._dropped |= self._deletions.of({number: self.read[number] for number in ids})

    def changed(self, head: ManifestFile, ids: set[int], *, carrying: bool) -> set[int]:
        """Return those whose copy is outdated in a later version. With `carrying`, deletions do not count."""
        segments = head.segments()
        if head.columns() != self.planned.columns() or any(segment.name == reuse.NAME for segment in segments):
            return ids
        now = fragments_in(head.message)
        live, gone = ids & now.keys(), ids - now.keys()
        found = {number for number in live if not same(self.read[number], now[number], but_deletions=carrying)}
        found |= self._reindexed(segments, live)
        if not carrying:
            return found | gone
        self._seen |= dict.fromkeys(live, head.version)
        self._emptied = {number: known for number, known in self._emptied.items() if number not in now}
        if unknown := gone - self._emptied.keys():
            self._trace(unknown, min(self._seen[number] for number in unknown), head)
        deleted = self._deletions.of({n: now[n] for n in live - found if now[n] != self.read[n]})
        restored = {number for number, offsets in deleted.items() if not offsets >= self._dropped[number]}
        return found | restored | {number for number in gone if not self._emptied.get(number)}

    def _reindexed(self, segments: list[StoredSegment], live: set[int]) -> set[int]:
        """A segment that was dropped does no harm."""
        before = {segment.id: segment.fragments for segment in self.planned.segments()}
        return live & set().union(*(s.fragments ^ before.get(s.id, frozenset()) for s in segments))

    def _trace(self, ids: set[int], had: int, lacks: ManifestFile) -> None:
        """Bisect for the commits that have removed some fragments. A version that is gone proves nothing."""
        if not ids or lacks.version <= had:
            return
        if lacks.version == had + 1:
            kind, operation = transactions.effect_of(manifest.transaction(self._table.files, lacks))
            removed = listed_ids(operation, REMOVED_IDS[kind]) if kind in REMOVED_IDS else set()
            self._emptied |= {number: number in removed for number in ids}
            return
        try:
            _, middle = manifest.stored(self._table, (had + lacks.version) // 2)
        except FileNotFoundError:
            return
        there = ids & middle.fragment_ids()
        self._trace(ids - there, had, middle)
        self._trace(there, middle.version, lacks)

    def deleted(self, now: dict[int, bytes], old: list[int], new: list[int]) -> list[array[int]]:
        """Return the offsets of the rows that were deleted since, for new fragments of so many rows.

        A compaction keeps the order of rows, so a row's place is its rank among those that were copied.
        """
        places = array("Q")
        start = 0
        for number in old:
            copied = rows_in(self.read[number]) - len(self._dropped[number])
            if number not in now:
                places.extend(range(start, start + copied))
            elif now[number] != self.read[number]:
                since = self._deletions.of({number: now[number]})[number] - self._dropped[number]
                dropped = self._sorted(number)
                places.extend(start + offset - bisect.bisect_left(dropped, offset) for offset in since)
            start += copied
        if start != sum(new):
            raise ValueError(f"a compaction has written {sum(new):,} rows in the place of {start:,}")
        found = []
        start = 0
        for rows in new:
            within = places[bisect.bisect_left(places, start) : bisect.bisect_left(places, start + rows)]
            found.append(array("I", (place - start for place in within)))
            start += rows
        return found
