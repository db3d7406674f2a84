"""A cleanup deletes nothing that somebody needs, and says when it cannot delete."""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from types import SimpleNamespace

import lance

from engine import commit
from engine.outcome import Outcome
from engine.tests.conftest import ROWS, rows
from engine.tests.test_engine import append, compact
from engine.tests.test_maintenance import keep, versions


def test_the_versions_that_the_master_names_stay(uri):
    lance.dataset(uri).shallow_clone(f"{uri}-clone", 1)
    for _ in range(4):
        lance.write_dataset(rows(10), uri, mode="overwrite")
    ended = keep(uri, "CLEANUP", admitted_dataset_version=1, keep_from_version=4, keep_versions=[1])
    assert (versions(uri), "spared 2 old versions" in ended["message"]) == ([1, 4, 5], True)
    assert lance.dataset(f"{uri}-clone").to_table().num_rows == ROWS


def test_branches_survive_however_the_address_is_spelled(uri):
    branch = lance.write_dataset(rows(10), lance.dataset(uri).create_branch("dev"), mode="append")
    branch.create_branch("nested")
    append(uri)
    compact(uri)
    assert keep(f"file://{uri}", "CLEANUP")["outcome"] == Outcome.DONE
    for name in ("dev", "nested"):
        assert lance.dataset(uri).checkout_version((name, None)).to_table().num_rows == ROWS + 10


def test_a_pylance_that_fails_the_self_test_cleans_no_table_with_branches(uri, monkeypatch):
    monkeypatch.setattr(
        commit, "remove_versions", lambda ds, *_: shutil.rmtree(Path(ds.uri.removeprefix("file://"), "data"))
    )
    lance.dataset(uri).create_branch("dev")
    ended = keep(uri, "CLEANUP")
    assert (ended["outcome"], "self-test" in ended["message"]) == (Outcome.REFUSED, True)
    assert lance.dataset(uri).to_table().num_rows == ROWS


def test_denied_deletes_fail_the_job(uri, monkeypatch):
    monkeypatch.setattr(commit, "remove_versions", lambda *_: SimpleNamespace(bytes_removed=0, failed_deletes=9))
    ended = keep(uri, "CLEANUP")
    assert (ended["outcome"], ended["retry"]) == (Outcome.DENIED, False)
    assert ended["message"].startswith("9 files could not be deleted")


def test_no_version_goes_whose_files_cannot(uri, monkeypatch):
    lance.write_dataset(rows(10), uri, mode="overwrite")
    monkeypatch.setattr(os, "access", lambda path, *_, **__: Path(path).name != "data")  # root may do everything
    for _ in range(2):
        ended = keep(uri, "CLEANUP")
        assert (ended["outcome"], ended["message"].endswith(f"{uri}/data"), versions(uri)) == (
            Outcome.DENIED,
            True,
            [1, 2],
        )


def test_a_table_inside_the_folder_of_another_stops_its_cleanup(uri):
    for name in ("data/eu.lance", "data_2024"):
        inner = lance.write_dataset(rows(10), f"{uri}/{name}")
        for file in Path(uri, name).rglob("*"):
            os.utime(file, (0, 0))
        append(uri)
        ended = keep(uri, "CLEANUP")
        assert (ended["outcome"], name in ended["message"]) == (Outcome.REFUSED, True)
        assert inner.to_table().num_rows == 10
        shutil.rmtree(Path(uri, name))
    assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE
