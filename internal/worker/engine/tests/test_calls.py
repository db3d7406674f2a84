"""An index that nobody has named is built only if a call of the application uses it, and none gets worse."""

from __future__ import annotations

import json
import string
import time
from datetime import timedelta
from pathlib import Path

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine.calls import logged, miniature
from engine.indexes import verified
from engine.outcome import Outcome
from engine.tests.test_engine import request, run
from engine.tests.test_recall import column as vectors_of
from engine.tests.test_recall import embeddings

ROWS = 6000
LIKE_A_SCAN = {"base_tokenizer": "simple", "with_position": "true", "max_token_length": "65536"} | dict.fromkeys(
    ["stem", "lower_case", "remove_stop_words", "ascii_folding"], "false"
)


def rows(ids, edition=0) -> pa.Table:
    values = np.random.default_rng(edition).random(8 * len(ids), np.float32)
    return pa.table(
        {
            "id": ids,
            "Name": [f"secret-{i}" for i in ids],
            "tenant": [f"t{i % 7}" for i in ids],
            "text": [f"The secret{i % 11} runs {'far ' * (i % 5)}in edition {edition} {i**5:x}" for i in ids],
            "score": pa.array([float("nan") if i % 2 else None for i in ids], pa.float64()),
            "tags": [[f"tag{i % 9}"] for i in ids],
            "meta": [{"a b": i % 100} for i in ids],
            "vector": pa.FixedSizeListArray.from_arrays(pa.array(values), 8),
        }
    )


@pytest.fixture
def uri(tmp_path) -> str:
    ds = lance.write_dataset(rows(range(ROWS)), tmp_path, max_rows_per_file=4000)
    ds.delete("abs(id) IN (0, 2, 4001)")
    return str(tmp_path)


def upsert(uri, ids, columns=None, on="id", deleting=""):
    ds = lance.dataset(uri)
    merge = ds.merge_insert(on).when_matched_update_all().when_not_matched_insert_all()
    merge = merge.when_not_matched_by_source_delete(deleting) if deleting else merge
    merge.execute(rows(ids, ds.version).select(columns or ds.schema.names))


def objection(uri, column="id", kind="BTREE", properties=None, reader="15.0.0", **calls) -> str:
    files = set(Path(uri).rglob("*.*"))
    more = {"index_name": f"{column}_idx", "properties_json": json.dumps(properties or {}), "oldest_reader": reader}
    ended = run(request(uri, "CREATE", column, kind, calls_json=json.dumps(calls), **more))
    if ended["outcome"] == Outcome.DONE and ended["measurements"][0]["type"] == kind:
        return ""
    if ended["outcome"] == Outcome.DONE:
        (found,) = ended["measurements"]
        assert (found["type"], "secret" in str(found["notices"])) == ("BLOOMFILTER", False)
        lance.dataset(uri).drop_index(more["index_name"])
        return found["notices"][0].detail
    assert (ended["outcome"], set(Path(uri).rglob("*.*"))) == (Outcome.NOTHING_TO_DO, files), ended
    assert "secret" not in ended["message"]
    return ended["message"]


OLD, MIXED, NEW = [5, 6, 9, 4500, 4503], [11, 12, 4600, 9000, 9001], [9100, 9102]
PARTIAL = ["id", "vector"]
HISTORIES = {
    "none yet": ([], ""),
    "whole rows": ([(MIXED,)], ""),
    "whole rows, not always with new ones": ([(OLD,), (MIXED,), (NEW,), (OLD,)], ""),
    "some columns": ([(OLD, PARTIAL)], "send only id, vector, and would rewrite whole fragments"),
    "some columns, with new rows": ([(MIXED, PARTIAL)], "send only id, vector"),
    "some columns, only new rows": ([(NEW, PARTIAL)], "send only id, vector"),
    "a narrow column": ([([5], ["id", "text"])], "send only id, text"),
    "some columns among whole rows": ([(OLD, PARTIAL), (MIXED,), (OLD,), (OLD,)], "send only id, vector"),
    "many that resemble one of whole rows": ([(MIXED,), *[(OLD, ["id", "text", "vector"])] * 4], "send only"),
    "some columns before many new rows": ([(OLD, PARTIAL), *[([9001 + 2 * i],) for i in range(33)]], "send only"),
    "large batches": ([(range(5, ROWS + 50, 3),)], "an upsert of 2,015 rows would take about"),
    "a large batch among small ones": ([(range(5, ROWS + 50, 3),), (MIXED,), (OLD,)], "an upsert of 2,015 rows"),
    "one before many": ([(range(5, ROWS + 50, 3),), *[([5, 9001 + i],) for i in range(33)]], "an upsert of 2,015 rows"),
    "deleting the unmatched": ([(MIXED, None, "id", "id = 77")], "for none of the application's calls"),
}


@pytest.mark.long
@pytest.mark.parametrize("name", HISTORIES)
def test_the_upserts_of_the_history_decide_about_their_key(uri, name):
    upserts, expected = HISTORIES[name]
    for arguments in upserts:
        upsert(uri, *arguments)
    lance.dataset(uri).update({"tenant": "'x'"}, "id = 99")
    lance.dataset(uri).optimize.compact_files()

    said = objection(uri, key=["id"])

    assert expected in said
    assert bool(said) == bool(expected), said


def test_the_harm_is_real_and_shows_after_the_index_is_dropped(uri):
    assert objection(uri, key=["id"]) == ""
    upsert(uri, [5], PARTIAL)
    ds = lance.dataset(uri)
    assert len(ds.get_fragment(0).data_files()) == 2
    ds.drop_index("id_idx")
    assert "upserts send only id, vector" in objection(uri, key=["id"], operators=["equals"])


@pytest.mark.parametrize(("operator", "gets_one"), [("equals", True), ("range", False)])
def test_lookups_get_an_index_that_partial_upserts_ignore(uri, operator, gets_one):
    upsert(uri, OLD, PARTIAL)
    run(request(uri, calls_json=json.dumps({"key": ["id"], "operators": [operator]})))
    upsert(uri, [5], PARTIAL)
    ds = lance.dataset(uri)
    assert ("(BloomFilter)" in ds.scanner(filter="id = 7").explain_plan()) == gets_one
    assert [len(fragment.data_files()) for fragment in ds.get_fragments()] == [1] * len(ds.get_fragments())


def test_an_upsert_of_some_columns_during_the_build_leaves_a_bloom_filter(uri, monkeypatch):
    monkeypatch.setattr(verified, "check_files", lambda *_: upsert(uri, OLD, PARTIAL))
    ended = run(request(uri, calls_json='{"key": ["id"], "operators": ["equals"]}'))
    assert (ended["measurements"][0]["type"], len(list(Path(uri).glob("_indices/*")))) == ("BLOOMFILTER", 1)


def embed_again(uri, ids):
    """Upsert whole rows of which only the vector differs."""
    ds = lance.dataset(uri)
    source = ds.to_table(filter=f"id IN {tuple(ids)}").drop_columns("vector")
    ds.merge_insert("id").when_matched_update_all().execute(
        source.append_column("vector", rows(ids, ds.version)["vector"])
    )


# Each step is a second of the application's clock. Capitals are upserts that the log has shown: E sends whole rows with
# other vectors, t only the text, e only the vector, w changes all columns, and F fails. S is planned in a second in
# which another writer commits a t, and its own commit is the next step.
LOGGED = {
    "no log": ("eee", False),
    "all in the log": ("EEE", True),
    "more of the same afterwards": ("EEeeeeeeee", True),
    "and before": ("eeeeEE", True),
    "another writer in between": ("EeeeeE", False),
    "another shape before": ("tEE", False),
    "another shape afterwards": ("EEt", False),
    "another writer overtakes a slow one": ("Sw", False),
    "or the last of several": ("EESe", False),
    "a failed one, and much later another's": ("F" + " " * 99 + "t", False),
}


@pytest.mark.long
@pytest.mark.parametrize(("steps", "proven"), LOGGED.values(), ids=LOGGED)
def test_a_log_proves_whole_rows(uri, monkeypatch, steps, proven):
    committed = {}
    for second, step in enumerate(steps, 1000):
        if step in "Ee":
            embed_again(uri, OLD)
        elif step in "tSw":
            upsert(uri, OLD, None if step == "w" else ["id", "text"])
        if step not in "F ":
            committed[lance.dataset(uri).version] = second + 0.5
    monkeypatch.setattr(logged, "written", lambda _, version: committed.get(version, 0))
    seconds = [second for second, step in enumerate(steps, 1000) if step.isupper()]
    seen = seconds and {"first_ms": 1000 * seconds[0], "last_ms": 1000 * seconds[-1], "count": len(seconds)}

    said = objection(uri, key=["id"], **({"whole_upserts": seen} if seen else {}))

    assert ("seem to send only" in said, not said) == (not proven, proven), said


def test_a_burst_within_the_last_second_hides_no_other_writer(uri, monkeypatch):
    first = lance.dataset(uri).version + 1
    for _ in range(3):
        embed_again(uri, OLD)
    monkeypatch.setattr(logged, "written", lambda _, version: 1000.5 * (version >= first))
    seen = {"first_ms": 1_000_000, "last_ms": 1_000_001, "count": 2}
    assert "seem to send only" in objection(uri, key=["id"], whole_upserts=seen)


def test_logged_upserts_of_some_columns_need_no_history_and_may_have_another_key(uri):
    calls = {"key": ["Name"], "operators": ["equals"], "partial_upserts": [{"key": ["id"]}, {"key": ["gone"]}]}
    assert "some upserts by id send only some columns" in objection(uri, **calls)
    assert objection(uri, "Name", **calls) == ""


def test_a_bloom_filter_gives_way_to_a_proven_btree(uri):
    began = int(1000 * time.time())
    embed_again(uri, OLD)
    calls = {"key": ["id"], "operators": ["equals"]}
    proof = {"whole_upserts": {"first_ms": began, "last_ms": began, "count": 1}}
    steps = [("CREATE", calls), ("REPLACE", calls), ("REPLACE", calls | proof)]
    ends = [run(request(uri, mutation, calls_json=json.dumps(given))) for mutation, given in steps]
    assert [ended["measurements"][0]["type"] for ended in ends] == ["BLOOMFILTER", "BLOOMFILTER", "BTREE"]


@pytest.mark.long
@pytest.mark.parametrize("scatters", [False, True])
def test_each_shape_of_upsert_is_played(tmp_path, scatters):
    def parts(numbers, edition):
        vectors = vectors_of(embeddings(len(numbers), edition, dimension=64))
        return pa.table({"doc": numbers // 20, "part": numbers % 20, "vector": vectors})

    ds = lance.write_dataset(parts(np.arange(26_000), 0), tmp_path)
    shapes = [np.arange(60) + 600 * number for number in range(9)]
    shapes += np.split(np.random.default_rng(0).choice(26_000, 1000, replace=False), 4) * scatters
    for numbers in shapes:
        ds.merge_insert(["doc", "part"]).when_matched_update_all().execute(parts(numbers, ds.version))

    said = objection(ds.uri, "part", key=["doc", "part"])

    assert ("an upsert of 250 rows would take" in said, bool(said)) == (scatters, scatters), said


def test_a_key_that_was_not_learned_is_spared_too(uri):
    upsert(uri, OLD, ["Name", "vector"], "Name")
    assert "send only Name, vector" in objection(uri, "name", operators=["equals"])
    assert objection(uri, "tenant", "BITMAP", operators=["equals"]) == ""
    assert objection(uri, "id", operators=["equals"], key=["Name"]) == ""


@pytest.mark.long
def test_a_key_of_two_columns_keeps_one_unindexed(uri):
    key = ["tenant", "id"]
    upsert(uri, OLD, [*key, "vector"], key)
    assert "send only" in objection(uri, "id", key=key)
    assert objection(uri, "tenant", "BITMAP", key=key, operators=["equals"]) == ""
    assert "send only" in objection(uri, "id", key=key, operators=["equals"])
    upsert(uri, [7], [*key, "vector"], key)
    assert len(lance.dataset(uri).get_fragment(0).data_files()) == 1


@pytest.mark.long
def test_a_key_of_two_columns_gets_both_for_whole_rows(uri):
    key = ["tenant", "id"]
    upsert(uri, MIXED, on=key)
    assert [objection(uri, column, key=key) for column in key] == ["", ""]


def test_upserts_lack_a_column_that_was_added_since(uri):
    upsert(uri, MIXED)
    lance.dataset(uri).add_columns(pa.field("more", pa.int32()))
    assert "seem to send only" in objection(uri, key=["id"])


def test_a_renamed_key_leaves_the_upserts_in_doubt(uri):
    upsert(uri, OLD, PARTIAL)
    lance.dataset(uri).alter_columns({"path": "id", "name": "number"})
    assert "no recent version shows" in objection(uri, "number", key=["number"])


@pytest.mark.parametrize("primary", [False, True])
def test_an_older_lance_upserts_differently_through_an_index(tmp_path, primary):
    marked = {"lance-schema:unenforced-primary-key": "true"} if primary else None
    schema = pa.schema([pa.field("id", pa.int64(), not primary, marked), pa.field("n", pa.int64())])
    ds = lance.write_dataset(pa.table([range(500), range(500)], schema=schema), tmp_path)
    source = pa.table([[1, 600 if primary else None], [7, 7]], schema=schema)
    ds.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(source)
    assert ("same primary key" if primary else "key is NULL") in objection(ds.uri, key=["id"], reader="14.0.0")
    assert objection(ds.uri, key=["id"]) == ""


@pytest.mark.long
def test_scattered_matches_are_faster_to_scan(tmp_path):
    shuffled = np.random.default_rng(0).permutation(300_000)
    uri = lance.write_dataset(pa.table({"price": shuffled, "time": np.sort(shuffled)}), tmp_path).uri
    assert "% of the rows would take about" in objection(uri, "price", operators=["range"])
    assert objection(uri, "price", operators=["equals"]) == ""
    assert objection(uri, "time", operators=["range"]) == ""


def test_rare_wide_rows_do_not_swell_the_miniature(tmp_path):
    ds = lance.write_dataset(pa.table({"image": [bytes(10_000 * (i % 10 == 7)) for i in range(8000)]}), tmp_path)
    assert 100_000 < miniature.rows_of(ds, ["image"], 500_000).nbytes < 1_000_000


def test_a_cleanup_leaves_the_upserts_in_doubt(uri):
    upsert(uri, OLD, PARTIAL)
    lance.dataset(uri).cleanup_old_versions(timedelta(0))
    assert "no recent version shows" in objection(uri, key=["id"])


def test_an_upsert_during_the_build_counts(uri, monkeypatch):
    monkeypatch.setattr(verified, "check_files", lambda *_: upsert(uri, OLD, PARTIAL))
    ended = run(request(uri, calls_json='{"key": ["id"]}'))
    assert (ended["outcome"], list(Path(uri).glob("_indices/*/*"))) == (Outcome.NOTHING_TO_DO, [])


@pytest.mark.parametrize("partial", [False, True])
def test_blobs_and_stable_row_ids(tmp_path, partial):
    def with_blobs(ids):
        return rows(ids, len(ids)).append_column(lance.blob_field("blob"), lance.blob_array([b"x" * 9] * len(ids)))

    ds = lance.write_dataset(with_blobs(range(500)), tmp_path, enable_stable_row_ids=True)
    source = with_blobs([3, 4, 601]).drop_columns(["blob"] if partial else [])
    ds.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(source)
    assert ("send only" in (said := objection(ds.uri, key=["id"])), bool(said)) == (partial, partial), said


def test_a_small_part_of_the_table_gives_the_same_verdicts(uri, monkeypatch):
    monkeypatch.setattr(miniature, "MOST_ROWS", 128)
    assert len(miniature.rows_of(lance.dataset(uri), ["id"])) == 128
    upsert(uri, MIXED)
    assert objection(uri, "Name", key=["Name"]) == ""
    upsert(uri, OLD, PARTIAL)
    assert "send only" in objection(uri, key=["id"])


@pytest.mark.long
@pytest.mark.parametrize(
    ("column", "kind", "operator", "used"),
    [
        ("id", "BTREE", "range", True),
        ("tenant", "BITMAP", "equals", True),
        ("meta.a b", "BITMAP", "range", True),
        ("score", "BTREE", "equals", True),
        ("Name", "BTREE", "prefix", True),
        ("text", "NGRAM", "contains", True),
        ("tags", "LABEL_LIST", "labels", True),
        ("Name", "BITMAP", "prefix", False),
        ("Name", "BTREE", "contains", False),
    ],
)
def test_filters_must_use_the_index(uri, column, kind, operator, used):
    unused = f"{column}_idx is not built, since Lance would use it for none of the application's calls"
    assert objection(uri, column, kind, operators=[operator]) == ("" if used else unused)


@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "limit", "is_built"),
    [(10, 0, False), (1000, 0, True), (1000, 10, False), (1000, 100_000, True), (100_000, 10, True)],
    ids=["frequent", "rare", "rare, with a limit", "rare, with a huge limit", "nearly unique, with a limit"],
)
def test_substrings_get_no_index_if_a_scan_is_cheaper(tmp_path, words, limit, is_built):
    draw = np.random.default_rng(1)
    vocabulary = np.array(["".join(draw.choice(list(string.ascii_lowercase), 12)) for _ in range(words)])
    texts = [" ".join(some) for some in draw.choice(vocabulary, (300_000, 5)).tolist()]
    lance.write_dataset(pa.table({"text": texts}), tmp_path)
    said = objection(str(tmp_path), "text", "NGRAM", operators=["contains"], substring_limit=limit)
    assert (not said, "times as much work" in said) == (is_built, not is_built), said


def test_a_delete_of_the_history_is_a_use(uri):
    assert "for none of" in objection(uri)
    lance.dataset(uri).delete("id IN (7, 8) AND tenant != 'secret'")
    assert objection(uri) == ""


@pytest.mark.long
def test_text_searches_keep_their_hits(uri):
    def scores():
        query = lance.query.MatchQuery("The secret3 far run", "text")
        hits = lance.dataset(uri).to_table(["id", "_score"], full_text_query=query).sort_by("id")
        return hits["_score"].to_pylist()

    before = scores()
    assert "a text search would" in objection(uri, "text", "INVERTED", text=True)
    assert objection(uri, "text", "INVERTED", LIKE_A_SCAN, text=True, filters=["tenant"]) == ""
    assert scores() == pytest.approx(before, rel=1e-4)
