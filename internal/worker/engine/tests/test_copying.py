"""Tests that a compaction copies pages only where that pays, and that the rows stay the same."""

from __future__ import annotations

from decimal import Decimal

import lance
import pyarrow as pa
import pytest
from lance.file import LanceFileReader

from engine.maintenance import copying
from engine.outcome import Outcome
from engine.tests.conftest import rows
from engine.tests.damages import verify
from engine.tests.test_maintenance import keep

PARTS, ROWS = 3, 200
FORMATS = ("2.0", "2.1", "2.2")


def part(number: int) -> pa.Table:
    """Each has other dictionaries and encodings."""
    numbers = range(ROWS)
    columns = {
        "label": pa.array([f"l{number}{i % 3}" for i in numbers]).dictionary_encode(),
        "sometimes": pa.array([(None, "same", str(i) * 99)[number] for i in numbers], pa.large_string()),
        "nested": pa.array([[{"a": [i, None], "b": {"c": i > number}}] * (i % 3) for i in numbers]),
        "empty": pa.array([[i] * number for i in numbers], pa.list_(pa.int32())),
        "price": pa.array([Decimal(i) for i in numbers], pa.decimal128(9, 2)),
    }
    table = rows(ROWS, number * ROWS)
    for name, values in columns.items():
        table = table.append_column(name, values)
    return table


def content(uri: str) -> list:
    ds = lance.dataset(uri)
    history = ["_rowid", "_row_created_at_version", "_row_last_updated_at_version"] if ds.has_stable_row_ids else []
    tables = (
        ds.to_table(ds.schema.names + history, blob_handling="all_binary"),
        ds.take([0, ROWS - 1, ROWS, 2 * ROWS + 1], [name for name in ds.schema.names if name != "blob"]),
        ds.to_table(["id"], filter="id in (5, 205, 405)"),
    )
    return [table.to_pylist() for table in tables]


def copies(uri: str) -> bool:
    """Compact, check the table, and say whether it has kept its pages."""
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    before = content(uri)
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE
    assert content(uri) == before
    assert not verify(uri, read_share=1)["findings"]
    (fragment,) = lance.dataset(uri).get_fragments()
    return len(LanceFileReader(f"{uri}/data/{fragment.data_files()[0].path}").metadata().columns[0].pages) > 1


@pytest.fixture
def large(monkeypatch) -> None:
    monkeypatch.setattr(copying, "LEAST_ROWS", ROWS)


def test_small_fragments_are_encoded_again(uri):
    assert not copies(uri)


@pytest.mark.sampled
@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("version", FORMATS)
def test_large_fragments_are_copied(tmp_path, large, version, stable):
    for number in range(PARTS):
        options = {"data_storage_version": version, "enable_stable_row_ids": stable}
        lance.write_dataset(part(number), tmp_path, mode="append", **options)
    assert copies(str(tmp_path))


CHANGES = {
    "delete": lambda ds: ds.delete("id = 3"),
    "add": lambda ds: ds.add_columns({"twice": "id * 2"}),
    "add nulls": lambda ds: ds.add_columns(pa.field("later", pa.int32())),
    "drop": lambda ds: ds.drop_columns(["tags"]),
    "drop last": lambda ds: ds.drop_columns(["price"]),
    "rename": lambda ds: ds.alter_columns({"path": "text", "name": "body"}),
    "cast": lambda ds: ds.alter_columns({"path": "id", "data_type": pa.int32()}),
    "reorder": lambda ds: ds.insert(part(1).select(ds.schema.names[::-1])),
    "omit": lambda ds: ds.insert(part(1).drop_columns("text")),
}


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("version", ["2.0", *(pytest.param(v, marks=pytest.mark.long) for v in FORMATS[1:])])
@pytest.mark.sampled
def test_changed_tables_keep_their_rows(tmp_path, large, version, change):
    for number in range(PARTS):
        ds = lance.write_dataset(part(number), tmp_path, mode="append", data_storage_version=version)
    CHANGES[change](ds)
    copies(str(tmp_path))


def test_blobs_are_encoded_again(tmp_path, large):
    blobs = lance.blob_array([bytes([i % 256]) * (i if i % 100 else 100_000) for i in range(PARTS * ROWS)])
    lance.write_dataset(pa.table({"id": range(PARTS * ROWS), "blob": blobs}), tmp_path, max_rows_per_file=ROWS)
    assert not copies(str(tmp_path))
