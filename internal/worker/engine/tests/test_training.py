"""With --short, no result depends on Lance's random training."""

from __future__ import annotations

import lance
import pytest

from engine.lancelib.kinds import KINDS
from engine.tests import training


@pytest.mark.sampled
@pytest.mark.parametrize("kind", [name for name in KINDS if name.startswith("IVF")])
def test_two_seeded_builds_give_the_same_answers(uri, monkeypatch, pytestconfig, kind):
    def build_and_search() -> list:
        ds = lance.dataset(uri)
        ds.create_index("vector", kind, replace=True, num_partitions=4, num_sub_vectors=2, m=4, ef_construction=8)
        queries = [{"column": "vector", "q": [i / 5] * 8, "k": 20, "nprobes": 1} for i in range(5)]
        return [ds.to_table(["text", "_distance"], nearest=query).to_pylist() for query in queries]

    if "HNSW" in kind and not pytestconfig.getoption("short"):
        pytest.skip("only with --short does one thread build a graph")
    training.seed(monkeypatch)
    assert build_and_search() == build_and_search()
