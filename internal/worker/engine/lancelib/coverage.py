"""Tells which fragments an index segment would cover, had it been committed right after the version that it read.

With stable row ids, an update adds its new fragments to each segment that has all of their rows, unless it changes
the indexed column. Lance does not do so for a segment that it rebases on such an update.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from engine.lancelib import manifest, protobuf, rowids, transactions
from engine.lancelib.files import Store
from engine.lancelib.manifest import ManifestFile, StoredSegment
from engine.lancelib.protobuf import repeated
from engine.lancelib.transactions import Operation

# Fields of Update.
REMOVED_FRAGMENTS = 1
UPDATED_FRAGMENTS = 2
NEW_FRAGMENTS = 3
FIELDS_IN_PLACE = 4
FIELDS_OF_MOVED_ROWS = 6
# Of CreateIndex, and of DataFragment.
NEW_SEGMENTS = 1
REMOVED_SEGMENTS = 2
ROW_IDS = 5

KEEPING_VALUES = {
    Operation.APPEND,
    Operation.DELETE,
    Operation.REWRITE,
    Operation.RESERVE_FRAGMENTS,
    Operation.UPDATE_CONFIG,
}


@dataclass(frozen=True)
class Update:
    sources: set[int]  # fragments
    moved: set[int]  # the new fragments that have only rows of those
    assigned: set[int]  # the fields that it has changed in them
    in_place: set[int]  # those that it has changed in the sources

    @classmethod
    def parse(cls, operation: bytes, stored: ManifestFile) -> Update:
        def numbers(field: int) -> set[int]:
            return set(protobuf.numbers(b"".join(repeated(operation, field))))

        sources = numbers(REMOVED_FRAGMENTS) | set(map(id_of, repeated(operation, UPDATED_FRAGMENTS)))
        new = repeated(operation, NEW_FRAGMENTS)
        files = {manifest.paths_of(fragment)[0] for fragment in new if has_only_old_rows(fragment)}
        numbered = stored.fragments()[-len(new) :] if files else []  # only the manifest has their ids
        moved = {id_of(fragment) for fragment in numbered if manifest.paths_of(fragment)[0] in files}
        return cls(sources, moved, numbers(FIELDS_OF_MOVED_ROWS), numbers(FIELDS_IN_PLACE))


def id_of(fragment: bytes) -> int:
    return int(dict(protobuf.fields(fragment)).get(manifest.FRAGMENT_ID, 0))


def has_only_old_rows(fragment: bytes) -> bool:
    """In a transaction, inserted rows have no ids yet."""
    found = dict(protobuf.fields(fragment))
    return bool(found.get(ROW_IDS)) and len(rowids.decoded(found[ROW_IDS])) == found.get(manifest.PHYSICAL_ROWS)


@dataclass(frozen=True)
class Indexing:
    read_version: int
    segments: dict[str, frozenset[int]]  # the fragments of each new one


class Coverage:
    """Follows the commits after a version, and reads each once."""

    def __init__(self, files: Store, path: str, start: ManifestFile) -> None:
        """`path` is that of any manifest."""
        self._files = files
        self._path = path
        self._start = start.version
        self._overlaid = {id_of(fragment) for fragment in start.fragments() if repeated(fragment, manifest.OVERLAYS)}
        self._commits: list[Update | Indexing | None] = []  # None may have changed any value

    def advance(self, head: ManifestFile) -> None:
        def read(version: int) -> Update | Indexing | None:
            if version == head.version:
                return self._parse(head)
            content = self._files.content(manifest.path_like(self._path, version))
            return self._parse(ManifestFile(content)) if content else None

        first = self._start + len(self._commits) + 1
        self._commits.extend(self._files.each(list(range(first, head.version + 1)), read))

    def of(self, segment: str, fields: Collection[int]) -> set[int]:
        """Return the fragments of which a new segment is proven to have the current values. Some may be gone."""
        origin = next((c for c in self._commits if isinstance(c, Indexing) and segment in c.segments), None)
        if not origin or origin.read_version < self._start or None in self._commits:
            return set()
        covered = set(origin.segments[segment]) - self._overlaid
        for update in self._commits[origin.read_version - self._start :]:
            if not isinstance(update, Update):
                continue
            if not update.in_place.isdisjoint(fields):
                covered -= update.sources
            elif update.sources <= covered and update.assigned and update.assigned.isdisjoint(fields):
                covered |= update.moved
        return covered

    def _parse(self, stored: ManifestFile) -> Update | Indexing | None:
        transaction = manifest.transaction(self._files, stored)
        kind, operation = transactions.effect_of(transaction)
        if kind == Operation.UPDATE:
            return Update.parse(operation, stored)
        if kind == Operation.CREATE_INDEX:
            read_version = dict(protobuf.fields(transaction)).get(transactions.READ_VERSION, 0)
            segments = map(StoredSegment.parse, repeated(operation, NEW_SEGMENTS))
            return Indexing(read_version, {segment.id: segment.fragments for segment in segments})
        return Update(set(), set(), set(), set()) if kind in KEEPING_VALUES else None
