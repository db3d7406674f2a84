"""Tells whether fragments still hold the values from which a part of an index was built."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset

from engine.integrity.reading import ids

Stamps = list[tuple[int, str, str]]  # of each fragment: its id, and hashes of the column's files and of its deletions


class Sources:
    """A column in one version. Data files have random names and never change, so their names stand for their values."""

    def __init__(self, ds: LanceDataset, column: Any) -> None:
        self.ds = ds
        self.rows: dict[int, int] = {}
        self._files: dict[int, str] = {}
        self._deletions: dict[int, str] = {}
        fields = ids(column)
        for fragment in ds.get_fragments():
            f = fragment.metadata
            files = [(file.path, sorted(held)) for file in f.files if (held := fields.intersection(file.fields))]
            self.rows[f.id] = fragment.count_rows()
            self._files[f.id] = digest((files, f.physical_rows, f.overlays))
            self._deletions[f.id] = digest(f.deletion_file.path(f.id)) if f.deletion_file else ""

    def stamps(self, fragments: Iterable[int]) -> Stamps:
        return [(number, self._files[number], self._deletions[number]) for number in fragments]

    def share(self, stamps: Stamps) -> float:
        """Return how much of the column is in these fragments."""
        same = sum(self.rows[number] for number, files, _ in stamps if self._files.get(number) == files)
        return same / max(1, sum(self.rows.values()))

    def unchanged(self, stamps: Stamps, version: int) -> bool:
        """Say whether at most rows were deleted since a version. A restore can bring back rows that a part lacks."""
        if any(self._files.get(number) != files for number, files, _ in stamps):
            return False
        changed = {number: deletions for number, _, deletions in stamps if self._deletions[number] != deletions}
        if changed and self.ds.has_stable_row_ids:  # an updated row keeps its id, which has the old value in the part
            return False
        return all(not deletions or self._only_lost_rows(number, version) for number, deletions in changed.items())

    def _only_lost_rows(self, fragment: int, version: int) -> bool:
        if all(ref["version"] != version for ref in self.ds.version_refs()):
            return False
        before = addresses(self.ds.checkout_version(version), fragment)
        return bool(pc.all(pc.is_in(addresses(self.ds, fragment), before)).as_py())


def addresses(ds: LanceDataset, number: int) -> pa.Array:
    fragment = ds.get_fragment(number)
    if not fragment:
        return pa.array([], pa.uint64())
    return fragment.to_table(columns=[], with_row_address=True)["_rowaddr"].combine_chunks()


def digest(value: object) -> str:
    return hashlib.blake2b(repr(value).encode(), digest_size=12).hexdigest()
