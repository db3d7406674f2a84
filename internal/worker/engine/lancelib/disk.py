"""Keeps maintenance from filling the file system of a local table, where the application's writes would then fail."""

from __future__ import annotations

import shutil
import tempfile
from pathlib import Path
from urllib.parse import unquote

from engine.outcome import Failure, Outcome, size

GB = 1000**3


def local(uri: str) -> Path | None:
    """Return the folder of a table, unless it is in an object store."""
    if uri.startswith("file://"):
        return Path(unquote(uri.removeprefix("file://")))
    return None if "://" in uri else Path(uri)


def reserve(total: int) -> int:
    """Return the bytes left to the application: a tenth of a small disk, 1 GB of most, a thousandth of a huge one."""
    return min(total // 10, max(GB, total // 1000))


class NoSpace(Failure):
    """It is not retried, but says nothing about the table."""


def require(uri: str, need: int) -> None:
    """Fail without a retry unless the table's file system has room for need bytes and the reserve."""
    if (path := local(uri)) is None:
        return
    total, _, free = shutil.disk_usage(path)
    if total and free - need < reserve(total):  # some FUSE file systems report no size
        raise NoSpace(
            Outcome.REFUSED,
            f"not enough disk space at {path}: the job needs about {size(need)}, {size(free)} are free, and "
            f"{size(reserve(total))} are reserved for the application; free some space or enlarge the disk",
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
    return NoSpace(Outcome.REFUSED, f"not enough disk space or quota at {where}; free some space or enlarge the disk")
