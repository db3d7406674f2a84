"""A table full of copies must not flatter its index: new queries have none."""

from __future__ import annotations

import lance
import numpy as np
import pytest

from engine.quality import copies, shortlist, truth
from engine.quality.query import Query
from engine.tests.test_recall import COMPRESSED, checked, chosen, embeddings, measured, named, table

DIMENSION = 64


def recall_of_unseen(ds, rows, queries, where=lambda _: (None, slice(None)), **options):
    """Measure without the engine's code. `where` gives a query's filter, and the rows that pass it."""
    recalls = []
    for number, query in enumerate(queries):
        sql, passing = where(number)
        distances = ((rows.astype(np.float64) - query) ** 2).sum(axis=1)
        perfect = np.sort(distances[passing])[:10]
        nearest = {"column": "vector", "q": query, "k": 10, **options}
        found = ds.to_table(["id", "_distance"], sql, nearest=nearest, prefilter=True)["id"].to_numpy()
        recalls.append((distances[found] <= perfect[-1] * (1 + 1e-6)).sum() / len(perfect))
    return np.mean(recalls)


def copied(texts, times, noise):
    dice = np.random.default_rng(3)
    rows = np.tile(embeddings(texts, dimension=DIMENSION), (times, 1))
    return (rows + dice.uniform(0, noise, (len(rows), 1)) * dice.normal(size=rows.shape)).astype(np.float32)


TABLES = [
    pytest.param(400, 12, 0, id="duplicates"),
    pytest.param(400, 11, 0.3, id="near copies"),
    pytest.param(160, 250, 0, id="more duplicates than a shortlist has rows", marks=pytest.mark.long),
]


@pytest.fixture(autouse=True)
def enough_queries(monkeypatch, few_queries):
    monkeypatch.setattr(truth, "QUERIES", 50)


@pytest.mark.parametrize(("texts", "times", "noise"), TABLES)
@pytest.mark.long
def test_copies_do_not_flatter_a_coarse_index(tmp_path, texts, times, noise):
    rows = copied(texts, times, noise)
    uri = table(tmp_path / "t", rows)
    found = measured(named(uri, "IVF_RQ", properties={"num_bits": 1, "num_partitions": 1}))
    real = recall_of_unseen(lance.dataset(uri), rows, embeddings(200, 1, DIMENSION))
    assert found["recall"] <= real + 2 * found["recall_error"] < 0.95
    assert measured(checked(uri))["recall"] == found["recall"]


@pytest.mark.long
@pytest.mark.parametrize(("texts", "times", "noise"), TABLES)
def test_the_choice_serves_new_queries(tmp_path, monkeypatch, texts, times, noise):
    monkeypatch.setattr(truth, "QUERIES", 200)
    rows = copied(texts, times, noise)
    uri = table(tmp_path / "t", rows)
    measured(chosen(uri, **COMPRESSED))
    assert recall_of_unseen(lance.dataset(uri), rows, embeddings(400, 1, DIMENSION)) >= 0.92


def gaussian(count, seed):
    return np.random.default_rng(seed).normal(size=(count, 24)).astype(np.float32)


def clustered(count, seed):
    return embeddings(count, seed, 48)


@pytest.mark.long
@pytest.mark.parametrize(
    ("draw", "times", "noise", "excess"),
    [(gaussian, 1, 0, 0.03), (clustered, 1, 0, 0.01), (gaussian, 3, 0, 0.1), (gaussian, 8, 0.2, 0.1)],
    ids=["no clusters", "clusters", "duplicates", "near copies"],
)
def test_a_graph_is_reported_as_new_queries_find_it(tmp_path, monkeypatch, draw, times, noise, excess):
    """A bias shows best in the narrow search of an old reader. Hidden copies still lead that search to its rows."""
    monkeypatch.setattr(truth, "QUERIES", 400)
    rows = np.tile(draw(12_000 // times, 0), (times, 1))
    rows += noise * np.random.default_rng(2).normal(size=rows.shape).astype(np.float32)
    ds = lance.dataset(table(tmp_path / "t", rows))
    ds.create_index("vector", "IVF_HNSW_FLAT", name="idx", num_partitions=1, m=20, ef_construction=50)
    found = measured(checked(ds.uri, oldest_reader="11.0.0"))
    real = recall_of_unseen(ds, rows, draw(1000, 1), ef=15)
    assert real - 0.06 <= found["recall"] <= real + excess


@pytest.mark.long
def test_a_graph_of_tight_groups_is_tested_with_queries_from_outside_them(tmp_path):
    """The members of a group find each other in any graph, and other queries do much worse."""
    rows = np.repeat(gaussian(100, 0), 40, axis=0) + 0.05 * gaussian(4000, 1)
    ds = lance.dataset(table(tmp_path / "t", np.random.default_rng(2).permutation(rows)))
    ds.create_index("vector", "IVF_HNSW_FLAT", name="idx", num_partitions=1, m=20, ef_construction=50)
    found = measured(checked(ds.uri, oldest_reader="11.0.0"))
    stored = np.array(ds.to_table()["vector"].to_pylist())
    assert recall_of_unseen(ds, stored, gaussian(400, 3), ef=15) - 0.06 <= found["recall"] < 0.92


@pytest.mark.long
@pytest.mark.parametrize("values", [np.sign, lambda drawn: np.maximum(drawn, 0)], ids=["bits", "none negative"])
def test_moved_queries_keep_to_the_range_that_a_graph_quantizes(tmp_path, values):
    rows, queries = values(gaussian(3000, 0)), values(gaussian(300, 1))
    ds = lance.dataset(table(tmp_path / "t", rows))
    ds.create_index("vector", "IVF_HNSW_SQ", name="idx", num_partitions=1, m=20, ef_construction=50)
    found = measured(checked(ds.uri))
    assert (found["recall"], found.get("wrong")) == (pytest.approx(recall_of_unseen(ds, rows, queries), abs=0.04), None)


def test_a_column_of_one_vector_gets_an_exact_index(tmp_path, monkeypatch):
    monkeypatch.setattr(shortlist, "MOST_COPIES", 100)
    found = measured(chosen(table(tmp_path / "t", copied(1, 2000, 0))))
    assert (found["type"], found["queries"], "recall" in found) == ("IVF_FLAT", 0, False)


SMOOTH = [0.5 * rank**0.05 for rank in range(1, 175)]


@pytest.mark.parametrize(
    ("distances", "hidden"),
    [
        (SMOOTH, 0),
        ([distance for distance in SMOOTH[:15] for _ in range(12)], 0),
        ([0.01, *SMOOTH], 1),
        ([0.01] * 11 + SMOOTH, 11),
        ([0.9 * distance for distance in SMOOTH[:3]] + SMOOTH[11:], 3),
        ([0.01] * 130 + SMOOTH[:44], 0),
        ([-1, *SMOOTH], 0),
    ],
    ids=["none", "duplicates of neighbours", "one", "equal ones", "far ones", "a cluster", "dot"],
)
def test_near_copies_end_at_a_gap(distances, hidden):
    hits = list(enumerate(distances))
    assert copies.near(Query([], own=-1), hits) == set(range(hidden))
    assert not copies.near(Query([]), hits), "a user's own query is taken as it is"


@pytest.mark.parametrize("noise", [1e-3, 1e-2])
@pytest.mark.long
def test_queries_may_be_near_copies_themselves(tmp_path, noise):
    """Then the hard part is to rank the rows of one group, under filters and with query options too."""

    def drawn(count, seed):
        dice = np.random.default_rng(seed)
        templates = embeddings(40, dimension=DIMENSION)[dice.integers(0, 40, count)]
        return (templates + noise * dice.normal(size=templates.shape)).astype(np.float32)

    rows, queries = drawn(1600, 0), drawn(100, 1)
    uri = table(tmp_path / "t", rows)
    found = measured(named(uri, "IVF_SQ", properties={"num_partitions": 1}))
    real = recall_of_unseen(lance.dataset(uri), rows, queries)
    assert found["filtered_recall"] <= found["recall"] <= real + 2 * found["recall_error"] < 0.9
    options = found["options"][0]
    refined = recall_of_unseen(lance.dataset(uri), rows, queries, refine_factor=options["refine_factor"])
    assert options["recall"] == pytest.approx(refined, abs=0.08)


@pytest.mark.long
@pytest.mark.parametrize("metric", ["l2", "cosine"])
def test_copies_that_differ_by_rounding_do_not_fail_an_exact_index(tmp_path, metric):
    uri = table(tmp_path / "t", copied(30, 30, 1e-3))
    assert measured(chosen(uri, metric=metric))["recall"] >= 0.99
