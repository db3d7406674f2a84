"""The number of partitions is chosen for the bytes of a cold search, but never at the cost of unseen filters."""

from __future__ import annotations

import functools
import shutil

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine import budget
from engine.indexes import choice, parts, ranges
from engine.indexes.candidates import Candidate
from engine.indexes.definition import Definition
from engine.indexes.narrowing import Narrowing
from engine.indexes.recipe import Recipe
from engine.indexes.training import Trainer
from engine.indexes.trials import Bar, Trial
from engine.job import Job
from engine.protocol import Supervisor
from engine.quality import cold, truth
from engine.quality.query import Query
from engine.quality.space import CURRENT, Space
from engine.quality.truth import Recall
from engine.quality.workload import Workload, draw
from engine.request import decode
from engine.tests import training
from engine.tests.test_copies import recall_of_unseen
from engine.tests.test_engine import request
from engine.tests.test_recall import chosen, column, embeddings, measured, named, table


def images(partitions):
    """Return what the probes miss, and how many there are."""
    return 0.005 * (partitions > 100), 8


def texts(partitions):
    return max(0, partitions - 10) / 2500, 12


def tokens(partitions):
    return max(0, partitions - 50) / 2000, 77


def many_probes(_):
    """Lance probes so widely for the metric dot."""
    return 0, 144


def patches(partitions):
    """These are the figures of 400,000 image patches, on 1,600 queries."""
    return partitions / 50_000, 8 + partitions / 250


def noisy_recalls(build, queries, partitions, by_probes, by_code):
    """Draw the recall of each query. The probes fail a few badly, and other ones in each training."""
    failed = np.random.default_rng([build, queries, partitions]).random(queries) < by_probes / 0.3
    confused = np.arange(queries) % 200 < round(2000 * by_code)
    return (1 - 0.3 * failed - 0.1 * confused).tolist()


def chooser_of(uri, workload, reader=CURRENT, **more):
    job = Job(decode(request(uri, "CREATE", "vector", "IVF_PQ", choose=True, **more)), Supervisor())
    space = Space(lance.dataset(uri), "vector", "l2", reader)
    return choice.Chooser(job, space, functools.cache(lambda: workload(space, job.request.goal)), target=0.95)


@pytest.fixture
def first_choice(tmp_path, monkeypatch):
    uri = table(tmp_path, embeddings(2000, dimension=256))

    def choose(data, rows, sq_misses=0.003, old="", noise=None, **more):
        class Sample:
            def __init__(self, *_, most=200):
                self.queries = most

            def trial(self, recipe, _):
                partitions = recipe.settings["num_partitions"]
                misses, probes = data(partitions)
                code_misses = {"IVF_FLAT": 0, "IVF_SQ": sq_misses}
                by_code = code_misses.get(recipe.type, 0.4 / 2 ** recipe.settings.get("num_bits", 0))
                each = [1 - misses - by_code] * self.queries
                if noise is not None:
                    each = noisy_recalls(noise, self.queries, partitions, misses, by_code)
                return Trial(Recall(each), probed=min(1, probes / partitions))

        monkeypatch.setattr(choice, "Sample", Sample)
        monkeypatch.setattr(choice, "beyond", lambda _, __, count, ___: Workload(plain=[Query([])] * count))
        chooser = chooser_of(uri, lambda *_: Workload(plain=[Query([])]), **more)
        chooser.old = Definition("idx", old) if old else None
        chooser.rows = rows
        chooser.centroids = lambda _: None
        recipe = next(chooser.recipes())
        return recipe.type, recipe.settings["num_partitions"]

    return choose


SMALL, MEDIUM, LARGE = 60_000, 400_000, 1_000_000
KNOWN = {"unfiltered": "stated"}
HALF = {"max_index_bytes": SMALL * 512}
COMPRESSED = KNOWN | {"max_index_bytes": LARGE * 512}
THIRD = KNOWN | {"max_index_bytes": MEDIUM * 340}
CHOICES = {
    "a table is safe": (images, SMALL, {}, "IVF_FLAT", 1),
    "however large": (images, 100 * LARGE, {}, "IVF_FLAT", 1),
    "also if compressed": (images, LARGE, {"max_index_bytes": LARGE * 512}, "IVF_RQ", 1),
    "until there is evidence": (images, SMALL, KNOWN, "IVF_FLAT", 234),
    "of a long watch": (images, SMALL, HALF | {"unfiltered": "watched"}, "IVF_SQ", 234),
    "which a named filter overrules": (images, SMALL, KNOWN | {"filter_columns": ["id"]}, "IVF_FLAT", 1),
    "and a seen one": (images, LARGE, {"unfiltered": "refuted"}, "IVF_FLAT", 1),
    "probes that miss bound the partitions": (texts, SMALL, KNOWN | HALF, "IVF_SQ", 69),
    "partitions that save little are not worth it": (tokens, SMALL, KNOWN | HALF, "IVF_RQ", 1),
    "a bound on the partitions": (images, LARGE, KNOWN | {"max_num_partitions": 500}, "IVF_FLAT", 500),
    "a reader loads a part of each row of IVF_RQ": (images, LARGE, COMPRESSED, "IVF_SQ", 772),
    "an older one does not": (images, LARGE, COMPRESSED | {"reader": 14}, "IVF_RQ", 772),
    "the widest partitions go by bytes too": (images, 50 * LARGE, KNOWN | {"max_index_bytes": 1 << 34}, "IVF_SQ", 4096),
    "a thin margin beats three times the bytes": (images, LARGE, COMPRESSED | {"sq_misses": 0.037}, "IVF_SQ", 772),
    "and the same code in wider partitions": (patches, MEDIUM, THIRD | {"sq_misses": 0.026}, "IVF_SQ", 463),
    "a miss of the target does not": (images, LARGE, COMPRESSED | {"sq_misses": 0.051}, "IVF_RQ", 772),
    "IVF_RQ gives way to the older code": (images, LARGE, COMPRESSED | {"old": "IVF_RQ"}, "IVF_SQ", 772),
    "but not the reverse": (images, LARGE, COMPRESSED | {"old": "IVF_SQ", "reader": 14}, "IVF_SQ", 772),
    "many probes take narrower partitions": (many_probes, LARGE, COMPRESSED, "IVF_SQ", 3907),
}


@pytest.mark.parametrize(("data", "rows", "given", "kind", "partitions"), CHOICES.values(), ids=CHOICES)
def test_the_partitions(first_choice, data, rows, given, kind, partitions):
    assert first_choice(data, rows, **given) == (kind, partitions)


@pytest.mark.parametrize("sq_misses", [0.025, 0.028, 0.032])
def test_builds_of_one_table_read_about_the_same(first_choice, monkeypatch, sq_misses):
    monkeypatch.setattr(truth, "QUERIES", 200)
    choices = [first_choice(patches, MEDIUM, sq_misses, noise=build, **THIRD) for build in range(20)]
    assert {kind for kind, _ in choices} == {"IVF_SQ"}
    read = [1024 * count + patches(count)[1] / count * MEDIUM * 264 for _, count in choices]
    assert max(read) <= 1.5 * min(read)


def recalls(value, count=200):
    return Trial(Recall([value - 0.04, value + 0.04] * (count // 2)), probed=0.1)


@pytest.mark.parametrize(("recall", "in_doubt"), [(0.94, False), (0.951, False), (0.96, True), (0.98, False)])
def test_further_queries_neither_save_a_failed_trial_nor_repeat_a_clear_one(recall, in_doubt):
    assert Bar(0.95, 0, binds_filters=False).in_doubt(recalls(recall)) == in_doubt


def test_only_the_usual_queries_compare_with_the_old_index():
    bar = Bar(0.9, floor=0.955, binds_filters=False)
    assert bar.cleared(recalls(0.96).pooled(recalls(0.94, 800)))
    assert not bar.cleared(recalls(0.95).pooled(recalls(0.96, 800)))


@pytest.fixture
def real_chooser(tmp_path, seeded, monkeypatch):
    monkeypatch.setattr(truth, "QUERIES", 25)
    return lambda vectors: chooser_of(table(tmp_path, vectors), draw, **KNOWN)


@pytest.mark.parametrize(("in_doubt", "queries"), [(True, 125), (False, 25)])
def test_a_code_in_doubt_and_its_probes_get_further_queries(real_chooser, monkeypatch, in_doubt, queries):
    monkeypatch.setattr(Narrowing, "in_doubt", lambda _, candidate, __: in_doubt and bool(candidate.bits))
    chooser = real_chooser(embeddings(3000))
    code = chooser.trial(Candidate("IVF_SQ", 256, 8), False)
    assert (len(code.plain.each), len(chooser.probes(256).plain.each)) == (queries, queries)
    assert code.plain.value >= 0.9
    assert ("further" in vars(chooser)) == in_doubt


@pytest.mark.parametrize(("distinct", "further"), [(3000, 100), (60, 35), (25, 0)])
def test_further_queries_are_new_ones(real_chooser, distinct, further):
    chooser = real_chooser(np.tile(embeddings(distinct), (2, 1)))
    usual = {tuple(query.vector) for query in chooser.workload().plain}
    assert len(chooser.further.plain) == further
    assert len({tuple(query.vector) for query in chooser.further.plain} - usual) == further


def test_further_queries_fit_the_memory(real_chooser, monkeypatch):
    chooser = real_chooser(embeddings(500, dimension=4096))
    monkeypatch.setenv(budget.VARIABLE, f"{400 * budget.MB} 2 0")
    assert len(chooser.further.plain) == 25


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


@pytest.fixture
def seeded(monkeypatch):
    training.seed(monkeypatch)


def flat_cloud(count, seed=0):
    """Draw vectors of few degrees of freedom, whose neighbours are so near that a coarse code confuses them."""
    mixing = np.random.default_rng(9).normal(size=(5, 64))
    return (np.random.default_rng(seed).normal(size=(count, 5)) @ mixing).astype(np.float32)


@pytest.mark.parametrize(("kind", "settings"), [("IVF_SQ", {}), ("IVF_RQ", {"num_bits": 3})])
def test_what_opening_an_index_reads_is_as_calculated(tmp_path, seeded, kind, settings):
    uri = table(tmp_path, embeddings(20_000, dimension=64))
    lance.dataset(uri).create_index("vector", kind, name="idx", num_partitions=40, **settings)
    ds = lance.dataset(uri)
    ds.stats.index_stats("idx")
    calculated = cold.centroid_bytes(Space(ds, "vector", "l2"), 40) + cold.resident_bytes(kind, 20_000, CURRENT)
    assert ds.io_stats_snapshot().read_bytes == pytest.approx(calculated, rel=0.15, abs=40_000)


def test_the_reported_bytes_include_what_opening_reads(tmp_path, seeded):
    vectors = embeddings(20_000, dimension=64)
    uri = table(tmp_path, vectors)
    found = measured(named(uri, "IVF_RQ", properties={"num_partitions": 80, "num_bits": 2}))
    shutil.copytree(uri, copy := tmp_path.with_name(f"{tmp_path.name}-copy"))  # no handle shares what it has loaded
    assert found["cold_bytes"] == pytest.approx(cold_bytes(copy, vectors[0]), rel=0.25)


def with_outliers(vectors):
    vectors[::2000] *= 40
    return vectors


@pytest.mark.parametrize("metric", ["l2", "cosine"])
def test_a_range_is_trimmed_only_for_outliers(tmp_path, metric):
    vectors = embeddings(5000)
    assert not ranges.trimmed(Space(lance.dataset(table(tmp_path / "even", vectors)), "vector", metric))
    vectors = np.abs(vectors) + 1
    vectors[::2000, 0] = 1000
    vectors[1] = 0
    vectors[2] = np.nan
    trimmed = ranges.trimmed(Space(lance.dataset(table(tmp_path / "spiked", vectors)), "vector", metric))
    assert trimmed.span < trimmed.whole / 2


def span(uri):
    return ranges.span_of(lance.dataset(uri), "idx")


def test_outliers_do_not_cost_a_table_the_code_that_reads_least(tmp_path, seeded):
    vectors = with_outliers(flat_cloud(16_000))
    uri = table(tmp_path, vectors)
    found = measured(chosen(uri, max_index_share=0.5, min_recall=0.9, **KNOWN))
    assert (found["type"], "num_partitions=62" in found["set"]) == ("IVF_SQ", True)
    assert span(uri) < np.ptp(vectors) / 10
    assert recall_of_unseen(lance.dataset(uri), vectors, flat_cloud(100, seed=1)) >= 0.9


def tensors(vectors):
    return pa.FixedShapeTensorArray.from_numpy_ndarray(vectors)


COLUMNS = {
    "in one piece": (column, False),
    "in parts": (column, True),
    "float16": (lambda vectors: column(vectors.astype(np.float16)), False),
    "tensors": (tensors, False),
}


@pytest.mark.parametrize(("convert", "in_parts"), COLUMNS.values(), ids=COLUMNS)
def test_a_rebuild_keeps_a_range_without_outliers(tmp_path, seeded, monkeypatch, convert, in_parts):
    vectors = embeddings(4000)
    uri = table(tmp_path, convert(vectors[:2000] / 2))
    lance.dataset(uri).create_index("vector", "IVF_SQ", name="idx", num_partitions=6)
    lance.dataset(uri).insert(pa.table({"id": range(2000, 4000), "vector": convert(with_outliers(vectors[2000:]))}))
    if in_parts:
        monkeypatch.setattr(parts, "PART", 1000)
        monkeypatch.setattr(parts, "ROWS", 1000)
    measured(named(uri, "IVF_SQ", "REPLACE"))
    trimmed = ranges.trimmed(Space(lance.dataset(uri), "vector", "l2"))
    assert span(uri) == pytest.approx(trimmed.span, rel=0.001)
    assert lance.dataset(uri).describe_indices()[0].num_rows_indexed == len(vectors)


def test_a_rebuild_does_not_need_the_files_of_the_old_range(tmp_path, seeded):
    uri = table(tmp_path, with_outliers(embeddings(4000)))
    lance.dataset(uri).create_index("vector", "IVF_SQ", name="idx", num_partitions=8)
    job = Job(decode(request(uri, "REPLACE", "vector", "IVF_SQ")), Supervisor())
    job.damaged = {segment.uuid for segment in lance.dataset(uri).describe_indices()[0].segments}
    shutil.rmtree(tmp_path / "_indices")
    recipe = Recipe("IVF_SQ", {"num_partitions": 8})
    assert Trainer(job, lance.dataset(uri), "l2").with_old_range(recipe) == recipe


def test_a_named_index_keeps_the_whole_range(tmp_path, seeded):
    vectors = with_outliers(embeddings(4000))
    uri = table(tmp_path, vectors)
    for mutation in ("CREATE", "REPLACE"):
        measured(named(uri, "IVF_SQ", mutation, {"num_partitions": 8}))
        assert span(uri) == pytest.approx(np.ptp(vectors))
