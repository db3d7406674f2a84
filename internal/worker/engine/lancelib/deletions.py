"""Finds the deleted rows of a fragment, which pylance only counts."""

from __future__ import annotations

import secrets
from collections.abc import Set as AbstractSet

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset, LanceFragment

from engine.lancelib import manifest, private, protobuf
from engine.lancelib.conflicts import fragment_id
from engine.lancelib.files import open_store
from engine.lancelib.table import Table

OFFSET = (1 << 32) - 1  # the part of a row's address within its fragment
BITMAP = 1  # the type of a deletion file; the other is an Arrow file


def deleted_offsets(fragment: LanceFragment) -> list[int]:
    if not fragment.num_deletions:
        return []
    live = fragment.to_table(columns=[], with_row_address=True)["_rowaddr"]
    offsets = pa.array(range(fragment.physical_rows), pa.uint64())
    found = offsets.filter(pc.invert(pc.is_in(offsets, pc.bit_wise_and(live, pa.scalar(OFFSET, pa.uint64())))))
    return list(found.to_pylist())


def count(fragment: bytes) -> int:
    stored = b"".join(protobuf.repeated(fragment, manifest.DELETIONS))
    return int(dict(protobuf.fields(stored)).get(manifest.DELETIONS_COUNT, 0))


def with_new_file(fragment: bytes, version: int, rows: int) -> tuple[bytes, str]:
    """Give a fragment a bitmap of so many deleted rows. Return it, and the path of that file."""
    stored = {
        manifest.DELETIONS_TYPE: BITMAP,
        manifest.DELETIONS_READ_VERSION: version,
        manifest.DELETIONS_ID: secrets.randbits(64),
        manifest.DELETIONS_COUNT: rows,
    }
    masked = protobuf.replaced(fragment, {manifest.DELETIONS: protobuf.replaced(b"", stored)})
    return protobuf.ordered(masked), manifest.deletion_path(fragment_id(fragment), stored)


class Deletions:
    """Reads deletion files with one request each, and keeps the last one of each fragment."""

    def __init__(self, table: Table, ds: LanceDataset) -> None:
        self._table = table
        self._bases = ds.base_paths()
        self._last: dict[int, tuple[bytes, AbstractSet[int]]] = {}

    def of(self, fragments: dict[int, bytes]) -> dict[int, AbstractSet[int]]:
        """Return the offsets for each id. They iterate in order."""
        new = [f for number, f in fragments.items() if number not in self._last or self._last[number][0] != f]
        for fragment, offsets in zip(new, self._table.files.each(new, self._read), strict=True):
            self._last[fragment_id(fragment)] = fragment, offsets
        return {number: self._last[number][1] for number in fragments}

    def _read(self, fragment: bytes) -> AbstractSet[int]:
        stored = dict(protobuf.fields(b"".join(protobuf.repeated(fragment, manifest.DELETIONS))))
        if not stored:
            return private.bitmap_of([])
        path = manifest.deletion_path(fragment_id(fragment), stored)
        base = stored.get(manifest.DELETIONS_BASE)
        files = self._table.files if base is None else open_store(self._bases[base].path, self._table.options)
        content = stored.get(manifest.DELETIONS_INLINE) or files.whole(path)
        if stored.get(manifest.DELETIONS_TYPE) == BITMAP:
            offsets = private.bitmap(content)
        else:
            offsets = private.bitmap_of(pa.ipc.open_file(content).read_all().column(0).to_pylist())
        if len(offsets) != stored.get(manifest.DELETIONS_COUNT, len(offsets)):
            raise ValueError(f"{path} has {len(offsets):,} rows, and its manifest counts {count(fragment):,}")
        return offsets
