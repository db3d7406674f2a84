"""A copy of some of a table's rows in memory. In a clone, one upsert could rewrite a whole fragment."""

from __future__ import annotations

import uuid
from collections.abc import Collection, Iterable
from typing import Any

import lance
import pyarrow as pa
from lance import LanceDataset

from engine import budget
from engine.keys import hashes
from engine.lancelib import fieldpaths, fields
from engine.lancelib.descriptions import Parameters
from engine.lancelib.table import new_session

MOST_ROWS = 1 << 15
STRETCHES = 32  # of neighbouring rows, each of which costs a request for each column
PROBES = 4  # rows that tell how wide the others are
INDEX = "on_trial"

Definitions = dict[str, Parameters]  # the arguments of a build, by its column


def rows_of(ds: LanceDataset, columns: Collection[str], most_bytes: int = 32 * budget.MB) -> pa.Table:
    """Read top-level columns from all over the table. The stretches double while there is room, since rows vary."""
    total = ds.count_rows()
    room = min(most_bytes, budget.current().room // 8)
    stretches = min(total, STRETCHES, max(PROBES, room // width(ds, columns)))
    starts = [total * i // stretches for i in range(stretches)]
    longest = min(total, MOST_ROWS) // stretches
    positions: list[int] = []
    parts: list[pa.Table] = []
    length = 0
    while length < longest and 2 * sum(part.nbytes for part in parts) <= room:
        offsets = range(length, min(longest, max(1, 2 * length)))
        more = [start + offset for start in starts for offset in offsets]
        parts.append(take(ds, more, columns))
        positions += more
        length = offsets.stop
    return pa.concat_tables(parts).take(sorted(range(len(positions)), key=positions.__getitem__))


def width(ds: LanceDataset, columns: Collection[str]) -> int:
    probe = take(ds, range(0, ds.count_rows(), ds.count_rows() // PROBES + 1), columns)
    return int(probe.nbytes // probe.num_rows + 1)


def take(ds: LanceDataset, positions: Iterable[int], columns: Collection[str]) -> pa.Table:
    """A blob is not read. Its size stands in for it, or NULL within another type."""
    top: list[Any] = [field for field in ds.lance_schema.fields() if field.name() in columns]
    rows = ds.take(list(positions), [fieldpaths.quoted_name(field.name()) for field in top])
    rows = rows.rename_columns([field.name() for field in top])
    for place, field in enumerate(top):
        if fields.is_blob(field):
            described = rows[place].combine_chunks()
            is_blob = pa.types.is_struct(described.type) and "size" in described.type.names
            sizes = described.flatten()[described.type.names.index("size")] if is_blob else pa.nulls(len(rows))
            rows = rows.set_column(place, field.name(), sizes.cast(pa.uint64()))
    return rows


def keys_of(rows: pa.Table) -> list[int]:
    """Hash each row. One with a NULL gets 0."""
    return list(hashes.of_key([hashes.of_column(column.combine_chunks()) for column in rows.columns]).tolist())


def stored(like: LanceDataset, rows: pa.Table) -> LanceDataset:
    """Write the rows as the table stores them."""
    storage: Any = like.data_storage_version
    return lance.write_dataset(
        rows,
        f"memory://{uuid.uuid4()}",
        data_storage_version=storage,
        enable_stable_row_ids=like.has_stable_row_ids,
        session=new_session(),
    )


def twins(like: LanceDataset, rows: pa.Table, indexes: Definitions) -> tuple[LanceDataset, LanceDataset]:
    """Return a version of the rows without the indexes, and one with them."""
    indexed = stored(like, rows)
    plain = indexed.checkout_version(indexed.version)
    for number, (column, arguments) in enumerate(indexes.items()):
        indexed.create_scalar_index(column, name=f"{INDEX}{number}", **arguments)
    return plain, indexed
