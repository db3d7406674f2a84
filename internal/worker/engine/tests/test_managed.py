"""Which managed blobs a cleanup deletes. Only rows refer to them."""

from __future__ import annotations

import shutil
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance.fragment import write_fragments

from engine.lancelib import fields, manifest
from engine.lancelib.managed import BlobReferences
from engine.lancelib.table import Table
from engine.tests.test_maintenance import keep, versions

MANAGED = {"lance.blob.managed": "true"}
LAYOUTS = ("plain", "struct", "list", "adopted")


def blob_rows(*numbers: int, layout: str = "plain") -> pa.Table:
    """Make rows whose blobs are too large for a data file. Those of one write share a file."""
    field = lance.blob_field("blob")
    values = lance.blob_array([bytes([number]) * 100_000 for number in numbers])
    if layout == "struct":
        values = pa.StructArray.from_arrays([values], fields=[field])
        field = pa.field("outer", values.type)
    elif layout == "list":
        values = pa.ListArray.from_arrays(list(range(len(numbers) + 1)), values, pa.list_(field))
        field = pa.field("outer", values.type)
    schema = pa.schema([("id", pa.int64()), field], metadata=None if layout == "adopted" else MANAGED)
    return pa.table([list(numbers), values], schema=schema)


def blob_table(folder: Path, layout: str = "plain") -> lance.LanceDataset:
    """Make one fragment with three rows, each with a blob file. Adopted ones lie beside replaced data files."""
    ds = lance.write_dataset(blob_rows(0, layout=layout), folder / "blobs")
    for number in (1, 2):
        ds.insert(blob_rows(number, layout=layout))
    ds.update_schema_metadata(MANAGED)
    ds.optimize.compact_files()
    return ds


def stored_blobs(uri: str) -> list[int]:
    return sorted(number for file in Path(uri).rglob("*.blob") for number in set(file.read_bytes()))


def copied(uri: str) -> str:
    """Copy a table so that its blobs are newer than its manifests."""
    copy = shutil.copytree(uri, f"{uri}-copy")
    for file in Path(copy).rglob("*.blob"):
        file.touch()
    return str(copy)


@pytest.mark.sampled
@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_blob_goes_with_its_last_row_whatever_its_times(tmp_path, layout):
    ds = blob_table(tmp_path, layout)
    keep(ds.uri, "CLEANUP", orphan_age_ms=0)
    assert stored_blobs(ds.uri) == [0, 1, 2]
    lance.dataset(ds.uri).delete("id = 1")
    uri = copied(ds.uri)
    keep(uri, "CLEANUP")
    assert stored_blobs(uri) == [0, 2]


def test_the_blob_of_a_failed_write_is_an_orphan(tmp_path):
    ds = blob_table(tmp_path)
    write_fragments(blob_rows(3), ds)
    keep(ds.uri, "CLEANUP")
    assert stored_blobs(ds.uri) == [0, 1, 2, 3]
    keep(ds.uri, "CLEANUP", orphan_age_ms=0)
    assert stored_blobs(ds.uri) == [0, 1, 2]


@pytest.mark.parametrize("root", ["tag", "branch", "detached"])
def test_each_root_keeps_the_blobs_of_its_rows(tmp_path, root):
    ds = blob_table(tmp_path)
    ds.delete("id = 0")
    ds.optimize.compact_files()
    if root == "tag":
        ds.tags.create("old", ds.version)
    elif root == "branch":
        branch = ds.create_branch("trial")
        branch.insert(blob_rows(2))
        branch.optimize.compact_files()
    else:
        lance.LanceDataset.commit(ds, lance.LanceOperation.Append([]), ds.version, detached=True)
    ds.delete("id = 1")
    keep(ds.uri, "CLEANUP", orphan_age_ms=0)
    assert set(stored_blobs(ds.uri)) == {1, 2}


def test_all_blobs_stay_while_the_rows_of_a_root_cannot_be_read(tmp_path):
    ds = blob_table(tmp_path)
    ds.tags.create("first", 1)
    Path(ds.uri, "data", ds.checkout_version(1).get_fragments()[0].data_files()[0].path).write_bytes(b"")
    ds.delete("id < 2")
    keep(ds.uri, "CLEANUP", orphan_age_ms=0)
    assert (2 in versions(ds.uri), stored_blobs(ds.uri)) == (False, [0, 1, 2])


@pytest.mark.parametrize(("order", "reads"), [(1, 1), (-1, 3)])
def test_a_data_file_is_read_again_only_for_further_rows(tmp_path, monkeypatch, order, reads):
    ds = blob_table(tmp_path)
    ds.delete("id = 0")
    ds.delete("id = 1")
    scans = []
    scan = fields.blob_descriptors
    monkeypatch.setattr(fields, "blob_descriptors", lambda *args: scans.append(args) or scan(*args))
    table = Table(ds.uri, None)
    blobs = BlobReferences(table, [])
    blobs.add(manifest.stored(table, version)[0] for version in versions(ds.uri)[-3:][::order])
    assert [blobs.names(path) for path in table.files.under("_blobs")] == [True] * 3
    assert (len(scans), blobs.unreadable) == (reads, {})
