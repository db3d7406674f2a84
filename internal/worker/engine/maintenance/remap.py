"""Tells which index segments the commit of a compaction rewrites, to give them the new addresses of their rows."""

from __future__ import annotations

from lance import LanceDataset


class Remap:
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
