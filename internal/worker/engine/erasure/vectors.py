"""Proves from its row ids that a vector index has no removed values. It has none outside of its entries."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset

from engine.lancelib import descriptions, entries, fieldpaths, pages
from engine.lancelib.table import Table

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

COUNTS = pa.schema({"id": pa.uint64(), "vectors": pa.int64()})
OFFSET_BITS = pa.scalar(32, pa.uint64())  # of a row's address


def has_only_rows_since(table: Table, first: LanceDataset, ds: LanceDataset, index: IndexDescription) -> bool:
    """Say whether each entry of an index is a vector of a row that was live in one version, or has come since."""
    try:
        kind = descriptions.type_of(index)
        ids = [ids for segment in index.segments for ids in entries.row_ids(table, ds, kind, segment)]
    except entries.UnknownFormatError:
        return False
    counted = pa.table({"id": pa.chunked_array(ids, pa.uint64())}).group_by("id").aggregate([([], "count_all")])
    for version in (ds, first):
        if not counted.num_rows:
            break
        counted = counted.join(vectors_of(version, index.name), "id")
        if pc.any(pc.greater(counted["count_all"], counted["vectors"])).as_py():
            return False
        counted = counted.filter(counted["vectors"].is_null()).drop_columns("vectors")
    if ds.has_stable_row_ids:
        return not counted.num_rows
    # A later fragment was written without the rows that were deleted before.
    later = {number for segment in index.segments for number in segment.fragment_ids}
    later -= {fragment.fragment_id for fragment in first.get_fragments()}
    later &= {fragment.fragment_id for fragment in ds.get_fragments()}
    return later.issuperset(pc.shift_right(counted["id"], OFFSET_BITS).unique().to_pylist())


def vectors_of(ds: LanceDataset, name: str) -> pa.Table:
    """Count the vectors of each live row that an index covers. A row may have none, or a list of them."""
    index = next((d for d in ds.describe_indices() if d.name == name), None)
    covered = {number for segment in index.segments for number in segment.fragment_ids} if index else set()
    fragments = [fragment for fragment in ds.get_fragments() if fragment.fragment_id in covered]
    found = []
    if index and fragments:
        columns = {"vector": fieldpaths.quoted(index.field_names[0])}
        for batch in ds.scanner(columns=columns, with_row_id=True, fragments=fragments, **pages.STREAMED).to_batches():
            vectors = batch["vector"]
            counts = (
                pc.list_value_length(vectors).fill_null(0) if pa.types.is_list(vectors.type) else vectors.is_valid()
            )
            found.append(pa.record_batch([batch["_rowid"], counts.cast(pa.int64())], schema=COUNTS))
    return pa.Table.from_batches(found, COUNTS)
