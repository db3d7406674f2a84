"""A cleanup leaves each conflict that a stale handle would have met. `make compatibility` tries older clients."""

from __future__ import annotations

import errno
import time
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine import commit
from engine.job import Job
from engine.lancelib import conflicts, history, manifest, protobuf, transactions
from engine.lancelib.files import LocalStore
from engine.lancelib.table import Table
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.request import decode
from engine.safety import writers
from engine.tests.conftest import ROWS, rows
from engine.tests.damages import manifests
from engine.tests.test_engine import append, compact, request
from engine.tests.test_maintenance import keep, versions
from engine.tests.test_replay import check_restored
from engine.tests.test_writers import BETWEEN_FRAGMENTS, backfill

MOST = 8  # witnesses that stay
OTHER_COLUMNS = pa.table({"other": [1.5]})
PLACE = dict.fromkeys((manifest.VERSION, manifest.TIMESTAMP))


def newest(uri: str) -> lance.Transaction:
    ds = lance.dataset(uri)
    return ds.read_transaction(ds.version)


def outdate(uri: str) -> None:
    """Delete from fragment 0, in a version that alone has the files of fragment 2."""
    lance.dataset(uri).delete("id < 5")
    lance.dataset(uri).delete("_rowaddr >= 2 * 4294967296")
    append(uri)


def test_a_version_that_keeps_no_files_stays_in_place_of_a_commit(uri):
    lance.dataset(uri).delete("id < 5")
    lance.dataset(uri).delete("id < 7")
    append(uri)
    append(uri)
    keep(uri, "CLEANUP")
    assert versions(uri) == [3, 5]
    assert lance.dataset(uri, 3).to_table().num_rows == ROWS - 7


def patch(uri: str, column: str = "text") -> None:
    """Replace a column of fragment 0 in place, as a partial upsert can."""
    ds = lance.dataset(uri)
    fragment, fields = ds.get_fragment(0).update_columns(rows(5).select(["id", column]), "id")
    operation = lance.LanceOperation.Update(updated_fragments=[fragment], fields_modified=fields)
    lance.LanceDataset.commit(uri, operation, read_version=ds.version)


def test_only_another_change_of_the_same_column_stands_for_one_in_place(uri):
    for column in ("text", "text", "tags"):
        patch(uri, column)
    lance.dataset(uri).delete("id < 5")
    lance.dataset(uri).add_columns({"new": "text"})
    keep(uri, "CLEANUP")
    assert versions(uri) == [3, 4, 6]


def test_a_barrier_stops_index_builds_only_on_fragments_whose_values_were_replaced(uri):
    patch(uri)
    lance.dataset(uri).update({"text": "'new'"}, "id = 250")
    outdate(uri)
    last, handle = versions(uri)[-1], lance.dataset(uri)
    keep(uri, "CLEANUP")
    handle.delete("id = 10")
    ds = lance.dataset(uri)
    rewrite, update = (ds.read_transaction(last + later).operation for later in (1, 2))
    assert [f.id for group in rewrite.groups for f in group.old_fragments] == [0, 2, 3]
    assert ([f.id for f in update.updated_fragments], len(update.new_fragments)) == ([1], 1)
    assert ds.count_rows() == ds.checkout_version(last).count_rows() - 1
    keep(uri, "CLEANUP")
    assert versions(uri) == [last + 1, last + 2, last + 3]


def test_a_barrier_changes_nothing_and_names_what_the_removed_versions_changed(uri):
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    outdate(uri)
    table = Table(uri, None)
    _, before = manifest.stored(table, 5)
    keep(uri, "CLEANUP")
    _, after = manifest.stored(table, 6)
    assert versions(uri) == [5, 6]
    assert (
        after.without_transaction().with_fields(PLACE).content
        == before.without_transaction().with_fields(PLACE).content
    )
    operation = newest(uri).operation
    assert ([f.id for f in operation.updated_fragments], operation.deleted_fragment_ids) == ([0], [2])
    assert history.last_version(lance.dataset(uri), but=history.OURS) == 5


def test_an_idle_table_gets_one_barrier_while_its_versions_expire(uri):
    for _ in range(4):
        lance.dataset(uri).merge_insert("text").when_matched_update_all().execute(rows(ROWS).drop_null())
    append(uri)
    last = versions(uri)[-1]
    for kept in range(3, last + 4):
        keep(uri, "CLEANUP", keep_from_version=kept)
    assert versions(uri) == [last + 1]


def test_a_barrier_that_goes_passes_its_conflicts_on(uri):
    outdate(uri)
    keep(uri, "CLEANUP")
    lance.dataset(uri).delete("_rowaddr >= 3 * 4294967296")
    append(uri)
    keep(uri, "CLEANUP")
    operation = newest(uri).operation
    assert ([f.id for f in operation.updated_fragments], operation.deleted_fragment_ids) == ([0], [2, 3])


def test_a_barrier_for_columns_fails_no_append_or_delete(uri):
    lance.dataset(uri).alter_columns({"path": "tags", "name": "labels"})
    lance.dataset(uri).alter_columns({"path": "labels", "name": "tags"})
    outdate(uri)
    appender, deleter = lance.dataset(uri), lance.dataset(uri)
    count = appender.count_rows()
    keep(uri, "CLEANUP")
    assert isinstance(newest(uri).operation, lance.LanceOperation.Merge)
    appender.insert(rows(3, 5000))
    deleter.delete("id = 10")
    assert lance.dataset(uri).count_rows() == count + 2


@pytest.mark.long
def test_a_barrier_waits_for_a_backfill(uri, monkeypatch):
    monkeypatch.setattr(writers, "PATIENCE", 0.01)
    lance.dataset(uri).delete("id < 5")
    compact(uri)
    append(uri)
    compact(uri)
    lance.write_dataset(rows(ROWS), uri, mode="append", max_rows_per_file=100)
    lance.dataset(uri).delete("_rowaddr < 5 * 4294967296")
    with backfill(uri, BETWEEN_FRAGMENTS) as process:
        assert "somebody is preparing a commit" in keep(uri, "CLEANUP")["message"]
        for version in versions(uri):
            lance.dataset(uri, version).to_table()
        process.communicate(b"\n")
    assert process.returncode == 0


def test_a_barrier_that_loses_its_race_overwrites_nothing(uri, monkeypatch):
    outdate(uri)
    count, create, rivals = lance.dataset(uri).count_rows(), LocalStore.create, [rows(1, 5000)]

    def overtaken(store, path, content):
        if rivals:
            lance.dataset(uri).insert(rivals.pop())
        create(store, path, content)

    monkeypatch.setattr(LocalStore, "create", overtaken)
    keep(uri, "CLEANUP")
    assert (transactions.kind(newest(uri)), lance.dataset(uri).count_rows()) == ("Barrier", count + 1)
    assert len(list(Path(uri, "_transactions").iterdir())) == len(versions(uri))


def test_a_full_disk_gets_room_before_the_barrier(uri, monkeypatch):
    outdate(uri)
    data, write = len(list(Path(uri, "data").iterdir())), LocalStore.write

    def unless_full(store, path, content):
        if len(list(Path(uri, "data").iterdir())) == data:
            raise OSError(errno.ENOSPC, "No space left on device")
        for version in versions(uri):
            lance.dataset(uri, version).to_table()
        write(store, path, content)

    monkeypatch.setattr(LocalStore, "write", unless_full)
    assert keep(uri, "CLEANUP", oldest_reader="7.0.0")["outcome"] == Outcome.DONE
    assert (versions(uri), transactions.kind(newest(uri))) == ([4, 5], "Barrier")


def test_the_witnesses_stay_until_the_barrier_if_other_versions_make_room(uri, monkeypatch):
    outdate(uri)
    write, seen = LocalStore.write, []

    def unless_full(store, path, content):
        if 1 in versions(uri):
            raise OSError(errno.ENOSPC, "No space left on device")
        if path.startswith("_transactions/"):
            seen.append(versions(uri))
        write(store, path, content)

    monkeypatch.setattr(LocalStore, "write", unless_full)
    assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE
    assert (seen[-1], versions(uri)) == ([2, 3, 4], [4, 5])


def test_a_cleanup_that_was_killed_while_it_made_room_still_gets_its_barrier(uri):
    outdate(uri)
    for path in manifests(uri)[1:]:
        path.rename(path.with_name(f"retired.{path.stem}"))
    keep(uri, "CLEANUP")
    assert (versions(uri), newest(uri).operation.deleted_fragment_ids) == ([4, 5], [2])


def test_a_kill_between_two_barriers_loses_no_conflict(uri):
    patch(uri)
    lance.dataset(uri).delete("id = 250")
    outdate(uri)
    first = conflicts.Conflicts(blocked={0, 2})
    commit.barrier(Job(decode(request(uri, "CLEANUP", "", "", older_than_ms=0)), Supervisor()), first)
    for path in manifests(uri)[2:]:
        path.rename(path.with_name(f"retired.{path.stem}"))
    keep(uri, "CLEANUP")
    assert [f.id for f in newest(uri).operation.updated_fragments] == [1]


def test_the_witnesses_make_room_if_nothing_else_does(uri, monkeypatch):
    outdate(uri)
    write = LocalStore.write

    def unless_full(store, path, content):
        if len(versions(uri)) > 1 and path.startswith("_versions"):
            raise OSError(errno.ENOSPC, "No space left on device")
        write(store, path, content)

    monkeypatch.setattr(LocalStore, "write", unless_full)
    assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE
    assert (versions(uri), newest(uri).operation.deleted_fragment_ids) == ([4, 5], [2])


@pytest.mark.sampled
@pytest.mark.parametrize("way", ["empty", "truncated"])
@pytest.mark.parametrize("operation", ["Delete", "Merge", "Update", "Rewrite"])
def test_a_damaged_barrier_is_repaired_without_a_question(uri, operation, way):
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    if operation == "Rewrite":
        patch(uri)
    if operation == "Update":
        lance.dataset(uri).update({"text": "'new'"}, "id = 250")
    if operation == "Merge":
        lance.dataset(uri).alter_columns({"path": "tags", "name": "labels"})
        lance.dataset(uri).alter_columns({"path": "labels", "name": "tags"})
    lance.dataset(uri).update_schema_metadata({"embedding_functions": "[]"})
    outdate(uri)
    keep(uri, "CLEANUP")
    assert type(newest(uri).operation).__name__ == operation
    check_restored(uri, manifests(uri)[0], way)
    assert transactions.kind(newest(uri)) == "Barrier"


@pytest.mark.parametrize(("last_writer", "left"), [("0.25.0", [4]), ("7.0.0", [4, 5])])
def test_there_is_a_barrier_if_one_of_the_writers_can_see_it(uri, last_writer, left):
    outdate(uri)
    table = Table(uri, None)
    for version in versions(uri):
        path, stored = manifest.stored(table, version)
        writer = protobuf.replaced(b"", {1: b"lance", 2: (last_writer if version == 4 else "0.25.0").encode()})
        table.files.write(path, stored.with_fields({manifest.WRITER: writer}).content)
    keep(uri, "CLEANUP", oldest_reader="0.25.0")
    assert versions(uri) == left


@pytest.mark.parametrize(("value", "reader", "stays"), [("1", "11", True), ("1", "15", False), ("text", "11", False)])
def test_a_column_that_requires_values_stays_for_the_clients_that_check_it(uri, value, reader, stays):
    lance.dataset(uri).add_columns({"new": value})
    lance.dataset(uri).add_columns({"newer": "text"})
    compact(uri)
    keep(uri, "CLEANUP", oldest_reader=f"{reader}.0")
    keep(uri, "CLEANUP", oldest_reader=f"{reader}.0")
    assert (2 in versions(uri)) == stays


def test_an_overwrite_stays_while_an_index_can_be_built_on_a_version_before_it(uri):
    lance.dataset(uri).tags.create("before", 1)
    lance.write_dataset(rows(10), uri, mode="overwrite")
    lance.dataset(uri).add_columns({"new": "text"})
    keep(uri, "CLEANUP")
    assert versions(uri) == [1, 2, 3]
    lance.dataset(uri).tags.delete("before")
    keep(uri, "CLEANUP")
    assert versions(uri) == [3]


def test_a_change_of_metadata_is_a_witness_and_one_of_settings_is_none(uri):
    lance.dataset(uri).update_schema_metadata({"embedding_functions": "[]"})
    lance.dataset(uri).update_config({"note": "one"})
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    keep(uri, "CLEANUP")
    assert versions(uri) == [2, 4]


def test_with_a_primary_key_the_last_append_stands_for_all(uri):
    schema = pa.schema([pa.field("id", pa.int64(), False, {"lance-schema:unenforced-primary-key": "true"})])
    for number in range(MOST + 3):
        lance.write_dataset(pa.table({"id": [number]}, schema), f"{uri}.keyed", mode="append")
    lance.dataset(f"{uri}.keyed").delete("id = 100")
    keep(f"{uri}.keyed", "CLEANUP")
    assert versions(f"{uri}.keyed") == [MOST + 3, MOST + 4]


@pytest.mark.parametrize(
    ("new", "reader", "stays"), [(OTHER_COLUMNS, "7.0", True), (OTHER_COLUMNS, "15.0", False), (rows(1), "7.0", False)]
)
def test_an_overwrite_with_other_columns_stays_for_a_month(uri, monkeypatch, new, reader, stays):
    lance.write_dataset(new, uri, mode="overwrite")
    keep(uri, "CLEANUP", oldest_reader=reader)
    lance.dataset(uri).insert(new)
    compact(uri)
    keep(uri, "CLEANUP")
    assert (2 in versions(uri)) == stays
    later = time.time() + 31 * 86_400 + 1
    monkeypatch.setattr(time, "time", lambda: later)
    keep(uri, "CLEANUP")
    assert (2 in versions(uri), list(Path(uri).glob("_lancemaster/*/*"))) == (False, [])


def test_no_hint_stays_below_a_gap(uri):
    lance.dataset(uri).delete("id < 5")
    hint = Path(uri, manifest.HINT).read_bytes()
    append(uri)
    append(uri)
    Path(uri, manifest.HINT).write_bytes(hint)  # older writers do not update it
    keep(uri, "CLEANUP")
    assert (versions(uri), Path(uri, manifest.HINT).exists()) == ([2, 4], False)
