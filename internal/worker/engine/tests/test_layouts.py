"""Compaction of tables whose files are not all in the manifest, or not all in their root."""

from __future__ import annotations

import random
import shutil
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine.lancelib import disk
from engine.maintenance import tiers
from engine.outcome import Outcome
from engine.safety import writers
from engine.tests.conftest import rows
from engine.tests.test_maintenance import keep

BLOB = 200_000


def add_blobs(uri: Path, count: int, nested: bool = False) -> None:
    values = lance.blob_array([random.Random(i).randbytes(BLOB) for i in range(count)])
    field = lance.blob_field("blob")
    table = pa.table([values], schema=pa.schema([field]))
    if nested:
        table = pa.table({"outer": pa.StructArray.from_arrays([values], fields=[field])})
    lance.write_dataset(table, uri, mode="append")


def blob_bytes(uri: Path) -> int:
    return sum(file.stat().st_size for file in uri.rglob("*.blob"))


@pytest.mark.parametrize("nested", [False, True])
def test_blobs_count_for_tiers_and_figures(tmp_path, nested):
    for count in (20, 1, 1, 1, 1):
        add_blobs(tmp_path, count, nested)
    ended = keep(str(tmp_path), "COMPACT")
    assert ended["message"] == "rewrote 4 fragments into 1"
    assert blob_bytes(tmp_path) == 28 * BLOB
    for figure in ("bytes_written", "bytes_replaced"):
        assert ended["figures"][figure] == pytest.approx(4 * BLOB, rel=0.02)


def test_fragments_that_their_blobs_fill_are_not_merged(tmp_path, monkeypatch):
    monkeypatch.setattr(tiers.LIMITS, "full_bytes", BLOB)
    for _ in range(3):
        add_blobs(tmp_path, 1)
    assert keep(str(tmp_path), "COMPACT")["outcome"] == Outcome.NOTHING_TO_DO


def test_blobs_count_for_the_disk_estimate(tmp_path, monkeypatch):
    for _ in range(3):
        add_blobs(tmp_path, 1)
    total = 10**9
    monkeypatch.setattr(shutil, "disk_usage", lambda _: (total, 0, disk.reserve(total) + 2 * BLOB))
    ended = keep(str(tmp_path), "COMPACT")
    assert (ended["outcome"], blob_bytes(tmp_path)) == (Outcome.REFUSED, 3 * BLOB)


def test_the_blobs_of_an_abandoned_rewrite_are_removed(tmp_path, monkeypatch):
    for _ in range(3):
        add_blobs(tmp_path, 1)
    busy = writers.Obstacle(writers.preparing("data/other"))
    monkeypatch.setattr(writers.Writers, "_look", lambda self, **_: busy if self.job.own else None)
    assert keep(str(tmp_path), "COMPACT")["outcome"] == Outcome.CONFLICT
    assert blob_bytes(tmp_path) == 3 * BLOB


@pytest.mark.parametrize(("name", "is_dataset_root"), [("cold", False), ("cold", True), (None, True)])
def test_rows_stay_in_their_base(tmp_path, name, is_dataset_root):
    uri = str(tmp_path / "table")
    base = lance.DatasetBasePath(str(tmp_path / "cold"), name=name, is_dataset_root=is_dataset_root)
    ds = lance.write_dataset(rows(60), uri, initial_bases=[base], target_bases=[base.path], max_rows_per_file=20)
    ds.delete("id < 10")
    ended = keep(uri, "COMPACT")
    assert (ended["outcome"], "3 fragments stay" in ended["message"]) == (Outcome.NOTHING_TO_DO, True)
    lance.write_dataset(rows(60, 100), uri, mode="append", max_rows_per_file=20)
    assert keep(uri, "COMPACT")["message"].startswith("rewrote 3 fragments into 1; 3 fragments stay")
    bases = [f.data_files()[0].base_id for f in lance.dataset(uri).get_fragments()]
    assert bases == [1, 1, 1, None]


@pytest.mark.parametrize("reference", [1, "tagged"])
def test_a_shallow_clone_is_compacted(uri, tmp_path, reference):
    source = lance.dataset(uri)
    source.tags.create("tagged", 1)
    source.shallow_clone(str(tmp_path / "clone"), reference)
    assert keep(str(tmp_path / "clone"), "COMPACT")["message"] == "rewrote 3 fragments into 1"
