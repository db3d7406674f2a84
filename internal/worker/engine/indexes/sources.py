"""Tells whether fragments still hold the values from which a part of an index was built."""

from __future__ import annotations

import base64
import hashlib
import zlib
from collections.abc import Iterable
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset

from engine.lancelib.fields import ids

Stamps = list[tuple[int, str, str]]  # of each fragment: its id, and hashes of the column's files and of its deletions
Masks = dict[str, str]  # the remaining rows of each fragment with deletions; a cleanup may take its deletion file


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
            files = [(file.path, sorted(shared)) for file in f.files if (shared := fields.intersection(file.fields))]
            self.rows[f.id] = fragment.count_rows()
            self._files[f.id] = digest((files, f.physical_rows, f.overlays))
            self._deletions[f.id] = digest(f.deletion_file.path(f.id)) if f.deletion_file else ""

    def stamps(self, fragments: Iterable[int]) -> Stamps:
        return [(number, self._files[number], self._deletions[number]) for number in fragments]

    def share(self, stamps: Stamps) -> float:
        """Return how much of the column is in these fragments."""
        same = sum(self.rows[number] for number, files, _ in stamps if self._files.get(number) == files)
        return same / max(1, sum(self.rows.values()))

    def unchanged(self, stamps: Stamps, masks: Masks) -> bool:
        """Say whether at most rows were deleted since. A restore can bring back rows that a part lacks."""
        if any(self._files.get(number) != files for number, files, _ in stamps):
            return False
        changed = {number: deletions for number, _, deletions in stamps if self._deletions[number] != deletions}
        if changed and self.ds.has_stable_row_ids:  # an updated row keeps its id, which has the old value in the part
            return False
        return not any(self._live(n) & ~unpacked(masks[str(n)]) for n, deletions in changed.items() if deletions)

    def masks(self, fragments: Iterable[int]) -> Masks:
        return {str(number): packed(self._live(number)) for number in fragments if self._deletions[number]}

    def _live(self, number: int) -> int:
        """Return a bit for each row of a fragment that is not deleted."""
        fragment: Any = self.ds.get_fragment(number)
        addresses = fragment.to_table(columns=[], with_row_address=True)["_rowaddr"].combine_chunks()
        every = pa.array(range(number << 32, (number << 32) + fragment.physical_rows), pa.uint64())
        return int.from_bytes(pc.is_in(every, addresses).buffers()[1], "little") & ((1 << len(every)) - 1)


def packed(bits: int) -> str:
    return base64.b64encode(zlib.compress(bits.to_bytes(bits.bit_length() // 8 + 1, "little"))).decode()


def unpacked(text: str) -> int:
    return int.from_bytes(zlib.decompress(base64.b64decode(text)), "little")


def digest(value: object) -> str:
    return hashlib.blake2b(repr(value).encode(), digest_size=12).hexdigest()
