"""Which managed blobs a cleanup deletes. Only rows refer to them."""

from __future__ import annotations

import shutil
import uuid
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance.fragment import write_fragments

from engine.lancelib import fields, manifest
from engine.lancelib.managed import BlobReferences
from engine.lancelib.table import Table
from engine.outcome import Outcome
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


def with_mem_wal(folder: Path, legacy: bool = False) -> tuple[lance.LanceDataset, Path]:
    """Make a table whose MemWAL has a logged row. Return its folder too, which had no id before Lance 15."""
    key = pa.field("id", pa.int64(), False, {"lance-schema:unenforced-primary-key": "true"})
    ds = lance.write_dataset(pa.table([[1]], pa.schema([key])), folder / "logged")
    ds.insert(ds.head(1), mode="overwrite")
    ds.initialize_mem_wal()
    with ds.mem_wal_writer(str(uuid.uuid4())) as writer:
        writer.put(ds.head(1))
    (log,) = Path(ds.uri).glob("_*_mem_wal")
    return ds, log.rename(log.with_name("_mem_wal")) if legacy else log


@pytest.mark.parametrize("flushed", [False, True])
@pytest.mark.parametrize("legacy", [False, True])
def test_the_blobs_that_a_mem_wal_may_need_stay(tmp_path, legacy, flushed):
    ds, log = with_mem_wal(tmp_path, legacy)
    for table in [] if flushed else list(log.glob("*/*_gen_*")):
        shutil.rmtree(table)
    blob = Path(ds.uri, "_blobs", f"{uuid.uuid4()}.blob")  # where Lance 17 puts it
    blob.parent.mkdir()
    blob.write_bytes(b"acknowledged")
    ended = keep(ds.uri, "CLEANUP", orphan_age_ms=0)
    assert (blob.exists(), 1 in versions(ds.uri), f"delete {log.name}/" in ended["message"]) == (True, False, True)
    shutil.rmtree(log)
    keep(ds.uri, "CLEANUP", orphan_age_ms=0)
    assert not blob.exists()


def test_so_do_those_that_a_removed_version_had(tmp_path):
    ds = blob_table(tmp_path)
    shutil.copytree(
        with_mem_wal(tmp_path)[1], Path(ds.uri, "_c2ba4b67_mem_wal"), ignore=shutil.ignore_patterns("*_gen_*")
    )
    ds.delete("id = 1")
    keep(ds.uri, "CLEANUP")
    assert (1 in versions(ds.uri), stored_blobs(ds.uri)) == (False, [0, 1, 2])


def test_a_manifest_that_a_mem_wal_is_writing_stops_no_cleanup(tmp_path):
    ds, log = with_mem_wal(tmp_path)
    next(log.rglob("*.manifest")).write_bytes(b"")
    assert (keep(ds.uri, "CLEANUP")["outcome"], 1 in versions(ds.uri)) == (Outcome.DONE, False)


def test_an_erasure_does_not_take_them_for_orphans(tmp_path):
    ds, log = with_mem_wal(tmp_path)
    blob = f"_blobs/{uuid.uuid4()}.blob"
    Table(ds.uri, None).files.write(blob, b"acknowledged")
    ds.delete("id = 1")
    keep(ds.uri, "COMPACT", erasure_json="{}")
    ended = keep(ds.uri, "CLEANUP", erasure_json="{}", orphan_age_ms=0)
    (remnant,) = (notice.detail for notice in ended["notices"] if notice.code == "NOT_ERASED")
    assert (remnant.startswith("no cleanup deletes"), blob in remnant, log.name in remnant) == (True, True, True)
