"""The choice under filters: a graph is built where it pays and will hold, and stays good as the table changes."""

from __future__ import annotations

import itertools

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine import budget
from engine.indexes import choice, prices, verified
from engine.indexes.forecast import forecast
from engine.indexes.trials import Bar, Trial
from engine.job import Job
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.quality.query import Query
from engine.quality.space import CURRENT, Space
from engine.quality.truth import Recall
from engine.quality.workload import Workload
from engine.request import decode
from engine.tests.test_engine import request, run
from engine.tests.test_recall import chosen, column, embeddings, measured, table


def trial(recall, rows=0):
    return Trial(Recall([recall] * 200), probed=1, rows=rows)


@pytest.fixture
def scripted(tmp_path, monkeypatch):
    """Make a chooser whose trials have the given recalls: of each code, and of the links for each m."""

    def make(rows=500_000, recalls=(), reader=CURRENT, memory=16_000, **more):
        known = {"IVF_RQ": 0.9, "IVF_SQ": 0.99, "IVF_FLAT": 1, 20: 0.99, 32: 0.995} | dict(recalls)

        class Sample:
            def trial(self, recipe, _):
                return trial(known[recipe.type])

        monkeypatch.setenv(budget.VARIABLE, f"{memory * budget.MB} 2 0")
        monkeypatch.setattr(choice, "Sample", lambda *_: Sample())
        uri = table(tmp_path, embeddings(10, dimension=256))
        goal = {"choose": True, "knows_readers": True} | more
        job = Job(decode(request(uri, "CREATE", "vector", "IVF_PQ", **goal)), Supervisor())
        space = Space(lance.dataset(uri), "vector", "l2", reader)
        chooser = choice.Chooser(job, space, lambda: Workload(plain=[Query([])]), target=0.95)
        chooser.rows = rows
        chooser.centroids = lambda _: None
        chooser.forecast = lambda graph: trial(known[graph.density.m])
        return chooser

    return make


HALF = {"max_index_bytes": 256_000_000}
CHOICES = {
    "half of the searches filter": ({}, "IVF_HNSW_FLAT", 20),
    "nobody has named the readers": ({"knows_readers": False}, "IVF_FLAT", None),
    "all searches filter": ({"filtered_percent": 100}, "IVF_FLAT", None),
    "a small table": ({"rows": 10_000}, "IVF_FLAT", None),
    "millions of rows": ({"rows": 3_000_000}, "IVF_HNSW_FLAT", 20),
    "distance ranges": ({"exact_distances": True}, "IVF_FLAT", None),
    "few links barely hold": ({"recalls": {20: 0.96}}, "IVF_HNSW_FLAT", 32),
    "no graph holds": ({"recalls": {20: 0.8, 32: 0.9}}, "IVF_FLAT", None),
    "one has missed before": ({"skip_graphs": True}, "IVF_FLAT", None),
    "little memory": ({"memory": 1000}, "IVF_FLAT", None),
    "an old application": ({"reader": 10}, "IVF_FLAT", None),
    "a size bound": (HALF, "IVF_HNSW_SQ", 20),
    "and no named readers": (HALF | {"knows_readers": False}, "IVF_SQ", None),
    "and fast codes hold": (HALF | {"recalls": {"IVF_RQ": 0.99}}, "IVF_RQ", None),
    "and code and links miss together": (HALF | {"recalls": {"IVF_SQ": 0.97}}, "IVF_SQ", None),
    "a tighter bound": ({"max_index_bytes": 150_000_000}, "IVF_SQ", None),
}


@pytest.mark.parametrize(("given", "kind", "m"), CHOICES.values(), ids=CHOICES)
def test_the_cheapest_that_meets_the_target_is_chosen(scripted, given, kind, m):
    first = next(scripted(**given).recipes())
    assert (first.type, first.settings.get("m"), first.settings["num_partitions"]) == (kind, m, 1)


@pytest.mark.parametrize("links", [0.9, 0.99])
def test_after_misses_one_build_is_left_for_exact_vectors(scripted, links):
    chooser = scripted(recalls={20: links})
    built = []
    for recipe in itertools.islice(chooser.recipes(), choice.BUILDS):
        built.append(recipe.type)
        chooser.missed(0.949)
    assert built[-1] == "IVF_FLAT"
    assert sum("HNSW" in kind for kind in built) <= 1


def test_a_forecast_follows_the_misses_to_the_size_of_the_table():
    """The figures are those of image patches, where new queries got 0.953."""
    samples = iter([trial(0.996, 11_000), trial(0.99, 33_000)])
    found = forecast(lambda _: next(samples), 200_000, Bar(0.95, 0, binds_filters=True))
    assert found.plain.value == pytest.approx(0.953, abs=0.005)


def test_a_graph_that_misses_on_the_neighbourhoods_gets_no_larger_sample():
    crowds = []

    def among(crowd):
        crowds.append(crowd)
        return trial(0.93, 8000)

    assert (forecast(among, 200_000, Bar(0.95, 0, binds_filters=True)), crowds) == (None, [0])


def rows_of(start, count, tenant=None):
    ids = np.arange(start, start + count)
    tenants = np.full(count, tenant) if tenant else ids % 4
    return pa.table({"id": ids, "tenant": tenants, "vector": column(embeddings(count, start + 100))})


@pytest.fixture
def uri(tmp_path, monkeypatch, few_queries):
    """A small table, whose rows are as costly to search as those of a large one."""
    monkeypatch.setattr(prices, "ROW", 100_000)
    return lance.write_dataset(rows_of(0, 2000), tmp_path / "t").uri


def build(uri):
    return measured(chosen(uri, filter_columns=["tenant"], min_recall=0.9, knows_readers=True))


def recall_under(ds, where):
    def hits(query, use_index):
        nearest = {"column": "vector", "q": query, "k": 10, "use_index": use_index}
        found = ds.to_table(["id", "_distance"], where, nearest=nearest, prefilter=True)
        return found["id"].to_numpy()[np.isfinite(found["_distance"])]

    return np.mean([np.isin(hits(query, False), hits(query, True)).mean() for query in embeddings(20, 1)])


@pytest.mark.long
def test_a_graph_serves_new_tenants_through_rounds_of_writes(uri):
    found = build(uri)
    assert (found["type"], "graph_missed" in found) == ("IVF_HNSW_FLAT", False)
    for number, count in enumerate((6, 30, 500), 1):
        lance.write_dataset(rows_of(10_000 * number, count, tenant=count), uri, mode="append")
        lance.dataset(uri).delete(f"id < {150 * number}")
        assert run(request(uri, "OPTIMIZE", "", ""))["outcome"] == Outcome.DONE
        assert run(request(uri, "COMPACT", "", ""))["outcome"] in (Outcome.DONE, Outcome.NOTHING_TO_DO)

    ds = lance.dataset(uri)
    graphs = [segment["sub_index"]["params"] for segment in ds.stats.index_stats("idx")["indices"]]
    assert {(graph["m"], graph["ef_construction"]) for graph in graphs} == {(20, 50)}
    assert min(recall_under(ds, None), recall_under(ds, "tenant = 30")) >= 0.9
    assert recall_under(ds, "tenant = 6") == 1


@pytest.mark.long
def test_a_graph_that_misses_on_the_table_is_reported(uri, monkeypatch):
    real = verified.Verifier.measure

    def measure(self, recipe, segment):
        return real(self, recipe, segment) | (
            {"recall": 0.8, "options": [{"recall": 0.8}]} if "HNSW" in recipe.type else {}
        )

    monkeypatch.setattr(verified.Verifier, "measure", measure)
    found = build(uri)
    assert ("HNSW" in found["type"], found["graph_missed"]) == (False, True)
