"""Our commits derive nothing. Where Lance's commit would change more of the manifest, Lance commits."""

from __future__ import annotations

import shutil
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine import commit
from engine.job import Job
from engine.lancelib import manifest, protobuf, rehearsal
from engine.lancelib.conflicts import Conflicts
from engine.lancelib.table import Table
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.request import decode
from engine.tests import commits, damages
from engine.tests.test_engine import request
from engine.tests.test_landing import Others, delete
from engine.tests.test_maintenance import keep

BLOB = pa.field("blob", pa.large_binary(), metadata={"lance-encoding:blob": "true"})
UNKNOWN_FIELD = protobuf.delimited(999, b"of a later Lance")


def plain(uri: str, **options) -> lance.LanceDataset:
    return lance.write_dataset(pa.table({"id": range(30)}), uri, max_rows_per_file=10, **options)


def with_empty_blobs(uri: str) -> None:
    plain(uri).add_columns(BLOB)


def with_blobs_to_upgrade(uri: str) -> None:
    values = [bytes([number]) * (number * 4000) for number in range(1, 31)]  # the largest get files of their own
    rows = pa.table([range(30), values], pa.schema([("id", pa.int64()), BLOB]))
    ds = lance.write_dataset(rows, uri, max_rows_per_file=10, data_storage_version="2.1")
    ds.update_config({"lance.compaction.data_storage_version": "2.2"})


def edit_newest(uri: str, change) -> None:
    path, stored = manifest.stored(Table(uri, None), lance.dataset(uri).version)
    Path(uri, path).write_bytes(stored.with_message(change(stored.message)).content)


def with_unknown_field(uri: str) -> None:
    plain(uri)
    edit_newest(uri, lambda message: message + UNKNOWN_FIELD)


def with_unknown_field_in(number: int):
    def make(uri: str) -> None:
        plain(uri)
        edit_newest(uri, lambda message: protobuf.mapped(message, number, lambda part: part + UNKNOWN_FIELD))

    return make


def with_config(settings: dict[str, str], **options):
    return lambda uri: plain(uri, **options).update_config(settings)


def with_metadata(uri: str) -> None:
    ds = plain(uri)
    ds.update_schema_metadata({"a": "1", "b": "2", "c": "3"})
    ds.update_field_metadata({"id": {"a": "1"}})
    ds.update_metadata({"a": "1", "b": "2", "c": "3"})


DAMAGED_BY_0_7 = {"empty blobs": with_empty_blobs, "blobs to upgrade": with_blobs_to_upgrade}
LAYOUTS = DAMAGED_BY_0_7 | {
    "unknown field": with_unknown_field,
    "unknown field of a column": with_unknown_field_in(manifest.SCHEMA),
    "2.0 to 2.1": with_config({"lance.compaction.data_storage_version": "2.1"}, data_storage_version="2.0"),
    "2.1 to 2.2": with_config({"lance.compaction.data_storage_version": "2.2"}, data_storage_version="2.1"),
    "2.2 to 2.1": with_config({"lance.compaction.data_storage_version": "2.1"}),
    "stable row ids": with_config({"owner": "search"}, enable_stable_row_ids=True),
    "metadata": with_metadata,
    "bases": lambda uri: plain(uri).add_bases([lance.DatasetBasePath(f"{uri}-base", "second")]),
}


def values(uri: str) -> list[dict]:
    lance.dataset(uri).to_table()
    return lance.dataset(uri).to_table(blob_handling="all_binary").to_pylist()


def newest(uri: str) -> dict:
    """Describe the newest manifest, without what differs between any two compactions."""
    path, _ = manifest.stored(Table(uri, None), lance.dataset(uri).version)
    apart = (manifest.FRAGMENTS, manifest.VERSION, manifest.TRANSACTION_FILE, manifest.LAST_FRAGMENT)
    return {key: value for key, value in commits.described(Path(uri, path)).items() if key not in apart}


@pytest.mark.sampled
@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_compaction_leaves_the_manifest_that_lance_would(tmp_path, layout):
    uri, twin = str(tmp_path / "t"), str(tmp_path / "twin")
    LAYOUTS[layout](uri)
    shutil.copytree(uri, twin)
    lance.dataset(twin).optimize.compact_files()
    assert keep(uri, "COMPACT")["message"] == "rewrote 3 fragments into 1"
    assert values(uri) == values(twin)
    assert not commits.differences(newest(uri), newest(twin))


def test_an_unknown_field_of_another_fragment_is_not_copied(tmp_path):
    uri = str(tmp_path)
    ds = lance.write_dataset(pa.table({"id": range(90_000)}), uri)
    ds.insert(pa.table({"id": range(30)}), max_rows_per_file=1)
    edit_newest(uri, lambda message: protobuf.mapped(message, manifest.FRAGMENTS, lambda f: f + UNKNOWN_FIELD))
    assert keep(uri, "COMPACT", merge_floor_bytes=0)["message"] == "rewrote 30 fragments into 1"
    assert UNKNOWN_FIELD not in manifest.stored(Table(uri, None), lance.dataset(uri).version)[1].message


def test_a_change_of_settings_is_rehearsed_again(tmp_path):
    uri = plain(str(tmp_path)).uri
    others = Others(uri, {"committing": [lambda ds: ds.update_config({"a": "1"}), delete("id = 5")]})
    assert "carried over 1 " in others.compact()["message"]
    assert (others.stages.count("updating indexes"), lance.dataset(uri).config()) == (2, {"a": "1"})


def test_a_rehearsal_in_memory_is_compared_although_an_empty_commit_has_passed(tmp_path, monkeypatch):
    """The first landing reserves its ids, and then its remap fails. The second one needs no remap."""
    uri, commit_in = str(tmp_path), rehearsal.commit_in
    ds = lance.write_dataset(pa.table({"id": range(30)}), uri, max_rows_per_file=10)
    ds.create_scalar_index("id", "BTREE")
    ds.insert(pa.table({"id": range(30, 60)}), max_rows_per_file=10)
    ds.add_columns(pa.field("blob", pa.large_binary(), metadata={"lance-encoding:blob": "true"}))

    def failing_remap(clone, origin, results, folder):
        if results[0].original_fragments[0].id == 0:
            raise ValueError("a bug in the remap")
        commit_in(clone, origin, results, folder)

    monkeypatch.setattr(rehearsal, "commit_in", failing_remap)
    assert keep(uri, "COMPACT")["message"].startswith("rewrote 3 fragments into 1")
    assert len(values(uri)) == 60


def test_a_barrier_copies_no_unknown_field(tmp_path):
    uri = str(tmp_path)
    with_unknown_field(uri)
    assert commit.barrier(Job(decode(request(uri, "CLEANUP", "", "", older_than_ms=0)), Supervisor()), Conflicts())
    assert UNKNOWN_FIELD not in manifest.stored(Table(uri, None), lance.dataset(uri).version)[1].message
    assert lance.dataset(uri).count_rows() == 30


@pytest.mark.parametrize("read_share", [0, 1])
@pytest.mark.parametrize("layout", DAMAGED_BY_0_7)
def test_a_compaction_that_has_kept_the_old_schema_is_found_and_repaired(tmp_path, layout, read_share):
    uri = str(tmp_path / "t")
    DAMAGED_BY_0_7[layout](uri)
    before = values(uri)
    columns = protobuf.repeated(manifest.stored(Table(uri, None), lance.dataset(uri).version)[1].message, 1)
    lance.dataset(uri).optimize.compact_files()
    schema = b"".join(protobuf.delimited(manifest.SCHEMA, column) for column in columns)
    edit_newest(uri, lambda message: schema + protobuf.replaced(message, {manifest.SCHEMA: None}))
    with pytest.raises(pa.ArrowInvalid):
        values(uri)

    found = damages.verify(uri, read_share=read_share)
    (finding,) = found["findings"]
    assert (finding["kind"], finding["scope"], found["plan"]["automatic"]) == ("manifest", "current", True)
    assert damages.run(damages.job(uri, "REPAIR"))["outcome"] == Outcome.DONE
    assert values(uri) == before
    assert not damages.verify(uri, read_share=read_share)["findings"]


def test_no_table_is_healthy_whose_schema_does_not_fit_its_files(tmp_path):
    uri = plain(str(tmp_path)).uri
    text = {manifest.FIELD_TYPE: b"string"}
    edit_newest(uri, lambda message: protobuf.mapped(message, manifest.SCHEMA, lambda c: protobuf.replaced(c, text)))
    assert "found no damage" not in keep(uri, "VERIFY")["message"]
