"""The way through the candidates, with scripted results in place of trials."""

from __future__ import annotations

import itertools
from types import SimpleNamespace

import lance
import pytest

from engine import budget
from engine.indexes import choice
from engine.indexes.trials import Trial
from engine.indexes.verified import BUILDS
from engine.job import Job
from engine.outcome import LackOfMemory
from engine.protocol import Supervisor
from engine.quality.query import Query
from engine.quality.space import CURRENT, Space
from engine.quality.workload import Workload
from engine.request import decode
from engine.tests.test_engine import request

# The recall of each code on vectors without clusters.
HARD = {1: 0.61, 2: 0.7, 3: 0.78, 4: 0.84, 5: 0.89, 6: 0.927, 7: 0.948, 8: 0.952}


@pytest.fixture
def tried():
    return []


@pytest.fixture
def chooser(uri, tried):
    def trial(candidate, _):
        tried.append(candidate)
        recall = {"IVF_RQ": HARD.get(candidate.bits), "IVF_FLAT": 1}.get(candidate.type, 0.887)
        return Trial(SimpleNamespace(value=recall, error=0.01), probed=1)

    job = Job(decode(request(uri, "CREATE", "vector", "IVF_PQ", choose=True)), Supervisor())
    space = Space(lance.dataset(uri), "vector", "l2", CURRENT)
    made = choice.Chooser(job, space, Workload(plain=[Query([0.0] * 8)]), target=0.95)
    made.rows = 100_000
    made.trial = trial
    made.centroids = lambda _: None
    return made


def test_codes_that_cannot_clear_the_bar_are_not_tried(chooser, tried):
    first = next(chooser.recipes())
    assert (first.type, first.settings["num_bits"], first.settings["num_partitions"]) == ("IVF_RQ", 8, 1)
    assert [candidate.bits for candidate in tried if candidate.type == "IVF_RQ"] == [1, 5, 7, 8]


def test_a_lost_bet_leaves_builds_for_exact_vectors(chooser):
    built = []
    for recipe in itertools.islice(chooser.recipes(), BUILDS):
        built.append(recipe.type)
        if recipe.type == "IVF_FLAT":
            break
        chooser.missed(0.948)
    assert built == ["IVF_RQ", "IVF_FLAT"]


@pytest.fixture
def crowded(chooser, monkeypatch):
    """Recall grows with the partitions' size, and only a twentieth of the rows fit into one."""
    monkeypatch.setenv(budget.VARIABLE, f"{400 * budget.MB} 2 0")
    chooser.rows = 6_000_000

    def with_recall(fitting):
        def trial(candidate, _):
            recall = 0.99 if chooser.exceeds_budget(candidate) else fitting if candidate.partition > 100_000 else 0.7
            return Trial(SimpleNamespace(value=recall, error=0.005), probed=1)

        chooser.trial = trial
        return chooser

    return with_recall


def test_the_largest_partitions_that_fit_are_chosen(crowded):
    chooser = crowded(0.98)
    next(chooser.recipes())
    (offered,) = chooser.offered
    assert (chooser.exceeds_budget(offered), offered.partition > 100_000) == (False, True)


@pytest.mark.parametrize("promising", [True, False])
def test_nothing_is_built_if_nothing_that_fits_reaches_the_target(crowded, monkeypatch, promising):
    if not promising:
        monkeypatch.setattr(choice.Chooser, "promising", lambda *_: False)
    with pytest.raises(
        LackOfMemory, match=r"in 400 MiB .* with 0.90; raise --job-memory to \d+, or ask for --recall 0.88"
    ):
        next(crowded(0.9).recipes())


def test_codes_come_before_a_graph_where_a_full_search_is_cheap(chooser):
    types = [(candidate.type, chooser.partitions(candidate)) for candidate in chooser.allowed()]
    assert types.index(("IVF_SQ", 1)) < types.index(("IVF_HNSW_SQ", 1)) < types.index(("IVF_HNSW_FLAT", 1))
