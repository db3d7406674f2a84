"""The exact index: IVF_FLAT with one partition in each segment. A search goes through all rows, whatever its filter.

Lance holds a whole partition to build or to search it. So a large index has several segments. A fragment cannot be
divided between segments; the file for one that exceeds the memory is therefore written here, as a stream.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow as pa
from lance import LanceDataset

from engine import budget
from engine.lancelib import fieldpaths, pages, protobuf, widths
from engine.lancelib.descriptions import Parameters, type_of
from engine.lancelib.files import Store, open_store
from engine.lancelib.table import Table

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

TYPE = "IVF_FLAT"
UNSPLIT = 1 << 30  # a target_partition_size at which Lance never splits a partition
COPIES = 4  # of a partition, while Lance builds or searches it
MODEL_FILE, ROWS_FILE = "index.idx", "auxiliary.idx"
ROW_ID, VECTOR = "_rowid", "flat"  # the columns of ROWS_FILE
OFFSETS, LENGTHS = 2, 3  # the fields of Lance's protobuf message IVF
FILE_VERSIONS = {"0.3": "2.0"}  # where the footer has other numbers


def segment_bytes() -> int:
    """Return the size of the largest partition that this job can hold."""
    return budget.current().room // COPIES


def is_unsplit(index_type: str, settings: Parameters) -> bool:
    return index_type == TYPE and (settings.get("target_partition_size") or 0) >= UNSPLIT


def is_too_large(index: IndexDescription) -> bool:
    """Say whether this is such an index, and a search of it exceeds the budget. That loads all segments at once."""
    return is_unsplit(type_of(index), index.details or {}) and (index.total_size_bytes or 0) > segment_bytes()


def can_write(ds: LanceDataset, column: str) -> bool:
    """Say whether `write` takes the column. Multivectors and the legacy format are left to Lance."""
    return bool(widths.fixed(ds, column)) and ds.data_storage_version != "0.1"


def files_of(table: Table, ds: LanceDataset, segment: str, base: int | None) -> Store:
    root = ds.uri if base is None else ds.base_paths()[base].path
    return open_store(f"{root}/_indices/{segment}", table.options)


def as_stored(rows: pa.RecordBatch | pa.Table, metric: str) -> pa.Table:
    """Turn rows with an `id` and a `value` into those of ROWS_FILE. A vector without a distance is left out."""
    rows = pa.table(rows)
    rows = rows.filter(rows["value"].is_valid())
    column = rows["value"].combine_chunks()
    column = getattr(column, "storage", column)
    kind, dimension = column.type.value_type.to_pandas_dtype(), column.type.list_size
    vectors = column.flatten().to_numpy(zero_copy_only=False).reshape(-1, dimension)
    if metric == "cosine":
        with np.errstate(all="ignore"):
            wide = vectors.astype(np.float64)
            vectors = wide / np.linalg.norm(wide, axis=1, keepdims=True)
    usable = np.isfinite(vectors).all(axis=1)
    values = pa.FixedSizeListArray.from_arrays(vectors[usable].astype(kind, copy=False).ravel(), dimension)
    return pa.table({ROW_ID: rows["id"].filter(usable), VECTOR: values})


def rows_of(table: Table, ds: LanceDataset, column: str, fragments: list[int], metric: str) -> Iterator[pa.Table]:
    """Read the column in some fragments, as the index stores it."""
    field: Any = ds.lance_schema.field(fieldpaths.path(ds, column))
    width = widths.of_row(ds, column)
    read = {"value": fieldpaths.path(ds, column), "id": "_rowid"}
    with pages.view(table, ds, pages.large(table, ds, fragments, field)) as view:
        wanted = [fragment for fragment in view.get_fragments() if fragment.fragment_id in set(fragments)]
        options = {"columns": read, "batch_size": budget.current().rows(width), **pages.STREAMED}
        for batch in pages.scan(view, wanted, width, **options):
            yield as_stored(batch, metric)


def write(rows: Iterable[pa.Table], like: Store, files: Store, name: str) -> dict[str, int]:
    """Write the segment `name` into a table's files, in the format of the segment `like`. Return its files' sizes."""
    template: Any = like.reader(ROWS_FILE).metadata()  # the stub lacks its version
    said = {key.decode(): value.decode() for key, value in template.schema.metadata.items()}
    version = f"{template.major_version}.{template.minor_version}"
    schema = template.schema.remove_metadata()
    folder, count = f"_indices/{name}", 0
    with files.writer(f"{folder}/{ROWS_FILE}", schema, FILE_VERSIONS.get(version, version)) as writer:
        for some in filter(len, rows):
            writer.write_batch(some.cast(schema))
            count += len(some)
        partition = protobuf.delimited(OFFSETS, b"\0") + protobuf.delimited(LENGTHS, protobuf.encoded(count))
        said["lance:ivf"] = str(writer.add_global_buffer(partition))
        for key, value in said.items():
            writer.add_schema_metadata(key, value)
    files.write(f"{folder}/{MODEL_FILE}", like.whole(MODEL_FILE))
    return {file: files.size(f"{folder}/{file}") or 0 for file in (ROWS_FILE, MODEL_FILE)}


def metric_of(segment: Store) -> str:
    return str(segment.reader(ROWS_FILE).metadata().schema.metadata[b"distance_type"].decode())
