"""Finds the transaction files of damaged manifests. A commit that failed has left one too, and must not be applied."""

from __future__ import annotations

import math
import time
from collections.abc import Collection
from dataclasses import dataclass

from engine.damage.structure import File, inspect
from engine.damage.versions import History
from engine.lancelib import staging, transactions
from engine.lancelib.files import DATA, LocalStore

SLACK = 1  # seconds; object stores round their times
COPIED = 10  # seconds after its commit, from which on a manifest was written by a copy
COMMITTING = 0.1  # seconds in which files of the next write can have the same time as a manifest


@dataclass(frozen=True)
class Orphan:
    """A transaction file that no whole manifest names."""

    file: File
    read_version: int
    id: str
    modified: float
    content: bytes  # empty if it is damaged

    @property
    def name(self) -> str:
        return self.file.path.rpartition("/")[2]


class Orphans:
    """The transactions that can have made consecutive versions. The taken files are known to belong to others."""

    def __init__(self, history: History, numbers: list[int], taken: Collection[str]) -> None:
        self._history = history
        self._numbers = numbers
        self._taken = taken
        self._whole = history.last_stored()
        self.left = self._list()  # the oldest first
        self._named = b"".join(orphan.content for orphan in self.left)  # has the names of their data files

    def _list(self) -> list[Orphan]:
        history, store = self._history, self._history.roots.own
        base = next(history.before(self._numbers[0]), None)
        times = self._times("_transactions/*", "_versions/*")
        began = min(base.manifest.committed, times.get(history.manifests[base.number].path, math.inf)) if base else 0
        used = {staged.manifest.transaction_file for staged in history.staged.values()}
        found = []
        for path in store.under(f"{history.prefix}_transactions"):
            name = transactions.parse_name(path)
            if not name or path in self._taken or path.rpartition("/")[2] in used:
                continue
            read, uid = name
            if read > self._numbers[-1] or uid in (staging.placeholder_id(read + 1), staging.gap_id(read + 1)):
                continue
            modified = times.get(path, time.time())
            if base and read < base.number and modified < began - SLACK:
                continue  # even a writer with a stale handle writes its transaction after the commit before it
            file = File(store.uri, path, "transaction")
            content = None if inspect(store, file) else store.content(path)
            orphan = Orphan(file, read, uid, modified, content or b"")
            if precedes(orphan, self._numbers[-1]):
                found.append(orphan)
        return sorted(found, key=lambda orphan: (orphan.modified, orphan.read_version))

    def _times(self, *patterns: str) -> dict[str, float]:
        history = self._history
        listed = history.table.files.listing(self._whole.ds, *patterns) if self._whole else []
        return {history.prefix + entry.path: entry.modified for entry in listed}

    def discard(self, name: str) -> None:
        self.left = [orphan for orphan in self.left if orphan.name != name]

    def maker(self, number: int, remains: bytes) -> Orphan | None:
        """Find the transaction of a version, given what is left of its manifest."""
        possible = [orphan for orphan in self.left if precedes(orphan, number)]
        for orphan in possible:
            if orphan.id.encode() in remains:
                return orphan
        if not possible or transactions.has_id(remains):  # of another transaction
            return None
        one_each = len(self.left) == self._numbers[-1] - number + 1
        if len(possible) > 1 and not (one_each and possible[0].modified < possible[1].modified):
            return None
        return None if self._is_overtaken(possible[0], number) else possible[0]

    def _is_overtaken(self, orphan: Orphan, number: int) -> bool:
        """Say whether a write without a transaction file came between a transaction and the manifest, and made that."""
        history, whole, store = self._history, self._whole, self._history.roots.own
        if not whole or number < whole.number:
            return False
        path = history.manifests[number].path
        times = self._times(DATA, "_versions/*")
        if times.get(history.manifests[whole.number].path, 0) > whole.manifest.committed + COPIED:
            return False  # the times are those of a copy, and tell nothing
        committed = times.get(path, 0)
        if isinstance(store, LocalStore):
            committed = min(committed, store.created(path))
        between = [file for file, modified in times.items() if orphan.modified + COMMITTING < modified <= committed]
        unknown = [file.rpartition("/")[2] for file in between if file.endswith(".lance") and file not in self._taken]
        return any(name.encode() not in self._named for name in unknown)


def precedes(orphan: Orphan, number: int) -> bool:
    """Say whether a transaction can have made a version. A fork begins with the number that it has read."""
    return orphan.read_version < number or (orphan.read_version == number and transactions.is_clone(orphan.content))
