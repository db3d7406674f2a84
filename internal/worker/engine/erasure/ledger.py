"""Keeps in the table what its history has shown of removed values, since a cleanup deletes that history.

The files of most index types do not tell whether they have values of rows that are gone. Only the history proves that
they have none: the index was built from live rows, and no commit has removed a value of its column since.

Each saved ledger is true by itself, so two jobs may overwrite each other's. Where it is missing or damaged, or the
history after it has a gap, all is in doubt. That costs a rebuild, and never leaves a value behind.
"""

from __future__ import annotations

import json
from collections import defaultdict
from dataclasses import asdict, dataclass, field

from engine.erasure.commits import Commit, maybe_overwritten
from engine.lancelib import manifest
from engine.lancelib.manifest import ManifestFile, StoredSegment
from engine.lancelib.table import Table
from engine.lancelib.transactions import Operation

PATH = "_lancemaster/erasure.json"
BATCH = 64  # manifests that are held at once
MOST = 32  # removals that wait for old files to go; beyond that, the oldest are joined
SYSTEM = "__lance"  # begins the names of Lance's own indexes, which have no values


@dataclass
class Removal:
    """The commits that have removed values between two erasing compactions."""

    at: float  # when the first was made
    until: int = 0  # the version at which the compaction began; 0 before that
    free_from: int = 0  # the first version without these values; 0 while the newest one has them
    released_at: float = 0  # when the last version with these values was gone
    leftovers: list[str] = field(default_factory=list)  # the files that no version named then

    def may_be_in(self, path: str) -> bool:
        """While an old version can be read, a stale handle may copy its values into any new file."""
        return not self.released_at or path in self.leftovers


@dataclass
class Ledger:
    version: int = 0  # up to which the history is taken in
    transaction: str = ""  # of that version; another table in the same place has another
    committed: float = 0  # when that version was
    floor: int = 0  # an index that has read an earlier version may have removed values
    clean: dict[str, int] = field(default_factory=dict)  # indexes that have none, with the version that they have read
    overwritten: list[str] = field(default_factory=list)  # indexes with old values under the ids of live rows
    removals: list[Removal] = field(default_factory=list)  # whose values may be in a file, the oldest first

    @classmethod
    def of(cls, table: Table, version: int) -> Ledger:
        """Return the ledger of a table, up to a version at least."""
        try:
            stored = json.loads(table.files.content(PATH) or b"")
            ledger = cls(**stored | {"removals": [Removal(**one) for one in stored["removals"]]})
        except (KeyError, TypeError, ValueError):
            ledger = cls()
        ledger.advance(table, version)
        return ledger

    def save(self, table: Table) -> None:
        content = json.dumps(asdict(self), indent=2).encode()
        if table.files.content(PATH) != content:
            table.files.write(PATH, content)

    @property
    def unwritten(self) -> Removal | None:
        """Return the oldest removal whose values the newest version may still have."""
        return next((removal for removal in self.removals if not removal.free_from), None)

    @property
    def rewritten(self) -> list[Removal]:
        """Return the removals that only wait for old files to go."""
        return [removal for removal in self.removals if removal.free_from]

    def advance(self, table: Table, version: int) -> None:
        """Take in the commits up to a version."""
        previous = read(table, self.version or 1)
        if not self.version and previous and previous.operation == Operation.OVERWRITE:
            self._reach(previous.stored)  # the table's creation
        if not previous or (previous.stored.version, previous.stored.transaction_file) != self._position():
            self._doubt(table, version)
            return
        for first in range(self.version + 1, version + 1, BATCH):
            batch = list(range(first, min(first + BATCH, version + 1)))
            for commit in table.files.each(batch, lambda number: read(table, number)):
                if not commit:
                    self._doubt(table, version)
                    return
                self._take(previous.stored, commit)
                previous = commit

    def _position(self) -> tuple[int, str]:
        return self.version, self.transaction

    def _reach(self, stored: ManifestFile) -> None:
        self.version = stored.version
        self.transaction = stored.transaction_file
        self.committed = stored.committed

    def _doubt(self, table: Table, version: int) -> None:
        """Go on from a version whose past is not known. Any commit after the last known one may have removed values."""
        _, stored = manifest.stored(table, version)
        erased = [removal for removal in self.rewritten if removal.free_from <= version]
        self._start_over(self.committed or stored.committed, version, erased)
        self._note_overwritten(stored, maybe_overwritten(stored))
        self._reach(stored)

    def _start_over(self, at: float, version: int, staying: list[Removal]) -> None:
        """Join the other removals with a new one, of which nothing is proven."""
        first = min([at, *(removal.at for removal in self.removals if removal not in staying)])
        self.removals = [*staying, Removal(first)]
        self.clean = {}
        self.floor = version

    def _take(self, before: ManifestFile, commit: Commit) -> None:
        stored = commit.stored
        if commit.operation == Operation.RESTORE:
            self._start_over(stored.committed, stored.version, [])
            self._note_overwritten(stored, maybe_overwritten(stored))
        elif commit.operation != Operation.APPEND:
            removed = commit.removed_fields(before)
            if removed or commit.operation == Operation.DELETE:
                self.note(stored.committed)
            if removed:
                self.floor = stored.version
                self._note_overwritten(stored, commit.overwritten(before))
            self._take_indexes(indexes_of(before), stored, removed)
        self._reach(stored)

    def _note_overwritten(self, stored: ManifestFile, fields: dict[int, set[int]]) -> None:
        """A careful writer takes a fragment out of the indexes of the fields that it overwrites."""
        for name, segments in indexes_of(stored).items() if fields else ():
            stale = any(fields[n].intersection(s.fields) for s in segments for n in s.fragments & fields.keys())
            if stale and name not in self.overwritten:
                self.overwritten.append(name)

    def _take_indexes(self, before: dict[str, list[StoredSegment]], stored: ManifestFile, removed: set[int]) -> None:
        """A new segment is made of live rows, and of the old segments of its index."""
        now = indexes_of(stored)
        if before.keys() - now.keys():  # an undo could bring that index back, as if it were new
            self.floor = stored.version
        clean = {}
        for name, segments in now.items():
            since = self.clean.get(name) if name in before else self.floor
            if since is None or any(removed.intersection(segment.fields) for segment in segments):
                continue
            known = {segment.id for segment in before.get(name, [])}
            if all(segment.id in known or segment.read_version >= since for segment in segments):
                clean[name] = since
            else:  # its build began before a removal
                self.note(stored.committed)
        self.clean = clean

    def note(self, at: float) -> None:
        """Note that the newest version has removed values."""
        if not self.removals or self.removals[-1].until:
            self.removals.append(Removal(at))

    def begin(self) -> Removal | None:
        """Return the removal that a compaction is about to erase. Later commits count for the next one."""
        if not self.unwritten:
            return None
        due = Removal(self.unwritten.at, self.version)
        self.removals = [*self.rewritten, due]
        return due

    def prove(self, table: Table, index: str, live_in: int, version: int) -> None:
        """Note that in one version an index has only values that were live in another."""
        self.overwritten = [name for name in self.overwritten if name != index]
        self.advance(table, version)
        if self.version == version and self.floor <= live_in:
            segments = indexes_of(manifest.stored(table, version)[1])[index]
            self.clean[index] = min((segment.read_version for segment in segments), default=version)

    def close(self, due: Removal) -> bool:
        """Note that the ledger's version is free of a removal. Say no if a restore or a gap has come between."""
        if not any(removal is due for removal in self.removals):
            return False
        due.free_from = self.version
        if len(self.rewritten) > MOST:
            self.removals[1].at = self.removals[0].at
            del self.removals[0]
        return True


def read(table: Table, version: int) -> Commit | None:
    """Return None for a version that is gone or damaged."""
    try:
        return Commit.read(table.files, manifest.stored(table, version)[1])
    except (FileNotFoundError, LookupError, TypeError, ValueError):
        return None


def indexes_of(stored: ManifestFile) -> dict[str, list[StoredSegment]]:
    found = defaultdict(list)
    for segment in stored.segments():
        if not segment.name.startswith(SYSTEM):
            found[segment.name].append(segment)
    return found
