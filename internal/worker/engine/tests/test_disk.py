"""Tests of what jobs do when a disk is nearly full."""

from __future__ import annotations

import errno
import os
import random
import shutil
import tempfile
from pathlib import Path

import lance
import pyarrow as pa
import pyarrow.compute as pc
import pytest

from engine.lancelib import disk, sizes
from engine.outcome import Failure, Outcome
from engine.safety import diskwatch
from engine.tests.conftest import ROWS, intercept_commits
from engine.tests.test_engine import append, coverage, request, run

MB, GB = 1000**2, 1000**3


def files(uri):
    return {file for file in Path(uri).rglob("*") if file.is_file()}


def assert_refused(ended):
    assert (ended["outcome"], ended["retry"]) == (Outcome.REFUSED, False), ended
    assert "not enough disk space" in ended["message"]
    assert ended["reason"] == "DISK_FULL"


@pytest.mark.parametrize(("total", "reserve"), [(60 * MB, 6 * MB), (500 * GB, GB), (10_000 * GB, 10 * GB)])
def test_the_reserve_fits_the_disk(monkeypatch, total, reserve):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: (total, 0, reserve + MB))
    disk.require("file:///table", MB)
    disk.require("s3://bucket/table", total)
    with pytest.raises(Failure, match="not enough disk space at /table"):
        disk.require("file:///table", MB + 1)


def test_a_build_needs_room_in_the_table_and_the_temporary_folder(uri, monkeypatch):
    before = files(uri)
    for full in (uri, tempfile.gettempdir()):
        monkeypatch.setattr(shutil, "disk_usage", lambda path, full=full: (GB, 0, 0 if str(path) == full else GB))
        assert_refused(run(request(uri, column="vector", kind="IVF_FLAT")))
    assert files(uri) == before


def test_the_estimate_is_of_all_rows(tmp_path):
    ds = lance.write_dataset(pa.table({"s": [""] * 1000 + ["x" * 1000] * 1000}), tmp_path)
    assert sizes.of_index(ds, "s", "BTREE", {}) == pytest.approx(MB, rel=0.1)


def test_no_file_grows_into_the_reserve_between_two_polls(tmp_path, monkeypatch):
    uri = str(tmp_path / "table")
    lance.write_dataset(pa.table({"s": [random.Random(i).randbytes(100).hex() for i in range(20_000)]}), uri)
    space = os.statvfs_result((1, 1, 20 * MB, 0, MB + MB // 10, 0, 0, 0, 0, 0))  # 100 kB above half of the reserve
    monkeypatch.setattr(os, "statvfs", lambda _: space)
    monkeypatch.setattr(diskwatch, "POLL", 3600)
    assert_refused(run(request(uri, column="s")))
    assert max(file.stat().st_size for file in files(uri) if file.parent.name != "data") <= MB // 10


@pytest.mark.parametrize("code", [errno.ENOSPC, errno.EDQUOT])
def test_a_commit_into_a_full_disk_is_not_retried(uri, monkeypatch, code):
    def commit(*_, **__):
        raise OSError(os.strerror(code))

    intercept_commits(monkeypatch, commit)
    assert_refused(run(request(uri)))


def test_a_job_is_stopped_in_the_reserve_and_only_its_uncommitted_files_go(uri, monkeypatch):
    watch = diskwatch.Watch()
    assert run(request(uri))["outcome"] == Outcome.DONE
    monkeypatch.setattr(diskwatch, "Watch", lambda: watch)
    monkeypatch.setattr(diskwatch, "POLL", 3600)  # the test polls
    committed = [*Path(uri).glob("data/*"), *Path(uri).glob("_indices/*/*")]
    lance.dataset(uri).optimize.compact_files()  # now only older versions have them
    for name in ("ours", "theirs"):
        Path(uri, "_indices", name).mkdir()
    for name in ("data/theirs.lance", "_indices/theirs/index.idx"):
        Path(uri, name).touch()
    before = files(uri)
    with pytest.raises(Failure, match="not enough disk space"), diskwatch.watched(uri, 1):
        for file in (*committed, Path(uri, "data/ours.lance"), Path(uri, "_indices/ours/index.idx")):
            with file.open("a"):
                watch.poll()
        monkeypatch.setattr(disk, "reserve", lambda total: 3 * total)
        watch.poll()
        append(uri)
    assert files(uri) == before
    append(uri)
    assert coverage(uri) == [ROWS]


def test_a_commit_in_doubt_stays_in_doubt_on_a_full_disk(uri):
    with pytest.raises(Failure) as raised, diskwatch.watched(uri, 1):
        raise Failure(
            Outcome.UNKNOWN, "it is not known whether the commit succeeded: No space left on device", retry=True
        )
    assert (raised.value.outcome, raised.value.retry) == (Outcome.UNKNOWN, True)


@pytest.mark.parametrize(
    ("kind", "parameters"), [("IVF_RQ", {"num_bits": 7}), ("IVF_RQ", {}), ("IVF_SQ", {}), ("IVF_FLAT", {})]
)
@pytest.mark.sampled
def test_the_estimate_of_a_vector_index_follows_its_code(tmp_path, kind, parameters):
    vectors = pa.FixedSizeListArray.from_arrays(pc.random(4000 * 128, initializer=1).cast("float32"), 128)
    ds = lance.write_dataset(pa.table({"v": vectors}), tmp_path).create_index("v", kind, num_partitions=1, **parameters)
    assert sizes.of_index(ds, "v", kind, parameters) == pytest.approx(
        ds.describe_indices()[0].total_size_bytes, rel=0.15
    )
