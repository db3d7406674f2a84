"""An UNDO takes a job back and keeps the rows written since, or says why it cannot."""

from __future__ import annotations

import shutil
from datetime import timedelta
from pathlib import Path

import lance
import pytest

from engine.outcome import Outcome
from engine.tests.conftest import notes_of
from engine.tests.damages import (
    actions,
    append,
    content,
    data_file,
    deletion_file,
    digests,
    found,
    harm,
    index_files,
    job,
    lose,
    manifests,
    plain,
    repair,
    run,
    undo,
    verify,
)
from engine.tests.test_repair import upsert


@pytest.fixture
def uri(tmp_path) -> str:
    path = str(tmp_path / "table")
    plain(path)
    return path


def change(uri: str, mutation: str, kind: str = "BTREE", column: str = "id") -> dict:
    asked = job(uri, mutation, index_name="idx", column_name=column, index_type=kind)
    ended = run(asked | {"admitted_dataset_version": lance.dataset(uri).version})
    assert ended["outcome"] == Outcome.DONE, ended
    return ended


def indexes(uri: str) -> list[tuple]:
    return [(d.index_type, d.details, [s.uuid for s in d.segments]) for d in lance.dataset(uri).describe_indices()]


def assert_refused(ended: dict, why: str) -> None:
    uri = ended["request"]["dataset_uri"]
    before, result = digests(uri), undo(ended)
    assert (result["outcome"], why in result["message"], digests(uri)) == (Outcome.REFUSED, True, before), result


@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("mutation", ["CREATE", "REPLACE", "DROP"])
@pytest.mark.long
def test_the_old_index_is_back_and_finds_the_rows_of_today(tmp_path, mutation, stable):
    uri = str(tmp_path / "table")
    ds = plain(uri, enable_stable_row_ids=stable)
    if mutation != "CREATE":
        ds.create_scalar_index("id", "BITMAP", name="idx")
    old, ended = indexes(uri), change(uri, mutation)
    append(uri, 1000).delete("id < 100 OR id = 150")
    upsert(uri, 290, 5)
    lance.dataset(uri).optimize.optimize_indices()
    rows = content(uri)
    assert [undo(ended)["outcome"] for _ in range(2)] == [Outcome.DONE, Outcome.NOTHING_TO_DO]
    assert (indexes(uri), content(uri)) == (old, rows)
    lance.dataset(uri).optimize.optimize_indices()
    assert sorted(lance.dataset(uri).to_table(filter="id >= 0")["id"].to_pylist()) == [number for number, _ in rows]
    assert not verify(uri, read_share=1)["findings"]


@pytest.mark.long
def test_jobs_are_undone_in_reverse_order(uri):
    first, second = change(uri, "CREATE", "IVF_FLAT", "vector"), change(uri, "REPLACE", "IVF_FLAT", "vector")
    assert_refused(first, "built again in version 3")
    assert undo(second)["outcome"] == Outcome.DONE
    assert lance.dataset(uri).to_table(nearest={"column": "vector", "q": [1, 1, 1, 1], "k": 1})["id"][0].as_py() == 1
    assert (undo(first)["outcome"], indexes(uri)) == (Outcome.DONE, [])


@pytest.mark.parametrize(
    ("why", "since"),
    [
        ("compaction", lambda ds: ds.optimize.compact_files()),
        ("cleanup", lambda ds: ds.cleanup_old_versions(timedelta(0))),
        ("built again", lambda ds: ds.create_scalar_index("id", "BITMAP", name="idx")),
        ("column id", lambda ds: ds.drop_columns(["id"])),
        ("gone or damaged", lambda ds: shutil.rmtree(f"{ds.uri}/_indices")),
        ("overwritten", lambda ds: plain(ds.uri, mode="overwrite")),
    ],
)
def test_an_old_index_that_would_be_wrong_is_refused(uri, why, since):
    lance.dataset(uri).create_scalar_index("id", "BTREE", name="idx")
    ended = change(uri, "DROP")
    since(lance.dataset(uri))
    assert_refused(ended, why)


def test_manifests_are_put_back_unless_their_versions_are_taken(uri):
    append(uri, 1000)
    lose(manifests(uri)[0], "truncated")
    damaged, ended = digests(uri), repair(uri)
    assert [undo(ended)["outcome"] for _ in range(2)] == [Outcome.DONE, Outcome.NOTHING_TO_DO]
    assert digests(uri).items() >= damaged.items()
    ended = repair(uri)
    append(uri, 2000)
    assert_refused(ended, "a new version 5")


@pytest.mark.long
def test_maintenance_after_a_lost_commit_does_not_block_its_undo(uri, tmp_path):
    change(uri, "CREATE")
    append(uri, 1000)
    append(uri, 2000)
    copy = str(shutil.copytree(uri, tmp_path / "copy"))
    lose(manifests(uri)[0])
    ended = repair(uri)
    lance.dataset(uri).optimize.optimize_indices()
    lance.dataset(uri).optimize.compact_files()
    change(uri, "REPLACE")
    assert "indexed or compacted since" in undo(ended)["message"]
    repair(uri, copy=copy)
    assert content(uri) == content(copy)
    assert lance.dataset(uri).count_rows("id >= 1000") == 20


def test_maintenance_after_a_restore_does_not_block_its_undo(tmp_path):
    uri = str(tmp_path / "table")
    plain(uri, enable_stable_row_ids=True).create_scalar_index("id", "BTREE")
    append(uri, 1000)
    upsert(uri, 10, 5)
    copy = str(shutil.copytree(uri, tmp_path / "copy"))
    harm(data_file(uri), "empty")
    ended = repair(uri, strategy="rollback")
    lance.dataset(uri).optimize.optimize_indices()
    lance.dataset(uri).optimize.compact_files()
    assert undo(ended)["outcome"] == Outcome.DONE
    repair(uri, copy=copy)
    assert content(uri) == content(copy)


def test_the_only_manifest_that_a_cleanup_has_left_is_not_damaged_again(uri):
    append(uri, 1000)
    harm(manifests(uri)[0], "empty")
    ended = repair(uri)
    lance.dataset(uri).cleanup_old_versions(timedelta(0))
    assert_refused(ended, "no whole manifest would be left")


def test_a_commit_that_was_cleaned_up_does_not_count_as_undone(uri):
    lance.dataset(uri).tags.create("first", 1)
    harm(data_file(uri))
    ended = repair(uri)
    append(uri, 1000).cleanup_old_versions(timedelta(0), error_if_tagged_old_versions=False)
    assert_refused(ended, "cleanup")


def test_a_lost_commit_is_not_undone_over_an_index_of_the_application(uri):
    append(uri, 1000)
    lose(manifests(uri)[0])
    ended = repair(uri)
    lance.dataset(uri).create_scalar_index("text", "INVERTED")
    assert_refused(ended, "a new version 4")


def test_a_lost_commit_is_not_undone_after_a_cleanup_around_a_tag(uri):
    lance.dataset(uri).tags.create("first", 1)
    append(uri, 1000)
    append(uri, 2000)
    lose(manifests(uri)[0])
    ended = repair(uri)
    lance.dataset(uri).cleanup_old_versions(timedelta(0), error_if_tagged_old_versions=False)
    assert_refused(ended, "cleanup")


@pytest.mark.long
@pytest.mark.parametrize("position", [0, 1])
def test_dropped_fragments_come_back_for_a_copy_that_turned_up(uri, tmp_path, position):
    lance.dataset(uri).delete("id % 10 = 0")
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    copy = str(shutil.copytree(uri, tmp_path / "copy"))
    harm(data_file(uri, position))
    harm(index_files(uri, "id_idx")[0])
    ended = repair(uri)
    for table in (uri, copy):
        append(table, 1000)
    assert undo(ended)["outcome"] == Outcome.DONE
    assert len(found(verify(uri), "current")) == 2
    restored = repair(uri, copy=copy)
    assert content(uri) == content(copy)
    assert lance.dataset(uri).to_table(filter="id >= 0").num_rows == 280
    assert (undo(restored)["outcome"], len(found(verify(uri), "current"))) == (Outcome.DONE, 2)


def test_a_rollback_is_undone_unless_its_rows_were_changed(uri):
    upsert(uri, 10, 5)
    file, rows = deletion_file(uri), content(uri)
    whole = file.read_bytes()
    harm(file)
    assert undo(repair(uri))["outcome"] == Outcome.DONE
    file.write_bytes(whole)
    assert content(uri) == rows
    harm(file)
    ended = repair(uri)
    lance.dataset(uri).delete("id = 11")
    assert_refused(ended, f"rows of fragment {lance.dataset(uri).get_fragments()[-1].fragment_id},")


def test_a_copy_still_has_the_deletion_file_of_a_fragment_that_came_back(uri, tmp_path):
    lance.dataset(uri).delete("id < 9 AND random() < 2")
    copy = str(shutil.copytree(uri, tmp_path / "copy"))
    harm(deletion_file(uri))
    ended = repair(uri, strategy="drop-fragments")
    append(uri, 1000, 1)
    assert undo(ended)["outcome"] == Outcome.DONE
    repair(uri, copy=copy)
    assert content(uri)[:-1] == content(copy)


def test_a_copy_that_comes_after_a_loss_points_to_the_undo(uri, tmp_path):
    lance.dataset(uri).tags.create("first", 1)
    copy = str(shutil.copytree(uri, tmp_path / "copy"))
    harm(data_file(uri, 0), "missing")
    ended = repair(uri)
    assert notes_of(verify(uri))[0].startswith("the versions of these tags stay damaged: first;")
    assert "job 7 has dropped come back only when you then undo" in repair(uri, copy=copy)["message"]
    assert (undo(ended)["outcome"], content(uri)) == (Outcome.DONE, content(copy))


@pytest.mark.parametrize("damage", ["fragment", "fragment, and a write after the repair", "commit"])
def test_a_tantivy_index_is_set_aside_while_its_rows_are_elsewhere(tmp_path, damage):
    uri = str(tmp_path)
    plain(uri)
    append(uri, 1000)
    meta = Path(uri, "_indices/fts/meta.json")
    meta.parent.mkdir(parents=True)
    meta.write_text("{}")
    if damage == "commit":
        lose(manifests(uri)[0])
    else:
        harm(data_file(uri, 0))
    assert ("drop_index" in actions(verify(uri)), run(job(uri, "REPAIR"))["outcome"]) == (True, Outcome.DAMAGED)
    ended = repair(uri)
    assert not meta.parent.exists()
    if "write" in damage:
        append(uri, 2000)
    undone = undo(ended)
    assert (undone["outcome"], meta.exists()) == (Outcome.DONE, "write" not in damage)
    assert ("stays aside" in undone["message"]) != meta.exists()
