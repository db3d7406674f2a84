"""Gives a fragment that returns the columns which were written beside the copies of its rows."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pyarrow as pa
from lance import LanceDataset, LanceFragment
from lance.fragment import DataFile, FragmentMetadata

from engine.damage.versions import Version
from engine.integrity.trail import Offsets, Step
from engine.lancelib import access, disk, widths
from engine.lancelib.deletions import OFFSET
from engine.lancelib.fields import is_blob
from engine.readback.rows import Rows, quoted, starts_of

OVERWRITTEN = -2  # stands for the id of a field whose values in a file no longer count


def can_move(ds: LanceDataset, ids: set[int]) -> bool:
    """Only flat columns can, since Lance may write a nested one wrongly. The first format has no overwritten fields."""
    flat = {field.id() for field in ds.lance_schema.fields() if not field.children() and not is_blob(field)}
    return not ids or (ids <= flat and ds.data_storage_version != "0.1")


def moved(head: Version, ids: set[int], copies: Offsets, source: FragmentMetadata, alive: Offsets) -> FragmentMetadata:
    """Write some fields of the rows at the addresses `copies` into a file for the offsets `alive` of their source."""
    if not ids:
        return source
    ds, table = head.ds, head.history.table
    fields = [field for field in ds.lance_schema.fields() if field.id() in ids]
    width = sum(widths.of_row(ds, quoted(field)) for field in fields)
    disk.require(table.uri, width * source.physical_rows)
    rows = Rows.of(ds, np.unique(copies >> 32).tolist(), width)
    live = positions(head, rows, copies)
    wanted = np.full(source.physical_rows, live[0])  # the deleted rows need a value too
    wanted[alive] = live
    schema = pa.schema([ds.schema.field(field.name()) for field in fields])
    batches = rows.take({field.name(): quoted(field) for field in fields}, wanted.tolist())
    reader = pa.RecordBatchReader.from_batches(
        schema, (pa.RecordBatch.from_arrays(batch.columns, schema=schema) for batch in batches)
    )
    options = {"data_storage_version": ds.data_storage_version, **access.arguments(table.options)}
    (new,) = LanceFragment.create(table.uri, reader, schema=schema, mode="overwrite", **options).files
    kept = [with_ids(file, [OVERWRITTEN if n in ids else n for n in file.fields]) for file in source.files]
    files = [*kept, with_ids(new, [field.id() for field in fields])]
    return replace(source, files=[file for file in files if set(file.fields) != {OVERWRITTEN}])


def positions(head: Version, rows: Rows, addresses: Offsets) -> Offsets:
    """Return where some rows are among the live ones."""
    found = addresses & OFFSET
    for fragment, start in zip(rows.fragments, starts_of(rows.fragments), strict=False):
        is_here = addresses >> 32 == fragment.fragment_id
        deleted = np.sort(Step(head).deleted(fragment.fragment_id))
        found[is_here] += start - np.searchsorted(deleted, found[is_here])
    return found


def with_ids(file: DataFile, ids: list[int]) -> DataFile:
    versions = file.file_major_version, file.file_minor_version
    return DataFile(file.path, ids, file.column_indices, *versions, file.file_size_bytes, file.base_id)
