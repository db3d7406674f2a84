"""The number of partitions is chosen for the bytes of a cold search, but never at the cost of unseen filters."""

from __future__ import annotations

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine.indexes import choice
from engine.indexes.trials import Trial
from engine.job import Job
from engine.protocol import Supervisor
from engine.quality.query import Query
from engine.quality.space import Space
from engine.quality.truth import Recall
from engine.quality.workload import Workload
from engine.request import decode
from engine.tests.test_copies import recall_of_unseen
from engine.tests.test_engine import request
from engine.tests.test_recall import chosen, column, embeddings, measured, table


def images(partitions):
    """Return what the probes miss, and how many there are."""
    return 0.005 * (partitions > 100), 8


def texts(partitions):
    return max(0, partitions - 10) / 2500, 12


def tokens(partitions):
    return max(0, partitions - 50) / 2000, 77


@pytest.fixture
def first_choice(tmp_path, monkeypatch):
    def choose(data, rows, code_misses=0.4, **more):
        class Sample:
            def trial(self, recipe, _):
                partitions = recipe.settings["num_partitions"]
                misses, probes = data(partitions)
                misses += code_misses / 2 ** recipe.settings.get("num_bits", 7) * (recipe.type != "IVF_FLAT")
                return Trial(Recall([1 - misses] * 200), probed=min(1, probes / partitions))

        monkeypatch.setattr(choice, "Sample", lambda *_: Sample())
        uri = table(tmp_path, embeddings(2000, dimension=256))
        job = Job(decode(request(uri, "CREATE", "vector", "IVF_PQ", choose=True, **more)), Supervisor())
        workload = Workload(plain=[Query([])])
        chooser = choice.Chooser(job, Space(lance.dataset(uri), "vector", "l2"), lambda: workload, target=0.95)
        chooser.rows = rows
        chooser.centroids = lambda _: None
        recipe = next(chooser.recipes())
        return recipe.type, recipe.settings["num_partitions"]

    return choose


SMALL, LARGE = 60_000, 1_000_000
KNOWN = {"unfiltered": "stated"}
HALF = {"max_index_bytes": SMALL * 512}
CHOICES = {
    "a table is safe": (images, SMALL, {}, "IVF_FLAT", 1),
    "however large": (images, 100 * LARGE, {}, "IVF_FLAT", 1),
    "also if compressed": (images, LARGE, {"max_index_bytes": LARGE * 512}, "IVF_RQ", 1),
    "until there is evidence": (images, SMALL, KNOWN, "IVF_FLAT", 234),
    "of a long watch": (images, SMALL, HALF | {"unfiltered": "watched"}, "IVF_RQ", 234),
    "which a named filter overrules": (images, SMALL, KNOWN | {"filter_columns": ["id"]}, "IVF_FLAT", 1),
    "and a seen one": (images, LARGE, {"unfiltered": "refuted"}, "IVF_FLAT", 1),
    "probes that miss bound the partitions": (texts, SMALL, KNOWN | HALF, "IVF_RQ", 69),
    "partitions that save little are not worth it": (tokens, SMALL, KNOWN | HALF, "IVF_RQ", 1),
    "a bound on the partitions": (images, LARGE, KNOWN | {"max_num_partitions": 500}, "IVF_FLAT", 500),
}


@pytest.mark.parametrize(("data", "rows", "given", "kind", "partitions"), CHOICES.values(), ids=CHOICES)
def test_the_partitions(first_choice, data, rows, given, kind, partitions):
    assert first_choice(data, rows, **given) == (kind, partitions)


def cold_bytes(uri, query):
    ds = lance.dataset(uri)
    ds.to_table(["_distance"], nearest={"column": "vector", "q": query, "k": 10})
    return ds.io_stats_snapshot().read_bytes


@pytest.mark.long
def test_a_cold_search_reads_a_fraction_at_the_same_target(tmp_path, few_queries):
    random = np.random.default_rng(0)
    points = (random.normal(size=(40_100, 4)) @ random.normal(size=(4, 64))).astype(np.float32)
    vectors, queries = points[100:], points[:100]
    found, read = {}, {}
    for name, evidence in {"safe": {}, "narrow": KNOWN}.items():
        ds = lance.write_dataset(pa.table({"id": range(len(vectors)), "vector": column(vectors)}), tmp_path / name)
        found[name] = measured(chosen(ds.uri, **evidence))
        assert recall_of_unseen(lance.dataset(ds.uri), vectors, queries) >= 0.94
        read[name] = sum(cold_bytes(ds.uri, query) for query in queries[:20])
    assert found["safe"]["filtered_recall"] >= 0.95
    assert read["narrow"] < read["safe"] / 3
