"""What jobs derive from their budget. `make bench-large` shows the memory that they then take."""

from __future__ import annotations

import itertools
import os
from unittest import mock

import lance
import pyarrow as pa
import pytest
from lance.indices import IndicesBuilder
from lance.optimize import Compaction

from engine import budget
from engine.budget import MB, Budget
from engine.outcome import Outcome
from engine.tests.test_engine import request, run


@pytest.mark.parametrize(("memory", "cpus"), list(itertools.product((600, 1500, 8000, 500_000), (1, 2, 96))))
def test_buffers_fit_on_any_machine_and_shrink_with_each_retry(memory, cpus):
    def planned(b: Budget) -> int:
        return b.read_ahead + b.threads * (8 * b.batch + b.spare) + b.sample + b.cache

    first, second, third = (planned(Budget(memory * MB, cpus, retries)) for retries in range(3))
    assert memory * MB - budget.LIBRARIES > first > 1.5 * second > 2 * third


@pytest.mark.parametrize("fragments", [1, 120])
def test_wide_rows_are_compacted_in_small_batches(tmp_path, monkeypatch, fragments):
    """In one fragment the rows are compressed to nothing, and in many no single file is large."""
    monkeypatch.setenv(budget.VARIABLE, f"{428 * MB} 1 0")
    values = [os.urandom(100_000) if fragments > 1 else bytes(100_000) for _ in range(120)]
    ds = lance.write_dataset(pa.table({"id": range(120), "v": values}), tmp_path, max_rows_per_file=120 // fragments)
    ds.delete("id % 8 = 0")
    with mock.patch("engine.maintenance.compaction.Compaction", wraps=Compaction) as compaction:
        assert run(request(ds.uri, "COMPACT"))["outcome"] == Outcome.DONE
    assert compaction.plan.call_args.args[1]["batch_size"] == 2 * MB // 100_000


def test_a_smaller_training_sample_is_reported_and_not_inherited(uri, monkeypatch):
    monkeypatch.setattr(Budget, "sample", 4 * 20 * 8 * 4)
    asked = request(uri, column="vector", kind="IVF_FLAT", properties_json='{"num_partitions": 4}')
    with mock.patch.object(IndicesBuilder, "train_ivf", autospec=True, side_effect=IndicesBuilder.train_ivf) as train:
        (found,) = run(asked)["measurements"]
    assert train.call_args.kwargs["sample_rate"] == 20
    assert any("only 20 rows for each centroid" in warning for warning in found["warnings"])
    assert lance.dataset(uri).describe_indices()[0].details["runtime_hints"]["lance.ivf.sample_rate"] == "256"
