"""Every kind of commit, and a comparison of manifests field by field."""

from __future__ import annotations

import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

import lance
import pyarrow as pa
from lance import LanceDataset, LanceOperation
from lance.file import LanceFileWriter
from lance.fragment import DataFile

from engine.lancelib import manifest, protobuf
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.private import bitmap

METADATA = {"embedding_functions": '[{"name": "words", "source_column": "text", "vector_column": "vector"}]'}
KEY = pa.field("id", pa.int64(), False, {"lance-schema:unenforced-primary-key": "true"})
TEXT = pa.field("text", pa.string(), metadata={"language": "en"})
SCHEMA = pa.schema([KEY, TEXT, ("score", pa.int32()), ("vector", pa.list_(pa.float32(), 4))], METADATA)


def rows(start: int, count: int, metadata: dict[str, str] = METADATA) -> pa.Table:
    ids = range(start, start + count)
    columns = [ids, [f"w{i}" for i in ids], [i % 9 for i in ids], [[i % 7, i % 11, i % 13, i] for i in ids]]
    return pa.table(dict(zip(SCHEMA.names, columns, strict=True)), SCHEMA.with_metadata(metadata))


def create(uri: str, **options: Any) -> LanceDataset:
    """Write a table that has all that a manifest can lose."""
    ds = lance.write_dataset(rows(0, 300), uri, max_rows_per_file=100, **options)
    ds.update_config({"owner": "search"})
    ds.update_metadata({"team": "ranking"})
    return ds


def index(ds: LanceDataset) -> None:
    ds.create_scalar_index("id", "BTREE")
    ds.create_scalar_index("text", "INVERTED")
    ds.create_index("vector", "IVF_FLAT", num_partitions=2)


def overwrite(ds: LanceDataset, data: pa.Table, **options: Any) -> None:
    lance.write_dataset(data, ds.uri, mode="overwrite", **options)


def upsert(ds: LanceDataset, data: pa.Table) -> None:
    ds.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(data)


def commit(ds: LanceDataset, operation: LanceOperation.BaseOperation) -> None:
    LanceDataset.commit(ds.uri, operation, read_version=ds.version)


def overwrite_in_parts(ds: LanceDataset) -> None:
    """Overwrite as a distributed writer may: only the commit has the metadata."""
    fragments = lance.fragment.write_fragments(rows(7, 5, {}), ds.uri, mode="overwrite")
    commit(ds, LanceOperation.Overwrite(SCHEMA, fragments))


def replace_data(ds: LanceDataset) -> None:
    name = f"{uuid.uuid4()}.lance"
    with LanceFileWriter(f"{ds.uri}/data/{name}", version=ds.data_storage_version) as writer:
        writer.write_batch(rows(5000, 100))
    old = ds.get_fragments()[0].metadata.files[0]
    size = Path(ds.uri, "data", name).stat().st_size
    new = DataFile(name, old.fields, old.column_indices, old.file_major_version, old.file_minor_version, size)
    commit(ds, LanceOperation.DataReplacement([LanceOperation.DataReplacementGroup(0, new)]))


def compact(ds: LanceDataset, **options: Any) -> None:
    ds.delete("id % 7 = 0")
    ds.optimize.compact_files(**options)


NOTED = pa.schema({"new": pa.int64()}, {"note": "added"})

COMMITS: dict[str, Callable[[Any], object]] = {
    "append": lambda ds: ds.insert(rows(1000, 10)),
    "overwrite": lambda ds: overwrite(ds, rows(7, 5)),
    "overwrite with other metadata": lambda ds: overwrite(ds, rows(7, 5, {"other": "value"})),
    "overwrite in another format": lambda ds: overwrite(ds, rows(7, 5), data_storage_version="2.0"),
    "overwrite without rows": lambda ds: overwrite(ds, rows(0, 0)),
    "overwrite without metadata": lambda ds: overwrite(ds, rows(7, 5, {})),
    "overwrite in parts": overwrite_in_parts,
    "delete": lambda ds: ds.delete("id < 120"),
    "delete of nothing": lambda ds: ds.delete("false"),
    "truncate": lambda ds: ds.truncate_table(),
    "update": lambda ds: ds.update({"score": "score + 1"}, "id < 120"),
    "upsert": lambda ds: upsert(ds, rows(290, 20)),
    "partial upsert": lambda ds: (
        ds.merge_insert("id").when_matched_update_all().execute(rows(90, 20).select(["id", "text"]))
    ),
    "add columns": lambda ds: ds.add_columns({"twice": "id * 2"}),
    "add columns with metadata": lambda ds: ds.add_columns(
        pa.table({"new": range(ds.count_rows())}, NOTED).to_reader()
    ),
    "add empty columns": lambda ds: ds.add_columns(NOTED),
    "add null columns": lambda ds: ds.add_columns({"new": "CAST(NULL AS bigint)"}),
    "merge": lambda ds: ds.merge(pa.table({"id": [1, 2], "new": [3, 4]}, metadata={"note": "merged"}), "id"),
    "drop columns": lambda ds: ds.drop_columns(["text"]),
    "rename a column": lambda ds: ds.alter_columns({"path": "text", "name": "words"}),
    "cast a column": lambda ds: ds.alter_columns({"path": "score", "data_type": pa.int64()}),
    "create an index": lambda ds: ds.create_scalar_index("score", "BITMAP"),
    "replace an index": lambda ds: ds.create_scalar_index("id", "BTREE"),
    "drop an index": lambda ds: (ds.create_scalar_index("score", "ZONEMAP"), ds.drop_index("score_idx")),
    "optimize indexes": lambda ds: (ds.insert(rows(1000, 10)), ds.optimize.optimize_indices()),
    "compaction": compact,
    "deferred compaction": lambda ds: compact(ds, defer_index_remap=True),
    "restore": lambda ds: ds.checkout_version(2).restore(),
    "config": lambda ds: ds.update_config({"owner": None, "other": "value"}),
    "table metadata": lambda ds: ds.update_metadata({"other": "value"}, replace=True),
    "schema metadata": lambda ds: ds.update_schema_metadata({"other": "value"}),
    "field metadata": lambda ds: ds.update_field_metadata({"text": {"language": "de"}}),
    "data replacement": replace_data,
    "bases": lambda ds: ds.add_bases([lance.DatasetBasePath(f"{ds.uri}-base", "second")]),
    "memwal": lambda ds: ds.initialize_mem_wal(),
}


def described(file: Path) -> dict[object, Any]:
    """Return the fields of a manifest by their numbers, but for its time and the offsets of its sections."""
    stored = ManifestFile(file.read_bytes())
    found: dict[object, Any] = {}
    for number in stored.fields.keys() - {manifest.TIMESTAMP, manifest.INDEX_SECTION, *manifest.TRANSACTION_SECTIONS}:
        values = protobuf.repeated(stored.message, number)
        if number in (manifest.SCHEMA, manifest.FRAGMENTS):
            found[number] = [sorted(protobuf.fields(value), key=lambda field: field[0]) for value in values]
        elif any(values) or number == manifest.LAST_FRAGMENT:
            found[number] = sorted(values)  # a map has no order
    for position, entry in enumerate(stored.index_entries()):
        for number, value in protobuf.fields(entry):
            content = set(bitmap(value)) if number == manifest.SEGMENT_COVERAGE else value
            found.setdefault(("index", position, number), []).append(content)
    return found


def differences(one: dict[object, Any], other: dict[object, Any]) -> dict[object, tuple[object, object]]:
    return {key: (one.get(key), other.get(key)) for key in one.keys() | other.keys() if one.get(key) != other.get(key)}
