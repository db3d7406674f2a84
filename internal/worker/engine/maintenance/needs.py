"""Tells which retired versions can come back. No other program sees them, so its cleanup takes their files."""

from __future__ import annotations

import functools
from collections.abc import Collection, Iterator

from engine.damage.reading import Reader
from engine.damage.structure import CorruptError
from engine.damage.versions import History, Roots
from engine.lancelib import managed, manifest, protobuf
from engine.lancelib.conflicts import fragment_id
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.staging import Staged
from engine.safety.plan import Plan
from engine.safety.units import unit

BLOB_COLUMN = b"lance.blob.v2"  # in the schema of a manifest


class Needs:
    """Compares retired versions with the files that the table has now. Those in other bases are not its to lose."""

    def __init__(self, plan: Plan, whole: Collection[int]) -> None:
        """The `whole` versions were in the table when its files were first listed, so only a loss since then counts."""
        self._plan = plan
        self._whole = whole
        self._there = with_segments(plan.table.files.inventory(plan.ds))
        self._lost = with_segments(plan.files) - self._there
        self._blobs: dict[tuple[str, ...], list[str]] = {}  # by the data files of a fragment

    def are_met(self, version: int, stored: ManifestFile) -> bool:
        missing = set(own_files(stored)) - self._there
        if version in self._whole:
            missing &= self._lost
            if not any(path.endswith(".blob") for path in self._lost):
                return not missing
        if missing:
            return False
        has_blobs = any(BLOB_COLUMN in column for column in protobuf.repeated(stored.message, manifest.SCHEMA))
        return not has_blobs or (self._has_blob_files(stored) and self._has_managed_blobs(version))

    def _has_blob_files(self, stored: ManifestFile) -> bool:
        """No manifest lists them, so the rows are read."""
        table = self._plan.table
        keys = {fragment_id(fragment): tuple(manifest.paths_of(fragment)) for fragment in stored.fragments()}
        if unread := [number for number, key in keys.items() if key not in self._blobs]:
            history = History(Roots(table))
            history.stand_in(Staged(table, stored, b""))
            reader = Reader(history.open(stored.version))
            for number in unread:
                try:
                    files = reader.blob_files(reader.version.fragments[number])
                except CorruptError:
                    return False
                self._blobs[keys[number]] = [file.path for file in files if file.root == table.uri]
        return all(self._there.issuperset(self._blobs[key]) for key in keys.values())

    def _has_managed_blobs(self, version: int) -> bool:
        plan = self._plan
        if plan.ds.base_paths():  # the name of such a blob does not tell its base
            return True
        blobs = managed.BlobReferences(plan.table, plan.files)
        blobs.add([plan.location(version)])
        return blobs.are_among(self._there)


def with_segments(files: Collection[str]) -> set[str]:
    """Add the folders of index segments, for which an old writer lists no files."""
    return {*files, *(unit(path) for path in files if path.startswith("_indices/"))}


def own_files(stored: ManifestFile) -> Iterator[str]:
    """Yield what a version needs in the table's own folder. The copy of a transaction can replace its file."""
    if stored.transaction_file and not stored.inline_transaction():
        yield f"_transactions/{stored.transaction_file}"
    for segment in stored.segments():
        if segment.base is None:
            yield from (f"_indices/{segment.id}/{name}" for name in segment.files)
            if segment.fragments and not segment.name.startswith("__lance"):
                yield f"_indices/{segment.id}"
    for fragment in stored.fragments():
        yield from files_of(fragment)


@functools.lru_cache(maxsize=1 << 14)
def files_of(fragment: bytes) -> tuple[str, ...]:
    """Most fragments are the same in many manifests."""
    return tuple(manifest.paths_of(fragment, in_bases=False))
