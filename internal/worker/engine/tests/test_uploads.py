"""S3 dates a large file by the start of its upload, so its writer may be alive although the file looks old."""

from __future__ import annotations

import os
import random
import time
from collections.abc import Iterator
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance.fragment import write_fragments

from engine import operations
from engine.outcome import Outcome
from engine.safety import holds, uncommitted, writers
from engine.tests import damages
from engine.tests.bucket import serving
from engine.tests.test_archive import Lake
from engine.tests.test_writers import postponed

LARGE, SMALL = 6 << 20, 1000  # bytes
HOUR = 3600


def payload(size: int, number: int = 0) -> pa.Table:
    return pa.table({"id": [number], "bytes": [random.Random(number).randbytes(size)]})


def backdate(files: Iterator[Path] | list[Path], seconds: float) -> None:
    for file in files:
        modified = file.stat().st_mtime - seconds
        os.utime(file, (modified, modified))


@pytest.fixture
def lake(tmp_path, monkeypatch) -> Iterator[Lake]:
    monkeypatch.setattr(writers, "PATIENCE", 0.01)
    with serving(tmp_path) as bucket:
        lake = Lake(bucket)
        for number in range(3):
            lance.write_dataset(payload(SMALL, number), lake.folder, mode="append")
        backdate(lake.folder.rglob("*"), 72 * HOUR)
        yield lake


def upload(lake: Lake, rows: pa.Table, began: float) -> Path:
    """Complete a file whose upload began so many seconds ago."""
    (fragment,) = write_fragments(rows, str(lake.folder))
    file = lake.folder / "data" / fragment.files[0].path
    backdate([file], began)
    return file


def skip(monkeypatch, seconds: float) -> None:
    later = time.time() + seconds
    monkeypatch.setattr(time, "time", lambda: later)
    monkeypatch.setattr(holds.CommitLock, "skew", lambda *_: 0)


@pytest.mark.parametrize(("size", "hours", "waits"), [(LARGE, 3, True), (SMALL, 3, False), (LARGE, 26, False)])
def test_a_long_upload_blocks_a_compaction(lake, size, hours, waits):
    upload(lake, payload(size), hours * HOUR)
    ended = lake.job("COMPACT")
    assert postponed(ended) if waits else ended["outcome"] == Outcome.DONE, ended


def test_its_writer_is_dead_an_hour_after_the_file_was_first_seen(lake, monkeypatch):
    upload(lake, payload(LARGE), 3 * HOUR)
    assert postponed(lake.job("COMPACT"))
    skip(monkeypatch, uncommitted.SILENCE + 1)
    assert lake.job("COMPACT")["outcome"] == Outcome.DONE


def test_an_append_during_the_upload_does_not_make_it_a_leftover(lake):
    upload(lake, payload(LARGE), 600)
    lake.open().insert(payload(SMALL))
    assert postponed(lake.job("COMPACT"))


@pytest.mark.parametrize(("size", "waits"), [(SMALL, True), (LARGE + 100, False)])
def test_only_an_update_of_about_its_size_is_its_retry(lake, size, waits):
    upload(lake, payload(LARGE), 10)
    lake.open().merge_insert("id").when_matched_update_all().execute(payload(size))
    ended = lake.job("COMPACT")
    assert postponed(ended) if waits else ended["outcome"] == Outcome.DONE, ended


def test_the_large_file_of_an_old_version_blocks_nothing(lake):
    lake.open().insert(payload(LARGE, 7))
    lake.open().delete("id = 7")
    for file in lake.folder.glob("_transactions/*"):
        file.unlink()
    backdate(lake.folder.rglob("*"), 3 * HOUR)
    assert lake.job("COMPACT")["outcome"] == Outcome.DONE


def test_a_cleanup_keeps_the_version_that_its_writer_has_read(lake):
    upload(lake, payload(LARGE), 3 * HOUR)
    for value in "12":
        lake.open().update_config({"owner": value})
    assert "is not committed yet" in lake.job("CLEANUP")["message"]
    assert lake.versions()[-3:] == [3, 4, 5]


def test_a_repair_knows_the_large_file_of_a_lost_commit(lake):
    lake.open().insert(payload(LARGE))
    file = damages.data_file(str(lake.folder))
    backdate([file], 600)  # before the commit that precedes its own
    newest = damages.manifests(str(lake.folder))[0]
    asked = damages.job("s3://lake/t", "VERIFY", storage_options=lake.bucket.options)
    damages.lose(newest)
    assert operations.run(asked, lake)["integrity"]["plan"]["leftovers"] == [f"data/{file.name}"]
