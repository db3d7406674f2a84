"""Keeps maintenance from filling the file system of a local table, where the application's writes would then fail."""

from __future__ import annotations

import contextlib
import functools
import shutil
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

from engine.message import Reason
from engine.outcome import Failure, Refusal, size

GB = 1000**3
LAST_RESERVE = 500_000  # bytes, for a journal on the same disk

_reclaiming = threading.Event()  # the thread that watches the disk reads it, too


@functools.lru_cache(maxsize=64)
def local(uri: str) -> Path | None:
    """Return the folder of a table, unless it is in an object store."""
    if uri.startswith("file://"):
        return Path(unquote(uri.removeprefix("file://")))
    return None if "://" in uri else Path(uri)


def reserve(total: int) -> int:
    """Return the bytes left to the application: a tenth of a small disk, 1 GB of most, a thousandth of a huge one."""
    return min(total // 10, LAST_RESERVE if _reclaiming.is_set() else max(GB, total // 1000))


@contextlib.contextmanager
def reclaiming(asked: bool) -> Iterator[None]:
    """Let a job use the reserve, since a cleanup follows at once. A full disk has no other room."""
    if asked:
        _reclaiming.set()
    try:
        yield
    finally:
        _reclaiming.clear()


class NoSpace(Refusal):
    """It is not retried, but says nothing about the table."""

    def __init__(self, detail: str) -> None:
        super().__init__(Reason.DISK_FULL, detail, "free some space or enlarge the disk")


def require(uri: str, need: int) -> None:
    """Fail without a retry unless the table's file system has room for need bytes and the reserve."""
    if (path := local(uri)) is None:
        return
    total, _, free = shutil.disk_usage(path)
    if total and free - need < reserve(total):  # some FUSE file systems report no size
        raise NoSpace(
            f"not enough disk space at {path}: the job needs about {size(need)}, {size(free)} are free, and "
            f"{size(reserve(total))} are reserved for the application"
        )


def require_for_index(uri: str, kind: str, need: int, written: int = 0) -> None:
    """Require room for the rest of a new index. A vector index passes through the temporary folder first."""
    table = local(uri)
    temporary = Path(tempfile.gettempdir())
    if kind.startswith("IVF"):
        require(str(temporary), need)
        if table and table.stat().st_dev == temporary.stat().st_dev:
            need *= 2
    require(uri, max(0, need - written))


def full(uri: str) -> Failure:
    """Describe a job that ran out of space. A retry would fill the disk again."""
    where = f"{local(uri) or uri}, or in the worker's temporary folder (TMPDIR or --folder)"
    return NoSpace(f"not enough disk space or quota at {where}")
