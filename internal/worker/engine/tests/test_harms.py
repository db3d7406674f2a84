"""Verify and repair, on tables that an unread optimize or compaction has harmed."""

from __future__ import annotations

from datetime import timedelta
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine.message import Reason
from engine.outcome import Outcome
from engine.tests import traps
from engine.tests.damages import actions, data_file, found, job, repair, run, undo, verify
from engine.tests.test_maintenance import keep
from engine.tests.traps import NAME, hits, values


@pytest.fixture
def path(tmp_path) -> str:
    return str(tmp_path / "table")


def compact(uri: str) -> None:
    lance.dataset(uri).optimize.compact_files()


def details(report: dict) -> str:
    return "; ".join(finding["detail"] for finding in report["findings"])


@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.sandboxed
def test_an_unreadable_copy_gives_way_to_its_sources(path, stable):
    traps.nested_nulls(path, enable_stable_row_ids=stable)
    ds = lance.dataset(path)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id = 1")
    before = values(path)
    compact(path)
    lance.dataset(path).delete("id IN (2, 3, 4, 5, 30)")
    report = verify(path)
    assert "has copied rows wrongly: the copy cannot be read" in details(report)
    assert (actions(report), report["plan"]["automatic"]) == (["recover_rows"], True)
    repair(path)
    assert values(path) == {row: value for row, value in before.items() if row not in (2, 3, 4, 5, 30)}
    assert values(path, filter="id IN (0, 1, 2, 7)").keys() == {0, 7}
    assert lance.dataset(path).count_rows() == len(before) - 5


@pytest.mark.parametrize("again", [False, True])
def test_lost_scores_come_back(path, again):
    traps.old_blobs(path)
    compact(path)
    ds = lance.dataset(path)
    ds.delete("id = 2")
    if again:  # the wrong rows now share a fragment with a right one
        blob = lance.blob_array([b"new"])
        rated = pa.StructArray.from_arrays([blob, pa.array([24])], fields=list(ds.schema.field("rated").type))
        ds.insert(pa.Table.from_arrays([pa.array([24]), rated, blob], schema=ds.schema))
        compact(path)
        lance.dataset(path).delete("id = 5")
    expected = {row: row for row in values(path, "id")}
    assert values(path, "rated.score") != expected
    assert "has misread NULL blobs" in details(verify(path))
    ended = repair(path)
    assert (values(path, "rated.score"), lance.dataset(path).count_rows()) == (expected, len(expected))
    assert undo(ended)["outcome"] == Outcome.DONE
    assert values(path, "rated.score")[1] is None


@pytest.mark.parametrize("again", [False, True])
@pytest.mark.parametrize(("trap", "column"), [(traps.old_blobs, "rated.score"), (traps.nested_nulls, "c")])
def test_the_sources_get_the_columns_that_were_written_since(path, trap, column, again):
    trap(path)
    lance.dataset(path).add_columns({"note": "id + 100"})
    lance.dataset(path).delete("id = 9")
    before = values(path, column)
    compact(path)
    ds = lance.dataset(path)
    ds.delete("id IN (0, 6)")
    ds.add_columns({"twice": "id * 2"})
    rewritten, fields = ds.get_fragments()[0].update_columns(pa.table({"id": [7], "note": [-1]}), "id")
    update = lance.LanceOperation.Update(updated_fragments=[rewritten], fields_modified=fields)
    ds = lance.LanceDataset.commit(path, update, read_version=ds.version)
    if again and trap is traps.old_blobs:  # Lance cannot read the other
        ds.optimize.compact_files(materialize_deletions_threshold=0)
    ds.delete("id = 13")
    later = values(path, "twice"), values(path, "note")
    repair(path)
    assert values(path, column) == {row: before[row] for row in later[0]}
    assert (values(path, "twice"), values(path, "note"), later[1][7]) == (*later, -1)


def clean_up(uri: str) -> dict:
    return keep(uri, "CLEANUP", older_than_ms=0)


@pytest.mark.parametrize("trap", [traps.old_blobs, traps.nested_nulls])
def test_a_cleanup_leaves_the_sources_to_a_repair(path, trap):
    trap(path)
    compact(path)
    ended = clean_up(path)
    assert (ended["outcome"], "has copied rows wrongly" in ended["message"]) == (Outcome.DAMAGED, True)
    repair(path)
    assert clean_up(path)["outcome"] == Outcome.DONE


def test_rows_with_a_later_nested_column_are_named_and_their_sources_stay(path):
    traps.old_blobs(path)
    compact(path)
    lance.dataset(path).add_columns({"both": "make_array(id, id)"})
    lance.dataset(path).delete("id = 23")
    for _ in range(2):
        assert "write them again from version 7" in clean_up(path)["message"]
    report = verify(path)
    assert (found(report), "write them again from version 7" in report["notices"][0]["action"]) == ([], True)
    assert lance.dataset(path, 7).to_table({"score": "rated.score"})["score"].null_count == 0


def test_a_new_column_does_not_get_the_values_of_a_dropped_one(path):
    traps.nested_nulls(f"{path}-first")
    for fragment in lance.dataset(f"{path}-first").get_fragments():
        rows = fragment.to_table()
        ds = lance.write_dataset(rows.append_column("secret", rows["id"]), path, mode="append")
    dropped = ds.lance_schema.field("secret").id()
    ds.drop_columns(["secret"])
    compact(path)
    lance.dataset(path).add_columns(pa.field("price", pa.int64()))
    assert lance.dataset(path).lance_schema.field("price").id() == dropped
    repair(path)
    assert set(values(path, "price").values()) == {None}


def test_a_wrong_column_that_was_dropped_is_no_damage(path):
    traps.nested_nulls(path)
    lance.dataset(path).add_columns({"other": "make_array(id)"})
    compact(path)
    lance.dataset(path).drop_columns(["c"])
    assert not found(verify(path, read_share=1))


def test_a_source_that_has_changed_on_its_disk_replaces_no_copy(path):
    traps.appends(path, pa.list_(pa.string()), [[[f"hello{i}"], None, []] for i in range(4)])
    source = data_file(path, 0)
    compact(path)
    source.write_bytes(source.read_bytes().replace(b"hello0", b"jello0"))
    report = verify(path)
    assert (found(report), "differs from its sources" in report["notices"][0]["detail"]) == ([], True)


@pytest.mark.parametrize("harm", [Path.unlink, lambda file: file.write_bytes(b"")])
def test_a_damaged_source_stops_no_verification_and_no_cleanup(path, harm):
    traps.old_blobs(path)
    lance.dataset(path).delete("id < 12")  # the other blobs are read correctly
    source = data_file(path, 0)
    compact(path)
    harm(source)
    assert (found(verify(path), "current"), found(verify(path), "history")) == ([], [f"data/{source.name}"])
    assert clean_up(path)["outcome"] == Outcome.DONE


def test_a_mistake_that_lance_repeats_is_cured(path):
    traps.legacy_statistics(path)
    compact(path)
    assert "has copied rows wrongly: filters find other NULLs" in details(verify(path))
    repair(path)
    assert values(path, filter="c IS NULL") == {11: None}


def test_an_unreadable_copy_without_its_sources_is_not_given_up(path):
    traps.nested_nulls(path)
    compact(path)
    lance.dataset(path).cleanup_old_versions(timedelta(0))
    ended = run(job(path, "VERIFY", integrity_json='{"read_share": 1}'))
    assert (ended["outcome"], ended["parts"]["action"]) == (
        Outcome.REFUSED,
        "keep the file, and read its rows with a Lance after 15",
    )


def test_a_right_compaction_and_a_sorted_rewrite_are_no_damage(path):
    ds = traps.appends(path, pa.list_(pa.int32()), [[[i], None, []] for i in range(4)])
    ds.delete("id = 4")
    compact(path)
    ds = lance.dataset(path)
    written = lance.fragment.write_fragments(ds.to_table().sort_by([("id", "descending")]), path)
    group = lance.LanceOperation.RewriteGroup([f.metadata for f in ds.get_fragments()], written)
    lance.LanceDataset.commit(path, lance.LanceOperation.Rewrite([group], []), read_version=ds.version)
    assert not found(verify(path, read_share=1))


def test_stale_words_are_found_and_cured(path):
    traps.renamed_texts(path)
    before = hits(path, NAME)
    lance.dataset(path).optimize.optimize_indices(num_indices_to_merge=0)
    assert details(verify(path)) == "searches find 200 rows twice, or by words that they no longer have"
    repair(path)
    assert hits(path, NAME) == before


def test_an_fm_index_with_nulls_is_found_and_cured(path):
    traps.fm_with_nulls(path)
    lance.dataset(path).optimize.optimize_indices()
    assert "the filter NOT (contains(" in details(verify(path))
    repair(path)
    ds = lance.dataset(path)
    assert (ds.count_rows("NOT contains(c, 'word')"), ds.describe_indices()[0].num_rows_indexed) == (0, 300)


@pytest.mark.parametrize(("centres", "named"), [(range(32, 64), True), (range(32), False)])
def test_lost_recall_is_named(path, centres, named):
    traps.grown(path, "IVF_SQ", 1000, centres)
    lance.dataset(path).optimize.optimize_indices()
    report = verify(path, read_share=1)
    assert (found(report), Reason.RECALL_LOW in [notice["code"] for notice in report["notices"]]) == ([], named)


def test_the_sources_stay_as_they_are_after_a_repair(path):
    traps.old_blobs(path)
    compact(path)
    repair(path)
    keep(path, "COMPACT")
    assert values(path, "rated.score") == {row: row for row in range(24)}
