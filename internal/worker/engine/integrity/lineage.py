"""Counts the rows that two versions share, also through compactions."""

from __future__ import annotations

from lance import LanceOperation
from lance.fragment import FragmentMetadata

from engine.damage.structure import CorruptError, deleted_rows
from engine.damage.versions import Version

SHARED, NEW = b"\1", b"\0"


def shared_rows(old: Version, new: Version) -> dict[int, int]:
    """Count for each fragment of the new version its rows that the old one has. In doubt, a row counts as new."""
    marks = Marks(old)
    for version in filter(None, map(old.history.at, (n for n in old.history.whole if old.number < n <= new.number))):
        tx = version.transaction()
        if tx and isinstance(tx.operation, LanceOperation.Rewrite):
            for group in tx.operation.groups:
                marks.rewrite(version, list(group.old_fragments), list(group.new_fragments))
    return {number: marks.count(new, fragment) for number, fragment in new.fragments.items()}


class Marks:
    """Has a byte for each row that a compaction has moved. A fragment is known by its data files: ids are reused."""

    def __init__(self, old: Version) -> None:
        self._old = {file.path: f for f in old.fragments.values() for file in f.files}
        self._moved: dict[str, bytes] = {}

    def rewrite(self, version: Version, old: list[FragmentMetadata], new: list[FragmentMetadata]) -> None:
        rows, at = b"".join(self._live(version, f) for f in old), 0
        for fragment in new:
            self._moved |= {file.path: rows[at : at + fragment.physical_rows] for file in fragment.files}
            at += fragment.physical_rows

    def count(self, version: Version, fragment: FragmentMetadata) -> int:
        if same := next((self._old[f.path] for f in fragment.files if f.path in self._old), None):
            return min(same.num_rows, fragment.num_rows)
        return self._live(version, fragment).count(SHARED) if self._marks(fragment) else 0

    def _marks(self, fragment: FragmentMetadata) -> bytes:
        return next((self._moved[f.path] for f in fragment.files if f.path in self._moved), b"")

    def _live(self, version: Version, fragment: FragmentMetadata) -> bytes:
        if any(file.path in self._old for file in fragment.files):
            return SHARED * fragment.num_rows
        marks = self._marks(fragment) or NEW * fragment.physical_rows
        if not fragment.num_deletions or SHARED not in marks or NEW not in marks:
            return marks[: fragment.num_rows]
        file = version.deletion_file(fragment)
        try:
            if file:
                deleted = deleted_rows(file.path, version.history.roots[file.root].content(file.path) or b"")
                return bytes(mark for offset, mark in enumerate(marks) if offset not in deleted)
        except CorruptError:
            pass
        sure = max(marks.count(SHARED) - fragment.num_deletions, 0)
        return SHARED * sure + NEW * (fragment.num_rows - sure)
