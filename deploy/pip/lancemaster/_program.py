"""Runs the program lancemaster."""

from __future__ import annotations

import json
import logging
import os
import shutil
import subprocess
import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import timedelta
from importlib import metadata
from typing import IO, Any, Generic, TypedDict, TypeVar
from weakref import WeakSet

from lancemaster._results import JSON

log = logging.getLogger("lancemaster")

Folder = str | os.PathLike[str]
Duration = str | timedelta  # as "7d"; a bare number would not say its unit
Timeout = Duration | float  # a number is seconds
T = TypeVar("T")

USAGE, TIMED_OUT = 2, 5  # exit statuses
STOP_SECONDS = 30


class Rule(TypedDict, total=False):
    """The flags of `lancemaster keep`. What is left out stays as it is."""

    index: str | Sequence[str]
    recall: float
    filter: str | Sequence[str]
    metric: str
    unfiltered: bool
    max_size: str | int
    lag: Duration
    rows: int | str
    keep_versions: Duration  # or "forever"; without it or erase_within, nothing is compacted or deleted
    hours: str
    never: str | Sequence[str]
    oldest_reader: str
    accept_client_bugs: bool
    fresh_handles: bool
    erase_within: Duration
    verify: Duration
    verify_bytes: str | int
    repair: bool


class Error(Exception):
    """A command has failed. `status` is its exit status, and `result` what it has answered all the same, or None."""

    def __init__(self, message: str, status: int = 1, result: Any = None) -> None:
        super().__init__(message)
        self.status, self.result = status, result


class UsageError(Error, ValueError):
    """An argument is wrong. Nothing was done."""


class Failed(Error):
    """A job has failed, an index gives wrong rows or distances, or a table needs attention."""


class TimedOut(Error, TimeoutError):
    """The time limit has passed."""


def find() -> str:
    """Return the program that was installed with this module, or else the one in PATH."""
    try:
        for file in metadata.files("lancemaster") or []:
            if file.name == "lancemaster" and (path := shutil.which(str(file.locate()))):
                return path
    except metadata.PackageNotFoundError:
        pass
    if path := shutil.which("lancemaster"):
        return path
    raise Error("the program lancemaster is missing; install the package again with pip")


def flags(**options: object) -> list[str]:
    """Spell keyword arguments as flags. None leaves one out, and a list repeats it."""
    words = []
    for name, given in options.items():
        flag = "--" + name.replace("_", "-")
        values = (given or [""]) if isinstance(given, list | tuple) else [given]
        for value in values:
            if isinstance(value, timedelta):
                words.append(f"{flag}={round(value.total_seconds() * 1000)}ms")
            elif name == "timeout" and isinstance(value, int | float):
                words.append(f"{flag}={round(value * 1000)}ms")
            elif name in ("max_size", "verify_bytes") and isinstance(value, int):
                words.append(f"{flag}={value}B")
            elif value is not None:
                words.append(f"{flag}={os.fspath(value) if isinstance(value, os.PathLike) else value}")
    return words


running: WeakSet[subprocess.Popen[str]] = WeakSet()


def let_go() -> None:
    """Close the pipes in a fork, or a command that stops with its standard input would outlive its parent."""
    for child in running:
        if child.stdin:
            child.stdin.close()


os.register_at_fork(after_in_child=let_go)


class Process(Generic[T]):
    """A command that has begun. What it says on stderr goes to the logger `lancemaster`."""

    def __init__(self, words: Sequence[str], env: Mapping[str, str], read: Callable[[JSON], T]) -> None:
        self.read = read
        self.said: deque[str] = deque(maxlen=20)
        # In a session of its own, so that an interrupt in a notebook does not reach it.
        self.child = subprocess.Popen(
            [find(), "--output=json", *words],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env={**os.environ, **env},
            encoding="utf-8",
            errors="replace",
            start_new_session=True,
        )
        running.add(self.child)
        self.listener = threading.Thread(target=self._listen, args=[self.child.stderr], daemon=True)
        self.listener.start()

    def _listen(self, lines: IO[str]) -> None:
        with lines:
            for line in lines:
                self.said.append(line.rstrip())
                serious = line.startswith(("warning:", "error:")) or " level=WARN " in line or " level=ERROR " in line
                log.log(logging.WARNING if serious else logging.INFO, "%s", line.rstrip())

    def answer(self) -> T | None:
        """Read the next object that it prints. Each ends with a line that has only a brace."""
        text = ""
        for line in self.child.stdout or []:
            text += line
            if line == "}\n":
                return self.read(json.loads(text))
        return None

    def result(self) -> T:
        """Wait for its end. The command's own time limit bounds that."""
        try:
            result = self.answer()
            self.child.wait()
        finally:
            self.stop()
        if self.child.returncode != 0 or result is None:
            raise self.failure(result)
        return result

    def finish(self, seconds: float) -> None:
        """End its input, and give it some time to end by itself."""
        if self.child.stdin:
            self.child.stdin.close()
        with suppress(subprocess.TimeoutExpired):
            self.child.wait(seconds)

    def stop(self) -> None:
        """End it, if it still runs."""
        self.child.terminate()
        try:
            self.child.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self.child.kill()
            self.child.wait()
        self.listener.join(STOP_SECONDS)
        for pipe in self.child.stdin, self.child.stdout:
            if pipe:
                pipe.close()

    def failure(self, result: T | None = None) -> Error:
        """Say why it has ended, with the program's last words."""
        status, lines = self.child.returncode, list(self.said)
        first = next((i for i, line in enumerate(lines) if line.startswith("lancemaster: ")), None)
        if first is None and result is None:  # it has crashed
            return Error("\n".join([f"lancemaster has ended with status {status}", *lines]), status)
        message = "\n".join(lines[first:]).removeprefix("lancemaster: ")
        kind = {USAGE: UsageError, TIMED_OUT: TimedOut}.get(status, Failed if status > USAGE else Error)
        return kind(message, status, result)
