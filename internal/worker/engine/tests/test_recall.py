"""Recall as a promise: what is chosen, what is measured, and what never goes live."""

from __future__ import annotations

import base64
import functools
import json
import shutil
from dataclasses import replace
from pathlib import Path

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine.indexes import choice, verified
from engine.lancelib import clone
from engine.outcome import Outcome
from engine.quality import shortlist, truth, workload
from engine.quality.space import Space
from engine.request import Goal
from engine.tests.conftest import warnings_of
from engine.tests.test_engine import request, run

DIMENSION, ROWS, K = 32, 3000, 10
COMPRESSED = {"max_index_share": 1}
UNFILTERED = {"unfiltered": "stated"}


@pytest.fixture(autouse=True)
def few_rows_are_enough(monkeypatch, few_queries):
    monkeypatch.setattr(truth, "QUERIES", 100)


def embeddings(count, seed=0, dimension=DIMENSION):
    """Draw vectors around topics, as a model makes them."""
    topics, dice = np.random.default_rng(9).normal(size=(40, dimension)), np.random.default_rng(seed)
    return (topics[dice.integers(0, 40, count)] + 0.7 * dice.normal(size=(count, dimension))).astype(np.float32)


def column(vectors):
    return pa.FixedSizeListArray.from_arrays(vectors.ravel(), vectors.shape[1])


def table(path, vectors, **options):
    vectors = column(vectors) if isinstance(vectors, np.ndarray) else vectors
    lance.write_dataset(pa.table({"id": range(len(vectors)), "vector": vectors}), str(path), **options)
    return str(path)


@pytest.fixture
def uri(tmp_path):
    return table(tmp_path / "table", embeddings(ROWS), max_rows_per_file=1000)


def named(uri, kind, mutation="CREATE", properties=None, column="vector", **more):
    text = json.dumps({"index_type": kind} | (properties or {}))
    return run(request(uri, mutation, column, kind, properties_json=text, **more))


def chosen(uri, mutation="CREATE", metric=None, **more):
    return named(uri, "IVF_PQ", mutation, metric and {"metric": metric}, choose=True, **more)


def checked(uri, **more):
    return run(request(uri, "CHECK", "", "", **{"index_name": ""} | more))


def measured(ended, outcome=Outcome.DONE):
    assert ended["outcome"] == outcome, ended["message"]
    (found,) = ended["measurements"]
    return found


def true_recall(uri, metric="l2", queries=None, **options):
    """Measure with queries that are not in the table, and without the engine's code."""
    ds, hits = lance.dataset(uri), []
    rows = np.array(ds.to_table(["vector"])["vector"].to_pylist())
    rows = rows / np.linalg.norm(rows, axis=1, keepdims=True) if metric == "cosine" else rows
    for query in embeddings(200, 1, rows.shape[1]) if queries is None else queries:
        exact = np.argsort(((rows - query) ** 2).sum(axis=1) if metric == "l2" else -rows @ query)[:K]
        found = ds.to_table(["id", "_distance"], nearest={"column": "vector", "q": query, "k": K, **options})
        hits.append(len(set(exact) & set(found["id"].to_pylist())) / K)
    return np.mean(hits)


def contents(uri):
    return {
        str(path): path.is_file() and path.stat().st_size for path in Path(uri).rglob("*") if path.name != "_indices"
    }


@pytest.mark.long
@pytest.mark.parametrize(
    ("metric", "target"),
    [
        ("cosine", 0),
        ("l2", 1),
        *(pytest.param(*case, marks=pytest.mark.long) for case in [("l2", 0), ("dot", 0), ("l2", 0.7)]),
    ],
)
def test_a_chosen_index_keeps_the_promise_for_other_queries(uri, metric, target):
    found = measured(chosen(uri, metric=metric, min_recall=target, **COMPRESSED if target < 1 else {}))
    real = true_recall(uri, metric)
    assert real >= (target or 0.95)
    assert found["recall"] == pytest.approx(real, abs=max(0.02, 2 * found["recall_error"]))
    assert f"metric={metric}" in found["set"]
    assert (found["type"] == "IVF_FLAT") == (target == 1)
    assert found["bytes"] == lance.dataset(uri).describe_indices()[0].total_size_bytes
    assert min(found[key] for key in ("query_ms", "scan_ms", "cold_bytes", "build_seconds", "verify_seconds")) > 0


@pytest.mark.long
def test_partitions_grow_until_a_plain_query_probes_enough(tmp_path, monkeypatch):
    dice = np.random.default_rng(0)
    uri = table(tmp_path / "t", dice.normal(size=(6000, 64)).astype(np.float32))
    ladder = [choice.Candidate("IVF_SQ", rows, 8) for rows in (50, 100, 400)]
    monkeypatch.setattr(choice, "ladder", lambda _: ladder)
    monkeypatch.setattr(choice, "NARROW", 50)
    monkeypatch.setattr(choice, "PRICE", 0)
    found = measured(chosen(uri, oldest_reader="8.0.0", **COMPRESSED, **UNFILTERED))
    assert "num_partitions=15" in found["set"]
    assert true_recall(uri, queries=dice.normal(size=(100, 64)), nprobes=20) >= 0.95


@pytest.mark.sampled
@pytest.mark.parametrize("rows", [1, 2, 11, 1000])
def test_a_small_table_loses_nothing(tmp_path, rows):
    found = measured(chosen(table(tmp_path / "t", embeddings(rows))))
    assert (found["type"], found.get("recall")) == ("IVF_FLAT", 1 if rows > 1 else None)


@pytest.mark.long
def test_the_choice_is_one_that_the_readers_can_use(uri, tmp_path):
    old = {"oldest_reader": "3.0.0", "unreadable_index_types": {"IVF_RQ": "Lance 8.0"}} | COMPRESSED
    assert measured(chosen(uri, **old))["type"] == "IVF_SQ"
    assert measured(chosen(table(tmp_path / "odd", embeddings(ROWS, dimension=30)), **COMPRESSED))["type"] == "IVF_SQ"


@pytest.mark.long
def test_a_graph_is_measured_as_the_application_searches_it(tmp_path):
    uri = table(tmp_path / "t", np.random.default_rng(0).normal(size=(ROWS, 64)).astype(np.float32))
    now = measured(named(uri, "IVF_HNSW_FLAT", properties={"m": 8}))
    narrow, old = (measured(checked(uri, oldest_reader=reader)) for reader in ("12.0.0", "3.0.0"))
    assert narrow["recall"] < now["recall"] - 0.1
    assert (warnings_of(narrow), "lower recall from HNSW" in warnings_of(old)[0]) == ([], True)
    assert measured(chosen(uri, "REPLACE", oldest_reader="3.0.0"))["type"] == "IVF_FLAT"


@pytest.mark.long
def test_a_target_that_only_query_options_reach_leaves_the_table_alone(uri):
    before = contents(uri)
    ended = chosen(uri, max_index_bytes=ROWS * 40)
    found = measured(ended, Outcome.REJECTED)
    assert found["recall"] < 0.95 <= found["options"][-1]["recall"]
    assert f".refine_factor({found['options'][-1]['refine_factor']})" in ended["message"]
    assert contents(uri) == before
    lower = float(ended["message"].partition("--recall ")[2].partition(":")[0])
    assert measured(chosen(uri, max_index_bytes=ROWS * 40, min_recall=lower))["bytes"] <= ROWS * 40


@pytest.mark.long
def test_a_size_that_nothing_fits(uri):
    for ended in (chosen(uri, max_index_bytes=1000), named(uri, "IVF_SQ", max_index_bytes=1000)):
        assert (ended["outcome"], "raise --max-size" in ended["message"]) == (Outcome.REJECTED, True)
    assert not list(Path(uri).glob("_indices/*"))


@pytest.mark.long
def test_a_named_index_is_built_as_asked_with_a_warning(uri):
    found = measured(named(uri, "IVF_RQ", properties={"num_bits": 1}))
    assert (found["type"], "num_bits=1" in found["set"]) == ("IVF_RQ", True)
    assert found["recall"] == pytest.approx(true_recall(uri), abs=2 * found["recall_error"])
    factor = found["options"][-1]["refine_factor"]
    assert f".refine_factor({factor})" in warnings_of(found)[0]
    assert true_recall(uri, refine_factor=factor) >= 0.95
    assert measured(named(uri, "IVF_RQ", "REPLACE", min_recall=0.95), Outcome.REJECTED)["recall"] < 0.95


@pytest.mark.long
def test_a_coarse_index_is_not_taken_for_a_wrong_one(tmp_path):
    uri = table(tmp_path / "t", np.random.default_rng(0).normal(size=(ROWS, 128)).astype(np.float32))
    assert measured(named(uri, "IVF_PQ", properties={"num_sub_vectors": 1}))["recall"] < 0.3


@pytest.mark.long
def test_an_unasked_rebuild_does_not_lower_recall(uri):
    old = measured(named(uri, "IVF_RQ", properties={"num_bits": 8}))["recall"]
    before = contents(uri)
    ended = named(uri, "IVF_RQ", "REPLACE", {"num_bits": 3}, no_worse=True)
    assert (ended["outcome"], "the old index has" in ended["message"]) == (Outcome.REJECTED, True)
    assert contents(uri) == before
    assert measured(chosen(uri, "REPLACE", min_recall=0.7, no_worse=True, **COMPRESSED))["recall"] >= old - 0.015


@pytest.mark.long
def test_unindexed_rows_do_not_block_a_rebuild(uri):
    measured(named(uri, "IVF_RQ", properties={"num_bits": 1}))
    table(uri, embeddings(ROWS, 2), mode="append")
    flattered = measured(checked(uri))["recall"]
    rebuilt = measured(named(uri, "IVF_RQ", "REPLACE", properties={"num_bits": 2}, no_worse=True))
    assert rebuilt["recall"] < flattered - 0.05
    assert len(list(Path(uri).glob("_indices/*"))) == 2


@pytest.mark.long
def test_an_optimize_leaves_alone_what_it_would_ruin(uri):
    measured(named(uri, "IVF_PQ", properties={"metric": "dot", "num_sub_vectors": 16, "max_iterations": 3}))
    table(uri, embeddings(300, 2), mode="append")
    before = measured(checked(uri))["recall"]
    ended = run(request(uri, "OPTIMIZE", "", ""))
    assert (ended["outcome"], "--recall" in ended["message"]) == (Outcome.REFUSED, True)
    worse = named(uri, "IVF_PQ", "REPLACE", {"num_sub_vectors": 4}, no_worse=True)
    assert measured(worse, Outcome.REJECTED)["recall"] < before
    lance.dataset(uri).optimize.optimize_indices()
    assert measured(checked(uri))["recall"] < before - 0.1, "Lance is fixed, and the guard can go"


def other_rows(uri, tmp_path, build, job, ds, recipe, _checkpoint):
    """Build over the same rows in another order, as after a rewrite that the index has not followed."""
    rows = ds.to_table()
    other = lance.write_dataset(rows.take(np.roll(range(len(rows)), 1)), tmp_path / "other", max_rows_per_file=1000)
    column = job.request.column_name
    segment = other.create_index_uncommitted(column, name=job.index, fragment_ids=[0, 1, 2], **recipe.arguments())
    shutil.copytree(f"{other.uri}/_indices/{segment.uuid}", f"{uri}/_indices/{segment.uuid}")
    return [replace(segment, dataset_version=ds.version)]


def cut_off(uri, _, build, job, ds, recipe, _checkpoint):
    (segment,) = build(job, ds, recipe)
    for file in Path(f"{uri}/_indices/{segment.uuid}").iterdir():
        file.write_bytes(file.read_bytes()[:-100] + bytes(100))
    return [segment]


@pytest.mark.long
@pytest.mark.parametrize("plant", [other_rows, cut_off])
@pytest.mark.parametrize(
    ("column", "kind"),
    [("vector", "IVF_SQ"), pytest.param("vector", "IVF_HNSW_SQ", marks=pytest.mark.long), ("id", "BTREE")],
)
def test_a_planted_bad_index_never_goes_live(uri, tmp_path, monkeypatch, plant, column, kind):
    measured(named(uri, kind, column=column))
    before = contents(uri)
    monkeypatch.setattr(verified, "build", functools.partial(plant, uri, tmp_path, verified.build))
    ended = named(uri, kind, "REPLACE", column=column)
    assert measured(ended, Outcome.REJECTED)["wrong"] in ended["message"]
    assert contents(uri) == before


def awkward(dimension=DIMENSION):
    """Half of the rows are copies of five, and others have no usable vector."""
    vectors = embeddings(ROWS, dimension=dimension) + 1000
    vectors[::2] = vectors[np.arange(ROWS // 2) % 5 * 2]
    vectors[1::50], vectors[3::50] = np.nan, 0
    return pa.array([None if i % 50 == 5 else row for i, row in enumerate(vectors)], pa.list_(pa.float32(), dimension))


@pytest.mark.long
@pytest.mark.parametrize("metric", ["l2", "cosine", "dot", "hamming"])
def test_the_shortlist_changes_no_distance(tmp_path, monkeypatch, metric):
    bits = column(np.packbits(embeddings(ROWS, dimension=128) > 0, axis=1))
    vectors = {"l2": awkward(), "hamming": bits}.get(metric, embeddings(ROWS))
    uri = table(tmp_path / "t", vectors, max_rows_per_file=700, enable_stable_row_ids=metric == "dot")
    lance.dataset(uri).delete("id % 7 = 0")
    space = Space(lance.dataset(uri), "vector", metric)
    assert shortlist.possible(space)
    monkeypatch.setattr(truth, "QUERIES", 16)
    drawn = workload.draw(space, Goal())
    assert (len(drawn.plain) >= 16, len(drawn.filtered)) == (True, 4)
    for query in [*drawn.plain, *drawn.with_near_copies, *drawn.long, *(q for c in drawn.filtered for q in c.queries)]:
        exact = [distance for _, distance in space.search(query, space.exactly).hits]
        assert list(query.nearest.values())[: query.k] == pytest.approx(exact, rel=1e-4, abs=1e-5)


@pytest.mark.long
def test_recall_is_the_same_without_a_shortlist(uri, monkeypatch):
    fast = measured(named(uri, "IVF_RQ", properties={"num_bits": 1, "num_partitions": 20}))
    monkeypatch.setattr(shortlist, "possible", lambda _: False)
    slow = measured(checked(uri))
    assert (slow["recall"], slow["recall_at_100"]) == (fast["recall"], fast["recall_at_100"])
    assert slow["filters"][:3] == fast["filters"][:3]


@pytest.mark.parametrize("metric", ["l2", "cosine"])
@pytest.mark.long
def test_duplicates_are_no_misses(tmp_path, metric):
    vectors = awkward() if metric == "l2" else np.repeat(embeddings(60), 50, axis=0)
    uri = table(tmp_path / "t", vectors)
    assert measured(named(uri, "IVF_FLAT", properties={"metric": metric}))["recall"] == 1
    assert measured(chosen(uri, "REPLACE", **COMPRESSED if metric == "cosine" else {}))["recall"] >= 0.95


@pytest.mark.long
@pytest.mark.parametrize(
    ("vectors", "metric"),
    [
        (column(embeddings(ROWS).astype(np.float16)), "l2"),
        (column(embeddings(ROWS).astype(np.float64)), "cosine"),
        (column(np.packbits(embeddings(ROWS, dimension=128) > 0, axis=1)), "hamming"),
        (pa.ListArray.from_arrays(range(0, 3 * 1200 + 1, 3), column(embeddings(3 * 1200))), "cosine"),
        (pa.FixedShapeTensorArray.from_numpy_ndarray(embeddings(ROWS)), "l2"),
    ],
    ids=["float16", "float64", "bits", "multivector", "tensor"],
)
def test_other_vectors(tmp_path, vectors, metric):
    uri = table(tmp_path / "t", vectors)
    target = 0.95
    assert measured(chosen(uri, metric=metric, min_recall=target, by_name=True))["recall"] >= target
    assert measured(checked(uri))["recall"] >= target


@pytest.mark.long
@pytest.mark.parametrize("name", ["Vec tor", "outer.Inner", "query_index"])
def test_other_columns(tmp_path, name):
    vectors, (top, _, inner) = column(embeddings(9000)), name.partition(".")
    values = pa.StructArray.from_arrays([vectors], [inner]) if inner else vectors
    lance.write_dataset(pa.table({top: values}), tmp_path / "t")
    assert measured(chosen(str(tmp_path / "t"), column=name))["recall"] >= 0.95


@pytest.mark.long
def test_a_clone_is_previewed_with_the_files_of_its_source(uri, tmp_path):
    measured(named(uri, "IVF_SQ"))
    clone, before = lance.dataset(uri).shallow_clone(tmp_path / "clone", 2).uri, contents(uri)
    table(clone, embeddings(500, 3), mode="append")
    assert measured(chosen(clone, "REPLACE", no_worse=True))["rows"] == ROWS + 500
    assert contents(uri) == before


@pytest.mark.long
def test_the_oldest_file_format(tmp_path):
    uri = table(tmp_path / "t", embeddings(ROWS), data_storage_version="legacy")
    assert measured(chosen(uri))["recall"] >= 0.95
    assert measured(checked(uri))["recall"] >= 0.95


@pytest.mark.long
def test_a_clone_beside_the_table_leaves_nothing(uri, monkeypatch):
    measured(named(uri, "IVF_SQ"))
    table(uri, embeddings(500, 3), mode="append")
    monkeypatch.setattr(clone, "lacks_indexes", lambda *_: True)
    measured(named(uri, "IVF_SQ", "REPLACE", no_worse=True))
    assert len(list(Path(uri).glob("_indices/*"))) == 2


def test_what_cannot_be_tested_is_not_called_wrong(tmp_path):
    uri, words = str(tmp_path / "t"), [f"word{i} of lance" for i in range(ROWS)]
    ds = lance.write_dataset(pa.table({"text": words, "vector": column(embeddings(ROWS))}), uri)
    ds.create_index("vector", "IVF_SQ", train=False)
    ds.create_scalar_index("text", "INVERTED", name="a", base_tokenizer="raw")
    assert measured(named(uri, "INVERTED", column="text"))["queries"] > 0
    found = checked(uri)["measurements"]
    assert [(m["queries"], "wrong" in m, len(warnings_of(m))) for m in found] == [(0, False, 1)] * 3


@pytest.mark.long
def test_a_check_measures_each_index_and_writes_nothing(uri):
    assert checked(uri)["outcome"] == Outcome.NOTHING_TO_DO
    ds = lance.dataset(uri)
    ds.create_index("vector", "IVF_RQ", name="coarse", num_bits=1, num_partitions=30)
    real = true_recall(uri)
    ds.create_index("vector", "IVF_FLAT", name="exact", num_partitions=1)
    ds.create_scalar_index("id", "BTREE")
    before = contents(uri)
    ended = checked(uri)
    found = {measurement["index"]: measurement for measurement in ended["measurements"]}
    assert (ended["outcome"], contents(uri), ended["figures"]["bytes_read"] > 0) == (Outcome.DONE, before, True)
    assert found["coarse"]["recall"] == pytest.approx(real, abs=2 * found["coarse"]["recall_error"])
    assert max(options["recall"] for options in found["coarse"]["options"]) >= 0.99
    assert {"num_bits=1", "num_partitions=30", "metric=l2"} <= set(found["coarse"]["set"])
    assert (found["exact"]["recall"], found["id_idx"]["queries"] > 0, "wrong" in found["id_idx"]) == (1, True, False)
    assert measured(checked(uri, index_name="exact"))["index"] == "exact"
    assert checked(uri, index_name="other")["outcome"] == Outcome.STALE


@pytest.mark.long
def test_a_check_with_the_users_own_queries(uri):
    measured(named(uri, "IVF_RQ", properties={"num_bits": 1}))
    queries = 3 * np.random.default_rng(0).normal(size=(60, DIMENSION)).astype("<f4")
    found = measured(checked(uri, queries=base64.b64encode(queries.tobytes()).decode()))
    assert (found["queries"], found["recall"]) == (60, pytest.approx(true_recall(uri, queries=queries), abs=0.005))


@pytest.mark.long
@pytest.mark.parametrize("damage", [lambda file: file.write_bytes(bytes(file.stat().st_size)), Path.unlink])
def test_damage_in_another_column_is_not_blamed_on_an_index(tmp_path, damage):
    words = [f"word{i} of lance" for i in range(500)]
    ds = lance.write_dataset(pa.table({"id": range(500), "text": words, "vector": column(embeddings(500))}), tmp_path)
    ds.create_index("vector", "IVF_RQ", num_bits=1, num_partitions=10)
    ds.create_scalar_index("id", "BTREE")
    ds.create_scalar_index("text", "INVERTED")
    ds.add_columns({"extra": "id + 1"})
    damage(tmp_path / "data" / ds.get_fragments()[0].data_files()[1].path)
    found = checked(ds.uri)["measurements"]
    assert [("wrong" in m, "query_ms" in m, "not timed" in warnings_of(m)[0]) for m in found] == [
        (False, False, True)
    ] * 3
