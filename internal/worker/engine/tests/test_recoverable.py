"""No cleanup deletes a file that has come back after a repair has dropped its rows."""

from __future__ import annotations

import time

import pytest

from engine.message import Reason
from engine.outcome import Outcome
from engine.tests.damages import append, content, data_file, harm, plain, repair, undo
from engine.tests.test_maintenance import keep, versions


@pytest.fixture
def uri(tmp_path) -> str:
    plain(str(tmp_path))
    append(str(tmp_path), 1000)
    return str(tmp_path)


def reclaim(uri: str) -> dict:
    return keep(uri, "CLEANUP", reclaim=True, orphan_age_ms=0)


@pytest.mark.parametrize("way", ["missing", "truncated"])
def test_the_rows_can_be_brought_back_after_a_cleanup(uri, way):
    rows, file = content(uri), data_file(uri)
    whole = file.read_bytes()
    harm(file, way)
    repaired = repair(uri)
    append(uri, 2000)
    file.write_bytes(whole)
    notice = reclaim(uri)["notices"][0]
    assert (notice.code, file.name in notice.detail) == (Reason.ROWS_RECOVERABLE, True)
    assert undo(repaired)["outcome"] == Outcome.DONE
    assert set(content(uri)) > set(rows)


def test_after_a_month_only_the_version_with_those_rows_stays(uri, monkeypatch):
    rows, file, version = content(uri), data_file(uri), versions(uri)[-1]
    whole = file.read_bytes()
    harm(file, "missing")
    repair(uri)
    appended = append(uri, 2000).version
    append(uri, 3000)
    file.write_bytes(whole)
    later = time.time() + 32 * 86_400
    monkeypatch.setattr(time, "time", lambda: later)
    reclaim(uri)
    assert (content(uri, version), appended in versions(uri)) == (rows, False)


def test_the_damaged_file_goes_and_one_that_returns_later_is_no_orphan(uri):
    file = data_file(uri)
    whole = file.read_bytes()
    harm(file, "truncated")
    repair(uri)
    reclaim(uri)
    assert not file.exists()
    file.write_bytes(whole)
    assert (file.name in reclaim(uri)["message"], file.exists()) == (True, True)


@pytest.mark.long
def test_an_erasure_names_the_file(uri):
    file = data_file(uri)
    whole = file.read_bytes()
    harm(file, "missing")
    repair(uri)
    file.write_bytes(whole)
    for mutation in ("CLEANUP", "COMPACT", "CLEANUP"):
        ended = keep(uri, mutation, erasure_json="{}")
    (remnant,) = (notice for notice in ended["notices"] if notice.code == Reason.NOT_ERASED)
    assert (file.name in remnant.detail, file.exists()) == (True, True)
