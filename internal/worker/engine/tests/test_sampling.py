"""A test asks as many queries as its verdict needs, and does not flatter an index by stopping early."""

from __future__ import annotations

import random

import lance
import pytest

from engine.quality import sampling, truth
from engine.quality.truth import Recall
from engine.tests.conftest import warnings_of
from engine.tests.test_recall import COMPRESSED, checked, chosen, embeddings, measured, named, table


def stopped_early(each, stop):
    steps = (Recall(each[:count]) for count in range(stop.least, len(each), stop.least // 2))
    return next(filter(stop.certain, steps), Recall(each))


@pytest.mark.sampled
@pytest.mark.parametrize(("hit", "lost"), [(0.99, 0), (0.97, 0), (0.95, 0), (0.93, 0), (1, 0.02), (0.99, 0.04)])
def test_an_early_stop_overstates_hardly_more_often_than_all_queries(hit, lost):
    """Each neighbour is found with some chance, and some queries find none."""
    dice, true = random.Random(1), hit * (1 - lost)

    def draw():
        return 0 if dice.random() < lost else sum(dice.random() < hit for _ in range(10)) / 10

    samples = [[draw() for _ in range(200)] for _ in range(200)]
    found = [stopped_early(each, sampling.for_plain(0.95, exact=False)) for each in samples]
    early, late = (sum(recall.value > true + 0.02 for recall in some) for some in (found, map(Recall, samples)))
    assert early <= late + 0.03 * len(samples)
    assert (sum(len(recall.each) for recall in found) < 200 * 110) == (true == 0.99)


@pytest.mark.long
def test_a_low_filtered_recall_is_rarely_overstated():
    dice = random.Random(1)
    samples = [Recall(dice.choices([1, 1, 1, 0.7, 0.3], k=100)) for _ in range(2000)]
    reported = sorted(sampling.cautious(recall, 0.95) for recall in samples)
    assert reported[1900] <= 0.82 < sorted(recall.value for recall in samples)[1900]
    assert reported[1000] >= 0.76
    assert all(sampling.cautious(recall, recall.value + recall.error) == recall.value for recall in samples)


@pytest.mark.long
def test_an_exact_index_gets_few_queries_and_no_options(tmp_path, monkeypatch):
    monkeypatch.setattr(truth, "QUERIES", 200)
    uri = table(tmp_path / "t", embeddings(2000))
    measured(named(uri, "IVF_FLAT", properties={"num_partitions": 1}))
    found = measured(checked(uri))
    assert (found["recall"], found["filtered_recall"], found["queries"]) == (1, 1, sampling.LEAST_IF_EXACT)
    assert "options" not in found


@pytest.mark.long
@pytest.mark.parametrize(("bits", "advice"), [(8, False), (1, True)])
def test_a_rules_check_tries_options_only_as_advice(tmp_path, bits, advice):
    uri = table(tmp_path / "t", embeddings(2000))
    lance.dataset(uri).create_index("vector", "IVF_RQ", num_bits=bits, num_partitions=1)
    assert ("options" in measured(checked(uri, routine=True, min_recall=0.9))) == advice


@pytest.mark.long
def test_a_choice_says_when_distances_become_estimates(tmp_path):
    uri = table(tmp_path / "t", embeddings(2000))
    assert measured(chosen(uri))["type"] == "IVF_FLAT"
    found = measured(chosen(uri, "REPLACE", **COMPRESSED))
    assert (found["type"], "is now an estimate" in warnings_of(found)[0]) == ("IVF_RQ", True)
