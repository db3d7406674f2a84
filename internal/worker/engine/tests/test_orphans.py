"""A cleanup removes the files that no version names, but none that a writer, a repair or a branch may need."""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path

import lance
import pytest
from lance.fragment import write_fragments

from engine.outcome import Outcome
from engine.tests.conftest import rows
from engine.tests.test_engine import append
from engine.tests.test_maintenance import keep

DAY = 86_400
RECLAIM = {"orphan_age_ms": 1000 * DAY}


def files(uri: str) -> set[Path]:
    return {path for path in Path(uri).rglob("*") if path.is_file()}


@pytest.fixture(autouse=True)
def settled(monkeypatch):
    """Work a month ahead, where a file has arrived when its time says. No call moves an arrival into the past."""
    now = time.time
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: now() + 30 * DAY)
        yield patch


def age(paths: Iterable[Path], days: float) -> None:
    for path in paths:
        os.utime(path, (time.time() - days * DAY,) * 2)


def orphan(uri: str, days: float) -> set[Path]:
    before = files(uri)
    write_fragments(rows(10), uri)
    age(new := files(uri) - before, days)
    return new


@pytest.mark.parametrize(
    ("days", "more", "goes"),
    [(6, {}, False), (2, RECLAIM, True), (0.5, RECLAIM, False)],
)
def test_orphans_of_a_table_with_one_version(uri, days, more, goes):
    needed = files(uri)
    orphan(uri, days)
    lance.dataset(uri).create_index_uncommitted("id", "BTREE", fragment_ids=[0])
    Path(uri, "data/.tmpAbC123").write_text("half")
    Path(uri, "data/notes.txt").write_text("not of Lance")
    everything = files(uri)
    age(everything, days)
    assert keep(uri, "CLEANUP", **more)["outcome"] == (Outcome.DONE if goes else Outcome.NOTHING_TO_DO)
    assert files(uri) == (needed | {Path(uri, "data/notes.txt")} if goes else everything)


def test_a_long_write_keeps_its_old_files(uri):
    dead, earlier, latest = orphan(uri, 8), orphan(uri, 3), orphan(uri, 0.1)
    keep(uri, "CLEANUP", **RECLAIM)
    assert files(uri) & (dead | earlier | latest) == earlier | latest


@pytest.mark.parametrize("days", [2, 9])
def test_a_write_with_an_open_file_keeps_all_of_its_files(uri, days):
    earlier, (path,) = orphan(uri, days), orphan(uri, days)
    with path.open("ab") as file, subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=file):
        file.close()
        keep(uri, "CLEANUP", **RECLAIM)
    assert files(uri) >= {*earlier, path}


@pytest.mark.parametrize("days", [2, 9])
def test_a_sync_that_has_brought_only_the_data_loses_nothing(uri, tmp_path, settled, days):
    settled.undo()
    replica = str(shutil.copytree(uri, tmp_path / "replica"))
    append(uri)
    age(files(uri), days)
    shutil.copytree(f"{uri}/data", f"{replica}/data", dirs_exist_ok=True)
    keep(replica, "CLEANUP", reclaim=True, **RECLAIM)
    assert keep(replica, "COMPACT", reclaim=True)["outcome"] == Outcome.CONFLICT
    shutil.copytree(f"{uri}/_versions", f"{replica}/_versions", dirs_exist_ok=True)
    assert lance.dataset(replica).to_table() == lance.dataset(uri).to_table()


def test_a_whole_copy_with_its_file_times_is_compacted(uri, tmp_path, settled):
    settled.undo()
    lance.write_dataset(rows(100), uri, mode="overwrite", max_rows_per_file=10)
    age(files(uri), 2)
    assert keep(str(shutil.copytree(uri, tmp_path / "copy")), "COMPACT")["outcome"] == Outcome.DONE


def test_all_that_any_version_names_stays(uri):
    ds = lance.dataset(uri)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id < 5")
    ds.tags.create("old", ds.version)
    ds.optimize.compact_files(defer_index_remap=True)
    lance.write_dataset(rows(10), lance.dataset(uri).create_branch("dev"), mode="append")
    lance.write_dataset(rows(10), uri, mode="overwrite")
    named = files(uri)
    orphan(uri, 2)
    age(files(uri), 2)
    keep(uri, "CLEANUP", keep_from_version=1, **RECLAIM)
    assert files(uri) == named


@pytest.mark.parametrize("loss", ["removed", "detached"])
def test_the_files_of_a_version_that_is_not_listed_stay(uri, loss):
    append(uri)
    newest = min(Path(uri, "_versions").glob("*.manifest"))
    newest.unlink() if loss == "removed" else newest.rename(newest.with_name("d9223372036854775809.manifest"))
    if loss == "detached":
        Path(uri, "_versions/latest_version_hint.json").unlink()
    age(before := files(uri), 2)
    keep(uri, "CLEANUP", **RECLAIM)
    assert files(uri) == before


def test_no_link_leads_the_sweep_out_of_the_table(uri, tmp_path):
    outside = tmp_path / "outside"
    outside.mkdir()
    (outside / "1.blob").write_text("another's")
    age(outside.iterdir(), 2)
    Path(uri, "data/linked").symlink_to(outside)
    keep(uri, "CLEANUP", **RECLAIM)
    assert (outside / "1.blob").exists()


@pytest.mark.skipif(os.geteuid() != 0, reason="it needs files of two users")
def test_root_follows_no_link_of_a_user_to_the_table_of_another(uri, tmp_path):
    append(uri)
    link = tmp_path / "linked.lance"
    link.symlink_to(uri)
    os.lchown(link, 54321, 54321)
    ended = keep(str(link), "CLEANUP")
    assert (ended["outcome"], len(lance.dataset(uri).versions())) == (Outcome.REFUSED, 2)
