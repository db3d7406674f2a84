"""An application puts thresholds on `_distance`, so a build says what becomes of it."""

from __future__ import annotations

from dataclasses import replace

import lance
import numpy as np
import pytest

from engine.message import Reason, Severity
from engine.outcome import Outcome
from engine.quality.space import Space
from engine.tests.conftest import warnings_of
from engine.tests.test_recall import checked, contents, embeddings, measured, named, table

ROWS = embeddings(4000)
COSINE = {"metric": "cosine"}


@pytest.fixture
def uri(tmp_path):
    return table(tmp_path / "t", ROWS)


def errors(uri, metric, **options):
    """Return the error of each hit, and the exact distances."""
    ds, given, exact = lance.dataset(uri), [], []
    for query in embeddings(50, 1):
        nearest = {"column": "vector", "q": query, "k": 10, **options}
        found = ds.to_table(["id", "_distance"], nearest=nearest)
        rows = ROWS[found["id"].to_numpy()]
        given += found["_distance"].to_pylist()
        lengths = np.linalg.norm(rows, axis=1) * np.linalg.norm(query) if metric == "cosine" else 1
        exact += list(((rows - query) ** 2).sum(axis=1) if metric == "l2" else 1 - rows @ query / lengths)
    return np.abs(np.subtract(given, exact)), np.array(exact)


@pytest.mark.parametrize("metric", ["l2", "dot"])
@pytest.mark.long
def test_the_error_of_distances_is_the_one_that_queries_get(uri, metric):
    found = measured(named(uri, "IVF_RQ", properties={"metric": metric, "num_bits": 3}))
    seen, exact = errors(uri, metric)
    assert found["distance_error"] == pytest.approx(np.quantile(seen, 0.95), rel=0.25)
    assert found["distance_relative_error"] == pytest.approx(found["distance_error"] / np.abs(exact).mean(), rel=0.25)
    assert errors(uri, metric, refine_factor=1)[0].max() < 1e-3
    assert measured(named(uri, "IVF_FLAT", "REPLACE"))["distance_error"] == 0


@pytest.mark.long
@pytest.mark.parametrize("factor", [0.5, 2])
def test_an_index_with_another_scale_is_not_committed(uri, monkeypatch, factor):
    def scaled(*args, **more):
        answer = search(*args, **more)
        return replace(answer, hits=[(row, factor * distance) for row, distance in answer.hits])

    search, before = Space.search, contents(uri)
    monkeypatch.setattr(Space, "search", scaled)
    found = measured(named(uri, "IVF_SQ"), Outcome.REJECTED)
    assert (found["distance_scale"], contents(uri)) == (pytest.approx(factor, abs=0.05), before)


@pytest.mark.parametrize("kind", ["IVF_SQ", "IVF_RQ"])
@pytest.mark.long
def test_cosine_distances_are_those_of_the_applications_lancedb(uri, kind):
    found = measured(named(uri, kind, properties=COSINE))
    seen, exact = errors(uri, "cosine")
    assert seen.sum() == pytest.approx(exact.sum(), rel=0.1), "pylance is fixed, and the correction can go"
    assert found["distance_relative_error"] < 0.2
    assert any("doubled ones through pylance" in warning for warning in warnings_of(found))
    old = measured(checked(uri, oldest_reader="8.0.0"))
    assert (old["distance_scale"], "times the exact" in old["wrong"]) == (pytest.approx(2, abs=0.1), True)
    rebuilt = measured(named(uri, "IVF_FLAT", "REPLACE", oldest_reader="8.0.0"))
    assert (rebuilt["distance_error"], "adjust thresholds" in warnings_of(rebuilt)[0]) == (0, True)


@pytest.mark.long
def test_a_person_may_ask_for_the_doubled_distances_of_the_applications_own_index(uri):
    assert named(uri, "IVF_SQ", properties=COSINE, oldest_reader="8.0.0")["outcome"] == Outcome.REFUSED
    found = measured(named(uri, "IVF_SQ", properties=COSINE, oldest_reader="8.0.0", by_name=True, metric_is_named=True))
    (only,) = found["notices"]
    assert ("wrong" in found, only.severity, "twice the exact" in only.detail) == (False, Severity.NOTE, True)


@pytest.mark.long
def test_a_build_of_pq_with_dot_warns_of_optimize(uri):
    found = measured(named(uri, "IVF_PQ", properties={"metric": "dot", "num_sub_vectors": 8}))
    assert any("any optimize() ruins" in warning for warning in warnings_of(found))


@pytest.mark.long
def test_unindexed_rows_make_distances_exact(uri):
    measured(named(uri, "IVF_SQ", properties=COSINE))
    table(uri, embeddings(10, 2), mode="append")
    found = measured(checked(uri))
    assert (found["distance_error"], "wrong" in found) == (0, False)


@pytest.mark.long
def test_a_build_warns_where_queries_without_a_metric_get_another(uri):
    def warned(mutation, metric):
        found = measured(named(uri, "IVF_FLAT", mutation, metric and {"metric": metric}))
        return [warning.partition(", so")[0].rpartition("now get ")[2] for warning in warnings_of(found)]

    assert warned("CREATE", "cosine") == ["cosine distances in place of l2"]
    assert errors(uri, "cosine")[0].max() < 1e-5
    assert warned("REPLACE", None) == []
    assert warned("REPLACE", "l2") == ["l2 distances in place of cosine"]


@pytest.mark.long
def test_a_metric_that_a_person_has_named_earns_a_note_only_if_it_replaces_another(uri):
    first = measured(named(uri, "IVF_FLAT", properties=COSINE, metric_is_named=True))
    second = measured(named(uri, "IVF_FLAT", "REPLACE", {"metric": "l2"}, metric_is_named=True))

    assert first["notices"] == []
    assert [(n.code, n.severity) for n in second["notices"]] == [(Reason.SCORES_CHANGE, Severity.NOTE)]
