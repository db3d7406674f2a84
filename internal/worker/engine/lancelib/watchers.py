"""Polls in the background while a job runs. A watcher gets its thread only when its first poll is near.

Most jobs on small tables end within a moment, and threads that start, wake and end would add a tenth to their cost.
"""

from __future__ import annotations

import contextlib
import functools
import threading
from collections.abc import Callable, Iterator
from time import monotonic

MOMENT = 0.25  # seconds after which a job is no longer a short one
ROUND = 0.1  # seconds between two searches for watchers that need a thread

Poll = Callable[[], float]  # returns the seconds until the next one

_lock = threading.Lock()
_without_thread: set[Watcher] = set()


class Watcher:
    """Polls after `delay` seconds, and then again and again, until it is stopped."""

    def __init__(self, poll: Poll, delay: float) -> None:
        self._poll = poll
        self._first = monotonic() + delay
        self._stopped = threading.Event()
        self._thread: threading.Thread | None = None
        with _lock:
            patrol()
            _without_thread.add(self)
            self.start_if_near()

    def start_if_near(self) -> None:
        if self._first <= monotonic() + ROUND:
            thread = threading.Thread(target=self._run, daemon=True)
            with contextlib.suppress(RuntimeError):  # the process has too many threads; the next round tries again
                thread.start()
                self._thread = thread
                _without_thread.remove(self)

    def _run(self) -> None:
        pause = self._first - monotonic()
        while not self._stopped.wait(pause):
            pause = self._poll()

    def stop(self, timeout: float | None = None) -> None:
        """Wait for a poll that is under way."""
        with _lock:
            _without_thread.discard(self)
        self._stopped.set()
        if self._thread:
            self._thread.join(timeout)


@contextlib.contextmanager
def watching(poll: Poll, delay: float) -> Iterator[None]:
    watcher = Watcher(poll, delay)
    try:
        yield
    finally:
        watcher.stop()


@functools.cache
def patrol() -> None:
    """Start the one thread that starts the others."""

    def run() -> None:
        never = threading.Event()
        while not never.wait(ROUND):
            with _lock:
                for watcher in list(_without_thread):
                    watcher.start_if_near()

    threading.Thread(target=run, daemon=True).start()
