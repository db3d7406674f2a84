"""Postpones a compaction while somebody prepares a long commit, such as add_columns, which would lose against it.

Such a writer shows only by its uncommitted files. Those of a dead one must not hold a compaction back for long.
"""

from __future__ import annotations

import fcntl
import os
import signal
import sys
import time
from datetime import datetime
from pathlib import Path
from typing import cast

from lance import LanceDataset, LanceOperation

from engine import listing
from engine.commit import read
from engine.listing import File
from engine.safety import disk, diskwatch
from engine.table import Table

PATIENCE, POLL = 3.0, 0.1  # seconds; an ordinary write commits within the first
SILENCE = 3600  # seconds without a new file, after which a backfill counts as dead
ABANDONED = 86_400  # seconds, also for a file that seems to be open: network file systems cannot tell
LOOK_BACK = 64  # versions


class Writers:
    """Watches a table's uncommitted files during one job."""

    def __init__(self, table: Table) -> None:
        self.table = table
        self.own: set[str] = set()  # paths that the job has written
        self.waited = False  # the last check took time, so the table may have a newer version
        self._dead: set[File] = set()

    def at_work(self, ds: LanceDataset) -> str:
        """Return a file that somebody is still writing or has yet to commit, or nothing."""
        before = self._uncommitted(ds)
        self.waited = bool(before)
        if not before or self._commits_rows(ds.version):
            return ""
        after = self._uncommitted(self.table.open())
        for file in sorted(after, key=lambda file: -file.modified):
            if file not in before or self._unfinished(ds, file):
                return file.path
        self._dead |= after
        return ""

    def _commits_rows(self, version: int) -> bool:
        """Wait briefly for a commit of rows. That is the writer's own, or else the writer has lost already."""
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            time.sleep(POLL if disk.local(self.table.uri) else PATIENCE / 3)
            ds = self.table.open()
            if ds.version > version and last_row_change(ds) > version:
                return True
        return False

    def _uncommitted(self, ds: LanceDataset) -> set[File]:
        known = self.own | {f"data/{file.path}" for f in ds.get_fragments() for file in f.data_files()}
        segments = {s.uuid for d in ds.describe_indices() for s in d.segments}
        recent = time.time() - ABANDONED
        files = {
            file
            for file in listing.files(self.table, ds, listing.DATA, listing.INDEXES)
            if file.modified > recent and file.path not in known and file.path.split("/")[1] not in segments
        }
        files -= self._dead
        if not files:
            return files
        # Older files are those of old versions, or of a commit that has lost.
        since = {"data": written(ds, last_row_change(ds)), "_indices": written(ds, ds.version)}
        return {file for file in files if file.modified > since[file.path.split("/")[0]]}

    def _unfinished(self, ds: LanceDataset, file: File) -> bool:
        """Say whether a file that has not grown belongs to a slow writer all the same."""
        young = file.modified > time.time() - SILENCE
        folder = disk.local(self.table.uri)
        is_open = open_elsewhere(folder / file.path) if folder else False
        if not file.path.endswith((".lance", ".idx")):  # a temporary name, until the file is complete
            return young if is_open is None else is_open
        return bool(is_open) or (young and file.path.startswith("data/") and self._holds_other_columns(ds, file))

    def _holds_other_columns(self, ds: LanceDataset, file: File) -> bool:
        """A backfill writes such files. Those with all columns are of an append, or of a compaction that was killed."""
        try:
            return bool(self.table.files.reader(file.path).metadata().schema.names != ds.schema.names)
        except (OSError, ValueError):
            return self.table.files.contains(file.path)


def last_row_change(ds: LanceDataset) -> int:
    """Return the newest version that did more than change indexes."""
    for version in range(ds.version, max(ds.version - LOOK_BACK, 0), -1):
        try:
            tx = read(ds, version)
        except (OSError, ValueError):  # it was cleaned up
            return version + 1
        if not tx or not isinstance(tx.operation, LanceOperation.CreateIndex):
            return version
    return max(ds.version - LOOK_BACK, 0) + 1


def written(ds: LanceDataset, version: int) -> float:
    """Return when a version was committed, or 0 if it is gone."""
    try:
        return cast(datetime, ds.checkout_version(version).get_version()["timestamp"]).timestamp()
    except (OSError, ValueError):
        return 0


def open_elsewhere(path: Path) -> bool | None:
    """Say whether another process has a file open for writing, or None if that cannot be told.

    Linux refuses a read lease on such a file, whichever container the writer is in.
    """
    if sys.platform != "linux":
        return None
    try:
        with path.open("rb") as file:
            if diskwatch.inode(os.fstat(file.fileno())) in diskwatch.writing():
                return False
            fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # ignored, where the default would end this process
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
    except BlockingIOError:
        return True
    except OSError:
        return None
    return False
