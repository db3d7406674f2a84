"""Reads what others have lately done to a table, from one listing and the newest transaction files.

All times are those of the store's files, so no writer's clock matters.
"""

from __future__ import annotations

import contextlib
import functools
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum, auto

from lance import LanceDataset

from engine.lancelib import conflicts, manifest, sources, transactions
from engine.lancelib.conflicts import FIELDS_MODIFIED, NEW_FRAGMENTS
from engine.lancelib.files import DATA, INDEXES, Entry, LocalStore, birth_time
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.protobuf import fields, repeated
from engine.lancelib.references import MANIFEST
from engine.lancelib.table import Table
from engine.lancelib.transactions import Operation
from engine.safety import compatibility

LOOK_BACK = 512  # transactions
LARGEST = 64 << 20  # bytes of one that is read
DELETIONS = "_deletions/*"
LISTED = (DATA, INDEXES, DELETIONS, "_transactions/*", "_versions/*", "_lancemaster/*", "_lancemaster/holds/*")
DATA_NAME = re.compile(rb"[0-9a-f-]{26}\.lance")  # the random end, in each naming scheme
DELETION_NAME = re.compile(r"_deletions/(?P<fragment>\d+)-(?P<read>\d+)-\d+\.")
# Fields of Update, and of Delete.
REMOVED_FRAGMENTS, UPDATED_FRAGMENTS, PRESERVED_FIELDS, UPDATE_MODE = 1, 2, 6, 7
PREDICATE = 3
CHANGED_FRAGMENTS: dict[int, int] = {Operation.UPDATE: UPDATED_FRAGMENTS, Operation.DELETE: 1}
NAMES_PRESERVED_FIELDS = (0, 39)  # the first Lance whose own updates do
SAME_TIME = 5.0  # seconds between a manifest's own time and that of its transaction's file
FIRST_MANIFESTS = 4  # after a transaction's read version, among which its own is looked for


class Kind(Enum):
    APPEND = auto()  # it conflicts with no compaction
    DELETE = auto()  # by Lance itself, which retries
    UPDATE = auto()  # the same; also an upsert
    STATEMENT = auto()  # an engine has put it together from its tasks, and does not retry
    COLUMNS = auto()  # a backfill, or a cast; no client retries those
    REPLACEMENT = auto()  # an overwrite or a restore
    REWRITE = auto()
    OTHER = auto()  # it changes no row, or is a repair of ours


ROW_CHANGES = {Kind.APPEND, Kind.DELETE, Kind.UPDATE, Kind.STATEMENT, Kind.COLUMNS, Kind.REPLACEMENT}
KINDS: dict[int, Kind] = {
    Operation.APPEND: Kind.APPEND,
    Operation.DELETE: Kind.DELETE,
    Operation.UPDATE: Kind.UPDATE,
    Operation.DATA_REPLACEMENT: Kind.STATEMENT,
    Operation.MERGE: Kind.COLUMNS,
    Operation.OVERWRITE: Kind.REPLACEMENT,
    Operation.RESTORE: Kind.REPLACEMENT,
    Operation.REWRITE: Kind.REWRITE,
}


@dataclass
class Write:
    """A transaction, whether it has landed or lost."""

    path: str
    at: float
    kind: Kind = Kind.OTHER
    read: int = 0  # the version on which its work began, or a later one
    new_files: list[str] = field(default_factory=list)  # of an append, an update or a backfill
    is_upsert: bool = False  # of an append
    indexes: bytes = b""  # the operation, if it names index segments


class Activity:
    """The files and the newest transactions of a table. Each transaction is read once."""

    def __init__(self, table: Table) -> None:
        self.table = table
        self.files: dict[str, Entry] = {}
        self.writes: list[Write] = []  # the oldest first
        self.listing_took = 0.0  # seconds
        self.horizon = 0.0  # an older file may belong to a change of rows whose transaction was not read, or is gone
        self._read: dict[str, Write] = {}
        self._offered: set[bytes] = set()  # the files that those name
        self._originals: dict[str, bool] = {}
        self._has_old_writer = False

    @functools.cached_property
    def ds(self) -> LanceDataset:
        return self.table.opened()

    def update(self) -> None:
        ds, began = self.ds, time.monotonic()
        self.files = {file.path: file for file in self.table.files.listing(ds, *LISTED)}
        self.listing_took = time.monotonic() - began
        self.ds = self.table.open()  # after the listing, so that it names each file that was committed by then
        listed = sorted((f for f in self.files.values() if f.path.endswith(".txn")), key=lambda f: -f.modified)
        newest = listed[:LOOK_BACK]
        unread = [file for file in newest if file.path not in self._read]
        for file, content in zip(unread, self.table.files.each(unread, self._content), strict=True):
            with contextlib.suppress(LookupError, TypeError, ValueError):  # it is damaged
                self._read[file.path] = self._parse(file, content)
        self.writes = [self._read[file.path] for file in reversed(newest) if file.path in self._read]
        self.writes.sort(key=lambda write: (write.at, write.read))
        unread_until = listed[LOOK_BACK].modified if len(listed) > LOOK_BACK else 0
        cleaned_until = self._cleaned_until()
        changed = max(self.last(*ROW_CHANGES), self._rows_written()) if cleaned_until else 0
        self.horizon = max(unread_until, min(cleaned_until, changed))

    def of(self, *kinds: Kind) -> list[Write]:
        return [write for write in self.writes if write.kind in kinds]

    def last(self, *kinds: Kind) -> float:
        return max((write.at for write in self.of(*kinds)), default=0)

    def under(self, folder: str) -> Iterator[Entry]:
        return (file for path, file in self.files.items() if path.startswith(f"{folder}/"))

    def is_offered(self, path: str) -> bool:
        """Say whether a transaction names a data or deletion file. Its writer has then come to its commit."""
        name = DATA_NAME.search(path.encode())
        return (name[0] if name else path.encode()) in self._offered

    def committed(self, version: int) -> float:
        """Return when a version was committed, or 0 if it is gone."""
        paths = filter(MANIFEST.fullmatch, manifest.paths_for(version))
        return next((self.files[path].modified for path in paths if path in self.files), 0)

    def is_original(self, write: Write) -> bool:
        """Say whether the files of a write have the times at which they were written, and not those of a copy."""
        if write.path not in self._originals:
            stored = self._manifest_of(write)
            self._originals[write.path] = stored is not None and abs(stored.committed - write.at) <= SAME_TIME
        return self._originals[write.path]

    @functools.cached_property
    def is_copy(self) -> bool:
        """Say whether the file of the oldest version is younger than the commit of the next one."""
        with contextlib.suppress(FileNotFoundError, LookupError, TypeError, ValueError):  # it is gone, or damaged
            oldest, following = sorted(self._versions())[:2]
            return self.committed(oldest) > manifest.stored(self.table, following)[1].committed
        return False

    def begun(self, file: Entry) -> float:
        """Return when a file was created. Only a disk tells that apart from its last change."""
        store = self.table.files
        born = birth_time(store.folder / file.path) if isinstance(store, LocalStore) else 0
        return min(born or file.modified, file.modified)

    def new_files(self, write: Write) -> list[Entry]:
        """Return those that are still there. A backfill also names the table's older files."""
        since = 0.0
        if write.kind == Kind.COLUMNS:
            since = max((w.at for w in self.of(*ROW_CHANGES, Kind.REWRITE) if w.at < write.at), default=write.at)
        files = [self.files[path] for path in write.new_files if path in self.files]
        return [file for file in files if since < file.modified <= write.at]

    def took(self, write: Write) -> float:
        """Return how long a write has provably taken: since its first file."""
        seconds = write.at - min(map(self.begun, self.new_files(write)), default=write.at)
        return seconds if seconds < 1 or self.is_original(write) else 0

    def replaced_by(self, rewrite: Write) -> set[int]:
        return conflicts.rewritten_by(rewrite.indexes)

    def _versions(self) -> set[int]:
        return {manifest.version_of(file.path) for file in self.under("_versions") if MANIFEST.fullmatch(file.path)}

    def _cleaned_until(self) -> float:
        """Return the time of the first version after the last removed one, or 0."""
        versions = self._versions()
        first = max((version for version in versions if version - 1 not in versions), default=1)
        return self.committed(first) if first > 1 else 0

    def _rows_written(self) -> float:
        """Return the time of the newest file that has rows of the table, or deletes some. No cleanup removes that."""
        paths = (path for fragment in sources.fragments_of(self.ds).values() for path in manifest.paths_of(fragment))
        return max((self.files[path].modified for path in paths if path in self.files), default=0)

    def _content(self, file: Entry) -> bytes:
        try:
            return self.table.files.read(file.path, 0, file.size) if file.size <= LARGEST else b""
        except OSError:
            if self.table.files.contains(file.path):
                raise
        return b""

    def _parse(self, file: Entry, content: bytes) -> Write:
        self._offered.update(DATA_NAME.findall(content))
        number, operation = transactions.effect_of(content)
        read, _ = transactions.parse_name(file.path) or (0, "")
        write = Write(file.path, file.modified, KINDS.get(number, Kind.OTHER), read)
        if number in CHANGED_FRAGMENTS:
            changed = repeated(operation, CHANGED_FRAGMENTS[number])
            self._offered.update(path.encode() for fragment in changed for path in manifest.paths_of(fragment)[-1:])
        if number in (Operation.CREATE_INDEX, Operation.REWRITE):
            write.indexes = operation
        elif transactions.is_ours(file.path) and write.kind != Kind.REPLACEMENT:
            write.kind = Kind.OTHER
        elif number == Operation.UPDATE:
            self._parse_update(write, operation)
        elif number == Operation.DELETE and PREDICATE not in dict(fields(operation)):
            write.kind = Kind.STATEMENT
        elif number in (Operation.APPEND, Operation.MERGE):
            write.new_files = [path for fragment in repeated(operation, 1) for path in data_files(fragment)[-1:]]
        return write

    def _parse_update(self, write: Write, operation: bytes) -> None:
        present = dict(fields(operation))
        write.new_files = [path for fragment in repeated(operation, NEW_FRAGMENTS) for path in data_files(fragment)]
        if present.keys().isdisjoint((REMOVED_FRAGMENTS, UPDATED_FRAGMENTS)):
            write.kind = Kind.APPEND
            write.is_upsert = True
        elif present.keys().isdisjoint((FIELDS_MODIFIED, PRESERVED_FIELDS, UPDATE_MODE)) and self._is_by_engine(write):
            write.kind = Kind.STATEMENT
        elif UPDATE_MODE not in present:  # a rebase renumbers the transaction, but not its deletion files
            paths = (
                path for fragment in repeated(operation, UPDATED_FRAGMENTS) for path in manifest.paths_of(fragment)
            )
            names = filter(None, map(DELETION_NAME.match, paths))
            write.read = min((int(name["read"]) for name in names), default=write.read)

    def _is_by_engine(self, write: Write) -> bool:
        """Tell Spark's updates from those of an old Lance, which name no fields either. The newest are asked first."""
        stored = None if self._has_old_writer else self._manifest_of(write)
        if stored and compatibility.version(stored.writer or "0.0") < NAMES_PRESERVED_FIELDS:
            self._has_old_writer = True
        return stored is not None and not self._has_old_writer

    def _manifest_of(self, write: Write) -> ManifestFile | None:
        read, _ = transactions.parse_name(write.path) or (0, "")
        for version in range(read + 1, read + 1 + FIRST_MANIFESTS):
            with contextlib.suppress(FileNotFoundError):
                _, stored = manifest.stored(self.table, version)
                if write.path.endswith(f"/{stored.transaction_file}"):
                    return stored
        return None


def data_files(fragment: bytes) -> list[str]:
    return [path for path in manifest.paths_of(fragment) if path.startswith("data/")]
