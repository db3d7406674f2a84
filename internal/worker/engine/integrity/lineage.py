"""Counts the rows that two versions share, also through compactions."""

from __future__ import annotations

import bisect
import contextlib
from collections.abc import Collection
from dataclasses import dataclass

from lance.fragment import FragmentMetadata

from engine.damage.structure import CorruptError, deleted_rows
from engine.damage.versions import Version
from engine.lancelib import manifest, transactions
from engine.lancelib.staging import last_fragment

SHARED, NEW = b"\1", b"\0"


def shared_rows(old: Version, new: Version) -> tuple[dict[int, int], bool]:
    """Count for each fragment of the new version its rows that the old one has. In doubt, a row counts as new.

    Also say whether columns of such rows were written in between.
    """
    marks = Marks(old)
    for version in filter(None, map(old.history.at, (n for n in old.history.whole if old.number < n <= new.number))):
        for group in transactions.compacted(version.transaction()):
            marks.rewrite(version, list(group.old_fragments), list(group.new_fragments))
    counts = {number: marks.count(new, fragment) for number, fragment in new.fragments.items()}
    return counts, any(counts[number] and marks.is_patched(fragment) for number, fragment in new.fragments.items())


@dataclass(frozen=True)
class Moved:
    """A fragment as a compaction has committed it. It may have deleted rows already, which have no marks."""

    fragment: FragmentMetadata
    marks: bytes
    patched: bool  # columns of its sources were written in place


class Marks:
    """Has a byte for each row that a compaction has moved. A fragment is known by its data files: ids are reused."""

    def __init__(self, old: Version) -> None:
        self._old = {file.path: f for f in old.fragments.values() for file in f.files}
        self._version = old
        self._moved: dict[str, Moved] = {}

    def rewrite(self, version: Version, old: list[FragmentMetadata], new: list[FragmentMetadata]) -> None:
        rows, at = b"".join(self._live(version, f) for f in old), 0
        patched = any(map(self.is_patched, old))
        for fragment in new:
            moved = Moved(fragment, rows[at : at + fragment.num_rows].ljust(fragment.num_rows, NEW), patched)
            self._moved |= {file.path: moved for file in fragment.files}
            at += fragment.num_rows

    def count(self, version: Version, fragment: FragmentMetadata) -> int:
        if same := next((self._old[f.path] for f in fragment.files if f.path in self._old), None):
            return min(same.num_rows, fragment.num_rows - len(self._undeleted(same, version, fragment)))
        return self._live(version, fragment).count(SHARED) if self._origin(fragment) else 0

    def is_patched(self, fragment: FragmentMetadata) -> bool:
        if moved := self._origin(fragment):
            return moved.patched or bool(paths(fragment) - paths(moved.fragment))
        return any(paths(fragment) - paths(self._old[f.path]) for f in fragment.files if f.path in self._old)

    def _undeleted(self, same: FragmentMetadata, version: Version, fragment: FragmentMetadata) -> set[int]:
        """Return the rows that the old version has deleted, and that a restore has brought back."""
        if not same.deletion_file or self._version.deletion_file(same) == version.deletion_file(fragment):
            return set()
        try:
            return set(deletions(self._version, same)).difference(deletions(version, fragment))
        except CorruptError:
            return set()

    def _origin(self, fragment: FragmentMetadata) -> Moved | None:
        return next((self._moved[f.path] for f in fragment.files if f.path in self._moved), None)

    def _live(self, version: Version, fragment: FragmentMetadata) -> bytes:
        moved = self._origin(fragment)
        marks = moved.marks if moved else NEW * fragment.physical_rows
        if same := next((self._old[f.path] for f in fragment.files if f.path in self._old), None):
            undeleted = self._undeleted(same, version, fragment)
            if not undeleted:
                return SHARED * fragment.num_rows
            marks = b"".join(NEW if offset in undeleted else SHARED for offset in range(fragment.physical_rows))
        since = len(marks) - fragment.num_rows  # marked rows that are deleted
        if since <= 0 or SHARED not in marks or NEW not in marks:
            return marks[: fragment.num_rows]
        with contextlib.suppress(CorruptError):
            deleted = deletions(version, fragment)
            unmarked = deletions(version, moved.fragment) if moved and not same else ()
            offsets = (offset for offset in range(fragment.physical_rows) if offset not in unmarked)
            return bytes(mark for offset, mark in zip(offsets, marks, strict=False) if offset not in deleted)
        sure = max(marks.count(SHARED) - since, 0)
        return SHARED * sure + NEW * (fragment.num_rows - sure)


def doubt_of(rewrite: Version, fragment: int) -> str:
    """Check that Lance's own compaction wrote a fragment. That reserves its id in a commit before."""
    history = rewrite.history

    def has_id(number: int) -> bool:
        version = history.at(number)
        return version is not None and last_fragment(version.manifest) >= fragment

    older = bisect.bisect_left(history.whole, rewrite.number)
    first = history.at(history.whole[bisect.bisect_left(history.whole, True, hi=older, key=has_id)])
    is_ours = transactions.is_our_compaction(manifest.transaction(history.table.files, rewrite.manifest))
    if is_ours or (first and transactions.kind(first.transaction()) == "BaseOperation"):
        return ""
    return f"the rewrite in version {rewrite.number} may have sorted or changed them, and later deletes then hit others"


def paths(fragment: FragmentMetadata) -> set[str]:
    return {file.path for file in (*fragment.files, *(overlay.data_file for overlay in fragment.overlays))}


def deletions(version: Version, fragment: FragmentMetadata) -> Collection[int]:
    file = version.deletion_file(fragment)
    if file:
        offsets = deleted_rows(file.path, version.history.roots[file.root].content(file.path) or b"")
        if file.rows and len(offsets) != file.rows:
            raise CorruptError("it has another number of rows than its manifest says")
        return offsets
    if fragment.deletion_file:
        raise CorruptError("the deletions are in the manifest", proven=False)
    return ()
