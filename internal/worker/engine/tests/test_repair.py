"""A REPAIR loses what it has announced, and no more than it must."""

from __future__ import annotations

import itertools
import os
import random
import shutil
from datetime import timedelta
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine.integrity import tested
from engine.lancelib import disk, files
from engine.outcome import Outcome
from engine.tests.damages import (
    WAYS,
    accepted,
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
    rows,
    run,
    verify,
)
from engine.tests.test_verify import spoil


@pytest.fixture
def uri(tmp_path) -> str:
    path = str(tmp_path / "table")
    plain(path)
    return path


def loss(report: dict) -> tuple[int, int]:
    return report["plan"]["loss"]["rows_lost"], report["plan"]["loss"]["rows_returned"]


def unasked(uri: str) -> str:
    return run(job(uri, "REPAIR"))["outcome"]


def upsert(uri: str, start: int, count: int, mark: str = "new") -> None:
    merge = lance.dataset(uri).merge_insert("id").when_matched_update_all().when_not_matched_insert_all()
    merge.execute(rows(start, count, mark))


def test_a_damaged_older_manifest_no_longer_stops_lance(uri):
    append(uri, 1000)
    lose(manifests(uri)[1])
    assert loss(repair(uri)["integrity"]) == (0, 0)
    assert [v["version"] for v in lance.dataset(uri).versions()] == [2]


def test_a_plan_that_loses_nothing_has_the_id_that_the_master_knows(uri):
    append(uri, 1000)
    harm(manifests(uri)[0])
    report = verify(uri)
    assert (loss(report), report["plan"]["id"]) == ((0, 0), "e3b0c44298fc1c14")  # integrity.Lossless


def test_no_rule_goes_back_over_versions_that_were_cleaned_up(uri):
    lance.dataset(uri).tags.create("old", 1)
    append(uri, 1000)
    append(uri, 2000).cleanup_old_versions(timedelta(0), error_if_tagged_old_versions=False)
    harm(manifests(uri)[0])
    before = digests(uri)
    assert (unasked(uri), digests(uri)) == (Outcome.DAMAGED, before)


def test_a_table_without_a_whole_manifest(uri):
    lose(manifests(uri)[0], "empty")
    assert (unasked(uri), "--from" in verify(uri)["plan"]["obstacle"]) == (Outcome.DAMAGED, True)
    for file in Path(uri).glob("data/*"):
        harm(file, "empty")
    assert unasked(uri) == Outcome.DONE
    assert plain(uri).count_rows() == 300


@pytest.mark.parametrize("way", ["missing", "zeroed"])
def test_all_is_taken_from_a_copy(uri, tmp_path, way):
    ds = lance.dataset(uri)
    ds.create_scalar_index("id", "BTREE")
    upsert(uri, 90, 20)
    ds.tags.create("t", 1)
    copy, whole = str(shutil.copytree(uri, tmp_path / "copy")), digests(uri)
    files = [data_file(uri), deletion_file(uri), *index_files(uri, "id_idx"), manifests(uri)[0]]
    for file in files:
        harm(file, way)
    harm(next(Path(uri).glob("_refs/tags/*")))
    assert actions(repair(uri, copy=copy)["integrity"]) == ["restore_file"] * 2  # the tag may have moved
    assert digests(uri).items() >= whole.items()
    assert digests(copy) == whole


@pytest.mark.sampled
@pytest.mark.parametrize("lacks", [["_versions"], ["_versions", "_transactions"], ["_versions", "data"], []])
def test_a_half_done_copy_is_completed(uri, tmp_path, lacks):
    append(uri, 1000)
    upsert(uri, 90, 20)
    copy = str(shutil.copytree(uri, tmp_path / "copy"))
    for file in [*manifests(uri)[:2], *Path(uri).glob("_versions/*hint*")]:
        file.unlink()
    for folder in lacks:
        shutil.rmtree(Path(uri, folder))
    repair(uri, copy=copy)
    assert content(uri) == content(copy)


def test_a_copy_gives_no_manifests_of_other_commits(tmp_path):
    uri = str(tmp_path / "t.lance")
    plain(uri)
    copy = str(shutil.copytree(uri, tmp_path / "copy"))
    append(copy, 5000)
    assert not found(verify(uri, copy=copy))
    append(uri, 1000)
    shutil.rmtree(Path(uri, "_versions"))
    assert "no manifest is whole" in verify(uri, copy=copy)["plan"]["obstacle"]


def test_a_copy_that_went_its_own_way_or_has_the_same_damage_is_not_used(uri, tmp_path):
    spoil(data_file(uri))
    copy = str(shutil.copytree(uri, tmp_path / "copy"))
    append(copy, 5000)
    append(uri, 1000)
    lose(manifests(uri)[0])
    assert actions(verify(uri, copy=copy, read_share=1)) == ["set_aside", "drop_fragments"]


@pytest.mark.sampled
@pytest.mark.parametrize("options", [{}, {"enable_stable_row_ids": True}, {"data_storage_version": "2.0"}])
def test_compacted_rows_are_recovered_with_what_happened_since(tmp_path, options):
    uri = str(tmp_path / "table")
    ds = plain(uri, **options)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id % 7 = 0")
    ds.optimize.compact_files(target_rows_per_fragment=1000, max_bytes_per_file=1, batch_size=100)
    ds.delete("id % 5 = 0")
    ds.add_columns({"twice": "id * 2"})
    ds.alter_columns({"path": "vector", "name": "v"})
    handle = lance.dataset(uri)
    whole = handle.to_table(with_row_id=True)
    harm(data_file(uri))
    assert (actions(verify(uri)), unasked(uri)) == (["recover_rows"], Outcome.DONE)
    ds = lance.dataset(uri)
    assert ds.to_table(with_row_id=True) == whole
    assert ds.to_table(filter="id = 299")["twice"].to_pylist() == [598]
    assert not found(verify(uri, read_share=1))


def test_deletes_are_repeated_from_their_predicates(uri):
    files = []
    for predicate in ("id < 5", "text = 'w50 '", "id = 70 OR id = 170"):
        lance.dataset(uri).delete(predicate)
        files.append(deletion_file(uri))
    lance.dataset(uri).add_columns({"twice": "id * 2"})
    whole = content(uri)
    for file in files[1:]:
        harm(file, "empty")
    assert (actions(repair(uri)["integrity"]), content(uri)) == (["recover_rows"], whole)


@pytest.mark.parametrize("file", [data_file, deletion_file])
def test_a_branch_recovers_rows_from_the_history_of_its_parent(uri, file):
    ds = lance.dataset(uri)
    ds.optimize.compact_files()
    ds.delete("id < 5")
    ds.create_branch("side")
    harm(file(uri))
    assert unasked(uri) == Outcome.DONE
    assert lance.dataset(uri).checkout_version(("side", None)).to_table() == rows(5, 295)


def test_a_padded_file_keeps_its_rows(uri):
    whole = data_file(uri).read_bytes()
    data_file(uri).write_bytes(whole + bytes(512))
    assert (unasked(uri), data_file(uri).read_bytes(), len(content(uri))) == (Outcome.DONE, whole, 300)


def test_deleted_rows_come_back_only_with_consent(uri):
    lance.dataset(uri).delete("id < 5 AND random() < 2")
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    harm(deletion_file(uri), "missing")
    report = verify(uri)
    assert (report["plan"]["strategy"], loss(report), unasked(uri)) == ("rollback", (0, 5), Outcome.DAMAGED)
    assert report["plan"]["alternatives"][0]["loss"] == {"rows_lost": 95, "readable_rows_lost": 95, "rows_returned": 0}
    repair(uri)
    assert lance.dataset(uri).to_table(filter="id < 7").num_rows == 7  # the index has never seen five of them


def test_a_rule_drops_unreadable_rows_only_after_a_crash(uri):
    append(uri, 1000)
    middle = data_file(uri)
    append(uri, 2000)
    last = data_file(uri)
    harm(middle, "empty")
    assert unasked(uri) == Outcome.DAMAGED
    harm(last, "empty")
    os.utime(middle, (1, 1))
    assert unasked(uri) == Outcome.DAMAGED
    shutil.copystat(last, middle)
    assert (unasked(uri), content(uri)) == (Outcome.DONE, content(uri, 1))


def test_after_a_crash_an_update_is_taken_back_with_its_deletes(uri):
    upsert(uri, 290, 20)
    harm(data_file(uri), "empty")
    assert (unasked(uri), content(uri)) == (Outcome.DONE, content(uri, 1))


def test_a_crash_during_a_compaction_of_unsynced_rows(uri):
    append(uri, 1000)
    unsynced = data_file(uri)
    lance.dataset(uri).optimize.compact_files()
    for file in (unsynced, data_file(uri)):
        harm(file, "empty")
    assert (unasked(uri), content(uri)) == (Outcome.DONE, content(uri, 1))


@pytest.mark.parametrize("way", ["empty", "garbage"])
def test_a_compaction_whose_manifest_is_lost_is_not_taken_for_an_append(uri, way):
    lance.dataset(uri).optimize.compact_files()
    files = data_file(uri), manifests(uri)[0]
    append(uri, 1000)
    harm(files[0], way)
    lose(files[1], way)
    assert unasked(uri) == Outcome.DAMAGED
    repair(uri)
    assert content(uri) == content(uri, 1)


def test_older_rows_survive_a_crash_that_spared_the_last_write(uri):
    upsert(uri, 10, 5)
    unsynced = data_file(uri)
    append(uri, 1000)
    harm(unsynced, "empty")
    assert (actions(verify(uri)), unasked(uri)) == (["rollback"], Outcome.DAMAGED)


def test_many_whole_rows_are_not_given_up_for_a_few_older_ones(uri):
    upsert(uri, 10, 5)
    unsynced = data_file(uri)
    append(uri, 1000, 5000)
    harm(unsynced, "empty")
    assert (loss(verify(uri)), unasked(uri)) == ((5, 5), Outcome.DAMAGED)


def test_an_old_tag_is_no_better_than_to_drop_the_last_upsert(uri):
    lance.dataset(uri).tags.create("first", 1)
    append(uri, 1000, 200)
    upsert(uri, 1000, 50)
    lance.dataset(uri).cleanup_old_versions(timedelta(0), error_if_tagged_old_versions=False)
    harm(data_file(uri), "empty")
    assert loss(verify(uri)) == (50, 0)


@pytest.mark.parametrize(("reader", "restores"), [("7.0.0", True), (lance.__version__, False)])
def test_no_indexed_fragment_is_renumbered_under_an_older_lance(uri, reader, restores):
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    before = content(uri)
    upsert(uri, 10, 5)
    harm(data_file(uri), "empty")
    ended = run(job(uri, "REPAIR", oldest_reader=reader))
    assert (ended["outcome"], content(uri)) == (Outcome.DONE, before)
    assert ([f.fragment_id for f in lance.dataset(uri).get_fragments()] == [0, 1, 2]) == restores


def test_a_restore_takes_back_no_config_unasked(tmp_path):
    uri = str(tmp_path)
    plain(uri, enable_stable_row_ids=True).create_scalar_index("id", "BTREE")
    upsert(uri, 10, 5)
    harm(data_file(uri), "empty")
    lance.dataset(uri).update_config({"owner": "search"})
    append(uri, 1000)
    harm(data_file(uri), "empty")
    plan = verify(uri, strategy="rollback")["plan"]
    assert ("config and metadata" in plan["steps"][0]["text"], plan["automatic"]) == (True, False)
    assert unasked(uri) == Outcome.DAMAGED


def test_deletes_are_not_repeated_across_a_renamed_column(uri):
    lance.dataset(uri).add_columns({"reversed": "99 - id"})
    lance.dataset(uri).delete("id = 1")
    first = deletion_file(uri)
    lance.dataset(uri).drop_columns(["id"])
    lance.dataset(uri).alter_columns({"path": "reversed", "name": "id"})
    lance.dataset(uri).delete("id = 10")
    for file in (first, deletion_file(uri)):
        harm(file, "empty")
    assert "recover_rows" not in actions(verify(uri))


def test_a_lost_column_or_overwrite_is_rolled_back(uri):
    lance.dataset(uri).add_columns({"twice": "id * 2"})
    harm(Path(uri, "data", lance.dataset(uri).get_fragments()[0].data_files()[1].path))
    assert loss(repair(uri)["integrity"]) == (0, 0)
    assert lance.dataset(uri).to_table() == rows(0, 300)
    lance.write_dataset(rows(1000, 5), uri, mode="overwrite")
    harm(data_file(uri))
    assert loss(repair(uri)["integrity"]) == (5, 300)
    assert lance.dataset(uri).to_table() == rows(0, 300)


def test_rows_are_not_dropped_when_all_data_files_are_gone(uri):
    shutil.rmtree(Path(uri, "data"))
    assert run(accepted(uri))["outcome"] == Outcome.DAMAGED
    assert lance.dataset(uri).version == 1


def test_only_the_rows_of_a_damaged_blob_go(tmp_path):
    uri = str(tmp_path / "table")
    blobs = lance.blob_array([b"a", b"b" * 100_000, b"c" * 100_000])
    lance.write_dataset(pa.table({"id": range(3), "blob": blobs}), uri, data_storage_version="2.2")
    harm(next(Path(uri).glob("data/*/*.blob")), "truncated")
    assert loss(repair(uri)["integrity"]) == (1, 0)
    assert lance.dataset(uri).to_table(columns=["id"])["id"].to_pylist() == [0, 1]


@pytest.mark.long
@pytest.mark.parametrize("part", [0, -1])
def test_indexes_are_rebuilt_as_they_were(uri, part):
    def definitions() -> dict:
        ds = lance.dataset(uri)
        partitions = ds.stats.index_stats("near")["indices"][0]["num_partitions"]
        return {d.name: (d.index_type, d.details | {"runtime_hints": partitions}) for d in ds.describe_indices()}

    ds = lance.dataset(uri)
    ds.create_index("vector", "IVF_FLAT", name="near", metric="cosine", num_partitions=3)
    ds.create_scalar_index("text", "INVERTED", name="words", with_position=True, stem=False)
    before = definitions()
    for name in before:
        harm(index_files(uri, name)[part], "zeroed" if part else "missing")
    assert (unasked(uri), definitions()) == (Outcome.DONE, before)
    assert lance.dataset(uri).to_table(full_text_query="w7")["id"].to_pylist() == [7]
    assert not found(verify(uri, read_share=1))


@pytest.mark.long
@pytest.mark.parametrize("foreseen", [True, False])
def test_an_index_that_cannot_be_rebuilt_is_dropped_with_consent(uri, foreseen):
    ds = lance.dataset(uri)
    ds.create_index("vector", "IVF_PQ", name="a", num_partitions=1, num_sub_vectors=1)
    ds.create_scalar_index("id", "BTREE", name="b")
    if foreseen:
        ds.delete("id >= 200")
    else:  # the rows suffice, but not those with a vector
        ds.update({"vector": "NULL"}, "id >= 200")
    for name in "ab":
        harm(index_files(uri, name)[0])
    assert unasked(uri) == (Outcome.DAMAGED if foreseen else Outcome.STALE)
    assert actions(repair(uri)["integrity"]) == (["drop_index", "rebuild_index"] if foreseen else ["drop_index"])
    assert [index.name for index in lance.dataset(uri).describe_indices()] == ["b"]


@pytest.mark.parametrize(("reader", "covered"), [("3.0.1", {0, 1}), ("4.0.0", {0, 1, 2})])
def test_a_text_index_forgets_a_dropped_fragment_for_lance_3(uri, reader, covered):
    lance.dataset(uri).create_scalar_index("text", "INVERTED", format_version=1)
    harm(data_file(uri))
    ended = run(accepted(uri) | {"oldest_reader": reader})
    assert ended["outcome"] == Outcome.DONE, ended
    (index,) = lance.dataset(uri).describe_indices()
    assert set(index.segments[0].fragment_ids) == covered


def test_a_full_disk_is_no_reason_to_drop_an_index(uri, monkeypatch):
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    harm(index_files(uri, "id_idx")[0])
    monkeypatch.setattr(disk, "reserve", lambda total: total)
    assert (unasked(uri), actions(verify(uri))) == (Outcome.REFUSED, ["rebuild_index"])


@pytest.mark.long
@pytest.mark.parametrize("way", ["missing", "zeroed"])
def test_the_file_of_a_fragment_reuse_index_is_taken_from_a_copy(tmp_path, way):
    uri = str(tmp_path / "table")
    ds = lance.write_dataset(pa.table({"id": range(2_500_000)}), uri, max_rows_per_file=500_000)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id % 3 = 0")
    ds.optimize.compact_files(defer_index_remap=True)
    copy, file = str(shutil.copytree(uri, tmp_path / "copy")), next(Path(uri).rglob("*.binpb"))
    harm(file, way)
    assert found(verify(uri)) == found(verify(uri, read_share=1)) == [str(file.relative_to(uri))]
    repair(uri, copy=copy)
    assert lance.dataset(uri).count_rows("id = 5") == 1


def test_a_branch_is_repaired_and_keeps_its_files(uri):
    branch = lance.dataset(uri).create_branch("side/é")
    lance.write_dataset(rows(1000, 5), branch, mode="append")
    lance.dataset(uri).optimize.compact_files()
    for file in (*Path(uri).glob("_refs/branches/*"), *Path(uri).glob("tree/side/é/data/*")):
        harm(file)
    ended = run(accepted(uri))  # only with its file back does the branch show its other damage
    assert (ended["outcome"], ended["integrity"]["repaired"]) == (Outcome.STALE, True)
    assert loss(repair(uri)["integrity"]) == (5, 0)
    ds = lance.dataset(uri)
    ds.cleanup_old_versions(timedelta(0))
    assert ds.checkout_version(("side/é", None)).to_table() == rows(0, 300)


def test_a_plan_whose_loss_has_changed_is_not_carried_out(uri):
    harm(data_file(uri, 0))
    asked = accepted(uri)
    harm(data_file(uri, 1))
    before = digests(uri)
    assert (run(asked)["outcome"], digests(uri)) == (Outcome.STALE, before)


@pytest.mark.parametrize("strategy", ["rollback", "drop-fragments"])
def test_a_live_writer_loses_nothing_and_keeps_its_handle(uri, monkeypatch, strategy):
    lance.dataset(uri).delete("id < 5")
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    upsert(uri, 10, 5)
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    harm(data_file(uri))
    handle, preview = lance.dataset(uri), tested.wrong_indexes
    monkeypatch.setattr(tested, "wrong_indexes", lambda planned: (append(uri, 1000), preview(planned))[1])
    repair(uri, strategy=strategy)
    handle.insert(rows(2000, 1))
    kept = range(5, 300) if strategy == "rollback" else [*range(5, 10), *range(15, 300)]
    assert [number for number, _ in content(uri)] == [*kept, *range(1000, 1010), 2000]


def test_a_restore_that_overruns_a_writer_is_given_back(uri, monkeypatch):
    lance.dataset(uri).add_columns({"twice": "id * 2"})
    harm(Path(uri, "data", lance.dataset(uri).get_fragments()[0].data_files()[1].path))
    commit, first = lance.LanceDataset.commit, iter([True])

    def late(*args, **kwargs):
        if next(first, False):
            lance.write_dataset(rows(1000, 1).append_column("twice", [[0]]), uri, mode="append")
        return commit(*args, **kwargs)

    monkeypatch.setattr(lance.LanceDataset, "commit", late)
    assert run(accepted(uri))["outcome"] == Outcome.STALE
    assert content(uri)[-1][0] == 1000


def test_an_open_handle_can_delete_after_a_rollback(uri):
    upsert(uri, 5, 10)
    handle = lance.dataset(uri)
    handle.to_table()
    harm(deletion_file(uri))
    repair(uri, strategy="rollback")
    handle.delete("id = 50")
    assert content(uri) == [row for row in content(uri, 1) if row[0] != 50]


class Killed(BaseException):
    pass


@pytest.mark.long
@pytest.mark.parametrize("first_kill", [0, pytest.param(1, marks=pytest.mark.long)])
def test_a_repair_that_dies_at_any_write_is_finished_by_its_retry(tmp_path, monkeypatch, first_kill):
    model, copy = str(tmp_path / "model"), str(tmp_path / "copy")
    plain(model)
    shutil.copytree(model, copy)
    append(model, 1000)
    harm(data_file(model, 0))
    harm(data_file(model))
    append(model, 2000)
    append(model, 3000)
    for file in manifests(model)[:2]:
        lose(file, "empty")
    sync = files.sync
    for survived in itertools.count(first_kill, 2):
        uri, calls = str(shutil.copytree(model, tmp_path / str(survived))), itertools.count()
        asked = accepted(uri, copy=copy)

        def dying(path: Path, calls=calls, survived=survived) -> None:
            if next(calls) >= survived:
                raise Killed
            if not survived:
                sync(path)

        with monkeypatch.context() as patch:
            patch.setattr(files, "sync", dying)
            first = run(asked)["outcome"]
        assert run(asked | {"attempt": 2})["outcome"] == Outcome.DONE
        assert (content(uri), found(verify(uri))) == (content(copy), [])
        if first == Outcome.DONE:
            break
    assert survived > 10


def test_a_crash_is_still_known_when_its_manifest_is_gone(uri, monkeypatch):
    append(uri, 1000)
    unsynced = data_file(uri)
    append(uri, 2000)
    append(uri, 3000)
    harm(unsynced, "empty")
    lose(manifests(uri)[0])
    with monkeypatch.context() as patch:
        patch.setattr(tested, "prepare", None)
        assert (unasked(uri), lance.dataset(uri).version) == (Outcome.FAILED, 5)
    assert (unasked(uri), len(content(uri))) == (Outcome.DONE, 310)


def history(uri: str, dice: random.Random) -> None:
    plain(uri, enable_stable_row_ids=dice.random() < 0.3)
    for step in range(dice.randint(2, 7)):
        ds, at = lance.dataset(uri), dice.randrange(320)
        dice.choice(
            [
                lambda: append(uri, 1000 * (step + 1)),  # noqa: B023 - called at once
                lambda: ds.delete(f"id BETWEEN {at} AND {at + 30}"),  # noqa: B023
                lambda: upsert(uri, at, 15, f"u{step}"),  # noqa: B023
                ds.optimize.compact_files,
                lambda: ds.create_scalar_index("id", "BTREE"),  # noqa: B023
            ]
        )()


@pytest.mark.sampled
@pytest.mark.parametrize("seed", [*range(8), *(pytest.param(n, marks=pytest.mark.long) for n in range(8, 150))])
def test_the_announced_loss_is_the_loss_that_happens(tmp_path, seed):
    uri, dice = str(tmp_path / "table"), random.Random(seed)
    history(uri, dice)
    whole = set(content(uri))
    assert not verify(uri, read_share=1)["findings"]
    files = sorted(Path(uri).glob("[d_][ade]*/*"), key=lambda file: file.stat().st_mtime_ns)
    for file in dice.sample(files[-6:], dice.randint(1, 2)):
        harm(file, dice.choice(list(WAYS)))
    options = dice.choice([{}, {}, {"strategy": "rollback"}, {"strategy": "drop-fragments"}])
    report = verify(uri, **options)
    if "obstacle" in report["plan"]:
        options, report = {}, verify(uri)
    if "obstacle" in report["plan"]:
        assert not any(data_file(uri, i).exists() for i in range(len(lance.dataset(uri).get_fragments())))
        return
    repair(uri, **options)
    left = content(uri)
    assert (len(whole - set(left)), len(set(left) - whole), len(left)) == (*loss(report), len(set(left))), report
    assert lance.dataset(uri).to_table(filter="id >= 0").num_rows == len(left)
    assert append(uri, 90_000).count_rows() == len(left) + 10


def test_a_delete_is_repeated_although_its_index_is_damaged(uri):
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    lance.dataset(uri).delete("id < 5")
    for file in (deletion_file(uri), *index_files(uri, "id_idx")):
        harm(file, "truncated")
    assert (unasked(uri), lance.dataset(uri).count_rows("id < 9")) == (Outcome.DONE, 4)
