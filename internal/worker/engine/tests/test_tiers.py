"""Tests that compaction and optimize rewrite little, and leave indexes that every reader can use."""

from __future__ import annotations

import random
import shutil
from pathlib import Path

import lance
import pyarrow as pa
import pyarrow.compute as pc
import pytest

from engine import budget
from engine.maintenance import tiers
from engine.outcome import Outcome
from engine.tests.conftest import ROWS, rows
from engine.tests.test_engine import append
from engine.tests.test_maintenance import build, keep


def segments(uri: str) -> dict[str, list[str]]:
    return {d.name: [s.uuid for s in d.segments] for d in lance.dataset(uri).describe_indices()}


def test_a_bulk_merge_keeps_to_its_room_and_needs_a_floor_to_rewrite_an_index(tmp_path, monkeypatch):
    def merge(floor: int, room: int) -> list[int]:
        keep(uri, "COMPACT", oldest_reader="15.0.0", merge_only=True, merge_floor_bytes=floor, merge_room_bytes=room)
        return [f.count_rows() for f in lance.dataset(uri).get_fragments()]

    monkeypatch.setattr(tiers.LIMITS, "floor", 1000)
    uri = str(tmp_path / "table")
    lance.write_dataset(rows(4000), uri, max_rows_per_file=500)
    build(uri)
    first = segments(uri)
    before = lance.write_dataset(rows(1000, 4000), uri, mode="append", max_rows_per_file=500)
    assert merge(0, 1000) == [500] * 10
    assert merge(0, 10**9) == [500] * 8 + [1000]
    assert merge(0, 10**9) == [500] * 8 + [1000]
    assert segments(uri) == first
    assert sorted(merge(1, 10**9)) == [1000, 4000]
    found, wanted = (ds.to_table(filter="id >= 0").sort_by("id") for ds in (lance.dataset(uri), before))
    assert found == wanted


def test_a_compaction_leaves_fragments_at_which_a_build_can_resume(uri, monkeypatch):
    for _ in range(6):
        lance.write_dataset(rows(200), uri, mode="append")
    size = lance.dataset(uri).get_fragments()[0].data_files()[0].file_size_bytes
    monkeypatch.setattr(tiers.LIMITS, "full_bytes", 5 * size // 2)
    assert keep(uri, "COMPACT")["message"] == "rewrote 9 fragments into 3"


@pytest.mark.parametrize(("fragments", "every", "stable"), [(1, 4, False), (1, 4, True), (4, 25, False)])
@pytest.mark.long
def test_dropping_deleted_rows_writes_no_huge_fragment(tmp_path, monkeypatch, fragments, every, stable):
    monkeypatch.setenv(budget.VARIABLE, f"{400 * budget.MB} 1 0")
    monkeypatch.setattr(tiers.LIMITS, "full_bytes", 5_000_000)
    table = pa.table({"id": range(6000), "value": [random.Random(i).randbytes(10_000) for i in range(6000)]})
    ds = lance.write_dataset(table, tmp_path, max_rows_per_file=6000 // fragments, enable_stable_row_ids=stable)
    ds.create_scalar_index("id", "BTREE")
    ds.delete(f"id % {every} = 0")
    assert keep(ds.uri, "COMPACT", reclaim=True)["outcome"] == Outcome.DONE
    after = lance.dataset(tmp_path)
    assert max(f.data_files()[0].file_size_bytes for f in after.get_fragments()) < 20_000_000  # it ends after a page
    assert after.to_table(filter="id >= 0").sort_by("id") == ds.to_table()


@pytest.mark.parametrize(
    ("partitions", "new", "room", "left", "idle"),
    [(1, 400, 10**6, 1, 1), (1, 400, 1000, 2, 2), (1, 200, 10**6, 2, 1), (8, 400, 10**6, 2, 2)],
)
def test_an_index_that_is_probed_whole_stays_one_segment(tmp_path, monkeypatch, partitions, new, room, left, idle):
    monkeypatch.setattr(tiers.LIMITS, "many_probed", 1000)
    ds = lance.write_dataset(rows(3000), tmp_path)
    ds.create_index("vector", "IVF_FLAT", name="idx", num_partitions=partitions, target_partition_size=3000)
    lance.write_dataset(rows(new, 3000), ds.uri, mode="append")
    keep(ds.uri, "OPTIMIZE", oldest_reader="15.0.0", merge_floor_bytes=1, merge_room_bytes=room)
    assert len(segments(ds.uri)["idx"]) == left
    keep(ds.uri, "OPTIMIZE", oldest_reader="15.0.0", merge_floor_bytes=1, merge_room_bytes=room, merge_only=True)
    assert len(segments(ds.uri)["idx"]) == idle


@pytest.mark.parametrize(("room", "left"), [(10**6, 1), (1000, 2)])
def test_without_a_floor_only_an_index_that_fits_the_room_merges_in_tiers(tmp_path, room, left):
    ds = lance.write_dataset(rows(1000), tmp_path)
    ds.create_index("vector", "IVF_FLAT", name="idx", num_partitions=1)
    lance.write_dataset(rows(900, 1000), ds.uri, mode="append")
    keep(ds.uri, "OPTIMIZE", oldest_reader="15.0.0", merge_floor_bytes=0, merge_room_bytes=room)
    assert len(segments(ds.uri)["idx"]) == left


@pytest.mark.parametrize(("new", "room", "left"), [(400, 10**6, 1), (400, 1000, 2), (200, 10**6, 2)])
def test_narrow_partitions_stay_one_segment(tmp_path, new, room, left):
    ds = lance.write_dataset(rows(3000), tmp_path)
    ds.create_index("vector", "IVF_FLAT", name="idx", num_partitions=8, target_partition_size=375)
    lance.write_dataset(rows(new, 3000), ds.uri, mode="append")
    keep(ds.uri, "OPTIMIZE", oldest_reader="15.0.0", merge_floor_bytes=1, merge_room_bytes=room)
    assert len(segments(ds.uri)["idx"]) == left


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("width", "floor", "left"),
    [(8000, 10**6, 1), (80, 10**6, 2), (8000, 50_000, 2), (8000, 0, 2)],
    ids=["wide rows", "narrow rows", "above the floor", "the budget is spent"],
)
def test_an_index_that_is_small_beside_the_new_data_stays_one_segment(tmp_path, width, floor, left):
    def write(ids: range) -> lance.LanceDataset:
        data = {"text": [f"word{i}" for i in ids], "value": [random.Random(i).randbytes(width) for i in ids]}
        return lance.write_dataset(pa.table(data), tmp_path, mode="append")

    ds = write(range(3000))
    ds.create_scalar_index("text", "INVERTED", name="idx")  # of about 140 kB
    write(range(3000, 3400))
    keep(ds.uri, "OPTIMIZE", oldest_reader="15.0.0", merge_floor_bytes=floor)
    assert len(segments(ds.uri)["idx"]) == left


@pytest.mark.long
def test_ten_small_segments_become_one_beside_the_first(tmp_path):
    uri = str(tmp_path / "table")
    lance.write_dataset(rows(5000), uri)
    build(uri)
    first = segments(uri)
    for i in range(9):
        ds = lance.write_dataset(rows(20, 10_000 + 20 * i), uri, mode="append")
        ds.optimize.optimize_indices(num_indices_to_merge=0)
    merging = {"oldest_reader": "15.0.0", "merge_floor_bytes": 100_000, "merge_only": True}
    assert keep(uri, "OPTIMIZE", **merging | {"merge_floor_bytes": 0})["outcome"] == Outcome.NOTHING_TO_DO
    assert keep(uri, "OPTIMIZE", **merging)["outcome"] == Outcome.DONE
    assert {name: ids[:-1] for name, ids in segments(uri).items()} == first
    lance.dataset(uri).delete("id < 1000")
    assert keep(uri, "COMPACT", **merging)["message"] == "rewrote 9 fragments into 1"
    assert [keep(uri, job, **merging)["outcome"] for job in ("OPTIMIZE", "COMPACT")] == [Outcome.NOTHING_TO_DO] * 2
    assert lance.dataset(uri).count_rows("id >= 10000") == rows(180, 10_000)["id"].drop_null().length()


def test_a_merge_that_is_refused_is_no_failure(uri):
    Path(uri, "_indices", "fts").mkdir(parents=True)
    Path(uri, "_indices", "fts", "meta.json").touch()
    assert keep(uri, "COMPACT")["outcome"] == Outcome.REFUSED
    assert keep(uri, "COMPACT", merge_only=True)["outcome"] == Outcome.NOTHING_TO_DO


@pytest.mark.long
def test_small_writes_leave_the_large_fragment_and_segments_alone(tmp_path):
    uri = str(tmp_path / "table")
    lance.write_dataset(rows(5000), uri).create_scalar_index("text", "INVERTED")
    build(uri)
    first, lazy = segments(uri), {"oldest_reader": "15.0.0", "merge_floor_bytes": 0}
    for i in range(12):
        lance.write_dataset(rows(1, 10_010 + i), uri, mode="append")
        assert keep(uri, "COMPACT" if i % 6 == 4 else "OPTIMIZE", **lazy)["outcome"] == Outcome.DONE
    ds = lance.dataset(uri)
    assert {name: ids[:-1] for name, ids in segments(uri).items()} == first
    assert [d.num_rows_indexed for d in ds.describe_indices()] == [5012] * 3
    assert (ds.get_fragments()[0].fragment_id, ds.count_rows("id > 10000")) == (0, 12)
    assert ds.to_table(full_text_query="word10015")["id"].to_pylist() == [10_015]


@pytest.mark.long
@pytest.mark.parametrize(
    ("reader", "table", "scalar", "vector"),
    [
        ("0.39.0", {}, 1, 1),
        ("7.0.0", {}, 1, 2),
        ("14.0.0", {}, 1, 2),
        ("15.0.0", {}, 2, 2),
        ("15.0.0", {"enable_stable_row_ids": True}, 1, 2),
        (None, {"data_storage_version": "2.1"}, 1, 2),
        (None, {"data_storage_version": "2.2"}, 2, 2),
    ],
)
def test_only_readers_that_handle_them_get_several_segments(tmp_path, reader, table, scalar, vector):
    uri = str(tmp_path / "table")
    lance.write_dataset(rows(ROWS), uri, **table)
    build(uri)
    append(uri)
    keep(uri, "OPTIMIZE", oldest_reader=reader, merge_floor_bytes=1, accepts_client_bugs=True)
    assert [index.num_rows_indexed for index in lance.dataset(uri).describe_indices()] == [ROWS + 50] * 2
    assert {name: len(ids) for name, ids in segments(uri).items()} == {"idx": scalar, "vectors": vector}


@pytest.mark.long  # Lance trains the halves of a partition, and takes no model for that
@pytest.mark.parametrize("reader", ["0.39.0", None])
def test_an_overgrown_partition_is_split(tmp_path, reader):
    def points(offset: int) -> pa.Table:
        values = pc.add(pc.random(8 * 6000, initializer=offset), offset).cast("float32")
        return pa.table({"vector": pa.FixedSizeListArray.from_arrays(values, 8)})

    uri = str(tmp_path / "table")
    lance.write_dataset(points(0), uri).create_index("vector", "IVF_FLAT", name="idx", num_partitions=2)
    for offset in (10, 11, 12):
        lance.write_dataset(points(offset), uri, mode="append")
        assert keep(uri, "OPTIMIZE", oldest_reader=reader, accepts_client_bugs=True)["figures"]["rows_indexed"] == 6000
    assert lance.dataset(uri).stats.index_stats("idx")["indices"][0]["num_partitions"] > 2


@pytest.mark.long  # Lance trains the halves of a partition, and takes no model for that
@pytest.mark.parametrize("reader", ["0.39.0", None])
def test_a_partition_that_cannot_be_split_is_left_in_peace(tmp_path, reader):
    def points(values: pa.Array) -> pa.Table:
        return pa.table({"vector": pa.FixedSizeListArray.from_arrays(values.cast("float32"), 8)})

    def optimize() -> Outcome:
        return keep(uri, "OPTIMIZE", oldest_reader=reader, accepts_client_bugs=True)["outcome"]

    uri = str(tmp_path / "table")
    ds = lance.write_dataset(points(pc.random(8 * 1000, initializer=1)), uri)
    ds.create_index("vector", "IVF_FLAT", name="idx", num_partitions=4)
    for count in (20_000, 10, 10):
        lance.write_dataset(points(pa.repeat(50, 8 * count)), uri, mode="append")
        assert [optimize() for _ in range(3)] == [Outcome.DONE, Outcome.NOTHING_TO_DO, Outcome.NOTHING_TO_DO]
        (index,) = lance.dataset(uri).describe_indices()
        assert index.num_rows_indexed == lance.dataset(uri).count_rows()
        assert not reader or len(index.segments) == 1
        lance.dataset(uri).optimize.optimize_indices()  # the application's own call can add an empty segment


def test_tasks_share_the_rewrite_of_a_large_index(tmp_path):
    uri = str(tmp_path / "table")
    for i, count in enumerate((1, 1, 9000, 1, 1)):
        lance.write_dataset(rows(count, 10_000 * i), uri, mode="append")
    lance.dataset(uri).create_scalar_index("text", "INVERTED")
    assert keep(uri, "COMPACT")["message"] == "rewrote 4 fragments into 2"
    assert len(list(Path(uri, "_indices").iterdir())) == 2


@pytest.mark.parametrize("mutation", ["COMPACT", "OPTIMIZE"])
def test_nothing_is_written_to_a_full_disk(uri, monkeypatch, mutation):
    build(uri)
    append(uri)
    before = set(Path(uri).rglob("*"))
    monkeypatch.setattr(shutil, "disk_usage", lambda _: (1000, 890, 110))
    ended = keep(uri, mutation)
    assert ("not enough disk space" in ended["message"], ended["retry"]) == (True, False)
    assert ended["reason"] == "DISK_FULL"
    assert set(Path(uri).rglob("*")) == before


@pytest.mark.long
def test_a_graph_keeps_its_parameters_through_optimize_and_compaction(uri):
    lance.dataset(uri).create_index("vector", "IVF_HNSW_SQ", num_partitions=8, m=48, ef_construction=400)
    for i in range(8):
        for n in range(2):
            lance.write_dataset(rows(1, ROWS + 50 * i + n), uri, mode="append")
        assert keep(uri, "OPTIMIZE")["outcome"] == Outcome.DONE
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE
    graphs = [s["sub_index"]["params"] for s in lance.dataset(uri).stats.index_stats("vector_idx")["indices"]]
    assert {(graph["m"], graph["ef_construction"]) for graph in graphs} == {(48, 400)}
