"""A delete that a compaction has overtaken is found, applied once, and can be taken back."""

from __future__ import annotations

import json
import os
import random
import time
from pathlib import Path
from unittest import mock

import lance
import pyarrow as pa
import pytest
from lance import LanceOperation
from lance.fragment import RowIdSequence, write_fragments

from engine import operations
from engine.integrity import late
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.safety import uncommitted, writers
from engine.tests.conftest import notes_of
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
    plain,
    repair,
    rows,
    run,
    undo,
    verify,
)
from engine.tests.test_repair_carried import Racing, compact_beside


class Statement:
    """Deletes or updates as lance-spark 0.4.0 does: it commits with the newest version as its read version."""

    def __init__(self, uri: str, ids, mark: str = "", as_delete: bool = False) -> None:
        ds = lance.dataset(uri)
        self.uri, self.ids = uri, set(ids)
        where = f"id IN ({', '.join(map(str, self.ids))})"
        left = {f.fragment_id: f.delete(where) for f in ds.get_fragments() if f.count_rows(where)}
        updated = [fragment for fragment in left.values() if fragment]
        removed = [number for number, fragment in left.items() if not fragment]
        new = pa.concat_tables(rows(i, 1, mark) for i in sorted(self.ids)) if mark else None
        self.operation = LanceOperation.Update(removed, updated, write_fragments(new, uri) if new else [])
        if as_delete:
            self.operation = LanceOperation.Delete(updated, removed, where)

    def commit(self) -> int:
        return lance.LanceDataset.commit(self.uri, self.operation, lance.dataset(self.uri).version).version


def create(folder: Path, stable: bool = False) -> str:
    ds = plain(str(folder / "table"), enable_stable_row_ids=stable)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id % 7 = 0")
    return ds.uri


def ours(uri: str) -> None:
    """Compact after a silence so long that a running statement's writer counts as dead."""
    with mock.patch.object(uncommitted, "SILENCE", 0):
        compact_beside(uri, lambda: None)


def theirs(uri: str, rows: int = 1000) -> None:
    lance.dataset(uri).optimize.compact_files(target_rows_per_fragment=rows, materialize_deletions_threshold=0)


def overtaken(uri: str, ids=(1, 2, 150), compact=ours, **how) -> int:
    statement = Statement(uri, ids, **how)
    compact(uri)
    return statement.commit()


def without(before: list, ids) -> list:
    return [row for row in before if row[0] not in ids]


def by_rule(uri: str, scope: str = "own", **more) -> dict:
    return run(job(uri, "REPAIR", integrity_json=json.dumps({"late_deletes": scope}), **more))


def cleanup(uri: str, **more) -> dict:
    ended = run(job(uri, "CLEANUP", older_than_ms=0, admitted_dataset_version=lance.dataset(uri).version, **more))
    assert ended["outcome"] in (Outcome.DONE, Outcome.NOTHING_TO_DO), ended
    return ended


def versions(uri: str) -> list[int]:
    return [version["version"] for version in lance.dataset(uri).versions()]


def check_index(uri: str) -> None:
    hits = lance.dataset(uri).to_table(columns=["id"], filter="id >= 0")["id"].to_pylist()
    assert sorted(hits) == [number for number, _ in content(uri)]


@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("how", [{}, {"mark": "new"}, {"as_delete": True}], ids=["delete", "update", "Delete"])
def test_a_late_delete_is_found_applied_and_undone(tmp_path, stable, how):
    uri = create(tmp_path, stable)
    ids = {1, 2, 150, *(i for i in range(200, 300) if i % 7)}  # with a whole fragment
    before = content(uri)
    version = overtaken(uri, ids, **how)
    doubled = content(uri)
    new = [(i, f"w{i} new") for i in ids] if "mark" in how else []
    assert doubled == sorted(before + new)

    report = verify(uri)
    (finding,) = report["findings"]
    assert (finding["problem"], finding["rows"], finding["first_version"]) == ("unapplied", len(ids), version)
    assert (actions(report), report["plan"]["late_deletes"]) == (["delete_rows"], "own")
    ended = repair(uri)
    assert content(uri) == sorted(without(before, ids) + new)
    assert (ended["figures"]["rows_deleted"], versions(uri)[-1]) == (len(ids), version + 1)
    check_index(uri)

    assert undo(ended)["outcome"] == Outcome.DONE
    assert content(uri) == doubled
    assert by_rule(uri, "all")["outcome"] == Outcome.NOTHING_TO_DO
    assert any("given up" in line for line in notes_of(verify(uri)))


@pytest.mark.parametrize("stable", [False, True])
def test_an_undo_outlasts_a_compaction(tmp_path, stable):
    uri = create(tmp_path, stable)
    overtaken(uri)
    before = content(uri)
    ended = by_rule(uri)
    theirs(uri)
    assert undo(ended)["outcome"] == Outcome.DONE
    assert undo(ended)["outcome"] == Outcome.NOTHING_TO_DO
    assert content(uri) == before
    check_index(uri)


def test_an_undo_that_waits_for_a_writer_leaves_no_file(tmp_path, monkeypatch):
    monkeypatch.setattr(writers, "PATIENCE", 0.01)
    uri = create(tmp_path)
    overtaken(uri)
    ended = by_rule(uri)
    theirs(uri)
    time.sleep(0.05)
    Statement(uri, [5, 6])
    before = digests(uri)
    assert (undo(ended)["outcome"], digests(uri)) == (Outcome.CONFLICT, before)


def test_an_undo_brings_back_nothing_that_a_later_delete_may_have_meant(tmp_path):
    uri = create(tmp_path)
    overtaken(uri)
    ended = by_rule(uri)
    lance.dataset(uri).delete("id < 5")
    assert undo(ended)["outcome"] == Outcome.REFUSED


def test_other_commits_are_not_taken_for_late(tmp_path):
    uri = create(tmp_path)
    stale = [lance.dataset(uri) for _ in range(3)]
    stale[0].delete("id >= 200 AND id < 250")
    stale[1].delete("id >= 250")  # Lance rebases it, and the fragment goes
    compact_beside(uri, lambda: lance.dataset(uri).delete("id = 3"))
    stale[2].delete("id = 4")  # Lance does it again
    Statement(uri, [5]).commit()
    assert not found(verify(uri))
    cleanup(uri)
    assert len(versions(uri)) <= 3
    assert not found(verify(uri))  # with the barrier, which names fragments that are gone


def test_a_rule_answers_for_another_programs_compaction_only_if_it_repairs(tmp_path):
    uri = create(tmp_path)
    before = content(uri)
    overtaken(uri, compact=theirs)
    assert verify(uri)["plan"]["late_deletes"] == "all"
    assert by_rule(uri)["outcome"] == Outcome.DAMAGED
    assert content(uri) == before
    assert by_rule(uri, "all")["outcome"] == Outcome.DONE
    assert content(uri) == without(before, (1, 2, 150))


def test_a_rules_job_repairs_nothing_else(tmp_path):
    uri = create(tmp_path)
    overtaken(uri)
    append(uri, 300)
    harm(data_file(uri), "empty")
    before = digests(uri)
    assert by_rule(uri)["outcome"] == Outcome.DAMAGED
    assert digests(uri) == before


def test_rows_that_are_deleted_since_need_nothing(tmp_path):
    uri = create(tmp_path)
    overtaken(uri)
    lance.dataset(uri).delete("id IN (1, 2)")
    assert verify(uri)["findings"][0]["rows"] == 1
    lance.dataset(uri).delete("id = 150")
    assert not found(verify(uri))
    cleanup(uri)
    cleanup(uri)
    assert 1 not in versions(uri)
    assert not found(verify(uri))


@pytest.mark.parametrize(("deleted", "automatic"), [("id = 7", True), ("id = 2", True), ("the new copy", False)])
def test_a_rule_does_not_delete_the_copy_that_somebody_has_kept(tmp_path, deleted, automatic):
    uri = create(tmp_path)
    overtaken(uri, ids=(1, 2), mark="new")
    ds = lance.dataset(uri)
    new = max(ds.to_table(filter="id = 1", with_row_id=True)["_rowid"].to_pylist())
    ds.delete(deleted if automatic else f"_rowid = {new}")
    assert (by_rule(uri)["outcome"] == Outcome.DONE, lance.dataset(uri).count_rows("id = 1")) == (automatic, 1)


def test_the_file_of_a_delete_that_was_rebased_blocks_no_cleanup(tmp_path):
    uri = create(tmp_path)
    one, other = lance.dataset(uri), lance.dataset(uri)
    one.delete("id = 1")
    other.delete("id = 2")
    ours(uri)
    cleanup(uri)
    assert 1 not in versions(uri)


def update(uri: str) -> None:
    lance.dataset(uri).update({"text": "'later'"}, "id = 2")


def update_in_place(uri: str) -> None:
    ds = lance.dataset(uri)
    fragment, fields = ds.get_fragments()[0].update_columns(pa.table({"id": [2], "text": ["later"]}), "id")
    lance.LanceDataset.commit(uri, LanceOperation.Update([], [fragment], [], fields), ds.version)


@pytest.mark.parametrize("change", [update, update_in_place])
def test_a_row_that_was_written_again_is_left_to_a_person(tmp_path, change):
    uri = create(tmp_path)
    overtaken(uri)
    change(uri)
    expected = without(content(uri), (1, 150))
    assert not verify(uri)["plan"]["automatic"]

    ended = by_rule(uri)
    assert (ended["outcome"], ended["integrity"]["repaired"]) == (Outcome.DAMAGED, True)
    assert content(uri) == expected
    report = verify(uri)
    assert "up to 1 row cannot be followed" in report["findings"][0]["detail"]
    assert "late_deletes" not in report["plan"]
    cleanup(uri)
    assert 1 in versions(uri)

    given_up = repair(uri)
    assert content(uri) == expected
    assert undo(given_up)["outcome"] == Outcome.DONE
    repair(uri)
    cleanup(uri)
    assert 1 not in versions(uri)


def test_a_row_that_was_updated_before_the_compaction_is_in_doubt(tmp_path):
    uri = create(tmp_path)
    overtaken(uri, compact=lambda uri: (update(uri), ours(uri)))
    assert "up to 1 row cannot be followed" in verify(uri)["findings"][0]["detail"]


def reorder(uri: str) -> None:
    ds = lance.dataset(uri)
    ds.drop_index("id_idx")
    new = write_fragments(ds.to_table().sort_by([("id", "descending")]), uri)
    group = LanceOperation.RewriteGroup([f.metadata for f in ds.get_fragments()], new)
    lance.LanceDataset.commit(uri, LanceOperation.Rewrite([group], []), ds.version)


def lose_deletion_file(uri: str) -> None:
    for file in Path(uri, "_deletions").glob("?-3-*"):
        file.unlink()


def clean_up_by_lance(uri: str) -> None:
    ds = lance.dataset(uri)
    ds.cleanup_old_versions(retain_versions=1)


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (reorder, "has changed the order"),
        (lambda uri: lance.write_dataset(lance.dataset(uri).to_table(), uri, mode="overwrite"), "has overwritten"),
        (lose_deletion_file, "is gone"),
        (clean_up_by_lance, "are gone"),
    ],
)
def test_without_proof_no_row_is_deleted(tmp_path, change, why):
    uri = create(tmp_path)
    overtaken(uri)
    change(uri)
    before = content(uri)
    report = verify(uri)
    assert why in report["findings"][0]["detail"]
    assert (actions(report), report["plan"]["automatic"]) == ([], False)
    assert by_rule(uri, "all")["outcome"] == Outcome.DAMAGED
    repair(uri)
    assert content(uri) == before


def test_a_restore_takes_the_delete_back_or_leaves_it_to_a_person(tmp_path):
    uri = create(tmp_path)
    before = content(uri)
    version = overtaken(uri)
    append(uri, 300)
    lance.dataset(uri, version).restore()
    assert by_rule(uri, "all")["outcome"] == Outcome.DAMAGED
    repair(uri)
    assert content(uri) == without(before, (1, 2, 150))
    lance.dataset(uri, version - 1).restore()
    assert not found(verify(uri))
    lance.dataset(uri, version).restore()
    assert verify(uri)["findings"][0]["rows"] == 3


def test_rows_with_nans_and_odd_names_are_compared(tmp_path):
    uri = str(tmp_path / "table")
    columns = {"id": range(30), "text": ["t"] * 30, "a b": [float("nan")] * 30, "Up": [{"x": None}] * 30}
    lance.write_dataset(pa.table(columns), uri, max_rows_per_file=10)
    overtaken(uri, [3], compact=theirs)
    lance.dataset(uri).add_columns({"more": "id + 1"})
    repair(uri)
    assert content(uri) == [(i, "t") for i in range(30) if i != 3]


def test_an_update_that_keeps_its_row_ids_has_each_once_again(tmp_path):
    uri = create(tmp_path, stable=True)
    before = content(uri)
    statement = Statement(uri, [1, 2], "new")
    statement.operation.new_fragments[0].row_id_meta = RowIdSequence(pa.array([1, 2], pa.uint64())).to_inline_metadata()
    ours(uri)
    statement.commit()
    repair(uri)
    assert content(uri) == sorted([*without(before, (1, 2)), (1, "w1 new"), (2, "w2 new")])
    check_index(uri)


def test_a_table_with_blobs_gets_its_late_delete(tmp_path):
    uri = str(tmp_path / "table")
    schema = pa.schema([("id", pa.int64()), ("text", pa.string()), lance.blob_field("blob")])
    columns = {"id": range(30), "text": ["t"] * 30, "blob": lance.blob_array([bytes([i]) * 99 for i in range(30)])}
    lance.write_dataset(pa.table(columns, schema), uri, max_rows_per_file=10, data_storage_version="2.2")
    overtaken(uri, [3], compact=theirs)
    repair(uri)
    assert content(uri) == [(i, "t") for i in range(30) if i != 3]


def test_rows_that_another_late_commit_brings_back_are_found_again(tmp_path):
    uri = create(tmp_path)
    before = content(uri)
    overtaken(uri)
    unaware = Statement(uri, [10])
    for file in Path(uri, "_deletions").iterdir():  # so its writer passes for dead
        os.utime(file, (0, 0))
    assert by_rule(uri)["outcome"] == Outcome.DONE
    unaware.commit()
    assert by_rule(uri)["outcome"] == Outcome.DONE
    assert content(uri) == without(before, (1, 2, 10, 150))


@pytest.mark.parametrize("whole", [False, True], ids=["our manifest", "Lance's commit"])
@pytest.mark.parametrize("write", [lambda uri: lance.dataset(uri).delete("id = 5"), theirs], ids=["delete", "compact"])
def test_a_commit_in_between_is_kept(tmp_path, monkeypatch, write, whole):
    uri = create(tmp_path)
    ids = range(1, 100) if whole else (1, 2, 150)
    overtaken(uri, [*ids, 160], compact=lambda uri: theirs(uri, 85))
    lance.dataset(uri).delete("id = 6")
    on, written = late.Application._on, []

    def overtake(self, head):
        made = on(self, head)
        if len(written) <= whole:
            written.append(write(uri) if len(written) == whole else None)
        return made

    monkeypatch.setattr(late.Application, "_on", overtake)
    before = content(uri)
    assert by_rule(uri, "all")["outcome"] == Outcome.DONE
    assert len(written) == whole + 1
    assert content(uri) == without(before, {*ids, 160, *([] if write is theirs else [5])})
    check_index(uri)


def test_the_delete_waits_for_a_hold(tmp_path):
    uri = create(tmp_path)
    version = overtaken(uri)
    hold = Path(uri, "_lancemaster/holds/spark.hold")
    hold.parent.mkdir(parents=True, exist_ok=True)
    hold.write_text('{"holder": "a Spark job", "since_ms": 1}')
    os.utime(hold, (time.time() + 3600,) * 2)
    ended = by_rule(uri, others_json='{"unattended": true}')
    assert (ended["outcome"], ended["parts"]["code"], versions(uri)[-1]) == (Outcome.CONFLICT, "TABLE_BUSY", version)
    hold.unlink()
    assert by_rule(uri)["outcome"] == Outcome.DONE


def test_a_job_that_dies_after_its_commit_makes_no_second_one(tmp_path, monkeypatch):
    uri = create(tmp_path)
    before = content(uri)
    version = overtaken(uri, mark="new")
    asked = accepted(uri)
    with monkeypatch.context() as patch:
        patch.setattr(late.LateDeletes, "note_applied", lambda _: 1 / 0)
        assert run(asked)["outcome"] == Outcome.FAILED
    ended = run(asked | {"attempt": 2})
    assert (ended["outcome"], versions(uri)[-1]) == (Outcome.DONE, version + 1)
    assert len(content(uri)) == len(before)
    cleanup(uri)
    assert 1 not in versions(uri)


def test_a_cleanup_keeps_the_evidence_and_an_erasure_claims_nothing(tmp_path):
    uri = create(tmp_path)
    before = content(uri)
    overtaken(uri)
    run(job(uri, "COMPACT", erasure_json="{}", admitted_dataset_version=versions(uri)[-1]))
    files = digests(uri).keys()
    ended = cleanup(uri, orphan_age_ms=0, erasure_json="{}")
    assert files <= digests(uri).keys()
    assert "unerased_since_ms" in ended["figures"]
    assert any(n["code"] == "NOT_ERASED" and "meant to delete" in n["detail"] for n in ended["notices"])

    by_rule(uri)
    run(job(uri, "COMPACT", erasure_json="{}", admitted_dataset_version=versions(uri)[-1]))
    assert "unerased_since_ms" not in cleanup(uri, orphan_age_ms=0, erasure_json="{}")["figures"]
    assert content(uri) == without(before, (1, 2, 150))
    assert not list(Path(uri, "_deletions").iterdir())
    assert not found(verify(uri))


def test_a_cleanup_before_the_late_commit_keeps_the_evidence(tmp_path):
    uri = create(tmp_path)
    before = content(uri)
    overtaken(uri, compact=lambda uri: (theirs(uri), cleanup(uri)))
    repair(uri)
    assert content(uri) == without(before, (1, 2, 150))


def test_a_dead_statement_blocks_a_cleanup_for_a_day(tmp_path, monkeypatch):
    uri = create(tmp_path)
    Statement(uri, [1])
    theirs(uri)
    assert "may yet be committed" in cleanup(uri)["message"]
    now = time.time
    monkeypatch.setattr(time, "time", lambda: now() + 86_401)
    cleanup(uri)
    assert 1 not in versions(uri)


def test_a_late_commit_during_a_cleanup_brings_the_versions_back(tmp_path):
    uri = create(tmp_path)
    before = content(uri)
    statement = Statement(uri, range(200, 300))  # it writes no file
    theirs(uri)

    class Overtaken(Supervisor):
        def ready(self) -> None:
            if statement.ids:
                statement.commit()
                statement.ids = set()

    operations.run(job(uri, "CLEANUP", older_than_ms=0, admitted_dataset_version=versions(uri)[-1]), Overtaken())
    repair(uri)
    assert content(uri) == without(before, range(200, 300))


@pytest.mark.sampled
@pytest.mark.parametrize("case", range(20))
def test_random_histories_end_as_the_model_does(tmp_path, case):
    seed = int(os.environ.get("SEED", "0")) + case
    dice = random.Random(seed)
    uri = create(tmp_path, stable=dice.random() < 0.5)
    model = dict(content(uri))
    free = set(model)  # no statement has touched these
    next_id = 300

    def draw() -> set[int]:
        ordered = sorted(free)
        start = dice.randrange(len(ordered))
        ids = set(ordered[start : start + dice.choice([1, 5, 40])] + dice.sample(ordered, 2))
        if dice.random() < 0.3:
            ids |= free.intersection(dice.choice(lance.dataset(uri).get_fragments()).to_table()["id"].to_pylist()[:90])
        free.difference_update(ids)
        return ids

    def grow() -> None:
        nonlocal next_id
        append(uri, next_id, 60)
        model.update((i, f"w{i} ") for i in range(next_id, next_id + 60))
        free.update(range(next_id, next_id + 60))
        next_id += 60

    def delete(ids: set[int]) -> None:
        lance.dataset(uri).delete(f"id IN ({', '.join(map(str, ids))})")
        for number in ids:
            model.pop(number, None)

    def compact() -> None:
        grow()
        if dice.random() < 0.5:
            theirs(uri, dice.choice([70, 150, 1000]))
            return
        ids = draw()
        asked = job(uri, "COMPACT", admitted_dataset_version=versions(uri)[-1])
        operations.run(asked, Racing(lambda: delete(ids)))

    for _ in range(2):
        grow()
        statement = Statement(uri, draw(), dice.choice(["", "new"]))
        theirs(uri, 150) if dice.random() < 0.5 else None
        named = {*statement.operation.removed_fragment_ids, *(f.id for f in statement.operation.updated_fragments)}
        before = {f.fragment_id: f.metadata for f in lance.dataset(uri).get_fragments() if f.fragment_id in named}
        compact()
        now = {f.fragment_id: f.metadata for f in lance.dataset(uri).get_fragments() if f.fragment_id in named}
        if any(before[number] != fragment for number, fragment in now.items()):
            continue  # its commit would undo another delete, which is no compaction's fault
        statement.commit()
        for number in statement.ids:
            model.pop(number)
            model |= {number: f"w{number} new"} if statement.operation.new_fragments else {}
        for _ in range(dice.randrange(4)):
            again = set(dice.sample(sorted(statement.ids), 1))
            dice.choice([compact, compact, grow, lambda: cleanup(uri), lambda ids=again: delete(ids | draw())])()
    with mock.patch.object(uncommitted, "SILENCE", 0):  # the statements that never commit are dead by now
        assert by_rule(uri, "all")["outcome"] in (Outcome.DONE, Outcome.NOTHING_TO_DO), seed
    assert content(uri) == sorted(model.items()), seed
    assert not found(verify(uri))
    check_index(uri)
