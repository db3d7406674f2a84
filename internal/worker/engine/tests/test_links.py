"""No file is deleted through a link that another table may share."""

from __future__ import annotations

import shutil
import time
from pathlib import Path

import lance
import pytest

from engine.outcome import Outcome
from engine.safety import writers
from engine.tests.conftest import ROWS, rows
from engine.tests.test_engine import append
from engine.tests.test_maintenance import keep

RECLAIM = {"reclaim": True, "orphan_age_ms": 0}
TICK = 0.02  # seconds; file times are no finer


@pytest.fixture
def linked(uri, tmp_path, monkeypatch) -> str:
    monkeypatch.setattr(writers, "PATIENCE", 0)
    Path(uri, "data").symlink_to(Path(uri, "data").rename(tmp_path / "elsewhere"))
    time.sleep(TICK)
    return uri


def reclaim(uri: str) -> list[Outcome]:
    return [keep(uri, mutation, **RECLAIM)["outcome"] for mutation in ("CLEANUP", "COMPACT", "CLEANUP")]


def test_a_table_that_alone_uses_the_folder_is_freed(linked):
    reclaim(linked)
    assert (lance.dataset(linked).to_table().num_rows, len(list(Path(linked, "data").iterdir()))) == (ROWS, 1)


@pytest.mark.parametrize(("written", "reclaimed"), [("original", "copy"), ("", "copy"), ("copy", "original")])
def test_a_copy_of_the_link_destroys_neither_table(linked, tmp_path, written, reclaimed):
    tables = {"original": linked, "copy": str(shutil.copytree(linked, tmp_path / "copy", symlinks=True))}
    if written:
        append(tables[written])
    before = [lance.dataset(uri).to_table() for uri in tables.values()]
    assert Outcome.REFUSED in reclaim(tables[reclaimed])
    assert [lance.dataset(uri).to_table() for uri in tables.values()] == before


def test_a_copy_does_not_release_the_files_of_its_original(linked, tmp_path):
    copy = str(shutil.copytree(linked, tmp_path / "copy", symlinks=True))
    lance.write_dataset(rows(1), copy, mode="overwrite")
    assert keep(copy, "CLEANUP")["outcome"] == Outcome.REFUSED
    assert lance.dataset(linked).to_table().num_rows == ROWS
