"""Keeps maintenance from filling the file system of a local table, where the application's writes would then fail."""

from __future__ import annotations

import shutil
from pathlib import Path

from outcome import REJECTED, Failure, size

GB = 1000**3


def local(uri: str) -> Path | None:
    """Return the folder of a table, unless it is in an object store."""
    path = uri.removeprefix("file://")
    return None if "://" in path else Path(path)


def reserve(total: int) -> int:
    """Return the bytes left to the application: a tenth of a small disk, 1 GB of most, a thousandth of a huge one."""
    return min(total // 10, max(GB, total // 1000))


def require(uri: str, need: int) -> None:
    """Fail without a retry unless the table's file system has room for need bytes and the reserve."""
    if (path := local(uri)) is None:
        return
    total, _, free = shutil.disk_usage(path)
    if total and free - need < reserve(total):  # some FUSE file systems report no size
        raise Failure(
            REJECTED,
            f"not enough disk space at {path}: the job needs about {size(need)}, {size(free)} are free, and "
            f"{size(reserve(total))} are reserved for the application; free some space or enlarge the disk",
        )
