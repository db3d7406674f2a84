"""The way through the candidates, with scripted results in place of trials."""

from __future__ import annotations

import itertools
from types import SimpleNamespace

import lance
import pytest

from engine import budget
from engine.indexes import choice
from engine.indexes.definition import Definition
from engine.indexes.trials import Trial
from engine.job import Job
from engine.outcome import LackOfMemory
from engine.protocol import Supervisor
from engine.quality.query import Query
from engine.quality.space import CURRENT, Space
from engine.quality.truth import Recall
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
    goal = {"unfiltered": "stated"}

    def trial(candidate, _):
        tried.append(candidate)
        recall = {"IVF_RQ": HARD.get(candidate.bits), "IVF_FLAT": 1}.get(candidate.type, 0.887)
        return Trial(SimpleNamespace(value=recall, error=0.01), probed=1)

    job = Job(decode(request(uri, "CREATE", "vector", "IVF_PQ", choose=True, **goal)), Supervisor())
    space = Space(lance.dataset(uri), "vector", "l2", CURRENT)
    made = choice.Chooser(job, space, lambda: Workload(plain=[Query([0.0] * 8)]), target=0.95)
    made.rows = 100_000
    made.most_bytes = 10**12
    made.compresses = True
    made.trial = trial
    made.centroids = lambda _: None
    return made


def test_codes_that_cannot_clear_the_bar_are_not_tried(chooser, tried):
    first = next(chooser.recipes())
    assert (first.type, first.settings["num_bits"], first.settings["num_partitions"]) == ("IVF_RQ", 8, 1)
    assert [candidate.bits for candidate in tried if candidate.type == "IVF_RQ"] == [1, 5, 7, 8]


def test_the_last_build_is_kept_for_the_index_that_cannot_miss(chooser, monkeypatch):
    monkeypatch.setattr(choice, "BUILDS", 2)
    chooser.compresses = False
    chooser.trial = lambda *_: Trial(Recall([1] * 200), probed=0.1)
    built = []
    for recipe in itertools.islice(chooser.recipes(), 2):
        built.append((recipe.type, recipe.settings["num_partitions"] > 1))
        chooser.missed(0.948)
    assert built == [("IVF_FLAT", True), ("IVF_FLAT", False)]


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


@pytest.mark.parametrize(("compresses", "first"), [(True, "IVF_SQ"), (False, "IVF_FLAT")])
def test_a_graph_needs_a_named_reader(chooser, compresses, first):
    chooser.compresses = compresses
    types = {candidate.type for candidate in chooser.allowed()}
    assert (first in types, any("HNSW" in kind for kind in types)) == (True, False)


def test_the_code_that_the_readers_have_comes_first(chooser):
    chooser.old = Definition("idx", "IVF_SQ")
    assert chooser.allowed()[0].type == "IVF_SQ"
