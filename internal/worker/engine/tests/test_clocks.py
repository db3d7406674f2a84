"""A writer's wrong clock removes no version early, and keeps none for ever."""

from __future__ import annotations

import time
from pathlib import Path

import lance
import pytest

from engine.lancelib import manifest, protobuf
from engine.lancelib.table import Table
from engine.message import Reason
from engine.outcome import Outcome
from engine.tests.conftest import rows
from engine.tests.test_engine import append, request, run
from engine.tests.test_maintenance import keep, versions
from engine.tests.test_writers import PREPARED

DAY = 86_400
WEEK_MS = 7 * DAY * 1000
YEAR = 365  # days


def stamp(uri: str, version: int, days_ago: float) -> None:
    path, stored = manifest.stored(Table(uri, None), version)
    written = protobuf.numeric(1, int(time.time() - days_ago * DAY))
    Path(uri, path).write_bytes(stored.with_fields({manifest.TIMESTAMP: written}).content)


def history(uri: str, ages: list[int]) -> None:
    """Write versions whose manifests claim to be so many days old. Their files are all new."""
    for version, age in enumerate(ages, 1):
        lance.write_dataset(rows(5), uri, mode="overwrite")
        stamp(uri, version, age)


@pytest.mark.parametrize(("ages", "first_kept"), [
    ([1, 0, YEAR, YEAR, 0], 1),
    ([30, 20, 1, YEAR, YEAR], 2),
    ([30, 20, YEAR, YEAR], 2),  # the first commits after a quiet time
    ([30, YEAR, YEAR, 20, 1], 4),  # a later version shows that they are old
    ([30, -YEAR, 20, 1], 1),  # the file of version 2 is new, so version 3 cannot be old
    ([30, 20, -YEAR, 0], 2),
])  # fmt: skip
def test_no_version_is_older_than_its_predecessor(tmp_path, ages, first_kept):
    uri = str(tmp_path)
    history(uri, ages)
    for _ in range(2):  # the first cleanup leaves what the second needs to know
        assert keep(uri, "CLEANUP", older_than_ms=WEEK_MS)["outcome"] in (Outcome.DONE, Outcome.NOTHING_TO_DO)
        assert versions(uri) == list(range(first_kept, len(ages) + 1))


@pytest.mark.parametrize("ages", [[1, YEAR, YEAR], [1, -YEAR, 0]])
def test_misdated_versions_go_once_their_files_are_old(tmp_path, monkeypatch, ages):
    uri = str(tmp_path)
    history(uri, ages)
    later = time.time() + 8 * DAY
    monkeypatch.setattr(time, "time", lambda: later)
    assert (keep(uri, "CLEANUP", older_than_ms=WEEK_MS)["outcome"], versions(uri)) == (Outcome.DONE, [3])


def test_the_version_of_a_running_statement_stays(uri):
    operation = PREPARED["data file"](uri)
    for value in "12":
        lance.dataset(uri).update_config({"owner": value})
    stamp(uri, 2, YEAR)
    keep(uri, "CLEANUP")
    assert 1 in versions(uri)
    lance.LanceDataset.commit(uri, operation, read_version=1)


def test_a_change_of_columns_stays_for_older_clients(uri):
    append(uri)
    lance.write_dataset(rows(5).select(["id"]), uri, mode="overwrite")
    stamp(uri, 3, YEAR)
    lance.write_dataset(rows(5).select(["id"]), uri, mode="overwrite")
    stamp(uri, 4, YEAR)
    keep(uri, "CLEANUP", oldest_reader="lance-11.0")
    assert list(Path(uri).glob("_lancemaster/columns-replaced/*"))


def test_a_deletion_file_that_a_misdated_compaction_has_overtaken_keeps_all_versions(uri):
    lance.dataset(uri).get_fragments()[0].delete("id = 3")
    time.sleep(0.02)  # a file's time is that of the last tick
    lance.dataset(uri).optimize.compact_files()
    before = versions(uri)
    stamp(uri, before[-1], YEAR)
    assert ("a compaction has overtaken" in keep(uri, "CLEANUP")["message"], versions(uri)) == (True, before)


@pytest.mark.usefixtures("through_lance")
def test_no_commit_has_the_tables_own_cleanup_remove_them(tmp_path):
    uri = str(tmp_path)
    history(uri, [1, YEAR, YEAR])
    lance.dataset(uri).optimize.enable_auto_cleanup({"interval": 5, "older_than_seconds": 14 * DAY})
    ended = run(request(uri, keep_since_ms=int(1000 * time.time()) - WEEK_MS))
    assert (ended.get("reason"), versions(uri)) == (Reason.AUTO_CLEANUP, [1, 2, 3, 4])
