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
from engine.indexes import parts
from engine.lancelib import pages
from engine.outcome import Outcome
from engine.tests.conftest import rows, warnings_of
from engine.tests.test_engine import request, run


@pytest.mark.parametrize(("memory", "cpus"), list(itertools.product((600, 1500, 8000, 500_000), (1, 2, 96))))
def test_buffers_fit_on_any_machine_and_shrink_with_each_retry(memory, cpus):
    def planned(b: Budget) -> int:
        return b.read_ahead + b.threads * (8 * b.batch + b.spare) + b.sample + b.cache

    first, second, third = (planned(Budget(memory * MB, cpus, retries)) for retries in range(3))
    assert memory * MB - budget.LIBRARIES > first > 1.5 * second > 2 * third


@pytest.mark.long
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


@pytest.mark.parametrize(("version", "stable"), [("2.0", False), ("2.1", True), ("2.2", False)])
def test_large_pages_are_split_before_a_compaction(tmp_path, monkeypatch, version, stable):
    monkeypatch.setattr(Budget, "page", 100)
    ds = lance.write_dataset(
        rows(600), tmp_path, max_rows_per_file=300, data_storage_version=version, enable_stable_row_ids=stable
    )
    ds.drop_columns(["text"])
    ds.add_columns({"twice": "2 * id"})
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id % 8 = 0")
    with mock.patch.object(pages, "copy", wraps=pages.copy) as copy:
        end = run(request(ds.uri, "COMPACT"))
    assert end["outcome"] == Outcome.DONE, end
    assert (copy.call_count, len(list(tmp_path.glob("data/*")))) == (4, 5)
    for where in (None, "id > 290 AND id < 310"):
        before, after = (d.to_table(filter=where, with_row_id=stable) for d in (ds, lance.dataset(tmp_path)))
        assert before == after


@pytest.mark.parametrize(("kind", "part"), [("IVF_FLAT", parts.PART), ("IVF_FLAT", 1000), ("IVF_SQ", 1000)])
@pytest.mark.sampled
def test_large_pages_are_indexed_from_copies_and_tested_in_ranges(uri, monkeypatch, kind, part):
    monkeypatch.setattr(Budget, "page", 2000)
    monkeypatch.setattr(parts, "PART", part)
    monkeypatch.setattr(parts, "ROWS", 0)
    ds = lance.dataset(uri)
    ds.delete("id % 8 = 0")
    ranges = list(pages.scan(ds, ds.get_fragments(), 40, with_row_id=True))
    assert (max(map(len, ranges)), pa.Table.from_batches(ranges)) == (50, ds.to_table(with_row_id=True))
    with mock.patch.object(pages, "copy", wraps=pages.copy) as copy:
        end = run(request(uri, column="vector", kind=kind))
    assert end["outcome"] == Outcome.DONE, end
    assert end["measurements"][0]["recall"] > 0.95
    after = lance.dataset(uri)
    assert (copy.call_count, after.version, after.base_paths()) == (3, ds.version + 1, {})


@pytest.mark.long
@pytest.mark.parametrize(("usual", "window"), [(budget.PARTITION, "9"), (1000, "1")])
def test_a_merge_of_parts_reads_large_partitions_one_at_a_time(uri, monkeypatch, usual, window):
    monkeypatch.setattr(budget, "PARTITION", usual)
    monkeypatch.setattr(parts, "PART", 1000)
    monkeypatch.setattr(parts, "ROWS", 0)
    with mock.patch.dict(os.environ, {budget.MERGE_WINDOW: "9"}):
        end = run(request(uri, column="vector", kind="IVF_FLAT"))
        assert (end["outcome"], os.environ[budget.MERGE_WINDOW]) == (Outcome.DONE, window)


def test_a_smaller_training_sample_is_reported_and_not_inherited(uri, monkeypatch):
    monkeypatch.setattr(Budget, "sample", 4 * 20 * 8 * 4)
    asked = request(uri, column="vector", kind="IVF_FLAT", properties_json='{"num_partitions": 4}')
    with mock.patch.object(IndicesBuilder, "train_ivf", autospec=True, side_effect=IndicesBuilder.train_ivf) as train:
        (found,) = run(asked)["measurements"]
    assert train.call_args.kwargs["sample_rate"] == 20
    assert any("only 20 rows per centroid" in warning for warning in warnings_of(found))
    assert lance.dataset(uri).describe_indices()[0].details["runtime_hints"]["lance.ivf.sample_rate"] == "256"
