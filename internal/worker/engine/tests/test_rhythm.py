"""A rule's commit lands in the pauses of a writer that cannot retry in time, and nowhere else."""

from __future__ import annotations

import functools
import itertools
import json
import os
import random
import threading
import time
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance.fragment import write_fragments

from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.safety import activity, holds, rhythm, statements, uncommitted, writers
from engine.tests.conftest import rows
from engine.tests.test_engine import append
from engine.tests.test_maintenance import keep
from engine.tests.test_writers import postponed

MINUTE, HOUR, DAY = 60, 3600, 86_400
LEARNING = 3  # cycles
SEEDS = range(50)


def play(seed: int, lengths: list[float], pause: tuple[float, float], period: float = 0):
    """Return the beginning and the end of each statement of twelve cycles. Their lengths vary by a fifth."""
    dice, now, spans = random.Random(seed), 0.0, []
    for cycle in range(12):
        now = cycle * period if period else now + dice.uniform(*pause)
        for length in lengths:
            spans.append((now, now := now + length * dice.uniform(0.9, 1.1)))
    return spans


def windows(spans, describe, skipped: int):
    """Yield each window that opens before the next commit, with the beginning of that statement."""
    for at in range(skipped, len(spans)):
        found = describe([end for _, end in spans[:at]])
        now, (begins, ends) = found.last, spans[at]
        while (window := found.window(now))[0] < ends:
            yield window[0], min(window[1], ends), begins
            now = window[1] + 0.001
            if now > ends:
                break


@pytest.mark.parametrize(("lengths", "pause", "period"), [
    ([12, 5], (45, 45), 0), ([5, 12], (45, 45), 0), ([3, 3, 3, 3], (30, 40), 0), ([10, 10], (60, 90), 0),
    ([20], (0, 0), MINUTE), ([10 * MINUTE], (0, 0), HOUR), ([HOUR, HOUR, 5], (0, 0), DAY),
])  # fmt: skip
def test_a_job_with_pauses_loses_no_statement_and_leaves_windows(lengths, pause, period):
    for seed in SEEDS:
        found = list(windows(play(seed, lengths, pause, period), rhythm.of_batches, LEARNING * len(lengths) + 1))
        assert all(closes <= begins for _, closes, begins in found), seed
        assert len({begins for opens, closes, begins in found if closes - opens >= 2}) >= 5, seed


@pytest.mark.parametrize(("lengths", "pause"), [([10, 10], (40, 400)), ([HOUR], (DAY, 3 * DAY))])
def test_no_start_of_an_irregular_job_can_be_foreseen_but_its_first_window_is_a_pause(lengths, pause):
    for seed in SEEDS:
        first: dict[float, float] = {}
        for opens, _, begins in windows(play(seed, lengths, pause), rhythm.of_batches, LEARNING * len(lengths) + 1):
            first.setdefault(begins, opens)
        assert len(first) >= 3, seed
        assert sum(opens > begins for begins, opens in first.items()) == 0, seed


@pytest.mark.parametrize("lengths", [[12, 5], [2, 15], [8], [45], [100, 50], [7 * MINUTE], [40 * MINUTE, 50 * MINUTE]])
def test_a_job_without_pauses_leaves_no_window(lengths):
    for seed in SEEDS:
        spans = play(seed, lengths, (0, 0))
        assert not list(windows(spans, functools.partial(rhythm.of_batches, lead=spans[0][1]), 1)), seed


def commits_of(sizes: list[int]) -> list[float]:
    """Return those of an hourly job that makes so many in each run."""
    return [HOUR * run + 5 * number for run, size in enumerate(sizes) for number in range(size)]


@pytest.mark.parametrize(("sizes", "compacted_before", "is_false"), [
    ([2, 2, 2, 1, 2], [3], True),
    ([2, 2, 2, 2, 1], [4], False),  # that run is not over
    ([2, 2, 2, 1, 2], [], False),
    ([2, 2, 2, 2, 1, 2], [3, 4], False),  # the job has survived a compaction, so it has failed by itself
    ([2, 3, 2, 1, 2], [3], False),  # it has no usual number of commits
])  # fmt: skip
def test_a_pause_is_false_if_compactions_cost_the_job_a_commit(sizes, compacted_before, is_false):
    compactions = [HOUR * run - 30 * MINUTE for run in compacted_before]
    found = rhythm.false_pause(commits_of(sizes), compactions, 0)
    assert found == (pytest.approx(HOUR, abs=10) if is_false else 0)


def test_a_job_that_has_ended_leaves_the_table_free():
    found = rhythm.of_batches([end for _, end in play(1, [12, 5], (0, 0))])
    assert found.window(found.last) == (found.last + rhythm.STOPPED, float("inf"))


@pytest.mark.parametrize("length", [8, 16, 30])
def test_slow_updates_leave_no_window(length):
    for seed in SEEDS:
        spans = play(seed, [length], (0, 0))
        assert not list(windows(spans, functools.partial(rhythm.of_retried, most=spans[0][1]), 1)), seed


@pytest.mark.parametrize("period", [MINUTE, HOUR])
def test_rare_updates_leave_one_after_each(period):
    found = rhythm.of_retried([0, period, 2 * period], period)
    assert found.window(2 * period)[0] == 2 * period


class History:
    """Commits to a table, and backdates all its files so that time seems to pass."""

    def __init__(self, uri: str) -> None:
        self.uri = uri
        self.ids = itertools.count(10)

    def sleep(self, seconds: float) -> History:
        for file in Path(self.uri).rglob("*"):
            os.utime(file, (file.stat().st_mtime - seconds,) * 2)
        memory = Path(self.uri, statements.PATH)
        if memory.exists():
            stored = json.loads(memory.read_text())
            earlier = [at - seconds for at in stored["statements"]]
            moments = {key: max(stored[key] - seconds, 0) for key in ("lost", "misled")}
            memory.write_text(json.dumps(stored | moments | {"statements": earlier}))
        return self

    def statement(self) -> History:
        """Commit an update as Spark does."""
        ds = lance.dataset(self.uri)
        changed = ds.get_fragments()[0].delete(f"id = {next(self.ids)}")
        operation = lance.LanceOperation.Update([], [changed], write_fragments(rows(1), self.uri))
        ds.commit(self.uri, operation, read_version=ds.version)
        return self

    def update(self) -> History:
        lance.dataset(self.uri).update({"text": "'new'"}, f"id = {next(self.ids)}")
        return self

    def cycles(self, count: int, pause: float) -> History:
        for _ in range(count):
            self.sleep(pause + 12).statement().sleep(5).statement()
        return self

    def compact(self, **others) -> dict:
        return keep(self.uri, "COMPACT", others_json=json.dumps({"unattended": True} | others))


@pytest.fixture
def history(uri, monkeypatch) -> History:
    monkeypatch.setattr(writers, "PATIENCE", 0)
    monkeypatch.setattr("engine.safety.uncommitted.Uncommitted.being_copied", lambda *_: "")  # backdated files look so
    monkeypatch.setattr(activity, "SAME_TIME", DAY)
    return History(uri)


# A slow machine only adds to a silence, so each is at the beginning of its window, and those are long.
@pytest.mark.parametrize(("silence", "lands"), [(0, False), (1000, True), (3000, False), (5000, False), (12_000, True)])
def test_a_rule_compacts_in_the_pauses_of_statements(history, silence, lands):
    for _ in range(3):
        history.sleep(5000).statement().sleep(500).statement()
    ended = history.sleep(silence).compact()
    assert ended["outcome"] == (Outcome.DONE if lands else Outcome.CONFLICT)


def test_a_long_statement_that_has_passed_for_a_pause_fails_only_once(history):
    for _ in range(3):
        history.sleep(5000).statement().sleep(500).statement()
    assert history.sleep(1000).compact()["outcome"] == Outcome.DONE
    history.sleep(4500).statement()  # the long one has failed
    for _ in range(3):
        history.sleep(5000).statement().sleep(500).statement()
        assert postponed(history.sleep(1000).compact())
        for file in Path(history.uri, "_transactions").iterdir():
            file.unlink()
    assert history.sleep(12_000).compact()["outcome"] == Outcome.DONE


def test_without_a_pause_it_names_the_cures_and_a_person_may_compact(history):
    ended = history.cycles(3, pause=0).compact()
    assert (postponed(ended), ended["reason"]) == (True, "TABLE_BUSY")
    assert all(words in ended["message"] for words in ("no regular pause", "table compact --wait", "lancemaster hold"))
    assert keep(history.uri, "COMPACT")["outcome"] == Outcome.DONE


def test_an_erasure_waits_too(history):
    ended = keep(history.cycles(3, pause=0).uri, "COMPACT", others_json='{"unattended": true}', erasure_json="{}")
    assert (ended["outcome"], ended["reason"]) == (Outcome.CONFLICT, "TABLE_BUSY")
    assert "lancemaster hold" in ended["message"]


def test_the_rewrite_does_not_wait_but_its_commit_does(history, monkeypatch):
    for _ in range(3):
        history.sleep(5000).statement().sleep(500).statement()
    monkeypatch.setattr(writers, "PATIENCE", 20)
    before, seen = set(Path(history.uri, "data").iterdir()), []

    def pause(_):
        seen.append(set(Path(history.uri, "data").iterdir()) - before)
        monkeypatch.setattr(time, "time", lambda: clock() + 800)

    clock = time.time
    monkeypatch.setattr(time, "sleep", pause)
    monkeypatch.setattr(holds.CommitLock, "skew", lambda *_: 0)
    ended = history.compact()
    assert ended["outcome"] == Outcome.DONE, ended
    assert [len(new) for new in seen] == [1]


def test_the_statements_are_remembered_beyond_the_history(history, monkeypatch):
    assert postponed(history.cycles(3, pause=0).compact())
    for file in Path(history.uri, "_transactions").iterdir():
        file.unlink()
    assert postponed(history.compact())


def test_appends_of_another_writer_hide_no_pause(history):
    for _ in range(3):
        history.sleep(5000).statement().sleep(500).statement()
    for _ in range(30):
        append(history.sleep(30).uri)
    assert history.compact()["outcome"] == Outcome.DONE


@pytest.mark.parametrize("record", ["journal", "file"])
@pytest.mark.parametrize(("held", "outcome"), [(HOUR, Outcome.DONE), (0, Outcome.CONFLICT)])
def test_the_work_starts_at_once_after_a_hold_around_the_statements(history, record, held, outcome):
    history.cycles(2, pause=0).sleep(5)
    if record == "file":
        Path(history.uri, holds.LAST).parent.mkdir(exist_ok=True)
        Path(history.uri, holds.LAST).write_text(json.dumps({"held_ms": 1000 * held}))
    now = int(1000 * time.time())
    assert history.compact(**{"held_ms": [now - 1000 * held, now]} if record == "journal" else {})["outcome"] == outcome


def test_updates_in_quick_succession_block_nothing(history, monkeypatch):
    monkeypatch.setattr(statements, "QUICK", 300)
    history.sleep(HOUR).update().update().update()
    assert history.compact()["outcome"] == Outcome.DONE


def test_a_writer_that_has_just_begun_shows_its_speed_during_the_work(history, monkeypatch):
    monkeypatch.setattr(statements, "QUICK", 300)
    monkeypatch.setattr(writers, "PATIENCE", 3)
    history.sleep(HOUR).update()
    again = functools.cache(history.update)
    monkeypatch.setattr(Supervisor, "progress", lambda _, stage, *__: stage == "updating indexes" and again())
    assert history.compact()["outcome"] == Outcome.DONE
    assert again.cache_info().misses == 1


def test_updates_that_may_be_slow_are_doubted_for_a_while(history, monkeypatch):
    monkeypatch.setattr(statements, "DOUBTED", 5)
    for _ in range(4):
        assert postponed(history.sleep(30).update().compact())
    assert history.sleep(30).update().compact()["outcome"] == Outcome.DONE


def test_a_short_retention_does_not_make_the_doubt_endless(history):
    for _ in range(statements.SUCCESSION + 1):
        history.sleep(30).update()
    assert postponed(history.compact())
    lance.dataset(history.uri).cleanup_old_versions(retain_versions=statements.SUCCESSION + 1)
    assert history.compact()["outcome"] == Outcome.DONE


def test_an_update_that_was_not_repeated_in_time_ends_the_doubt(history, monkeypatch):
    monkeypatch.setattr(statements, "DOUBTED", 1)
    read = lance.dataset(history.sleep(30).update().uri)
    assert history.compact()["outcome"] == Outcome.DONE
    history.sleep(1)
    read.get_fragments()[0].delete("id = 5")
    for _ in range(3):
        history.sleep(30).update()
    assert "cannot retry in time" in history.compact()["message"]


def test_the_file_times_of_a_copy_show_no_slow_writer(history, monkeypatch):
    monkeypatch.setattr(activity, "SAME_TIME", 5)
    stale = lance.dataset(history.update().update().uri)
    assert keep(history.uri, "COMPACT")["outcome"] == Outcome.DONE
    stale.update({"text": "'again'"}, "id = 5")
    for folder, age in {"data": 900, "_transactions": 600, "_versions": 600, "_deletions": 300}.items():
        for file in Path(history.uri, folder).iterdir():
            os.utime(file, (time.time() - age,) * 2)
    for _ in range(3):
        append(history.uri)
    history.compact()
    assert not Path(history.uri, statements.PATH).exists()


def test_streamed_appends_that_overlap_block_nothing(history):
    read = lance.dataset(history.uri)
    first = write_fragments(rows(10), history.uri)
    history.sleep(1000)
    write_fragments(rows(10), history.uri)
    history.sleep(500)
    assert postponed(history.compact())
    read.commit(history.uri, lance.LanceOperation.Append(first), read_version=read.version)
    assert history.compact()["outcome"] == Outcome.DONE


def test_the_leftover_of_an_ordinary_writer_blocks_it_for_two_minutes(history):
    write_fragments(rows(10), history.uri)
    lance.dataset(history.sleep(1).uri).delete("id = 1")
    history.sleep(uncommitted.LEFT_OVER)
    assert history.compact()["outcome"] == Outcome.DONE


def test_a_second_backfill_is_expected_until_the_application_writes(history):
    append(history.sleep(1).uri)
    lance.dataset(history.sleep(1).uri).add_columns({"twice": "id * 2"})
    assert postponed(history.compact())
    lance.dataset(history.uri).delete("id = 1")
    assert history.compact()["outcome"] == Outcome.DONE


@pytest.mark.long
def test_upserts_that_take_eight_seconds_all_survive_a_rule(uri):
    def slowly(number: int):
        time.sleep(8)
        yield from rows(5, 10 * number + 10).to_batches()

    def upsert(number: int) -> None:
        source = pa.RecordBatchReader.from_batches(rows(1).schema, slowly(number))
        writer = lance.dataset(uri).merge_insert("id").when_matched_update_all()
        writer.conflict_retries(0).execute(source)  # so that each conflict shows, and not one in four

    def go_on() -> None:
        for number in (1, 2):
            upsert(number)
            survived.append(number)

    survived: list[int] = []
    upsert(0)
    writer = threading.Thread(target=go_on)
    writer.start()
    ended = History(uri).compact()
    writer.join()
    assert survived == [1, 2]
    assert postponed(ended)
