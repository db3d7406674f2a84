"""Finds the dead bytes in data files: deleted rows, and columns that were dropped or rewritten.

It takes Lance to weigh rows and blobs, so the master only estimates them, in internal/lance/inspect/waste.go.
"""

from __future__ import annotations

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset
from lance.fragment import DataFile, FragmentMetadata, LanceFragment

from engine.lancelib import fields
from engine.lancelib.deletions import deleted_offsets
from engine.lancelib.table import Table
from engine.maintenance.blobs import folder_of

LEAST_SHARE = 0.02  # of a fragment, for which a reclaim rewrites it
REPLACED = -2  # the id that a field has in its old file, once it is rewritten
BATCH = 16  # deleted rows that are read at once; they may be large
SAMPLE = 4096  # of them in a fragment
IN_OWN_FILES = (1, 2)  # the kinds of blobs that lie beside their data file


def field_ids(ds: LanceDataset) -> set[int]:
    return set().union(*map(fields.ids, ds.lance_schema.fields()))


def dead_fields(file: DataFile, current: set[int]) -> set[int]:
    return {field for field in file.fields if field == REPLACED or (field >= 0 and field not in current)}


def wasteful(ds: LanceDataset) -> dict[int, FragmentMetadata]:
    """Return the fragments that have any dead value."""
    current = field_ids(ds)
    stored = (fragment.metadata for fragment in ds.get_fragments())
    return {
        f.id: f for f in stored if f.deletion_file or f.overlays or any(dead_fields(file, current) for file in f.files)
    }


class Scale:
    """Weighs the dead bytes of fragments."""

    def __init__(self, table: Table, ds: LanceDataset) -> None:
        self.table = table
        self.ds = ds
        self.current = field_ids(ds)

    def worth_rewriting(self, among: dict[int, int], share: float) -> set[int]:
        """Return the fragments whose rewrite frees at least a share. `among` has the bytes that each would strand."""
        found = wasteful(self.ds).keys() & among.keys()
        fragments = (f for f in self.ds.get_fragments() if f.fragment_id in found)
        return {f.fragment_id for f in fragments if self.exceeds(f, share, among[f.fragment_id])}

    def exceeds(self, fragment: LanceFragment, share: float, stranded: int) -> bool:
        stored = fragment.metadata
        if not stranded and stored.num_deletions >= share * stored.physical_rows:
            return True
        if any(file.base_id is not None or not file.column_indices for file in stored.files):  # it is not read here
            return not stranded and any(dead_fields(file, self.current) for file in stored.files)
        sizes = [file.file_size_bytes or self.table.files.size(f"data/{file.path}") or 0 for file in stored.files]
        blobs = sum(self.table.files.folder_size(folder_of(file.path)) for file in stored.files)
        if stranded >= sum(sizes) + blobs:  # spares reading it
            return False
        dead = blobs - self.live_blobs(fragment) if blobs else 0
        offsets = deleted_offsets(fragment)
        for file, size in zip(stored.files, sizes, strict=True):
            dead += min(self.dead_columns(file) + self.deleted_rows(file, offsets), size)
        return dead - stranded >= share * (sum(sizes) + blobs)

    def dead_columns(self, file: DataFile) -> int:
        dead = dead_fields(file, self.current)
        places = [at for field, at in zip(file.fields, file.column_indices, strict=True) if field in dead and at >= 0]
        columns = self.table.files.reader(f"data/{file.path}").metadata().columns if places else []
        return sum(buffer.size for at in places for page in columns[at].pages for buffer in page.buffers)

    def deleted_rows(self, file: DataFile, offsets: list[int]) -> int:
        """Return their decoded size. A few rows may be most of a file."""
        if not offsets:
            return 0
        sample = offsets[:: 1 + len(offsets) // SAMPLE]
        reader = self.table.files.reader(f"data/{file.path}")
        batches = reader.take_rows(sample, batch_size=BATCH).to_batches()
        return sum(batch.nbytes for batch in batches) * len(offsets) // len(sample)

    def live_blobs(self, fragment: LanceFragment) -> int:
        blobs = fields.blob_descriptors(self.ds, [fragment])
        return sum(pc.sum(b["size"].filter(pc.is_in(b["kind"], pa.array(IN_OWN_FILES)))).as_py() or 0 for b in blobs)
