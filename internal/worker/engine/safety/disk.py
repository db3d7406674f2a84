"""Keeps maintenance from filling the file system of a local table, where the application's writes would then fail."""

from __future__ import annotations

import re
import shutil
import tempfile
from pathlib import Path
from urllib.parse import unquote

from lance import LanceDataset

from engine.outcome import Failure, Outcome, size

GB = 1000**3

# The size of an index as a share of its column, by the last word of its type. The other types are small.
SHARES = {"FLAT": 1, "SQ": 1 / 4, "RQ": 1 / 24, "PQ": 1 / 48, "BTREE": 1, "NGRAM": 1, "INVERTED": 1 / 2}
SHARES |= {"FM": 1, "RTREE": 2}
PLACES = 16  # where a column is sampled, since a new one is empty in the old rows
GRAPH = 150  # bytes for each row of an HNSW index

# What file systems and object stores say when they are full, or when diskwatch.py limits a file.
FULL = (
    "No space left on device|File too large|Dis[ck] quota exceeded|QuotaExceeded|StorageFull|507 Insufficient Storage"
)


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


def require_for_index(uri: str, ds: LanceDataset, column: str, kind: str, written: int = 0) -> None:
    """Require room for the rest of a new index. A vector index passes through the temporary folder first."""
    need, table, temporary = index_size(ds, column, kind), local(uri), Path(tempfile.gettempdir())
    if kind.startswith("IVF"):
        require(str(temporary), need)
        if table and table.stat().st_dev == temporary.stat().st_dev:
            need *= 2
    require(uri, max(0, need - written))


def index_size(ds: LanceDataset, column: str, kind: str) -> int:
    """Estimate the bytes of an index from a sample. diskwatch.py stops a build that needs more than there is."""
    rows = ds.count_rows()
    places = 1 if ds.data_storage_version == "0.1" else PLACES  # that format reads all rows before an offset
    try:
        some = [ds.to_table(columns=[column], offset=at, limit=32) for at in range(0, rows, rows // places + 1)]
    except ValueError:  # Lance builds on a name in another case, but does not read it
        return 0
    row = sum(part.nbytes for part in some) / max(1, sum(map(len, some)))
    row *= SHARES.get(kind.rpartition("_")[2], 0)
    return int(rows * (row + (GRAPH if "HNSW" in kind else 0)))


def is_full(message: str) -> bool:
    return re.search(FULL, message) is not None


def full(uri: str) -> Failure:
    """Describe a job that ran out of space. A retry would fill the disk again."""
    where = f"{local(uri) or uri}, or in the worker's temporary folder (TMPDIR or --folder)"
    return NoSpace(Outcome.REFUSED, f"not enough disk space or quota at {where}; free some space or enlarge the disk")
