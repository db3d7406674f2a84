"""The files of a killed compaction go with the next one. A copy of the table stands for what a kill leaves."""

from __future__ import annotations

import os
import shutil
import time
from pathlib import Path

import lance
import pytest

from engine import operations
from engine.attempts import Attempts
from engine.job import Job
from engine.lancelib import pages, rehearsal
from engine.lancelib.files import birth_time
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.request import decode
from engine.safety import drafts
from engine.tests import commits
from engine.tests.test_engine import request
from engine.tests.test_erasure import DAY, clean, remnants, rewrite
from engine.tests.test_landing import Others, check_indexes, rows, written
from engine.tests.test_maintenance import keep


@pytest.fixture
def uri(tmp_path) -> str:
    ds = commits.create(str(tmp_path / "t"))
    commits.index(ds)
    ds.delete("id % 3 = 0")
    return ds.uri


class Killed(Supervisor):
    """Copies the table at the first time that a stage begins."""

    def __init__(self, uri: str, stage: str) -> None:
        self.uri, self.stage, self.copy = uri, stage, ""
        self.lists, self.lists_then = [], []

    def drafts(self, names: list[str]) -> None:
        self.lists = names

    def progress(self, stage: str, *_: object) -> None:
        if stage.startswith(self.stage):
            self.kill()

    def kill(self) -> None:
        if not self.copy:
            self.copy = shutil.copytree(self.uri, f"{self.uri}-killed", copy_function=shutil.copy)
            self.lists_then = self.lists

    def compact(self, **more) -> str:
        assert operations.run(request(self.uri, "COMPACT", index_name="", **more), self)["outcome"] == Outcome.DONE
        assert not self.lists
        return self.copy


def unnamed(uri: str) -> set[str]:
    named = set(lance.dataset(uri).tracked_files().read_all()["path"].to_pylist())
    return {str(path.relative_to(uri)) for path in written(uri)} - named - {"_lancemaster/erasure.json"}


@pytest.fixture(autouse=True)
def impatient(monkeypatch) -> None:
    monkeypatch.setattr("engine.safety.writers.PATIENCE", 0.01)


@pytest.mark.long
@pytest.mark.parametrize("stage", ["updating indexes", "committing", "verifying", "commit of an index"])
def test_a_killed_erasure_does_not_block_the_next(uri, stage, monkeypatch):
    killed, send = Killed(uri, stage), Attempts.commit
    if stage == "commit of an index":
        monkeypatch.setattr(Attempts, "commit", lambda *arguments: killed.kill() or send(*arguments))
    if stage in ("verifying", "commit of an index"):
        lance.dataset(uri).create_scalar_index("score", "BLOOMFILTER")
        lance.dataset(uri).delete("id = 1")
    copy = killed.compact(erasure_json="{}")
    assert unnamed(copy)
    assert rewrite(copy)["outcome"] == Outcome.DONE
    assert (unnamed(copy), rows(copy)) == (set(), rows(uri))
    assert remnants(clean(copy, orphan_age_ms=DAY)) == []
    check_indexes(copy)


@pytest.mark.parametrize("commits", [1, 2], ids=["reservation", "rewrite"])
@pytest.mark.long
def test_a_kill_at_the_link_of_the_manifest_leaves_nothing(uri, monkeypatch, commits):
    killed, link, links = Killed(uri, "never"), os.link, []

    def linking(source, target):
        links.append(target)
        if len(links) == commits:
            killed.kill()
        link(source, target)

    with monkeypatch.context() as patch:
        patch.setattr(os, "link", linking)
        copy = killed.compact()
    assert (keep(copy, "COMPACT")["outcome"], unnamed(copy)) == (Outcome.DONE, set())
    assert not list(Path(copy).glob("_versions/.tmp*"))


@pytest.mark.long
def test_a_file_that_lance_was_writing_goes_too(uri, monkeypatch):
    killed, compact = Killed(uri, "never"), pages.compact

    def writing(*arguments):
        partial = Path(uri, "data", ".tmpAbc123")
        with partial.open("wb"):
            deadline = time.monotonic() + 10
            while time.monotonic() < deadline and not list(Path(uri).glob("_lancemaster/drafts-*.json")):
                time.sleep(0.01)
            killed.kill()
        partial.unlink()
        return compact(*arguments)

    with monkeypatch.context() as patch:
        patch.setattr(pages, "compact", writing)
        copy = killed.compact()
    assert (keep(copy, "COMPACT")["outcome"], unnamed(copy)) == (Outcome.DONE, set())


@pytest.mark.parametrize("obstacle", ["", "Lance commits"])
@pytest.mark.long
def test_the_worker_deletes_the_drafts_of_a_killed_process(uri, obstacle, monkeypatch):
    monkeypatch.setattr(rehearsal, "obstacle", lambda *_: obstacle)
    killed = Killed(uri, "updating indexes")
    copy = killed.compact()
    assert unnamed(copy)
    ended = operations.run(request(copy, "COMPACT", index_name="", drafts=killed.lists_then), Supervisor())
    assert (ended["outcome"], unnamed(copy), rows(copy)) == (Outcome.DONE, set(), rows(uri))


@pytest.mark.parametrize("stage", ["updating indexes", "committing"])
def test_an_attempt_that_was_taken_for_dead_commits_nothing(uri, stage):
    def take(_):
        lists = [f"_lancemaster/{path.stem}" for path in Path(uri).glob("_lancemaster/*.claim")]
        operations.run(request(uri, "COMPACT", index_name="", drafts=lists), Supervisor())

    others = Others(uri, {stage: [take]})
    assert (others.compact()["outcome"], rows(uri), unnamed(uri)) == (Outcome.CONFLICT, others.rows, set())
    check_indexes(uri)


def test_the_drafts_of_a_running_compaction_stay(uri):
    def sweep(_):
        assert keep(uri, "COMPACT", merge_only=True, merge_floor_bytes=0)["outcome"] == Outcome.NOTHING_TO_DO

    assert Others(uri, {"updating indexes": [sweep]}).compact()["outcome"] == Outcome.DONE


@pytest.mark.long
def test_a_copy_deletes_nothing_through_a_link(uri):
    copy = Killed(uri, "updating indexes").compact()
    shutil.rmtree(Path(copy, "data"))
    Path(copy, "data").symlink_to(Path(uri, "data"))
    keep(copy, "COMPACT")
    check_indexes(uri)


def test_a_file_that_lance_has_renamed_since_goes_too(uri):
    partial, finished = Path(uri, "data", ".tmpAbc123"), Path(uri, "data", "finished.lance")
    partial.write_bytes(b"rows")
    if not birth_time(partial):
        pytest.skip("the file system does not tell when a file was made")
    job = Job(decode(request(uri, "COMPACT")), Supervisor())
    drafts.Drafts(job).add(["data/.tmpAbc123"])
    partial.rename(finished)
    Path(uri, "data", "others.lance").write_bytes(b"rows")
    drafts.take(job, f"_lancemaster/{next(Path(uri).glob('_lancemaster/*.json')).stem}")
    assert unnamed(uri) == {"data/others.lance"}
