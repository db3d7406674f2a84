"""Tests that a compaction rewrites each index once, and still lands on a busy table or a small disk."""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from types import SimpleNamespace

import lance
import pyarrow as pa
import pyarrow.compute as pc
import pytest
from lance.optimize import Compaction

from engine.lancelib import disk, manifest, recommit, remap, sources
from engine.lancelib.table import Table
from engine.outcome import Outcome
from engine.tests.test_deferred import answers, index
from engine.tests.test_maintenance import keep

FRAGMENTS, ROWS = 6, 400


@pytest.fixture
def sparse(tmp_path) -> str:
    """Make a table in which each fragment is a task of its own, and larger than the index."""
    uri, count = str(tmp_path / "table"), FRAGMENTS * ROWS
    data = pa.table({"id": range(count), "wide": pa.FixedSizeListArray.from_arrays(pc.random(64 * count), 64)})
    ds = lance.write_dataset(data, uri, max_rows_per_file=ROWS)
    ds.create_scalar_index("id", "BTREE")
    ds.update_config({"lance.compaction.target_rows_per_fragment": "300", "lance.compaction.defer_index_remap": "true"})
    ds.delete("id % 4 = 0")
    return uri


def remaps(uri: str) -> int:
    """Check the index, and count its copies."""
    ds = lance.dataset(uri)
    assert [d.num_rows_indexed for d in ds.describe_indices()] == [ds.count_rows()]
    for query in ("id > 0", "id in (1, 2, 402, 802, 1202, 1602, 2002)"):
        assert ds.to_table(filter=query) == ds.to_table(filter=query, use_scalar_index=False)
    return len(list(Path(uri, "_indices").iterdir())) - 1


def test_an_index_is_rewritten_once(sparse):
    assert keep(sparse, "COMPACT")["message"] == "rewrote 6 fragments into 6"
    assert remaps(sparse) == 1


@pytest.mark.parametrize("module", ["commit", "lancelib.rehearsal"])
def test_the_compact_mode_answers_alike_and_leaves_no_setting(uri, monkeypatch, request, module):
    if module == "commit":
        request.getfixturevalue("through_lance")
    index(uri).delete("id % 3 = 0 or id > 550")
    expected, first = answers(uri), lance.dataset(uri)
    modes = []

    def commit(ds, *args):
        modes.append(json.loads(Compaction.plan(ds, {}).json())["options"]["index_remap_mode"])
        return Compaction.commit(ds, *args)

    monkeypatch.setattr(f"engine.{module}.Compaction", SimpleNamespace(commit=commit))
    monkeypatch.setattr(remap, "MANY_ROWS", 0)
    assert (keep(uri, "COMPACT")["outcome"], modes, answers(uri)) == (Outcome.DONE, ["Compact"], expected)
    for version in range(first.version, first.latest_version):
        ds = lance.dataset(uri, version + 1)
        assert (ds.config(), manifest.flags(ds) - manifest.flags(first)) == ({}, manifest.Flags())
        assert [d.num_rows_indexed for d in ds.describe_indices()] == [ds.count_rows()] * 4


@pytest.mark.parametrize("many", [0, remap.MANY_ROWS])
@pytest.mark.usefixtures("through_lance")
def test_a_lost_commit_costs_only_the_fragment_that_changed(sparse, monkeypatch, many):
    monkeypatch.setattr(remap, "MANY_ROWS", many)
    deletes = ["id = 402", "id = 2"]

    def commit(*args):
        if deletes:
            lance.dataset(sparse).delete(deletes.pop())
        return Compaction.commit(*args)

    monkeypatch.setattr("engine.commit.Compaction", SimpleNamespace(commit=commit))
    assert keep(sparse, "COMPACT")["message"].startswith("rewrote 4 fragments into 4; left out 2 that others were")
    assert remaps(sparse)
    assert lance.dataset(sparse).count_rows() == FRAGMENTS * 300 - 2
    assert len(list(Path(sparse, "data").iterdir())) == FRAGMENTS + 4


def test_a_file_size_that_becomes_known_is_no_change(uri):
    ds = lance.dataset(uri)
    _, stored = manifest.stored(Table(uri, None), ds.version)
    unsized = recommit.without_sizes(stored, {ds.get_fragment(0).data_files()[0].path}).fragments()[0]
    assert unsized != stored.fragments()[0]
    assert sources.same(unsized, stored.fragments()[0], but_deletions=False)
    ds.delete("id = 5")
    assert [sources.same(unsized, sources.fragments_of(ds)[0], but_deletions=b) for b in (False, True)] == [False, True]


def test_what_fits_on_the_disk_is_committed(sparse, monkeypatch):
    def used() -> int:
        return sum(file.stat().st_size for file in Path(sparse).rglob("*.lance"))

    total = used() * 8 // 5
    monkeypatch.setattr(shutil, "disk_usage", lambda _: (total, 0, total - used()))
    ended = keep(sparse, "COMPACT")
    assert (ended["outcome"], ended["figures"]["fragments_rewritten"]) == (Outcome.REFUSED, 3)
    assert remaps(sparse) == 1
    assert total - used() >= disk.reserve(total)
