"""Reads from the files of an index segment which rows it has."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset, LanceFragment

from engine.lancelib import errors
from engine.lancelib.descriptions import is_vector, type_of
from engine.lancelib.files import open_store
from engine.lancelib.table import Table

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription, IndexSegmentDescription

# Where an index has its row ids: the end of the files' names, and the column.
VECTOR_PLACE = ("auxiliary.idx", "_rowid")
PLACES = {"BTREE": ("page_data.lance", "ids"), "INVERTED": ("docs.lance", "_rowid")}
BATCH = 65_536  # row ids


class UnknownFormatError(Exception):
    """The row ids are stored in a way that cannot be read from Python."""


def row_ids(
    table: Table, ds: LanceDataset, kind: str, segment: IndexSegmentDescription, batch_size: int = BATCH
) -> Iterator[pa.Array]:
    """Yield the row ids of a segment in batches. Without stable row ids, they are addresses."""
    root = table.uri if segment.base_id is None else ds.base_paths()[segment.base_id].path
    files = open_store(f"{root}/_indices/{segment.uuid}", table.options)
    names = files.under("")
    if not names and not segment.fragment_ids:  # it is not trained yet
        return
    place = VECTOR_PLACE if is_vector(kind) else PLACES.get(kind)
    if not place:
        raise UnknownFormatError
    ending, column = place
    names = [name for name in names if name.endswith(ending)]
    if not names:
        raise UnknownFormatError
    try:
        for name in names:
            for batch in files.reader(name, [column]).read_all(batch_size=batch_size).to_batches():
                yield batch[column]
    except (OSError, ValueError) as error:  # an old writer's format
        if errors.about_storage(error):
            raise
        raise UnknownFormatError from error


def fragments_named(
    table: Table, ds: LanceDataset, index: IndexDescription, segment: IndexSegmentDescription
) -> set[int]:
    """Return the fragments in the row addresses of a segment, whether they exist or not."""
    named: set[int] = set()
    for ids in row_ids(table, ds, type_of(index), segment):
        named.update(pc.shift_right(ids, pa.scalar(32, pa.uint64())).unique().to_pylist())
    return named


def fragments_in(table: Table, ds: LanceDataset, index: IndexDescription, fragments: list[LanceFragment]) -> set[int]:
    """Return those of some fragments that have a live row which the index has too."""

    def indexed(batch_size: int) -> Iterator[pa.Array]:
        for segment in index.segments:
            yield from filter(len, row_ids(table, ds, type_of(index), segment, batch_size))

    last = max((pc.max(ids).as_py() for ids in indexed(BATCH)), default=None)
    if last is None:
        return set()
    # Most unindexed rows are newer, and would only fill the memory.
    rows = ds.scanner([], f"_rowid <= {last}", with_row_id=True, with_row_address=True, fragments=fragments).to_table()
    found: set[int] = set()
    for ids in indexed(max(BATCH, len(rows))) if len(rows) else ():
        addresses = rows["_rowaddr"].filter(pc.is_in(rows["_rowid"], ids))
        found.update((addresses.to_numpy() >> 32).tolist())
    return found


def count(ds: LanceDataset, name: str) -> int:
    """Return how many rows the statistics of a search index count, with those that it no longer covers."""
    total = 0
    for segment in ds.stats.index_stats(name)["indices"]:
        total += segment.get("num_docs", 0) + sum(partition["size"] for partition in segment.get("partitions", []))
    return total
