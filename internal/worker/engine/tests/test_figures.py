"""A job counts the bytes that it has committed and replaced, and none of others."""

from __future__ import annotations

import random
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine import commit, figures, operations
from engine.lancelib import manifest, protobuf
from engine.lancelib.table import Table
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.tests.conftest import ROWS
from engine.tests.test_engine import append, request, run
from engine.tests.test_maintenance import build, keep


def live(uri: str) -> set[Path]:
    """List the data and index files of the newest version."""
    ds = lance.dataset(uri)
    segments = [Path(uri, "_indices", s.uuid) for d in ds.describe_indices() for s in d.segments]
    data = {Path(uri, "data", file.path) for f in ds.get_fragments() for file in f.data_files()}
    return data.union(*(folder.iterdir() for folder in segments))


@pytest.mark.long
@pytest.mark.parametrize("old_writer", [False, True])
@pytest.mark.parametrize("mutation", ["OPTIMIZE", "COMPACT", "REPLACE"])
def test_the_bytes_are_those_on_disk_beside_other_writers(uri, monkeypatch, mutation, old_writer):
    build(uri)
    append(uri)
    if old_writer:
        for name in ("segments", "data"):
            real = getattr(figures, name)
            monkeypatch.setattr(figures, name, lambda of, real=real: dict.fromkeys(real(of)))
    before, theirs = live(uri), set()

    class Busy(Supervisor):
        def progress(self, *_: object) -> None:
            if not theirs:
                append(uri)
                if mutation != "COMPACT":  # which would lose to it
                    lance.dataset(uri).create_scalar_index("text", "BITMAP")
                theirs.update(live(uri) - before)

        ready = progress

    name = "idx" if mutation == "REPLACE" else ""
    ended = operations.run(request(uri, mutation, index_name=name, oldest_reader="11.0.0"), Busy())
    after = live(uri) - theirs
    written, replaced = (sum(file.stat().st_size for file in files) for files in (after - before, before - after))
    assert (ended["outcome"], bool(theirs and written and replaced)) == (Outcome.DONE, True), ended
    assert (ended["figures"]["bytes_written"], ended["figures"]["bytes_replaced"]) == (written, replaced)


def test_a_build_counts_the_rows_that_it_read(uri):
    assert run(request(uri), lambda: append(uri))["figures"]["rows"] == ROWS


@pytest.mark.long
@pytest.mark.parametrize(("reader", "whole"), [("2.0.0", {"idx", "vectors"}), ("3.0.0", {"idx"})])
def test_a_job_on_one_index_forecasts_the_next_on_all(uri, reader, whole):
    build(uri)
    append(uri)
    ended = keep(uri, "OPTIMIZE", index_name="idx", oldest_reader=reader, merge_floor_bytes=0)
    sizes = {d.name: sum(s.size_bytes for s in d.segments) for d in lance.dataset(uri).describe_indices()}
    assert ended["figures"]["bytes_next_optimize"] == sum(sizes[name] for name in whole)
    for _ in range(2):  # the second also rewrites a small segment that is mostly codebook
        forecast = ended["figures"]["bytes_next_optimize"]
        append(uri)
        ended = keep(uri, "OPTIMIZE", oldest_reader=reader, merge_floor_bytes=0, accepts_client_bugs=True)
        assert ended["figures"]["bytes_replaced"] == forecast


def test_a_damaged_index_does_not_fail_the_job_on_another(uri):
    build(uri)
    lance.dataset(uri).create_index("vector", "IVF_HNSW_SQ", name="graph", num_partitions=2)
    append(uri)
    graph = next(d for d in lance.dataset(uri).describe_indices() if d.name == "graph")
    for file in Path(uri, "_indices", graph.segments[0].uuid).iterdir():
        file.write_bytes(b"")
    ended = keep(uri, "OPTIMIZE", index_name="idx", oldest_reader="3.0.0")
    assert (ended["outcome"], ended["figures"]["bytes_next_optimize"] > 0) == (Outcome.DONE, True), ended


@pytest.mark.sampled
@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("sized", [True, False], ids=["sized", "after an old writer"])
@pytest.mark.usefixtures("through_lance")
def test_a_lost_compaction_counts_all_the_files_that_it_leaves(tmp_path, monkeypatch, stable, sized):
    keys = pa.table({"key": [random.Random(i).randbytes(50).hex() for i in range(4000)]})
    ds = lance.write_dataset(keys, tmp_path, max_rows_per_file=1000, enable_stable_row_ids=stable)
    ds.create_scalar_index("key", "BTREE")
    if not sized:
        path, stored = manifest.stored(Table(ds.uri, None), ds.version)
        entries = [protobuf.replaced(entry, {manifest.SEGMENT_FILES: None}) for entry in stored.index_entries()]
        (tmp_path / path).write_bytes(stored.with_index_entries(entries).content)
        ds = lance.dataset(tmp_path)
    prepare = commit.prepare_compaction

    def overtaken(*arguments):
        send = prepare(*arguments)
        ds.delete("key < '1'")
        return send

    monkeypatch.setattr(commit, "prepare_compaction", overtaken)
    before = set(tmp_path.rglob("*.lance"))
    ended = keep(ds.uri, "COMPACT")
    left = sum(file.stat().st_size for file in set(tmp_path.rglob("*.lance")) - before)
    assert ended["outcome"] == Outcome.CONFLICT
    assert ended["figures"]["bytes_wasted"] == pytest.approx(left, rel=0.1)
