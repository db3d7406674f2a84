"""Recall under filters: what is reported is what an application gets, and the choice holds it where it can."""

from __future__ import annotations

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine.indexes import candidates, choice
from engine.outcome import Outcome
from engine.quality import prefilters, truth
from engine.quality.space import Space
from engine.tests.conftest import warnings_of
from engine.tests.test_copies import recall_of_unseen
from engine.tests.test_engine import request, run
from engine.tests.test_recall import (
    COMPRESSED,
    UNFILTERED,
    checked,
    chosen,
    column,
    contents,
    embeddings,
    measured,
    named,
)

ROWS, PARTITIONS, CATEGORIES = 4000, 40, 8
VECTORS, QUERIES = embeddings(ROWS), embeddings(100, 1)
PARTITIONED = {"num_partitions": PARTITIONS}


def category(vectors):
    return (vectors @ embeddings(CATEGORIES, 5).T).argmax(axis=1)


@pytest.fixture(autouse=True)
def small_partitions(monkeypatch, few_queries):
    monkeypatch.setattr(truth, "QUERIES", 100)
    for module in (candidates, choice):
        monkeypatch.setattr(module, "NARROW", ROWS // PARTITIONS)


@pytest.fixture
def uri(tmp_path):
    rows = pa.table({"id": range(ROWS), "Kind": category(VECTORS), "vector": column(VECTORS)})
    return lance.write_dataset(rows, tmp_path / "t", max_rows_per_file=1500).uri


def in_another_category(uri, **options):
    def where(number):
        other = (category(QUERIES)[number] + 1 + number % (CATEGORIES - 1)) % CATEGORIES
        return f"`Kind` = {other}", category(VECTORS) == other

    return recall_of_unseen(lance.dataset(uri), VECTORS, QUERIES, where, **options)


def distances_of_a_tenant(uri, **options):
    nearest = {"column": "vector", "q": QUERIES[0], "k": 10, **options}
    return lance.dataset(uri).to_table(["_distance"], "id < 6", nearest=nearest, prefilter=True)["_distance"].to_numpy()


def mean_of(low):
    """Undo the caution with which a low filtered recall is reported."""
    return low["recall"] + max(0, low["recall_error"] - 0.02)


@pytest.mark.long
def test_what_filters_cost_is_reported_with_its_cure(uri):
    found = measured(named(uri, "IVF_SQ", properties=PARTITIONED))
    real = in_another_category(uri)
    assert found["filtered_recall"] <= real + found["filtered_recall_error"] < 0.95 <= found["recall"]
    assert np.isinf(distances_of_a_tenant(uri)).any()
    assert any(result.get("infinite_distances") for result in found["filters"])
    (warning,) = warnings_of(found)
    assert ("infinite _distance" in warning, f".nprobes({PARTITIONS})" in warning) == (True, True)
    cure = {name: value for name, value in found["filter_options"].items() if name in ("nprobes", "refine_factor")}
    assert in_another_category(uri, **cure) >= 0.95
    assert np.isfinite(distances_of_a_tenant(uri, **cure)).all()


@pytest.mark.long
def test_a_check_filters_on_the_indexed_columns(uri):
    measured(named(uri, "IVF_SQ", properties=PARTITIONED))
    lance.dataset(uri).create_scalar_index("Kind", "BITMAP")
    found = measured(checked(uri, index_name="idx"))
    (real,) = [result for result in found["filters"] if result["filter"].startswith("a value of Kind")]
    assert mean_of(real) == pytest.approx(in_another_category(uri), abs=2 * real["recall_error"])
    assert found["filter_options"]["nprobes"] == PARTITIONS


@pytest.mark.parametrize(
    ("goal", "meets"),
    [
        ({}, True),
        (COMPRESSED, True),
        (COMPRESSED | UNFILTERED, False),
        (COMPRESSED | UNFILTERED | {"filter_columns": ["kind"]}, True),
    ],
)
@pytest.mark.long
def test_the_choice_serves_filters_at_any_price_unless_there_are_none(uri, monkeypatch, goal, meets):
    monkeypatch.setattr(candidates, "SPEED", dict.fromkeys(candidates.SPEED, 1000))
    found = measured(chosen(uri, **goal))
    assert (in_another_category(uri) >= 0.94, np.isfinite(distances_of_a_tenant(uri)).all()) == (meets, meets)
    assert (found["filtered_recall"] >= 0.95, not warnings_of(found)) == (meets, meets)


@pytest.mark.long
def test_a_named_filter_is_binding(uri):
    before = contents(uri)
    ended = named(uri, "IVF_SQ", properties=PARTITIONED, min_recall=0.9, filter_columns=["Kind"])
    assert measured(ended, Outcome.REJECTED)["recall"] >= 0.9
    assert ("under a filter" in ended["message"], contents(uri)) == (True, before)
    ended = chosen(uri, filter_columns=["gone"])
    assert (ended["outcome"], "'gone'" in ended["message"]) == (Outcome.STALE, True)


def test_an_optimize_does_not_rewrite_a_large_single_partition(tmp_path):
    """Such a partition is not overgrown, so new rows go into small segments, which merge with each other."""
    uri = str(tmp_path / "t")
    ds = lance.write_dataset(pa.table({"vector": column(embeddings(20_000, dimension=8))}), uri)
    ds.create_index("vector", "IVF_FLAT", name="idx", num_partitions=1, target_partition_size=20_000)
    (built,) = ds.describe_indices()[0].segments
    for seed in range(3):
        lance.write_dataset(pa.table({"vector": column(embeddings(1, seed, 8))}), uri, mode="append")
        assert run(request(uri, "OPTIMIZE", "", ""))["outcome"] == Outcome.DONE
    segments = [segment.uuid for segment in lance.dataset(uri).describe_indices()[0].segments]
    assert (len(segments), built.uuid in segments) == (2, True)


NUMBERS = range(600)


@pytest.mark.parametrize(
    ("values", "sizes"),
    [
        (pa.array([f"it's {i % 3}" for i in NUMBERS]), {200}),
        (pa.array([str(i % 3) for i in NUMBERS]).dictionary_encode(), {200}),
        (pa.array([None if i % 3 else i % 2 == 0 for i in NUMBERS]), {100}),
        (pa.array([[f"t{i % 5}", "all"] for i in NUMBERS]), {120, 600}),
        (pa.array(NUMBERS, pa.timestamp("s")), set(range(40, 120))),
        (pa.array([{"a": i} for i in NUMBERS]), set()),
        (pa.nulls(600, pa.string()), set()),
    ],
    ids=["strings", "dictionary", "booleans", "labels", "times", "structs", "nulls"],
)
def test_filters_on_any_column(tmp_path, values, sizes):
    ds = lance.write_dataset(pa.table({"a b": values, "vector": column(VECTORS[:600])}), tmp_path / "t")
    found = [kind for kind in prefilters.choose(Space(ds, "vector", "l2"), ["a b"]) if "a value" in kind.name]
    seen = {len(selection.ids) for kind in found for selection in kind.selections}
    assert (seen <= sizes, bool(seen)) == (True, bool(sizes))


@pytest.mark.parametrize(
    "values",
    [
        pa.array([f"it's {i % 200}" for i in NUMBERS]),
        pa.array([str(i % 30) for i in NUMBERS]).dictionary_encode(),
        pa.array([[f"t{i % 50}"] for i in NUMBERS]),
        pa.array(NUMBERS, pa.timestamp("s")),
    ],
    ids=["strings", "dictionary", "labels", "times"],
)
def test_wide_filters_on_any_column(tmp_path, values):
    ds = lance.write_dataset(pa.table({"a b": values, "vector": column(VECTORS[:600])}), tmp_path / "t")
    wide = prefilters.choose(Space(ds, "vector", "l2"), ["a b"])[-1]
    assert [len(selection.ids) for selection in wide.selections] == pytest.approx([300, 300], abs=70)


@pytest.mark.long
@pytest.mark.parametrize("reader", ["11.0.0", "15.0.0"])
def test_a_graph_is_reported_as_new_queries_find_it_under_filters_of_each_width(tmp_path, monkeypatch, reader):
    monkeypatch.setattr(truth, "QUERIES", 200)
    points = np.random.default_rng(0).normal(size=(10_200, 24)).astype(np.float32)
    vectors, queries = points[200:], points[:200]
    ids = np.arange(len(vectors))
    ds = lance.write_dataset(pa.table({"id": ids, "tenant": ids % 100, "vector": column(vectors)}), tmp_path / "t")
    ds.create_index("vector", "IVF_HNSW_FLAT", name="idx", num_partitions=1, m=20, ef_construction=50)
    beam = {"ef": 15} if reader == "11.0.0" else {}

    found = measured(checked(ds.uri, index_name="idx", oldest_reader=reader, filter_columns=["tenant"]))

    def under(tenants):
        return recall_of_unseen(ds, vectors, queries, lambda _: (f"tenant < {tenants}", ids % 100 < tenants), **beam)

    assert found["filtered_recall"] == pytest.approx(min(map(under, (5, 20, 50, 95))), abs=0.03)


@pytest.mark.long
@pytest.mark.parametrize("name", ["items", "items.item.a"])
def test_a_filter_that_cannot_be_tested_is_named(tmp_path, name):
    rows = pa.table({"items": [[{"a": i}] for i in NUMBERS], "vector": column(VECTORS[:600])})
    found = measured(chosen(lance.write_dataset(rows, tmp_path / "t").uri, filter_columns=[name]))
    assert f"no filter on {name} could be tested" in warnings_of(found)[0]
    assert not any("column" in result for result in found["filters"])


@pytest.mark.long
def test_reported_filters_are_on_the_tables_own_categories(uri):
    found = measured(named(uri, "IVF_SQ", properties=PARTITIONED))
    real, wide = (result for result in found["filters"] if "column" in result)
    assert (real["column"], wide["column"]) == ("Kind", "Kind")
    assert mean_of(real) == pytest.approx(in_another_category(uri), abs=2 * real["recall_error"])
