"""Holds tables for a batch job."""

from __future__ import annotations

import os
import socket
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from lancemaster._program import Folder, Process, T, Timeout, UsageError, flags, log

VARIABLE = "LANCEMASTER_HOLD"
# The held command names the hold, and ends with its standard input: when the block ends, or Python is killed.
AWAIT_END = ["/bin/sh", "-c", f'printf \'{{"id": "%s"\\n}}\\n\' "${{{VARIABLE}##* }}"; read -r _; exit 0']
LAPSED = (4, 7)  # the statuses that say: maintenance may have landed in a gap of the hold, or has
VERDICT_SECONDS = 300  # for which the tables are searched after such a gap

_environment = threading.Lock()


@contextmanager
def hold(
    *tables: Folder, holder: str | None = None, timeout: Timeout | None = None, env: Mapping[str, str] | None = None
) -> Iterator[str]:
    """Keep the jobs that move or remove rows from tables during a `with` block, and give the hold's id.

    A table is a path or a URI, also of a folder of tables. `timeout` bounds the wait for a commit that is under way.
    The block's end raises `Failed` if the hold has lapsed, and maintenance has landed in the gap or may have.
    """
    if not tables:
        raise UsageError("name the tables to hold", 2)
    words = ["hold", *flags(holder=holder or this_program(), timeout=timeout), *paths(tables), "--", *AWAIT_END]
    process: Process[str] = Process(words, env or {}, lambda granted: granted["id"])
    try:
        hold_id = process.answer()
        if hold_id is None:
            process.child.wait()
        else:
            with announced(hold_id), watched(process, "the hold has ended, so maintenance can harm the job"):
                yield hold_id
            process.finish(VERDICT_SECONDS)
    finally:
        process.stop()
    if hold_id is None or process.child.returncode in LAPSED:
        raise process.failure()


def this_program() -> str:
    """Name the script without its arguments, which may be secret."""
    script = Path(sys.argv[0]).name if sys.argv and not sys.argv[0].startswith("-") else ""
    name = "".join(filter(str.isprintable, script))[:24] or "python"
    return f"{name} on {socket.gethostname()[:64]} (pid {os.getpid()})"


def paths(tables: Sequence[Folder]) -> list[str]:
    """Spell tables so that none is taken for a flag, and no Path for a name in a catalog."""
    words = []
    for table in tables:
        word = os.fspath(table)
        is_path = word.startswith("-") or (not isinstance(table, str) and not word.startswith(("/", "~")))
        words.append(f"./{word}" if is_path else word)
    return words


@contextmanager
def announced(hold_id: str) -> Iterator[None]:
    """Tell the commands that the block starts of the hold, or they could wait for a job that waits for it."""
    with _environment:
        os.environ[VARIABLE] = " ".join([*os.environ.get(VARIABLE, "").split(), hold_id])
    try:
        yield
    finally:
        with _environment:
            others = [word for word in os.environ.pop(VARIABLE, "").split() if word != hold_id]
            if others:
                os.environ[VARIABLE] = " ".join(others)


@contextmanager
def watched(process: Process[T], consequence: str) -> Iterator[None]:
    """Warn if the process that renews a lease ends before the block does."""
    over = threading.Event()

    def watch() -> None:
        process.listener.join()
        if not over.is_set():
            log.warning("warning: the process that renews %s", consequence)

    threading.Thread(target=watch, daemon=True).start()
    try:
        yield
    finally:
        over.set()
