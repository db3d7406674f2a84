"""A damaged manifest is made again where its transaction is whole, and its version number is never freed."""

from __future__ import annotations

import os
import shutil
from datetime import timedelta
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine.lancelib import manifest
from engine.lancelib.manifest import ManifestFile
from engine.outcome import Outcome
from engine.tests.damages import (
    accepted,
    actions,
    append,
    content,
    data_file,
    digests,
    found,
    harm,
    job,
    lose,
    manifests,
    plain,
    repair,
    rows,
    run,
    undo,
    verify,
)
from engine.tests.test_repair import unasked, upsert


@pytest.fixture
def uri(tmp_path) -> str:
    path = str(tmp_path / "table.lance")
    plain(path)
    return path


@pytest.mark.sampled
@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize(
    "commits",
    [
        lambda ds: (ds.insert(rows(1000, 10)), ds.optimize.compact_files(), ds.delete("id IN (1, 1001)")),
        lambda ds: (ds.create_scalar_index("id", "BTREE"), upsert(ds.uri, 290, 20)),
        lambda ds: (ds.add_columns({"twice": "id * 2"}), ds.drop_columns(["text"])),
        lambda ds: (lance.write_dataset(rows(7, 5), ds.uri, mode="overwrite"), ds.restore()),
    ],
)
def test_whole_transactions_are_committed_again(tmp_path, commits, stable):
    uri = str(tmp_path)
    commits(plain(uri, enable_stable_row_ids=stable))
    handle = lance.dataset(uri)
    handle.tags.create("late", handle.version)
    whole = handle.to_table(with_row_id=True, filter="id >= 0")
    for file in manifests(uri)[:-1]:
        harm(file, "empty")
    assert (actions(verify(uri)), unasked(uri)) == (["restore_file"], Outcome.DONE)
    assert lance.dataset(uri, "late").to_table(with_row_id=True, filter="id >= 0") == whole
    handle.delete("id = 8")
    assert (lance.dataset(uri).count_rows(), found(verify(uri, read_share=1))) == (len(whole) - 1, [])


def test_the_first_commit_is_made_again_with_consent(uri):
    harm(manifests(uri)[0], "truncated")
    assert unasked(uri) == Outcome.DAMAGED
    repair(uri)
    assert lance.dataset(uri).to_table() == rows(0, 300)


def test_the_transaction_of_a_failed_commit_is_not_applied(uri):
    append(uri, 5000)
    manifests(uri)[0].unlink()
    append(uri, 1000)
    file, whole = manifests(uri)[0], content(uri)
    stored = file.read_bytes()
    harm(file, "empty")
    assert unasked(uri) == Outcome.DAMAGED
    file.write_bytes(stored[:-20])  # this has the id of its transaction
    assert (unasked(uri), content(uri)) == (Outcome.DONE, whole)


@pytest.mark.sampled
@pytest.mark.parametrize("way", ["empty", "truncated", "zeroed", "missing"])
def test_lost_commits_keep_their_numbers_and_their_files(uri, way):
    append(uri, 1000).tags.create("late", 2)
    left = f"data/{data_file(uri).name}"
    digest = digests(uri)[left]
    handle = lance.dataset(uri)
    handle.delete("id < 3")
    for file in manifests(uri)[:2]:
        lose(file, way)
    plan = verify(uri)["plan"]
    assert (plan["leftovers"], plan["loss"]["unknown_commits"], plan["automatic"]) == ([left], 2, way != "missing")
    repair(uri)
    assert (content(uri), lance.dataset(uri).tags.list()) == (content(uri, 1), {})
    assert append(uri, 2000).version == 5
    with pytest.raises(OSError, match="Restore"):
        handle.insert(rows(3000, 1))
    lance.dataset(uri).cleanup_old_versions(timedelta(0), delete_unverified=True)
    assert (len(content(uri)), digest in digests(uri).values()) == (310, True)


def test_a_copy_that_turns_up_brings_lost_commits_back(uri, tmp_path):
    append(uri, 1000)
    copy = str(shutil.copytree(uri, tmp_path / "copy"))
    lose(manifests(uri)[0])
    assert undo(repair(uri))["outcome"] == Outcome.DONE
    repair(uri, copy=copy)
    assert content(uri) == content(copy)


@pytest.mark.sampled
@pytest.mark.parametrize("last", [lambda ds: ds.insert(rows(2000, 10)), lambda ds: ds.delete("id = 5")])
@pytest.mark.parametrize("damage", [harm, lose])
def test_no_repair_builds_unasked_on_a_placeholder_that_the_next_commit_never_saw(uri, last, damage):
    append(uri, 1000)
    last(lance.dataset(uri))
    before = content(uri)
    lose(manifests(uri)[1])
    repair(uri)
    assert content(uri) == before
    damage(manifests(uri)[0], "empty")
    assert unasked(uri) == Outcome.DAMAGED
    plan = verify(uri)["plan"]
    assert any("give up the commit of version" in step["text"] for step in plan["steps"])
    assert plan["loss"]["unknown_commits"]
    repair(uri)


def set_aside_before_last(uri, count=1):
    for file in manifests(uri)[1 : count + 1]:
        lose(file)
    repair(uri)


@pytest.mark.parametrize(
    "last",
    [
        lambda uri: lance.write_dataset(rows(5000, 50), uri, mode="overwrite"),
        lambda uri: lance.dataset(uri, 1).restore(),
    ],
)
def test_a_commit_that_replaces_all_rows_needs_nothing_of_the_placeholder_before_it(uri, last):
    append(uri, 1000)
    last(uri)
    set_aside_before_last(uri)
    before = content(uri)
    harm(manifests(uri)[0], "empty")
    assert unasked(uri) == Outcome.DAMAGED  # its rows get other ids
    assert not verify(uri)["plan"]["loss"].get("unknown_commits")
    repair(uri)
    assert content(uri) == before


def restored_since(uri):
    append(uri, 2000)
    lance.dataset(uri, 2).restore()
    lose(manifests(uri)[2])
    repair(uri)


def cleaned_up(uri):
    append(uri, 2000).tags.create("first", 1)
    lance.dataset(uri).cleanup_old_versions(timedelta(0), error_if_tagged_old_versions=False)


def vacated(uri):
    append(uri, 2000).tags.create("second", 2)
    set_aside_before_last(uri)


def two_placeholders(uri):
    append(uri, 2000)
    append(uri, 3000)
    set_aside_before_last(uri, 2)


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("history", "commits"), [(restored_since, 1), (cleaned_up, 1), (vacated, 1), (two_placeholders, 2)]
)
def test_a_replay_announces_each_commit_that_only_the_damaged_manifest_had(uri, history, commits):
    append(uri, 1000)
    history(uri)
    before = lance.dataset(uri).count_rows()
    harm(manifests(uri)[0], "empty")
    assert unasked(uri) == Outcome.DAMAGED
    assert verify(uri)["plan"]["loss"]["unknown_commits"] == commits
    repair(uri)
    assert lance.dataset(uri).count_rows() == before - 10 * commits


def overwritten(uri):
    lance.write_dataset(rows(2000, 10), uri, mode="overwrite")
    set_aside_before_last(uri)


@pytest.mark.sampled
@pytest.mark.parametrize("history", [cleaned_up, vacated, two_placeholders, overwritten])
def test_an_open_handle_notices_that_a_replay_has_given_its_fragments_other_ids(uri, history):
    append(uri, 1000)
    history(uri)
    handle = lance.dataset(uri)
    harm(manifests(uri)[0], "empty")
    repair(uri)
    append(uri, 9000)
    before = content(uri)
    with pytest.raises(OSError, match="Incompatible transaction"):
        handle.update({"text": "'new'"}, "id >= 2000")
    assert content(uri) == before


def test_a_copy_of_the_version_after_a_placeholder_keeps_its_commit(uri, tmp_path):
    append(uri, 1000)
    append(uri, 2000)
    set_aside_before_last(uri)
    copy = str(shutil.copytree(uri, tmp_path / "copy.lance"))
    append(uri, 3000)
    lose(manifests(uri)[0])
    harm(manifests(uri)[1], "empty")
    assert verify(uri, copy=copy)["plan"]["loss"]["unknown_commits"] == 1
    repair(uri, copy=copy)
    assert content(uri) == content(copy)


def test_an_undo_shows_again_that_the_manifest_of_a_tagged_version_is_missing(uri, tmp_path):
    append(uri, 1000).tags.create("newest", 2)
    copy = str(shutil.copytree(uri, tmp_path / "copy.lance"))
    lose(manifests(uri)[0], "missing")
    assert undo(repair(uri))["outcome"] == Outcome.DONE
    assert verify(uri)["plan"]["loss"]["unknown_commits"] == 1
    repair(uri, copy=copy)
    assert content(uri) == content(copy)


def test_no_undo_gives_up_a_replayed_commit_whose_transaction_was_cleaned_up(uri):
    ds = lance.dataset(uri)
    ds.add_columns(pa.field("extra", pa.int64()))
    ds.tags.create("first", 1)
    ds.tags.create("newest", 2)
    harm(manifests(uri)[0], "empty")
    done = repair(uri)
    lance.dataset(uri).cleanup_old_versions(timedelta(0), delete_unverified=True, error_if_tagged_old_versions=False)
    assert ".txn is no longer there" in undo(done)["message"]
    assert "extra" in lance.dataset(uri).schema.names


def test_an_empty_append_does_not_keep_a_rollback_from_being_undone(tmp_path):
    uri = str(tmp_path / "stable.lance")
    plain(uri, enable_stable_row_ids=True).create_scalar_index("id", "BTREE")
    append(uri, 1000)
    harm(data_file(uri))
    done = repair(uri, strategy="rollback")
    lance.write_dataset(rows(0, 1).slice(0, 0), uri, mode="append")
    assert undo(done)["outcome"] == Outcome.DONE


def test_a_commit_after_a_repair_is_replayed_on_its_placeholder(uri):
    append(uri, 1000)
    lose(manifests(uri)[0])
    repair(uri)
    lance.dataset(uri).delete("id = 5")
    before = content(uri)
    harm(manifests(uri)[0], "empty")
    assert (unasked(uri), content(uri)) == (Outcome.DONE, before)


def test_a_folder_without_a_manifest_is_set_aside_with_consent(tmp_path):
    folder = tmp_path / "empty.lance"
    folder.mkdir()
    assert unasked(str(folder)) == Outcome.DAMAGED
    ended = run(accepted(str(folder)))
    assert (ended["outcome"], list(tmp_path.glob("*.lance"))) == (Outcome.DONE, [])
    assert (undo(ended)["outcome"], folder.is_dir()) == (Outcome.DONE, True)


def test_a_flag_that_locks_the_application_out_is_taken_back(tmp_path):
    uri, old = str(tmp_path), {"oldest_reader": "14.0.0"}
    plain(uri, enable_stable_row_ids=True).create_scalar_index("id", "BTREE")
    append(uri, 1000)
    for file in manifests(uri):  # as Lance 14 writes them
        file.write_bytes(ManifestFile(file.read_bytes()).without_flags(manifest.ROW_ADDRESS_INDEXES).content)
    flags = manifest.flags(lance.dataset(uri))
    harm(data_file(uri), "empty")
    assert unasked(uri) == Outcome.DONE  # without regard for that reader
    assert "can no longer write" in run(job(uri, "VERIFY", **old))["integrity"]["findings"][0]["detail"]
    assert (run(job(uri, "REPAIR", **old))["outcome"], manifest.flags(lance.dataset(uri))) == (Outcome.DONE, flags)
    dropped = run(job(uri, "DROP", index_name="id_idx", admitted_dataset_version=4, **old))
    assert (undo(dropped, **old)["outcome"], manifest.flags(lance.dataset(uri))) == (Outcome.DONE, flags)


@pytest.mark.parametrize(("new", "kept"), [(rows(1000, 1), 301), (pa.table({"x": [1.5], "y": ["a"]}), 300)])
def test_an_append_after_a_lost_commit_is_kept_if_it_has_the_same_columns(uri, new, kept):
    lance.write_dataset(new, uri, mode="overwrite").insert(new)
    lose(manifests(uri)[1])
    harm(manifests(uri)[0])
    assert unasked(uri) == Outcome.DAMAGED
    repair(uri)
    assert len(content(uri)) == kept


@pytest.mark.parametrize("count", [0, 5])
def test_an_overwrite_keeps_its_file_format(tmp_path, count):
    uri = str(tmp_path)
    plain(uri, data_storage_version="2.0")
    lance.write_dataset(rows(0, 5).slice(0, count), uri, mode="overwrite", data_storage_version="2.1")
    flags = manifest.flags(append(uri, 1000))
    for file in manifests(uri)[:2]:
        harm(file, "empty")
    assert repair(uri)["integrity"]["plan"]["automatic"] == bool(count)  # only a file confirms the schema metadata
    assert (lance.dataset(uri).data_storage_version, manifest.flags(lance.dataset(uri))) == ("2.1", flags)


def test_a_failed_commit_is_not_taken_for_a_later_write_without_a_transaction(uri):
    lance.dataset(uri).delete("id < 50")
    for file in [manifests(uri)[0], *Path(uri).glob("_versions/*hint*")]:
        file.unlink()
    failed = set(Path(uri).glob("_transactions/*"))
    for file in [*failed, *manifests(uri), *Path(uri).glob("data/*")]:
        os.utime(file, (file.stat().st_mtime - 5,) * 2)
    append(uri, 1000)
    (set(Path(uri).glob("_transactions/*")) - failed).pop().unlink()
    harm(manifests(uri)[0], "empty")
    assert (actions(verify(uri)), unasked(uri)) == (["set_aside"], Outcome.DAMAGED)


def test_a_clone_without_a_manifest_still_has_rows(uri, tmp_path):
    clone = str(tmp_path / "clone.lance")
    lance.dataset(uri).shallow_clone(clone, 1)
    harm(manifests(clone)[0], "empty")
    assert unasked(clone) == Outcome.DAMAGED


@pytest.mark.parametrize("whole", [True, False])
def test_the_latest_manifest_of_an_early_lance_is_used_and_kept_current(uri, whole):
    append(uri, 1000)
    latest = Path(uri, manifest.LATEST)
    latest.write_bytes(manifests(uri)[0].read_bytes() if whole else b"")
    lose(manifests(uri)[0])
    repair(uri)
    assert (len(content(uri)), latest.read_bytes()) == (310 if whole else 300, manifests(uri)[0].read_bytes())
