"""Under a hold, no commit lands that could harm its job. A holder sees a commit that is under way."""

from __future__ import annotations

import json
import os
import threading
import time
from pathlib import Path

import lance
import pytest

from engine.lancelib import rehearsal
from engine.lancelib.table import Table
from engine.maintenance import compaction
from engine.outcome import Outcome
from engine.safety import holds, writers
from engine.tests.test_engine import append, request, run
from engine.tests.test_erasure_busy import compact_while
from engine.tests.test_maintenance import build, keep
from engine.tests.test_writers import files, postponed


def hold(uri: str, age: float = 0) -> Path:
    file = Path(uri, holds.FOLDER, "nightly.hold")
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(json.dumps({"holder": "the nightly\nmerge", "since_ms": 1}))
    os.utime(file, (time.time() - age,) * 2)
    return file


def commit_locks(uri: str) -> list[Path]:
    return list(Path(uri, holds.FOLDER).glob("*.commit"))


def comes_again(ended: dict) -> bool:
    return postponed(ended) and ended["reason"] == "TABLE_HELD" and ended["retry"]


@pytest.mark.parametrize(("of_rule", "reason"), [(False, "TABLE_HELD"), (True, "TABLE_BUSY")])
@pytest.mark.parametrize("job", [{}, {"erasure_json": "{}"}])
@pytest.mark.parametrize("kind", ["COMPACT", "CLEANUP"])
def test_a_job_waits_for_the_end_of_a_hold(uri: str, kind: str, job: dict, of_rule: bool, reason: str) -> None:
    lance.dataset(uri).delete("id < 100")
    file, versions = hold(uri), lance.dataset(uri).versions()
    ended = keep(uri, kind, others_json=json.dumps({"unattended": of_rule}), **job)
    assert (ended["message"], ended["reason"]) == ("postponed: the table is held by the nightlymerge", reason)
    assert ended["retry"] != of_rule
    assert lance.dataset(uri).versions() == versions
    file.unlink()
    assert (keep(uri, kind, **job)["outcome"], commit_locks(uri)) == (Outcome.DONE, [])


@pytest.mark.parametrize("kind", ["REPAIR", "UNDO"])
def test_so_do_repairs_of_a_table_that_does_not_open(uri, kind):
    asked = request(uri, kind, index_name="", undoes_json='{"mutation": "REPAIR"}')
    next(Path(uri, "_versions").glob("*.manifest")).write_bytes(b"")
    hold(uri)
    assert comes_again(run(asked))


def test_a_hold_that_begins_during_a_cleanup_keeps_the_versions(uri, monkeypatch):
    check = writers.Writers.check_holds

    def check_before_a_hold(self):
        check(self)
        hold(uri)

    monkeypatch.setattr(writers.Writers, "check_holds", check_before_a_hold)
    lance.dataset(uri).delete("id < 100")
    versions = lance.dataset(uri).versions()
    assert comes_again(keep(uri, "CLEANUP"))
    assert lance.dataset(uri).versions()[: len(versions)] == versions


def test_a_lease_that_has_expired_does_not_stand_again_by_its_renewal(uri, monkeypatch):
    monkeypatch.setattr(holds, "RENEWAL", 0)
    commit_lock = holds.CommitLock(Table(uri, None))
    commit_lock.take()
    clock, write, renewals = time.time, commit_lock._write, threading.Semaphore(0)

    def write_after_a_freeze():
        monkeypatch.setattr(time, "time", lambda: clock() + holds.TERM)
        write()
        renewals.release()

    monkeypatch.setattr(commit_lock, "_write", write_after_a_freeze)
    assert all(renewals.acquire(timeout=60) for _ in range(2))
    stands = commit_lock.stands()
    commit_lock.release()
    assert not stands


def test_new_rows_are_indexed_meanwhile(uri):
    build(uri)
    append(uri)
    hold(uri)
    assert keep(uri, "OPTIMIZE")["outcome"] == Outcome.DONE


@pytest.mark.parametrize(("age", "stays"), [(holds.TERM + 1, True), (holds.LONG_DEAD + 1, False)])
def test_the_hold_of_a_dead_holder_has_ended(uri, age, stays):
    file = hold(uri, age)
    assert (keep(uri, "COMPACT")["outcome"], file.exists()) == (Outcome.DONE, stays)


def test_a_fast_clock_does_not_end_a_hold(uri, monkeypatch):
    hold(uri)
    clock = time.time
    monkeypatch.setattr(time, "time", lambda: clock() + 2 * holds.LONG_DEAD)
    assert postponed(keep(uri, "COMPACT"))


@pytest.mark.parametrize("by_lance", [False, True])
def test_a_hold_that_begins_during_the_rewrite_stops_its_commit(uri, by_lance, monkeypatch):
    if by_lance:
        monkeypatch.setattr(rehearsal, "obstacle", lambda *_: "Lance commits")
    before = files(uri)
    assert comes_again(compact_while(uri, "updating indexes", lambda: hold(uri)))
    assert (files(uri), len(lance.dataset(uri).get_fragments()), commit_locks(uri)) == (before, 3, [])


def test_a_compaction_that_a_hold_has_cut_short_is_not_done(uri: str, monkeypatch: pytest.MonkeyPatch) -> None:
    build(uri)
    append(uri)
    append(uri)
    step = compaction.Run.step

    def step_before_a_hold(self: compaction.Run, ds: lance.LanceDataset, rows_of: int) -> None:
        step(self, ds, rows_of)
        writers.of(self.job).clear_until = 0  # so that the next commit lists the files again
        hold(uri)

    with monkeypatch.context() as patch:
        patch.setattr(compaction.Run, "step", step_before_a_hold)
        before = len(lance.dataset(uri).get_fragments())
        assert comes_again(keep(uri, "COMPACT"))
        assert len(lance.dataset(uri).get_fragments()) < before
    hold(uri).unlink()
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE


@pytest.mark.parametrize(("stage", "count"), [("compacting", 0), ("committing", 1)])
def test_a_holder_has_to_wait_only_for_the_commit(uri, stage, count):
    seen = []
    assert compact_while(uri, stage, lambda: seen.extend(commit_locks(uri)))["outcome"] == Outcome.DONE
    assert len(seen) == count
