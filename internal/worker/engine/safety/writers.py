"""Postpones a compaction while somebody prepares a long commit, such as add_columns, which would lose against it.

Such a writer shows only by its uncommitted files. Those of a dead one must not hold a compaction back for long.
"""

from __future__ import annotations

import fcntl
import os
import signal
import sys
import time
from pathlib import Path

from lance import LanceDataset

from engine.lancelib import disk, history, references
from engine.lancelib.files import DATA, INDEXES, Entry, LocalStore, birth_time
from engine.lancelib.private import data_path
from engine.lancelib.table import Table
from engine.safety import diskwatch

PATIENCE, POLL = 3.0, 0.1  # seconds; an ordinary write commits within the first
SILENCE = 3600  # seconds without a new file, after which a backfill counts as dead
ABANDONED = 86_400  # seconds, also for a file that seems to be open: network file systems cannot tell
REST = 10  # times as long as a listing of an object store took, before the next one


class Writers:
    """Watches a table's uncommitted files during one job."""

    def __init__(self, table: Table) -> None:
        self.table = table
        self.own: set[str] = set()  # paths that the job has written, or knows to be committed
        self._dead: set[Entry] = set()
        self._settled: set[str] = set()  # data files that no sync is bringing
        self._next_listing = 0.0

    def at_work(self, ds: LanceDataset) -> str:
        """Return a file that somebody is still writing or has yet to commit, or nothing."""
        began = time.monotonic()
        if began < self._next_listing:
            return ""
        if copied := self._being_copied(ds):
            return copied
        before = self._uncommitted(ds)
        if not disk.local(self.table.uri):
            self._next_listing = began + (1 + REST) * (time.monotonic() - began)
        if not before:
            return ""
        only_data = all(map(is_data, before))
        committed = self._commits_rows(ds.version, early=only_data)
        # An index build survives a commit of rows. A backfill has ended with it, one way or the other.
        if committed and only_data:
            return ""
        after = {file for file in self._uncommitted(self.table.open()) if not (committed and is_data(file))}
        for file in sorted(after, key=lambda file: -file.modified):
            if file not in before or self._unfinished(ds, file):
                return file.path
        self._dead |= after
        return ""

    def _being_copied(self, ds: LanceDataset) -> str:
        """Return a file that a sync has brought ahead of its manifest. A commit would take that manifest's number."""
        store = self.table.files
        if not isinstance(store, LocalStore):
            return ""
        self._settled |= self.own | data_files(ds)
        recent = time.time() - SILENCE
        new = [file for file in store.listing(ds, DATA) if file.arrived > recent and file.path not in self._settled]
        copied = {file.path for file in new if birth_time(store.folder / file.path) > file.modified}
        if copied:
            copied = references.unnamed(self.table, ds, copied)
        self._settled |= {file.path for file in new} - copied
        return min(copied, default="")

    def _commits_rows(self, version: int, early: bool) -> bool:
        """Wait briefly, and say whether rows were committed meanwhile. With early, that ends the wait."""
        deadline = time.monotonic() + PATIENCE
        while True:
            ds = self.table.open()
            committed = ds.version > version and last_row_change(ds) > version
            if (committed and early) or time.monotonic() >= deadline:
                return committed
            time.sleep(POLL if early else PATIENCE / 3)

    def _uncommitted(self, ds: LanceDataset) -> set[Entry]:
        known = self.own | data_files(ds)
        segments = {s.uuid for d in ds.describe_indices() for s in d.segments}
        recent = time.time() - ABANDONED
        files = {
            file
            for file in self.table.files.listing(ds, DATA, INDEXES)
            if file.modified > recent and file.path not in known and file.path.split("/")[1] not in segments
        }
        files -= self._dead
        if not files:
            return files
        # Older files are those of old versions, or of a commit that has lost.
        rows, newest = history.written(ds, last_row_change(ds)), history.written(ds, ds.version)
        return {f for f in files if (f.modified > rows if is_data(f) else f.modified > newest or is_temporary(f))}

    def _unfinished(self, ds: LanceDataset, file: Entry) -> bool:
        """Say whether a file that has not grown belongs to a slow writer all the same."""
        young = file.modified > time.time() - SILENCE
        folder = disk.local(self.table.uri)
        is_open = open_elsewhere(folder / file.path) if folder else False
        if is_temporary(file):
            return young if is_open is None else is_open
        return bool(is_open) or (young and is_data(file) and self._holds_other_columns(ds, file))

    def _holds_other_columns(self, ds: LanceDataset, file: Entry) -> bool:
        """A backfill writes such files. Those with all columns are of an append, or of a compaction that was killed."""
        try:
            return bool(self.table.files.reader(file.path).metadata().schema.names != ds.schema.names)
        except (OSError, ValueError):
            return self.table.files.contains(file.path)


def data_files(ds: LanceDataset) -> set[str]:
    return {f"data/{data_path(file)}" for f in ds.get_fragments() for file in f.data_files()}


def last_row_change(ds: LanceDataset) -> int:
    return history.last_version(ds, but=history.WITHOUT_ROWS)


def is_data(file: Entry) -> bool:
    return file.path.startswith("data/")


def is_temporary(file: Entry) -> bool:
    """Lance gives a file its name once it is complete."""
    return not file.path.endswith((".lance", ".idx"))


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
