"""A short job starts no thread for its watchers, and a longer one is still watched."""

import threading

from engine.lancelib import watchers


def test_a_watcher_that_is_stopped_early_has_had_no_thread():
    watchers.patrol()
    before, polls = set(threading.enumerate()), []
    with watchers.watching(lambda: polls.append(1), 3600):
        assert set(threading.enumerate()) <= before
    assert not polls


def test_a_watcher_polls_after_its_delay_until_it_is_stopped():
    polls = threading.Semaphore(0)
    with watchers.watching(lambda: polls.release() or 0.001, 2 * watchers.ROUND):
        assert all(polls.acquire(timeout=60) for _ in range(3))
    while polls.acquire(blocking=False):
        pass
    assert not polls.acquire(timeout=0.05)
