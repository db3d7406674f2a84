"""Clones and branches store the path of their source as the application has spelled it, which may be relative."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

import lance
import pytest

from engine.outcome import Outcome
from engine.tests.conftest import ROWS, rows
from engine.tests.test_engine import request, run
from engine.tests.test_maintenance import keep

READ_ALL = {"integrity_json": '{"read_share": 1}'}


@contextlib.contextmanager
def working_in(folder: Path) -> Iterator[None]:
    before = Path.cwd()
    folder.mkdir(parents=True, exist_ok=True)
    os.chdir(folder)
    try:
        yield
    finally:
        os.chdir(before)


def source_in(folder: Path) -> None:
    ds = lance.write_dataset(rows(ROWS), folder / "lake/source.lance", max_rows_per_file=ROWS // 3)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id = 5")


def clone(root: Path, home: str, path: str, to: str = "lake/clone.lance") -> str:
    """Clone the source as an application does that works in `home`, and write to the clone."""
    source_in(root)
    with working_in(root / home):
        ds = lance.dataset(path)
        ds.shallow_clone(str(root / to), ds.version).insert(rows(10, ROWS))
    return str(root / to)


def findings(uri: str, **more) -> list[dict]:
    ended = keep(uri, "VERIFY", **READ_ALL, **more)
    assert ended["outcome"] == Outcome.DONE, ended
    return ended["integrity"]["findings"]


@pytest.mark.parametrize(
    ("home", "path"),
    [
        (".", "lake/source.lance"),
        ("lake", "./source.lance"),
        ("notebooks/june", "../../lake/source.lance"),
        ("lake/source.lance", "."),
    ],
)
def test_each_job_works_on_such_a_clone(tmp_path, home, path):
    uri, before = clone(tmp_path, home, path), Path.cwd()
    source = set(tmp_path.glob("lake/source.lance/**/*"))

    assert findings(uri) == []
    jobs = [keep(uri, "CLEANUP"), run(request(uri, "CREATE", "text")), keep(uri, "OPTIMIZE"), keep(uri, "COMPACT")]

    assert [ended["outcome"] for ended in jobs] == [Outcome.DONE] * 4, jobs
    assert lance.dataset(uri).to_table().num_rows == ROWS + 9
    assert (Path.cwd(), set(tmp_path.glob("lake/source.lance/**/*"))) == (before, source)


@pytest.mark.sandboxed
def test_the_sandbox_finds_the_source_too(tmp_path):
    assert findings(clone(tmp_path, ".", "lake/source.lance"), attempt=2) == []


def test_branches_from_several_folders_of_a_table_that_has_moved(tmp_path):
    source_in(tmp_path / "app")
    for name, (home, path) in {"one": ("app", "lake/source.lance"), "two": ("app/lake", "source.lance")}.items():
        with working_in(tmp_path / home):
            lance.dataset(path).create_branch(name).insert(rows(10, ROWS))
    uri = str((tmp_path / "app/lake/source.lance").rename(tmp_path / "mounted.lance"))

    assert findings(uri) == []
    assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE


def test_real_damage_in_the_source_is_found_there(tmp_path):
    uri = clone(tmp_path, ".", "lake/source.lance")
    file = next(tmp_path.glob("lake/source.lance/data/*"))
    file.unlink()

    assert [(found["file"], found["problem"]) for found in findings(uri)] == [(str(file), "missing")]


def test_a_source_that_is_not_found_is_no_damage_and_a_link_helps(tmp_path):
    findings(clone(tmp_path / "other", ".", "lake/source.lance"))  # the same path, for another source
    uri = clone(tmp_path / "app", ".", "lake/source.lance", to="../away/clone.lance").replace("app/../", "")
    source_in(tmp_path)  # nor is this one it

    jobs = [keep(uri, "VERIFY"), keep(uri, "CLEANUP"), run(request(uri, "CREATE", "text"))]
    (tmp_path / "away/source.lance").symlink_to(tmp_path / "app/lake/source.lance")

    assert [ended["outcome"] for ended in jobs] == [Outcome.UNREACHABLE] * 3, jobs
    assert all("lake/source.lance, a relative path" in ended["message"] for ended in jobs), jobs
    assert findings(uri) == []
