"""Finds the files of writers that have yet to commit, and that a commit of ours would make fail.

A file counts until a transaction names it, or its writer must be dead. A lost attempt of a write that is retried leaves
files too, and on a busy table those must not stop all compactions.
"""

from __future__ import annotations

import bisect
import contextlib
import json
import time
import uuid
from fnmatch import fnmatch

from lance import LanceDataset

from engine.lancelib import disk, durability, manifest, references, sources
from engine.lancelib.files import Entry, LocalStore, birth_time, has_same_bytes
from engine.lancelib.private import data_path
from engine.outcome import Failure
from engine.request import Interruption
from engine.safety.activity import DELETION_NAME, ROW_CHANGES, Activity, Kind
from engine.safety.diskwatch import open_elsewhere
from engine.safety.uploads import Uploads

SUFFIXES = (".lance", ".idx", ".arrow", ".bin")  # of the files that Lance writes
SILENCE = 3600  # seconds without a new file, after which their writer counts as dead
ABANDONED = 86_400  # seconds, also for a file that seems to be open: network file systems cannot tell
LEFT_OVER = 120  # seconds, after which a file that later commits have passed counts as a leftover
REPEATS = 8  # appends after a file, among which its repetition is looked for
ALIKE = 0.02  # by which the sizes of two large files with the same rows differ at most
RETRIED = 35  # seconds after a lost attempt, within which Lance commits an update or gives up


class Uncommitted:
    """Sorts the files that the newest version does not name, during one job."""

    def __init__(self, activity: Activity, own: set[str], interrupted: list[Interruption]) -> None:
        """`own` has the files and index segments of this job."""
        self.activity, self.table = activity, activity.table
        self._own = own
        self._uploads = Uploads(activity)
        self._interrupted = interrupted
        self._settled: set[str] = set()  # data files that no sync is bringing
        self._unnamed: set[str] = set()  # by any version, when that was checked
        self._lists: set[Entry] = set()  # of drafts, that were read
        self._seen: dict[Entry, float] = {}  # when a temporary file was first seen with its size
        self._columns: dict[str, set[str]] = {}

    def find(self, now: float, patience: float, *, beside_batches: bool) -> list[Entry]:
        """Return the files of living writers, the oldest first. One that grows does so within `patience` seconds."""
        activity, ds = self.activity, self.activity.ds
        named = {n: manifest.paths_of(fragment) for n, fragment in sources.fragments_of(ds).items()}
        self._add_drafts()
        known = self._own.union(
            *named.values(), (f"_indices/{s.uuid}" for d in ds.describe_indices() for s in d.segments)
        )
        since = activity.last(Kind.REPLACEMENT, Kind.COLUMNS)  # those fail all writes that have begun
        unnamed = [
            file
            for folder in ("data", "_deletions", "_indices")
            for file in activity.under(folder)
            if file.path not in known and folder_of(file) not in known
        ]
        whole = [
            file
            for file in unnamed
            if file.path.endswith(SUFFIXES) and file.modified > since and not self._is_left(file)
        ]
        whole = [file for file in whole if self._uploads.completed(file, now) > now - SILENCE]
        deletions = [file for file in whole if is_pending_deletion(file, named)]
        data = self._data(whole, now, beside_batches)
        found = self._never_committed(deletions, activity.last(Kind.OTHER), now)  # a repair brings back earlier ones
        found += self._never_committed(data, max(activity.last(*Kind), now - LEFT_OVER), now)
        found += self._indexes(whole, now)
        self._uploads.remember(found)
        temporary = [file for file in unnamed if is_temporary(file) and file.modified > now - ABANDONED]
        found += [file for file in temporary if self._is_written(file, now, patience)]
        return sorted(found, key=activity.begun)

    def _add_drafts(self) -> None:
        """Take the files that other jobs of ours have listed for our own; see drafts.py."""
        for file in self.activity.under("_lancemaster"):
            is_known = file.path in self._own or file in self._lists
            if not is_known and fnmatch(file.path, "_lancemaster/drafts-*.json"):
                self._lists.add(file)
                with contextlib.suppress(OSError, LookupError, TypeError, ValueError):  # it is gone, or damaged
                    self._own.update(json.loads(self.table.files.content(file.path) or b"")["paths"])

    def _is_left(self, file: Entry) -> bool:
        """Say whether a file is from the time of an interrupted job of ours that wrote such files."""
        spans = [one for one in self._interrupted if file.path.startswith("_indices/") or (one.data and is_data(file))]
        return any(one.from_ms / 1000 - 1 <= file.modified <= one.until_ms / 1000 + 1 for one in spans)

    def _data(self, files: list[Entry], now: float, beside_batches: bool) -> list[Entry]:
        activity = self.activity
        updates = activity.of(Kind.UPDATE)
        times = [write.at for write in updates]
        rows_changed = activity.last(*ROW_CHANGES)

        def completed(file: Entry) -> float:
            return self._uploads.completed(file, now)

        def was_retried(file: Entry) -> bool:
            """A second attempt writes the same rows. Beside batch statements, only a file of that size shows it.

            Many updates may land during a long upload, so that needs a file of about its size.
            """
            later = updates[bisect.bisect_left(times, file.modified) : bisect.bisect(times, completed(file) + RETRIED)]
            if not beside_batches and completed(file) == file.modified:
                return bool(later)
            sizes = (activity.files[path].size for w in later for path in w.new_files if path in activity.files)
            return any(abs(size - file.size) <= (0 if beside_batches else ALIKE * file.size) for size in sizes)

        def survives_commits(file: Entry) -> bool:
            """A backfill does not. Whole rows are most likely those of a failed append, or of a lost optimize()."""
            has_whole_rows = self._columns_of(file) == set(activity.ds.schema.names)
            is_passed = completed(file) <= rows_changed and completed(file) < now - LEFT_OVER
            return not self.adds_columns(file) and not (has_whole_rows and is_passed and not beside_batches)

        found = [f for f in files if is_data(f) and completed(f) > activity.horizon and not activity.is_offered(f.path)]
        found = [file for file in found if not was_retried(file) and not self._was_repeated(file)]
        return [file for file in found if file.modified > rows_changed or survives_commits(file)]

    def _never_committed(self, files: list[Entry], since: float, now: float) -> list[Entry]:
        """Leave out the files that an older version names. That is costly to see, so the newest ones all stay."""
        older = {file.path for file in files if not since < file.modified < now + LEFT_OVER}  # or of a wrong time
        self._look_up(older)
        if files and self.activity.is_copy:  # those of its old versions are new too
            with contextlib.suppress(Failure):  # a manifest is damaged or gone, so they still count
                self._look_up({file.path for file in files} - self._own)
        return [file for file in files if file.path not in self._own]

    def _look_up(self, paths: set[str]) -> None:
        """Take the files or index segments that some version names for our own. Each is looked up once."""
        if paths := paths - self._unnamed:
            self._unnamed |= references.unnamed(self.table, self.activity.ds, paths)
            self._own |= paths - self._unnamed

    def _was_repeated(self, file: Entry) -> bool:
        """Say whether a later append has committed the same bytes, as after a crash."""
        activity = self.activity
        later = [write for write in activity.of(Kind.APPEND) if write.at >= file.modified][:REPEATS]
        alike = (other for write in later for other in activity.new_files(write) if other.size == file.size)
        return any(has_same_bytes(self.table.files, file, other.path) for other in alike)

    def _indexes(self, files: list[Entry], now: float) -> list[Entry]:
        """A build fails after a compaction. After another index commit, silence suggests that it has lost to that."""
        activity = self.activity
        indexed = max((write.at for write in activity.writes if write.indexes), default=0)
        since = max(activity.horizon, min(indexed, now - LEFT_OVER))
        compacted = activity.last(Kind.REWRITE)
        named = [write.indexes for write in activity.writes if write.indexes]
        young = [file for file in files if file.path.startswith("_indices/") and file.modified > compacted]
        young = [file for file in young if self._uploads.completed(file, now) > since]
        young = [file for file in young if (uid := segment_of(file)) and not any(uid in one for one in named)]
        with contextlib.suppress(Failure):  # a manifest is damaged or gone, so they still count
            # After a copy or a long upload, the index of an old version is young too, and its transaction may be gone.
            self._look_up({folder_of(file) for file in young if file.modified <= since or activity.is_copy})
        return [file for file in young if folder_of(file) not in self._own]

    def _is_written(self, file: Entry, now: float, patience: float) -> bool:
        """A file that no process of this machine has open may still grow on a network file system."""
        folder = disk.local(self.table.uri)
        is_open = open_elsewhere(folder / file.path) if folder else None
        may_grow = is_open is None or time.monotonic() - self._seen.setdefault(file, time.monotonic()) < patience
        return bool(is_open) or (may_grow and file.modified > now - SILENCE)

    def adds_columns(self, file: Entry) -> bool:
        """Say whether a data file is that of a backfill, which no client retries."""
        return not is_temporary(file) and not self._columns_of(file) <= set(self.activity.ds.schema.names)

    def _columns_of(self, file: Entry) -> set[str]:
        if file.path not in self._columns:
            self._columns[file.path] = set()
            with contextlib.suppress(OSError, ValueError):
                self._columns[file.path] = set(self.table.files.reader(file.path).metadata().schema.names)
        return self._columns[file.path]

    def being_copied(self, now: float) -> str:
        """Return a file that a sync has brought ahead of its manifest. A commit would take that manifest's number."""
        store, ds = self.table.files, self.activity.ds
        if not isinstance(store, LocalStore):
            return ""
        self._settled |= self._own | data_files(ds)
        new = [f for f in self.activity.under("data") if f.arrived > now - SILENCE and f.path not in self._settled]
        copied = {file.path for file in new if birth_time(store.folder / file.path) > file.modified}
        if copied:
            copied = references.unnamed(self.table, ds, copied)
        self._settled |= {file.path for file in new} - copied
        return min(copied, default="")


def is_pending_deletion(file: Entry, named: dict[int, list[str]]) -> bool:
    """A deletion file whose fragment has changed since its read version was replaced, or has lost to that change."""
    name = DELETION_NAME.match(file.path)
    if not name or int(name["fragment"]) not in named:
        return False
    current = DELETION_NAME.match(named[int(name["fragment"])][-1])
    return not current or int(current["read"]) < int(name["read"])


def data_files(ds: LanceDataset) -> set[str]:
    return {f"data/{data_path(file)}" for f in ds.get_fragments() for file in f.data_files()}


def is_data(file: Entry) -> bool:
    return file.path.startswith("data/")


def folder_of(file: Entry) -> str:
    """Return the folder of an index segment's file, as a manifest names it."""
    return "/".join(file.path.split("/")[:2])


def segment_of(file: Entry) -> bytes:
    try:
        return uuid.UUID(file.path.split("/")[1]).bytes
    except ValueError:  # a Tantivy index, which no commit names
        return b""


def is_temporary(file: Entry) -> bool:
    """Lance gives a file its name once it is complete."""
    return durability.unfinished(file.path.rpartition("/")[2])
