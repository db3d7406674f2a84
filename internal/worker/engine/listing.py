"""Lists the data, blob and index files of a table with their sizes and times, committed or not."""

from __future__ import annotations

import contextlib
import stat
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import PurePosixPath

from lance import LanceDataset

from engine.safety import disk
from engine.table import Table

DATA, BLOBS, INDEXES = "data/*", "data/*/*", "_indices/*/*"


@dataclass(frozen=True)
class File:
    path: str
    size: int
    modified: float


def files(table: Table, ds: LanceDataset, *patterns: str) -> Iterator[File]:
    """On a disk, Lance's own listing would hide the temporary files of older writers."""
    if folder := disk.local(table.uri):
        for path in (path for pattern in patterns for path in folder.glob(pattern)):
            with contextlib.suppress(FileNotFoundError):
                found = path.stat()
                if stat.S_ISREG(found.st_mode):
                    yield File(path.relative_to(folder).as_posix(), found.st_size, found.st_mtime)
        return
    for batch in ds.all_files():
        for row in batch.to_pylist():
            if any(PurePosixPath(f"/{row['path']}").match(f"/{pattern}") for pattern in patterns):
                yield File(row["path"], row["size_bytes"], row["last_modified"].timestamp())
