"""The worker's side of `lancemaster hold`: hold files in the table, which internal/lance/holdfile writes for a holder.

Each side writes its own file first, and then lists the other's. So either the commit sees the hold, or the holder sees
the commit and waits for its end. A file's age is measured against one that was just written, by the store's clock.
"""

from __future__ import annotations

import contextlib
import json
import math
import time
import uuid
from collections.abc import Mapping

from engine.lancelib import disk, durability, errors
from engine.lancelib.files import Entry, LocalStore
from engine.lancelib.table import Table
from engine.lancelib.watchers import Watcher
from engine.outcome import Failure
from engine.safety import owner

FOLDER = durability.TRANSIENT
LAST = "_lancemaster/last-hold.json"  # written when a hold ends
TERM, RENEWAL = 30.0, 5.0  # seconds
LONG_DEAD = 3600
LONGEST_NAME = 200


def holder(table: Table, files: Mapping[str, Entry], now: float) -> str:
    """Return who holds the table, or nothing."""
    for path, file in files.items():
        if path.startswith(f"{FOLDER}/") and path.endswith(".hold") and now - file.modified < TERM:
            name = "".join(filter(str.isprintable, str(stored(table, path).get("holder", ""))))
            return name[:LONGEST_NAME] or "a job"
    return ""


def any_file(table: Table) -> bool:
    """Say with one short listing whether there may be a hold."""
    return any(path.endswith(".hold") for path in table.files.under(FOLDER))


def listed(table: Table) -> dict[str, Entry]:
    """Return the files of holds and commit locks with their times.

    In an object store, only a table that opens tells those. No job can be at work on one that does not, so there the
    files are removed, and those that come back are alive.
    """
    store = table.files
    if isinstance(store, LocalStore):
        return {path: Entry(path, 0, store.modified(path), 0) for path in store.under(FOLDER)}
    try:
        return {file.path: file for file in store.listing(table.open(), f"{FOLDER}/*")}
    except (OSError, ValueError) as error:
        if not errors.says(error, errors.SIGNS):
            raise
        if any_file(table):
            store.remove_all([path for path in store.under(FOLDER) if path.endswith(".hold")])
            time.sleep(TERM / 2)
        return {path: Entry(path, 0, math.inf, 0) for path in store.under(FOLDER) if path.endswith(".hold")}


def last(table: Table, files: Mapping[str, Entry]) -> tuple[float, float]:
    """Return when the last hold began and ended, or zeros."""
    held = stored(table, LAST).get("held_ms") if LAST in files else None
    return (files[LAST].modified - held / 1000, files[LAST].modified) if isinstance(held, int) else (0, 0)


def stored(table: Table, path: str) -> Mapping[str, object]:
    with contextlib.suppress(OSError, ValueError):  # it is being replaced, or damaged
        content = json.loads(table.files.content(path) or b"")
        if isinstance(content, dict):
            return content
    return {}


class CommitLock:
    """Tells holders that a commit is under way."""

    def __init__(self, table: Table) -> None:
        self._table = table
        self._path = f"{FOLDER}/{uuid.uuid4().hex}.commit"
        self._renewed = 0.0  # by this machine's clock, before the file was written
        self._renewing: Watcher | None = None
        self._lapsed = False

    def stands(self) -> bool:
        """Say whether the file has been fresh ever since `take`, so that no hold can have been granted."""
        return self._renewing is not None and not self._lapsed and time.time() - self._renewed < TERM / 2

    def take(self) -> None:
        if self.stands():
            return
        self.release()
        self._write()
        self._lapsed = False
        self._renewing = Watcher(self._renew, RENEWAL)

    def skew(self, files: Mapping[str, Entry]) -> float:
        """Return by how much the store's clock is ahead, from a listing. Its times may be cut to whole seconds."""
        ahead = files[self._path].modified - self._renewed if self._path in files else 0
        return 0 if -RENEWAL - 1 < ahead < 1 else ahead

    def sweep(self, files: Mapping[str, Entry]) -> None:
        """Delete the files of those who died long ago, if a listing shows the store's time."""
        if own := files.get(self._path):
            others = [file for path, file in files.items() if path.startswith(f"{FOLDER}/")]
            with contextlib.suppress(OSError, RuntimeError, ValueError):
                for file in others:
                    if file.modified < own.modified - LONG_DEAD:
                        self._table.files.remove(file.path)

    def release(self, *, in_doubt: bool = False) -> None:
        """The file of a commit that may still land is left to expire."""
        if not self._renewing:
            return
        self._renewing.stop(TERM)
        self._renewing = None
        if not in_doubt:
            with contextlib.suppress(OSError, RuntimeError, ValueError):  # it expires
                self._table.files.remove(self._path, synced=False)

    def _renew(self) -> float:
        with contextlib.suppress(OSError, RuntimeError, ValueError, Failure):
            before = self._renewed
            self._write()
            self._lapsed |= time.time() - before >= TERM
        return RENEWAL

    def _write(self) -> None:
        """A cleanup goes on without the file where it cannot create any, as on a full disk."""
        began = time.time()
        try:
            if root := disk.local(self._table.uri):
                if not (root / FOLDER).is_dir():
                    owner.check_creates(self._table.uri)
                    (root / FOLDER).parent.mkdir(exist_ok=True)  # but not the folder of a table that was dropped
                    (root / FOLDER).mkdir(exist_ok=True)
                (root / self._path).touch()
            else:
                self._table.files.write(self._path, b"{}")
        except (OSError, RuntimeError, Failure) as error:
            if not isinstance(error, Failure | FileNotFoundError) and not errors.says(
                error, errors.DENIED, errors.FULL
            ):
                raise
        self._renewed = began
