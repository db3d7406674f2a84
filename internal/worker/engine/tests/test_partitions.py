"""A table's own config is obeyed: its partitions stay apart, and its retention counts."""

from __future__ import annotations

import lance
import pyarrow as pa
import pytest
from lance.mem_wal import evaluate_sharding_spec

from engine.lancelib import partitions
from engine.outcome import Outcome
from engine.tests.test_erasure_busy import compact_while
from engine.tests.test_maintenance import keep

DECLARATIONS = {
    "config": lambda ds: ds.update_config({partitions.KEY: " DAY , gone"}),
    "identity": lambda ds: ds.initialize_mem_wal(identity_column="day"),
}


def write(uri: str, days: list[list[int | None]], **options) -> lance.LanceDataset:
    """Write a fragment for each list, with ten rows for each of its days."""
    for number, some in enumerate(days):
        values = pa.array(some * 10, pa.int32())
        ids = range(100 * number, 100 * number + len(values))
        ds = lance.write_dataset(pa.table({"id": ids, "day": values}), uri, mode="append", **options)
    return ds


def layout(uri: str) -> list[str]:
    fragments = lance.dataset(uri).get_fragments()
    return sorted(" ".join(sorted(map(str, set(f.to_table()["day"].to_pylist())))) for f in fragments)


def content(uri: str) -> list[dict]:
    return lance.dataset(uri).to_table().sort_by("id").to_pylist()


@pytest.mark.parametrize("declared", DECLARATIONS)
def test_twelve_days_stay_twelve_fragments(tmp_path, declared):
    uri = str(tmp_path)
    DECLARATIONS[declared](write(uri, [[day] for day in range(12)]))
    ended = keep(uri, "COMPACT")
    assert (ended["outcome"], len(layout(uri))) == (Outcome.NOTHING_TO_DO, 12)
    assert "partition" in ended["message"]


@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("job", [{}, {"erasure_json": "{}"}, {"reclaim": True}, {"merge_floor_bytes": 1 << 20}])
@pytest.mark.parametrize("declared", DECLARATIONS)
def test_the_fragments_of_a_day_merge_although_they_are_no_neighbours(tmp_path, declared, job, stable):
    uri = str(tmp_path)
    ds = write(uri, [[1], [2], [None], [1, 2]] * 3, enable_stable_row_ids=stable)
    ds.create_scalar_index("id", "BTREE")
    DECLARATIONS[declared](ds)
    lance.dataset(uri).delete("id % 100 = 3")
    expected = [row for row in content(uri) if row["id"] not in (405, 901)]
    ended = compact_while(uri, "updating indexes", lambda: lance.dataset(uri).delete("id IN (405, 901)"), **job)
    assert (ended["outcome"], layout(uri), content(uri)) == (Outcome.DONE, ["1", "1 2", "2", "None"], expected)
    for row in expected[::7]:
        assert lance.dataset(uri).to_table(filter=f"id = {row['id']}").to_pylist() == [row]


def test_a_large_fragment_is_not_rewritten_for_a_few_rows_of_its_day(tmp_path):
    uri = str(tmp_path)
    DECLARATIONS["config"](write(uri, [[1] * 5000, [2] * 5000, [3] * 5000, [1]]))
    assert keep(uri, "COMPACT")["outcome"] == Outcome.NOTHING_TO_DO


def test_lance_itself_commits_such_a_merge_too(tmp_path, through_lance):
    uri = str(tmp_path)
    ds = write(uri, [[1], [2]] * 3)
    ds.create_scalar_index("id", "BTREE")
    DECLARATIONS["config"](ds)
    expected = content(uri)
    assert (keep(uri, "COMPACT")["outcome"], layout(uri), content(uri)) == (Outcome.DONE, ["1", "2"], expected)
    assert lance.dataset(uri).to_table(filter="id = 405").to_pylist() == [{"id": 405, "day": 1}]


def test_days_of_one_bucket_merge(tmp_path):
    uri = str(tmp_path)
    ds = write(uri, [[day] for day in range(12)])
    ds.initialize_mem_wal(bucket_column="day", num_buckets=2)
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE
    ds = lance.dataset(uri)
    (spec,) = ds.mem_wal_index_details()["sharding_specs"]
    batches = [f.to_table().combine_chunks().to_batches()[0] for f in ds.get_fragments()]
    buckets = [set(evaluate_sharding_spec(batch, spec, ds.lance_schema).column(0).to_pylist()) for batch in batches]
    assert sorted(buckets, key=min) == [{0}, {1}]


@pytest.mark.parametrize("stage", ["compacting", "updating indexes"])
def test_a_declaration_during_the_job_counts(tmp_path, stage):
    uri = str(tmp_path)
    write(uri, [[day] for day in range(4)])
    compact_while(uri, stage, lambda: DECLARATIONS["config"](lance.dataset(uri)))
    assert len(layout(uri)) == 4
