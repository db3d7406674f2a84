"""No optimize and no compaction changes an answer. Each trap is first shown to work, with Lance alone, on a twin."""

from __future__ import annotations

import contextlib
import json
import shutil
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance.optimize import RewriteResult

from engine.damage import misread
from engine.lancelib import pages, rehearsal
from engine.maintenance import copying
from engine.message import Reason
from engine.outcome import Outcome
from engine.quality.truth import Recall
from engine.readback import arrays, recall, rewrites, rows
from engine.safety import uncommitted
from engine.tests import traps
from engine.tests.damages import found, verify
from engine.tests.test_maintenance import keep
from engine.tests.traps import NAME, RENAMED, hits, values

PAIR = pa.struct([("a", pa.int32()), ("b", pa.float32())])
ADDING = {"merge_floor_bytes": 0}  # the request of a rule that would rather add a segment than merge


@pytest.fixture
def path(tmp_path) -> str:
    return str(tmp_path / "table")


@pytest.fixture(autouse=True)
def no_other_writer(monkeypatch):
    """A file that a test plants would pass for that of a pending commit."""
    monkeypatch.setattr(uncommitted, "SILENCE", 0)


def twin_of(uri: str) -> str:
    return str(shutil.copytree(uri, f"{uri}-twin"))


def fragments(uri: str) -> list[int]:
    return [fragment.fragment_id for fragment in lance.dataset(uri).get_fragments()]


def unindexed(uri: str) -> int:
    ds = lance.dataset(uri)
    return max(ds.count_rows() - index.num_rows_indexed for index in ds.describe_indices())


def unused(uri: str) -> set[str]:
    """Return the data files and index segments that no version names."""
    versions = [lance.dataset(uri, ref["version"]) for ref in lance.dataset(uri).version_refs()]
    used = {file.path for ds in versions for fragment in ds.get_fragments() for file in fragment.data_files()}
    used |= {segment.uuid for ds in versions for index in ds.describe_indices() for segment in index.segments}
    return {file.name for folder in ("data", "_indices") for file in Path(uri).glob(f"{folder}/*")} - used


def answers(uri: str, column: str) -> object:
    with contextlib.suppress(OSError, ValueError):
        return values(uri, column), values(uri, column, filter=f"{column} IS NULL").keys()
    return "unreadable"


@pytest.mark.parametrize(
    ("trap", "column", "left", "said"),
    [
        (traps.nested_nulls, "c", 2, "fragment 6 cannot be merged with the rows before: the copy cannot be read"),
        (traps.old_blobs, "rated.score", 4, "fragments 0, 1, 2 cannot be rewritten: our Lance misreads NULL blobs"),
        (traps.constant_leaf, "c", 3, "fragments 0, 1, 2 cannot be rewritten: the copy cannot be read"),
        (traps.legacy_statistics, "c", 2, "filters find other NULLs in c"),
    ],
)
def test_a_compaction_leaves_out_what_lance_would_copy_wrongly(path, trap, column, left, said):
    trap(path)
    before, twin = answers(path, column), twin_of(path)
    lance.dataset(twin).optimize.compact_files()
    assert answers(twin, column) != before
    ended = keep(path, "COMPACT")
    assert said in ended["message"]
    assert (answers(path, column), len(fragments(path)), unused(path)) == (before, left, set())
    assert keep(path, "COMPACT")["outcome"] == Outcome.NOTHING_TO_DO


@pytest.mark.parametrize(
    ("kind", "parts", "metadata", "version"),
    [
        (pa.string(), [["a", "b"], ["x", None]], None, "legacy"),  # the statistics of a source hide its NULL
        (pa.int64(), [[1, 2], [None]], None, "legacy"),
        (PAIR, [[{"a": i, "b": 2}] * 3 for i in range(3)], {"lance-encoding:packed": "true"}, "2.0"),
        (pa.struct([("", pa.int32()), ("b", pa.int32())]), [[{"": 1, "b": 2}]] * 2, None, "2.1"),
    ],
)
def test_a_right_copy_lands_although_lance_misreads_a_part(path, kind, parts, metadata, version):
    traps.appends(path, kind, parts, metadata, data_storage_version=version)
    before = values(path)
    assert keep(path, "COMPACT")["message"] == f"rewrote {len(parts)} fragments into 1"
    assert (values(path), found(verify(path))) == (before, [])


def test_a_field_that_another_one_hides_is_compared_by_itself(path, monkeypatch):
    traps.old_blobs(path)
    monkeypatch.setattr(misread, "is_possible", lambda _: False)
    assert "fragments 0, 1 cannot be rewritten: in the copy, rated." in keep(path, "COMPACT")["message"]
    assert values(path, "rated.score") == {row: row for row in range(24)}


def test_rows_of_two_pages_are_read_together(path, monkeypatch):
    """In format 2.3 that fails for some NULLs, although each page can be read. Here a batch is a page."""
    kind = pa.struct([("points", pa.list_(pa.struct([("a", pa.string()), ("b", pa.int32())]), 2))])
    wide, empty = ({"a": text, "b": None} for text in ("x" * 1500, None))
    parts = [[None, {"points": [wide, {"a": "y" * 1500}]}, {"points": [wide, None]}], [{"points": [empty] * 2}] * 3]
    traps.appends(path, kind, parts, data_storage_version="2.3")
    before = values(path)
    monkeypatch.setattr("engine.budget.Budget.write_buffer", lambda *_: 2048)
    monkeypatch.setattr("engine.budget.Budget.rows", lambda *_: 3)
    monkeypatch.setattr("engine.maintenance.tiers.groups", lambda _, fragments, *__, **___: [fragments])
    assert "the copy cannot be read" in keep(path, "COMPACT")["message"]
    assert values(path) == before


def test_a_list_that_lance_reads_as_null_is_not_rewritten(path):
    traps.packed_list(path)
    assert "misreads the list c" in keep(path, "COMPACT")["message"]
    lance.dataset(path).update_field_metadata({"c": {"lance-encoding:packed": None}})
    assert values(path) == {i: [{"k": i, "v": -i}] for i in range(12)}


def test_one_fragment_that_cannot_be_rewritten_blocks_no_other(path):
    traps.required_field(path)
    before = values(path)
    ended = keep(path, "COMPACT")
    assert ended["outcome"] == Outcome.DONE
    assert "rewrote 60 fragments into 2; warning: fragment 30 cannot be rewritten" in ended["message"]
    assert (values(path), len(fragments(path)), unused(path)) == (before, 3, set())


def with_file_of(result: RewriteResult, other: lance.LanceDataset, uri: str) -> RewriteResult:
    """Give a result the data file of another table in place of its own."""
    (file,) = other.get_fragments()[0].data_files()
    shutil.copyfile(f"{other.uri}/data/{file.path}", f"{uri}/data/{file.path}")
    content = json.loads(result.json())
    sizes = {"file_size_bytes": file.file_size_bytes, "file_metadata_size_bytes": None}
    content["new_fragments"][0]["files"][0] |= {"path": file.path, **sizes}
    return RewriteResult.from_json(json.dumps(content))


@pytest.mark.parametrize("copied", [False, True])
def test_one_changed_value_stops_a_rewrite(path, monkeypatch, copied):
    """Copied pages are only sampled, and the ends of each source are in the sample."""
    parts = [[float("nan"), *(i + 0.5 for i in range(1999))] for _ in range(4)]
    traps.appends(path, pa.float32(), parts)
    parts[2][-1] += 1
    changed = traps.appends(f"{path}-changed", pa.float32(), parts)
    changed.optimize.compact_files(compaction_mode="try_binary_copy" if copied else "reencode")
    monkeypatch.setattr(copying, "LEAST_ROWS", 0 if copied else 10**9)
    sampled = []

    def compact(table, ds, task, real=pages.compact):
        result = real(table, ds, task)
        return with_file_of(result, changed, path) if len(task.fragments) == len(parts) else result

    def difference(*arguments, real=rows.difference, **options):
        sampled.append(options["sampled"])
        return real(*arguments, **options)

    monkeypatch.setattr(pages, "compact", compact)
    monkeypatch.setattr(rows, "difference", difference)
    assert "in the copy, c has other values" in keep(path, "COMPACT")["message"]
    assert (sampled[0], values(path)[5999], len(fragments(path))) == (copied, 1998.5, 2)


@pytest.mark.parametrize(
    ("one", "other", "equal"),
    [
        (pa.array([float("nan"), None]), pa.array([float("nan"), None]), True),
        (pa.array([0.0]), pa.array([-0.0]), False),
        (pa.array([[1], [2, 3]]), pa.array([[1, 2], [3]]), False),
        (pa.array([[], [1]]), pa.array([None, [1]]), False),
        (pa.array([{"a": None}, {"a": 1}]), pa.array([None, {"a": 1}]), False),
        (pa.array(["b", "a"]).dictionary_encode(), pa.array(["a", "b", "a"]).dictionary_encode()[1:], True),
        (pa.array([[9], [1, 2]])[1:], pa.array([[1, 2]]), True),
    ],
)
def test_arrays_are_compared_by_their_values(one, other, equal):
    assert arrays.same(one, other) == equal


@pytest.mark.parametrize("by_lance", [False, True])
@pytest.mark.parametrize(
    ("column", "kind"), [("id", "BTREE"), ("text", "INVERTED"), ("text", "NGRAM"), ("vector", "IVF_FLAT")]
)
def test_a_remap_to_wrong_rows_does_not_land(path, monkeypatch, request, column, kind, by_lance):
    table = traps.clustered(0, 1200, range(32)).append_column("text", traps.texts(range(1200), named=False)["text"])
    ds = lance.write_dataset(table[:900], path, max_rows_per_file=300)
    build = ds.create_index if column == "vector" else ds.create_scalar_index
    build(column, kind, name="idx", **({"num_partitions": 1} if column == "vector" else {}))
    lance.write_dataset(table[900:], path, mode="append", max_rows_per_file=100)
    if by_lance:
        request.getfixturevalue("through_lance")

    backwards = lance.write_dataset(table.take(list(range(899, -1, -1))), f"{path}-backwards")

    def reordered(results, *arguments, real=rehearsal.for_clone):
        """The preview gets a file whose rows are in another order than the remap assumes."""
        is_indexed = results[0].original_fragments[0].id == 0
        return real([with_file_of(results[0], backwards, path)] if is_indexed else results, *arguments)

    monkeypatch.setattr(rehearsal, "for_clone", reordered)
    ended = keep(path, "COMPACT")
    assert "rewrote 3 fragments into 1; warning: fragments 0, 1, 2 cannot be rewritten, since idx" in ended["message"]
    assert fragments(path)[:3] == [0, 1, 2]


@pytest.mark.usefixtures("through_lance")
def test_a_file_that_lance_looks_for_in_the_clone_is_not_damaged(path, monkeypatch):
    """It does so for the graphs of Lance 0.11."""

    def commit(clone, *_):
        raise OSError(f"Not found: {clone.uri}/_indices/{clone.describe_indices()[0].segments[0].uuid}/index.idx")

    traps.appends(path, pa.int32(), [[1], [2], [3]]).create_scalar_index("c", "BTREE")
    monkeypatch.setattr("lance.optimize.Compaction.commit", commit)
    ended = keep(path, "COMPACT")
    assert (ended["outcome"], ended["notices"][0].command[-1]) == (Outcome.NOTHING_TO_DO, "--replace")


@pytest.mark.parametrize("by_lance", [False, True])
@pytest.mark.parametrize("comes_back", [False, True])
def test_an_index_that_the_worker_cannot_open_keeps_its_rows(
    path, tmp_path, monkeypatch, request, by_lance, comes_back
):
    """Lance passes over such an index, whatever the error is. Here only the application has the dictionary."""
    dictionary = tmp_path / "models/jieba/default/dict.txt"
    dictionary.parent.mkdir(parents=True)
    dictionary.write_text("向量 3 n\n搜索 3 n\n", encoding="utf-8")
    monkeypatch.setenv("LANCE_LANGUAGE_MODEL_HOME", str(tmp_path / "models"))
    ds = traps.appends(path, pa.string(), [["向量搜索"] * 10] * 3)
    ds.create_scalar_index("c", "INVERTED", base_tokenizer="jieba/default")
    lance.write_dataset(ds.to_table(), path, mode="append", max_rows_per_file=10)
    away, twin = dictionary.rename(tmp_path / "away"), twin_of(path)
    lance.dataset(twin).optimize.compact_files()
    assert unindexed(twin) == 60
    if by_lance:
        request.getfixturevalue("through_lance")

    def check_indexes(*arguments, real=rewrites.check_indexes):
        if comes_back:
            shutil.copyfile(away, dictionary)
        real(*arguments)

    monkeypatch.setattr(rewrites, "check_indexes", check_indexes)
    ended = keep(path, "COMPACT")
    assert (unindexed(path), fragments(path)[:3], unused(path)) == (30, [0, 1, 2], set())
    if comes_back:
        assert ended["retry"]
        assert (keep(path, "COMPACT")["outcome"], unindexed(path), len(fragments(path))) == (Outcome.DONE, 30, 2)
    else:
        assert "rewrote 3 fragments into 1; warning: fragments 0, 1, 2 cannot be rewritten" in ended["message"]
        refused = keep(path, "OPTIMIZE")
        assert refused["outcome"] == Outcome.REFUSED
        assert all(one["message"].endswith("LANCE_LANGUAGE_MODEL_HOME") for one in (ended, refused))
        assert found(verify(path, read_share=1)) == []


@pytest.mark.parametrize("way", ["upsert", "update_columns"])
@pytest.mark.parametrize("reads_segments", [True, False])
def test_old_words_do_not_come_back(path, monkeypatch, way, reads_segments):
    traps.renamed_texts(path, way)
    before, twin = (hits(path, NAME), hits(path, "a7")), twin_of(path)
    lance.dataset(twin).optimize.optimize_indices(num_indices_to_merge=0)
    assert set(RENAMED) <= set(hits(twin, NAME)) - set(before[0])
    if not reads_segments:  # the searches alone show it, too
        monkeypatch.setattr("engine.readback.text.stale_rows", lambda *_: 0)
    assert keep(path, "OPTIMIZE", **ADDING)["message"] == "indexed 200 rows in text_idx"
    assert (hits(path, NAME), hits(path, "a7"), unindexed(path), unused(path)) == (*before, 0, set())


def test_old_words_are_read_from_a_column_that_had_another_name(path, monkeypatch):
    traps.renamed_texts(path)
    before = hits(path, NAME)
    for old, new in [("x", "spare"), ("text", "x"), ("spare", "text")]:
        lance.dataset(path).alter_columns({"path": old, "name": new})
    monkeypatch.setattr("engine.readback.text.stale_rows", lambda *_: 0)
    assert keep(path, "OPTIMIZE", **ADDING)["message"] == "indexed 200 rows in text_idx"
    assert hits(path, NAME) == before


def test_an_index_that_lance_cannot_optimize_is_rebuilt(path, monkeypatch):
    def panicking(*_):
        raise OSError("LanceError(IO): task 7 panicked")

    traps.renamed_texts(path)
    before = hits(path, NAME)
    monkeypatch.setattr("lance.optimize.OptimizeIndices.plan", panicking)
    assert "built text_idx again, since otherwise the optimize fails" in keep(path, "OPTIMIZE")["message"]
    assert (hits(path, NAME), unindexed(path)) == (before, 0)


def test_stale_words_are_merged_away_without_new_rows(path):
    traps.renamed_texts(path)
    before = hits(path, NAME)
    lance.dataset(path).optimize.optimize_indices(num_indices_to_merge=0)
    assert "which had 2 segments and has 1" in keep(path, "OPTIMIZE", merge_only=True, **ADDING)["message"]
    assert hits(path, NAME) == before


def test_an_fm_index_gets_no_nulls(path):
    traps.fm_with_nulls(path)
    lance.dataset(path).create_scalar_index("id", "BTREE")
    lance.dataset(path).insert(pa.table({"id": [310], "c": pa.nulls(1, pa.string())}))
    ended = keep(path, "OPTIMIZE", oldest_reader="15.0.0")
    assert [(one["index"], one["code"]) for one in ended["skipped"]] == [("c_idx", Reason.PREVIEW_FAILED)]
    assert [notice.command[-1] for notice in ended["notices"]] == ["NGRAM"]
    assert ended["message"].startswith("indexed 1 row in id_idx")
    lance.dataset(path).delete("NOT contains(c, 'word')")
    assert (lance.dataset(path).count_rows(), unused(path)) == (311, set())


def test_an_fm_index_gets_the_fragments_without_nulls(path):
    traps.fm_with_nulls(path)
    lance.dataset(path).insert(pa.table({"id": [310], "c": ["word"]}))
    assert keep(path, "OPTIMIZE")["message"].startswith("indexed 1 row in c_idx; built c_idx again")
    assert (unindexed(path), lance.dataset(path).count_rows("NOT contains(c, 'word')")) == (10, 0)


def test_wrong_rows_that_an_index_has_already_stop_nothing(path):
    traps.fm_with_nulls(path)
    lance.dataset(path).optimize.optimize_indices()
    lance.dataset(path).insert(pa.table({"id": [310], "c": ["word"]}))
    assert (keep(path, "OPTIMIZE")["outcome"], unindexed(path)) == (Outcome.DONE, 0)
    assert keep(path, "COMPACT")["message"] == "rewrote 2 fragments into 1"


def test_an_rtree_keeps_its_outermost_point(path):
    point = pa.struct([pa.field(axis, pa.float64(), nullable=False) for axis in "xy"])
    geo = {"ARROW:extension:name": "geoarrow.point", "ARROW:extension:metadata": "{}"}
    ds = traps.appends(path, point, [[{"x": i / 4, "y": 5.0} for i in range(300)]], geo)
    ds.create_scalar_index("c", "RTREE")
    points = [{"x": x, "y": 5.0} for x in [*(i / 4 for i in range(299)), 94.60000000000001]]
    ds.insert(pa.table({"id": range(300, 600), "c": points}, ds.schema))
    assert keep(path, "OPTIMIZE")["reason"] == Reason.PREVIEW_FAILED
    assert lance.dataset(path).count_rows("st_intersects(c, st_geomfromtext('POINT(94.60000000000001 5)'))") == 1


def training_of(uri: str) -> int:
    (index,) = lance.dataset(uri).describe_indices()
    return min(segment.dataset_version_at_last_update for segment in index.segments)


def known(**facts) -> dict:
    return {"recalls_json": json.dumps({"indexes": {"vector_idx": facts}})}


def test_ordinary_growth_is_indexed_without_a_measurement(path, monkeypatch):
    traps.grown(path, "IVF_SQ", 100, range(32))
    monkeypatch.setattr(recall, "on_covered_rows", None)
    assert (keep(path, "OPTIMIZE")["message"], training_of(path)) == ("indexed 100 rows in vector_idx", 1)


def test_an_index_that_its_new_rows_would_ruin_is_trained_again(path):
    traps.grown(path, "IVF_SQ", 1000, range(32, 64))
    twin = twin_of(path)
    lance.dataset(twin).optimize.optimize_indices()
    ended = keep(path, "OPTIMIZE")
    assert ended["message"].startswith("indexed 1,000 rows in vector_idx; trained vector_idx again")
    assert traps.recall(twin) < 0.7
    assert traps.recall(path) > 0.9
    assert (lance.dataset(path).describe_indices()[0].index_type, unindexed(path), unused(path)) == ("IVF_SQ", 0, set())


@pytest.mark.parametrize("rule", [{}, {"never_rebuild": True}])
def test_rows_stay_unindexed_if_no_training_keeps_the_recall(path, rule):
    traps.grown(path, "IVF_PQ", 9000, range(32), num_sub_vectors=2)
    ended = keep(path, "OPTIMIZE", recalls_json=json.dumps(rule))
    assert (ended["reason"], unindexed(path), unused(path)) == (Reason.RECALL_LOW, 9000, set())
    assert ended["parts"].command[-2:] == ("--recall", "0.95")
    assert ("the rule forbids it" in ended["message"]) == bool(rule)


def test_a_rule_hears_which_index_has_kept_its_rows_out(path):
    traps.fm_with_nulls(path)
    ended = keep(path, "OPTIMIZE", **ADDING)
    assert (ended["outcome"], [one["index"] for one in ended["skipped"]]) == (Outcome.NOTHING_TO_DO, ["c_idx"])


@pytest.mark.parametrize(("target", "measures"), [(0, False), (0.99, True)])
def test_a_small_loss_is_measured_only_for_a_target(path, monkeypatch, target, measures):
    """One row in 50 is out of the quantizer's range."""
    traps.grown(path, "IVF_SQ", 20, range(32, 33))
    measured = []
    monkeypatch.setattr(recall, "on_covered_rows", lambda *_: measured.append(True))
    assert (keep(path, "OPTIMIZE", **known(target=target))["outcome"], bool(measured)) == (Outcome.DONE, measures)


@pytest.mark.parametrize(
    ("before", "after", "target", "trained", "least"),
    [
        (0.7, 0.66, 0, 0, None),
        (0.7, 0.64, 0, 0, 0.65),
        (0.7, 0.68, 0, 0.8, 0.75),
        (0.97, 0.95, 0.95, 0, None),
        (0.97, 0.93, 0.95, 0, 0.95),
        (0.7, 0.68, 0.95, 0, None),  # it has not reached its target so far
    ],
)
def test_the_recall_that_an_index_must_keep(before, after, target, trained, least):
    short = recall.judged(Recall([before] * 200), Recall([after] * 200), target, trained)
    assert (short and round(short.least, 2)) == least


@pytest.mark.parametrize(("measured_on", "trains"), [(3, True), (1, False)])
def test_an_index_that_has_lost_recall_since_its_training_is_trained_again(path, measured_on, trains):
    """Measurements from before its training are of another index."""
    traps.grown(path, "IVF_SQ", 1000, range(32, 64))
    lance.dataset(path).optimize.optimize_indices()
    lance.dataset(path).insert(traps.clustered(2000, 10, range(32)))
    past = [{"version": measured_on, "recall": value} for value in (0.95, 0.6)]
    ended = keep(path, "OPTIMIZE", **known(measured=past))
    assert ("after its training" in ended["message"], traps.recall(path) > 0.9, unindexed(path)) == (trains, trains, 0)
