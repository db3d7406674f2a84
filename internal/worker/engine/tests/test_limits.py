"""Recall at the limits of the application's queries, and exact distances for its ranges."""

from __future__ import annotations

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine.outcome import Outcome
from engine.quality import shortlist, truth, workload
from engine.quality.space import Space
from engine.request import Goal
from engine.tests.test_recall import COMPRESSED, checked, chosen, column, measured, named

ROWS = 3000
# Without clusters, which the engine would hide as near copies.
VECTORS, QUERIES = np.split(np.random.default_rng(0).normal(size=(ROWS + 200, 32)).astype(np.float32), [ROWS])


@pytest.fixture(autouse=True)
def few_rows_are_enough(monkeypatch, few_queries):
    monkeypatch.setattr(truth, "QUERIES", 100)


def table(path, rows: int = ROWS) -> str:
    data = {"id": range(rows), "tenant": [n % 7 for n in range(rows)], "vector": column(VECTORS[:rows])}
    lance.write_dataset(pa.table(data), str(path))
    return str(path)


def true_recall(uri: str, limit: int) -> float:
    """Measure with queries that are not in the table, and without the engine's code."""
    ds, shares = lance.dataset(uri), []
    for query in QUERIES:
        exact = np.argsort(((VECTORS - query) ** 2).sum(axis=1))[:limit]
        found = ds.to_table(["id", "_distance"], nearest={"column": "vector", "q": query, "k": limit})
        shares.append(len(set(exact) & set(found["id"].to_pylist())) / limit)
    return float(np.mean(shares))


@pytest.mark.long
def test_a_check_reports_what_other_queries_get_at_each_limit(tmp_path):
    uri = table(tmp_path)
    measured(named(uri, "IVF_RQ", properties={"num_partitions": "1", "num_bits": "2"}))

    found = measured(checked(uri, limits=[1, 100], routine=True, min_recall=0.3))

    assert [result["limit"] for result in found["limits"]] == [1, 100]
    for result in found["limits"]:
        tolerance = 0.03 + result["recall_error"]
        assert result["recall"] == pytest.approx(true_recall(uri, result["limit"]), abs=tolerance)


@pytest.mark.long
def test_an_index_that_meets_the_target_only_at_the_usual_limit_is_rejected(tmp_path):
    uri = table(tmp_path)
    coarse = {"num_partitions": "1", "num_bits": "2"}

    ended = named(uri, "IVF_RQ", properties=coarse, min_recall=0.54, limits=[1])

    assert measured(ended, Outcome.REJECTED)["recall"] >= 0.54
    assert "recall@1 " in ended["message"]


@pytest.mark.long
def test_a_chosen_index_meets_its_target_at_the_limits_and_stays_compressed(tmp_path):
    uri = table(tmp_path)

    found = measured(chosen(uri, min_recall=0.9, limits=[1, 50], filter_columns=["tenant"], **COMPRESSED))

    tried = [(result["limit"], "filtered" in result) for result in found["limits"]]
    assert tried == [(1, False), (1, True), (50, False), (50, True)]
    assert min(true_recall(uri, 1), true_recall(uri, 50)) >= 0.87
    assert found["type"] != "IVF_FLAT"


def test_a_table_may_have_fewer_rows_than_the_limit(tmp_path):
    found = measured(chosen(table(tmp_path, 30), limits=[1, 100], filter_columns=["tenant"]))

    assert {result["recall"] for result in found["limits"]} == {1}


@pytest.mark.long
def test_distance_ranges_rule_out_compression(tmp_path):
    ended = chosen(table(tmp_path), exact_distances=True, **COMPRESSED)

    assert (ended["outcome"], "raise --max-size" in ended["message"]) == (Outcome.REJECTED, True)


@pytest.mark.long
def test_limits_take_no_further_pass_and_the_usual_one_no_further_query(tmp_path, monkeypatch):
    space = Space(lance.dataset(table(tmp_path)), "vector", "l2")
    passes = []
    find = shortlist.find
    monkeypatch.setattr(shortlist, "find", lambda *given: passes.append(len(given[1])) or find(*given))

    drawn = [workload.draw(space, Goal(limits=limits)) for limits in ([], [10], [1, 100])]

    assert [list(queries.at_limits) for queries in drawn] == [[], [], [1, 100]]
    assert passes == [passes[0], passes[0], passes[0] + 3 * truth.QUERIES]
