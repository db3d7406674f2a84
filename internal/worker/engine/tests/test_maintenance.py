"""Tests of maintenance against pylance itself, on local tables."""

from __future__ import annotations

import shutil
import time
from datetime import timedelta
from pathlib import Path

import lance
import pytest
from lance.fragment import write_fragments
from lance.optimize import Compaction

from engine import operations
from engine.lancelib import errors, manifest
from engine.lancelib.optimizing import Optimized
from engine.lancelib.table import Table
from engine.maintenance import tiers
from engine.outcome import Outcome, size
from engine.protocol import Supervisor
from engine.tests.conftest import ROWS, rows
from engine.tests.test_engine import append, coverage, request, run

WEEK = 7 * 24 * 3600


def keep(uri: str, mutation: str, **more) -> dict:
    return run(request(uri, mutation, "", "", index_name="", older_than_ms=0) | more)


def told(ended: dict, figure: str) -> tuple:
    return ended["outcome"], ended["message"], ended["figures"][figure]


def build(uri: str) -> None:
    """Give a table a scalar and a vector index. A job would spend most of its time on verifying them."""
    ds = lance.dataset(uri)
    ds.create_scalar_index("id", "BTREE", name="idx")
    ds.create_index("vector", "IVF_PQ", name="vectors", num_partitions=1, num_sub_vectors=1)


def ids(uri: str) -> list:
    return lance.dataset(uri).to_table(["id"])["id"].to_pylist()


def versions(uri: str) -> list[int]:
    return [v["version"] for v in lance.dataset(uri).versions()]


def found(uri: str, query: str = "id in (5, 10001)") -> int:
    return lance.dataset(uri).scanner(filter=query).to_table().num_rows


def test_optimize_indexes_new_rows_in_one_index_or_all(uri):
    build(uri)
    append(uri)
    ended = keep(uri, "OPTIMIZE", index_name="idx")
    assert told(ended, "rows_indexed") == (Outcome.DONE, "indexed 50 rows in idx", 50)
    append(uri)
    assert keep(uri, "OPTIMIZE")["message"] == "indexed 50 rows in idx; indexed 100 rows in vectors"
    assert (coverage(uri), found(uri)) == ([ROWS + 100], 3)
    version = lance.dataset(uri).version
    assert keep(uri, "OPTIMIZE")["outcome"] == Outcome.NOTHING_TO_DO
    assert lance.dataset(uri).version == version
    assert keep(uri, "OPTIMIZE", index_name="other")["outcome"] == Outcome.STALE


def test_optimize_merges_many_segments(uri):
    build(uri)
    for _ in range(tiers.LIMITS.max_segments):
        append(uri)
        lance.dataset(uri).optimize.optimize_indices(num_indices_to_merge=0)
    ended = keep(uri, "OPTIMIZE", index_name="vectors", merge_floor_bytes=0)
    assert ended["message"] == "rewrote vectors, which had 11 segments and has 2"


def test_optimize_goes_on_after_a_lost_commit(uri, monkeypatch):
    build(uri)
    append(uri)
    losses = [OSError("Retryable commit conflict for version 5")]
    real = Optimized.commit

    def loses_once(*args, **kwargs):
        if losses:
            raise losses.pop()
        return real(*args, **kwargs)

    monkeypatch.setattr(Optimized, "commit", loses_once)
    assert (keep(uri, "OPTIMIZE")["outcome"], coverage(uri)) == (Outcome.DONE, [ROWS + 50])
    append(uri)
    losses += [OSError("403 Forbidden")]
    assert keep(uri, "OPTIMIZE")["outcome"] == Outcome.DENIED


def test_what_lance_says_after_a_lost_commit(uri):
    stale = lance.dataset(uri)
    tasks = Compaction.plan(stale, {}).tasks
    stale.delete("id = 5")
    stale = stale.checkout_version(1)
    with pytest.raises(OSError, match="conflict") as conflict:
        stale.optimize.compact_files()
    lance.dataset(uri).cleanup_old_versions(timedelta(0))
    with pytest.raises(OSError, match="was not found") as gone:
        tasks[0].execute(lance.dataset(uri))
    assert errors.is_conflict(conflict.value)
    assert errors.is_conflict(gone.value)


def test_compact(uri):
    build(uri)
    for _ in range(5):
        append(uri)
    # Fragments in different segments of an index are not joined.
    assert told(keep(uri, "COMPACT"), "fragments_rewritten") == (Outcome.DONE, "rewrote 5 fragments into 1", 5)
    assert keep(uri, "COMPACT")["message"] == "rewrote 3 fragments into 1"  # the next tier
    assert (coverage(uri), found(uri)) == ([ROWS], 6)
    assert keep(uri, "COMPACT")["outcome"] == Outcome.NOTHING_TO_DO


@pytest.mark.usefixtures("through_lance")
def test_compact_beside_others(uri):
    """Others append all the time, and delete from one of the fragments."""
    build(uri)
    for i in range(5):
        lance.write_dataset(rows(50, 10_000 + 100 * i), uri, mode="append")
    before = ids(uri)
    gone, new = [], []

    class Busy(Supervisor):
        def progress(self, *_: object) -> None:
            start = 20_000 + 100 * len(gone)
            new.extend(i for i in rows(50, start)["id"].to_pylist())
            lance.write_dataset(rows(50, start), uri, mode="append")
            gone.append(10_210 + len(gone))
            lance.dataset(uri).delete(f"id = {gone[-1]}")

    ended = operations.run(request(uri, "COMPACT", index_name=""), Busy())
    message = "rewrote 4 fragments into 2; left out 1 that others were changing"
    message += ", and deletes are not carried over since Lance commits"
    assert len(list(Path(uri, "data").iterdir())) == 3 + 5 + len(gone) + 2  # none is left of the task that lost
    assert told(ended, "fragments_rewritten") == (Outcome.DONE, message, 4)
    assert sorted(ids(uri), key=str) == sorted([i for i in before if i not in gone] + new, key=str)


def test_cleanup_keeps_what_jobs_need(uri, monkeypatch):
    for _ in range(5):
        append(uri)
    lance.dataset(uri).tags.create("first", 1)
    write_fragments(rows(10), uri)  # never committed
    written = set(Path(uri, "data").iterdir())
    week = {"older_than_ms": WEEK * 1000}
    assert keep(uri, "CLEANUP", **week)["outcome"] == Outcome.NOTHING_TO_DO
    ended = keep(uri, "CLEANUP", admitted_dataset_version=4)
    assert (ended["outcome"], " in 2 versions; spared 3 " in ended["message"]) == (Outcome.DONE, True), ended
    assert versions(uri) == [1, 4, 5, 6]
    assert set(Path(uri, "data").iterdir()) == written
    later = time.time() + WEEK + 1
    monkeypatch.setattr(time, "time", lambda: later)
    assert keep(uri, "CLEANUP", admitted_dataset_version=1, **week)["outcome"] == Outcome.DONE
    assert (len(set(Path(uri, "data").iterdir())), found(uri)) == (len(written) - 1, 6)


def test_cleanup_keeps_what_was_the_newest_within_the_time(uri, monkeypatch):
    for _ in range(3):
        append(uri)
    written = {version: manifest.stored(Table(uri, None), version)[1].committed for version in versions(uri)}
    for at, left in ((written[1] - 86_400, [1, 2, 3, 4]), (written[2] - 1e-5, [1, 2, 3, 4])):
        monkeypatch.setattr(time, "time", lambda at=at: at + WEEK)
        keep(uri, "CLEANUP", older_than_ms=1000 * WEEK)
        assert versions(uri) == left
    monkeypatch.setattr(time, "time", lambda: written[2] + WEEK + 1e-5)
    assert keep(uri, "CLEANUP", older_than_ms=1000 * WEEK)["outcome"] == Outcome.DONE
    assert versions(uri) == [2, 3, 4]


def test_an_index_without_its_files_is_reported(uri):
    build(uri)
    segment = next(d for d in lance.dataset(uri).describe_indices() if d.name == "idx").segments[0]
    shutil.rmtree(Path(uri, "_indices", segment.uuid))
    ended = keep(uri, "CLEANUP")
    assert (ended["outcome"], "files of idx" in ended["message"]) == (Outcome.DAMAGED, True)


@pytest.mark.parametrize(
    ("count", "text"), [(0, "0 bytes"), (1234, "1.23 kB"), (3.1e9, "3.1 GB"), (2.5e15, "2,500 TB")]
)
def test_size(count, text):
    assert size(count) == text
