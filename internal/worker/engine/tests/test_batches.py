"""An index that is too large for the cache is asked in batches, and answers as it does to single queries."""

from __future__ import annotations

from dataclasses import replace
from unittest import mock

import lance
import numpy as np
import pytest

from engine.budget import Budget
from engine.quality import batches, truth, workload
from engine.quality.space import Space
from engine.request import Goal
from engine.tests.test_recall import checked, embeddings, measured, table


def indexed(path, kind, **options):
    """Write rows of which some have copies and near copies, and delete others."""
    some = embeddings(5000)
    uri = table(path, np.vstack([some, some[:500], some[500:1000] * 1.001]), max_rows_per_file=2000, **options)
    ds = lance.dataset(uri).create_index(
        "vector", kind, num_partitions=60, **({"num_sub_vectors": 8} if "PQ" in kind else {})
    )
    ds.delete("id % 9 = 0")
    return ds


@pytest.mark.parametrize(
    ("kind", "reader", "stable", "shared"),
    [
        ("IVF_SQ", 15, False, True),
        ("IVF_FLAT", 13, True, True),
        ("IVF_PQ", 15, True, True),
        ("IVF_HNSW_SQ", 15, False, False),
    ],
)
@pytest.mark.long
def test_a_batch_gets_the_answers_of_single_queries(tmp_path, kind, reader, stable, shared):
    space = Space(indexed(tmp_path / "t", kind, enable_stable_row_ids=stable), "vector", "l2", reader)
    drawn = workload.draw(space, Goal())
    cases = [[*drawn.plain, *drawn.with_near_copies], drawn.long, *(case.queries for case in drawn.filtered)]
    for queries in (list(dict.fromkeys(case)) for case in cases):
        found = batches.answers(space, queries, None)
        assert bool(found) == shared
        for batch in batches.grouped(queries) if shared else []:
            for query in batch.queries:
                assert (batch.hidden >= query.hidden, batch.hidden & query.nearest.keys()) == (True, set())
                alone = space.search(replace(query, hidden=frozenset(batch.hidden)))
                assert [distance for _, distance in found[query].hits] == [distance for _, distance in alone.hits]
                assert batch.hidden.isdisjoint(found[query].rows)
    together, alone = (truth.graded_lists(replace(space, batched=on), [drawn.plain])[0] for on in (True, False))
    assert truth.recall(together).value == pytest.approx(truth.recall(alone).value, abs=0.005)


@pytest.mark.long
def test_only_an_index_without_room_in_the_cache_is_asked_in_batches(tmp_path, monkeypatch):
    def searches() -> tuple[int, float]:
        with mock.patch.object(Space, "search", autospec=True, side_effect=Space.search) as search:
            recall = measured(checked(uri, routine=True, min_recall=0.5))["recall"]
        return search.call_count, recall

    uri = indexed(tmp_path / "t", "IVF_SQ").uri
    cached, recall = searches()
    monkeypatch.setattr(Budget, "caches", lambda *_: False)
    uncached, same = searches()
    assert cached > 5 * uncached
    assert same == pytest.approx(recall, abs=0.01)
