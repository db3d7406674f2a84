"""The commit of a compaction rewrites index segments, to give them the new addresses of their rows."""

from __future__ import annotations

from lance import LanceDataset, Session
from lance.optimize import RewriteResult

from engine.lancelib import access, manifest
from engine.lancelib.table import Table

MANY_ROWS = 500_000  # from which the compact mode is worth its extra commit
CACHE = 32 << 20  # bytes; a remap reads each part of an index once
MODE = "lance.compaction.index_remap_mode"
# Lance takes the rewritten rows out of these types, and the next optimize adds them again. JSON may wrap one of them.
PASSED_OVER = ("BLOOMFILTER", "FM", "JSON", "RTREE", "ZONEMAP")


class Affected:
    """Tells which segments those are."""

    def __init__(self, ds: LanceDataset) -> None:
        self._segments = [(set(s.fragment_ids), s.size_bytes) for d in ds.describe_indices() for s in d.segments]

    def reach(self, fragments: set[int]) -> set[int]:
        """Add the fragments that are tied to these by a segment, or by a chain of segments."""
        while True:
            wider = fragments.union(*(covered for covered, _ in self._segments if covered & fragments))
            if wider == fragments:
                return fragments
            fragments = wider

    def segments(self, fragments: set[int]) -> list[int | None]:
        """Return the bytes of each segment over some fragments. Old writers noted none."""
        return [size for covered, size in self._segments if covered & fragments]

    def size(self, fragments: set[int]) -> int:
        return sum(size or 0 for size in self.segments(fragments))

    def outweighed(self, fragments: set[int], data: int) -> bool:
        """Say whether so many bytes of data are worth the rewrite of the segments."""
        return None not in self.segments(fragments) and data >= self.size(fragments)


def is_large(ds: LanceDataset, results: list[RewriteResult]) -> bool:
    """Say whether to remap in Lance's compact mode, with bitmaps. The default hash map takes 70 bytes for each row."""
    groups = [[f.id for f in result.original_fragments] for result in results]
    if MODE in ds.config() or ds.has_stable_row_ids or any(ids != sorted(ids) for ids in groups):
        return False
    rows = sum(f.physical_rows for result in results for f in result.original_fragments)
    return rows >= MANY_ROWS and bool(Affected(ds).segments({number for ids in groups for number in ids}))


def in_compact_mode(table: Table, ds: LanceDataset) -> LanceDataset:
    """pylance takes the mode only from the table's config, so return a handle whose copy of the manifest has it.

    The setting must not reach the table. Lance bases each commit on the newest manifest, so the caller makes an
    empty commit first: then this copy is not the newest.
    """
    changed = manifest.with_setting(ds, MODE, "compact")
    return LanceDataset(
        table.address, ds.version, **access.arguments(table.options), serialized_manifest=changed, session=session()
    )


def session() -> Session:
    """No other handle may get the changed manifest."""
    return Session(index_cache_size_bytes=CACHE, metadata_cache_size_bytes=CACHE)
