"""Keeps in the table what its history has shown of removed values, since a cleanup deletes that history.

The files of an index do not tell whether they have values of rows that are gone. Only the history proves that they
have none: the index was built from data files without removed values, and no commit has removed a value of its column
since. That its rows were live is not enough, since Lance also builds from the statistics in those files.

A busy table never has a version without removed values. So the ledger lists removals, each with the first version that
is free of it, and strikes a removal once nothing older is left. It also notes the files that were spared for tags,
branches and clones. A cleanup reopens their removal once they are released, so the master needs no state for that.

Each saved ledger is true by itself, so a job that overwrites another's loses only work. Where it is missing or damaged,
or the history after it has a gap, all is in doubt. That costs a rebuild, and never leaves a value behind.
"""

from __future__ import annotations

import copy
import json
import time
from collections import defaultdict
from dataclasses import asdict, dataclass, field, replace

from engine.erasure.commits import Commit, has_dead_values
from engine.indexes import shelf
from engine.lancelib import manifest
from engine.lancelib.manifest import ManifestFile, StoredSegment
from engine.lancelib.table import Table
from engine.lancelib.transactions import Operation

PATH = "_lancemaster/erasure.json"
FORMAT = 2  # release 0.6.0 notes none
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
    leftovers: list[str] = field(default_factory=list)  # the files that had no reason to be clean then
    checkpoints: list[str] = field(default_factory=list)  # of the builds that were unfinished at free_from

    def may_be_in(self, path: str) -> bool:
        """While an old version can be read, a stale handle may copy its values into any new file."""
        return not self.released_at or path in self.leftovers


@dataclass(frozen=True)
class Spared:
    """What an erasure has left in the newest version, since tags, branches or clones keep it anyway."""

    at: float  # of the oldest removal that it was for
    units: list[str]


@dataclass(frozen=True)
class Roots:
    """What the last cleanup of a rule has heard from the master, for the compaction that follows."""

    deadline: float  # of the oldest removal
    lent: list[int]  # the versions that clones need


@dataclass(frozen=True)
class Original:
    """The committed data file of which an uncommitted one is a copy; see retries.py."""

    path: str
    version: int  # that has added it


@dataclass
class Ledger:
    format: int = FORMAT
    version: int = 0  # up to which the history is taken in
    transaction: str = ""  # of that version; another table in the same place has another
    committed: float = 0  # when that version was
    floor: int = 0  # an index that has read an earlier version may have removed values; it may be the next one
    clean: dict[str, int] = field(default_factory=dict)  # indexes that have none, with the version that they have read
    removals: list[Removal] = field(default_factory=list)  # whose values may be in a file, the oldest first
    copies: dict[str, Original] = field(default_factory=dict)  # by the path of the uncommitted file
    spared: Spared | None = None
    roots: Roots | None = None  # only while some version stays beyond the deadline of a removal

    def __post_init__(self) -> None:
        self._seen: Ledger | None = None  # what the table had when this one was read or saved
        self._began = 0  # the last version that was free of a removal when this job began its own

    @classmethod
    def saved(cls, table: Table) -> Ledger:
        try:
            stored = json.loads(table.files.content(PATH) or b"")
            removals = [Removal(**one) for one in stored["removals"]]
            copies = {path: Original(**one) for path, one in dict(stored.get("copies", {})).items()}
            stored.pop("overwritten", None)  # of release 0.6.0
            stored |= {
                key: kind(**stored[key]) for key, kind in (("spared", Spared), ("roots", Roots)) if key in stored
            }
            return cls(**{"format": 1} | stored | {"removals": removals, "copies": copies})
        except (KeyError, TypeError, ValueError):
            return cls()

    @classmethod
    def of(cls, table: Table, version: int) -> Ledger:
        """Return the ledger of a table, up to a version at least."""
        ledger = cls.saved(table)
        ledger._seen = copy.deepcopy(ledger)
        # Release 0.6.0 took too much for clean. Its erasures are repeated, with a deadline that counts from now.
        outdated = ledger.format != FORMAT and ledger.floor > 0
        ledger.format = FORMAT
        ledger.advance(table, version)
        if outdated:
            ledger._start_over(time.time(), manifest.stored(table, ledger.version)[1], ledger.rewritten)
        return ledger

    def save(self, table: Table) -> None:
        stored = {key: value for key, value in asdict(self).items() if value is not None}  # for earlier releases
        content = json.dumps(stored, indent=2).encode()
        if table.files.content(PATH) != content:
            table.files.write(PATH, content)
        self._seen = copy.deepcopy(replace(self))

    def is_overtaken(self, table: Table) -> bool:
        """Say whether another job has saved its ledger since this one was read."""
        return self.saved(table) != self._seen

    def save_beside_cleanups(self, table: Table) -> None:
        """Save the work of an erasure, and do not bring back the removals that were struck while it ran."""
        if self.is_overtaken(table):
            self.adopt(self.saved(table), self._began)
        self.save(table)

    def adopt(self, cleanups: Ledger, version: int) -> None:
        """Take over what a cleanup beside an erasure knows of the removals that were rewritten by a version."""
        earlier = self.rewritten_by(version)
        self.removals = cleanups.rewritten_by(version) + [one for one in self.removals if one not in earlier]
        self.copies = cleanups.copies

    def rewritten_by(self, version: int) -> list[Removal]:
        return [removal for removal in self.rewritten if removal.free_from <= version]

    @property
    def last_free(self) -> int:
        return max((removal.free_from for removal in self.removals), default=0)

    @property
    def times(self) -> list[float]:
        """Return those of the removals whose values may be in a file."""
        return [removal.at for removal in self.removals] + ([self.spared.at] if self.spared else [])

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
        erased = self.rewritten_by(version)
        self._start_over(self.committed or stored.committed, stored, erased)
        self._reach(stored)

    def _start_over(self, at: float, stored: ManifestFile, staying: list[Removal]) -> None:
        """Join the other removals with a new one, of which nothing is proven."""
        self.reopen()
        first = min([at, *(removal.at for removal in self.removals if removal not in staying)])
        self.removals = [*staying, Removal(first)]
        self.clean = {}
        self._raise_floor(stored)

    def _raise_floor(self, stored: ManifestFile) -> None:
        self.floor = stored.version + 1 if has_dead_values(stored) else stored.version

    def _take(self, before: ManifestFile, commit: Commit) -> None:
        stored = commit.stored
        had_dead_values = self.floor > before.version
        if commit.operation == Operation.RESTORE:
            self._start_over(stored.committed, stored, [])
        elif commit.operation != Operation.APPEND:
            if rows_of := commit.rows_of(before):
                self._take_carried(stored, rows_of)
            removed = commit.removed_fields(before)
            if removed or commit.operation == Operation.DELETE:
                self.note(stored.committed)
            if removed or had_dead_values:
                self._raise_floor(stored)
            self._take_indexes(indexes_of(before), stored, removed)
        elif had_dead_values:
            self.floor = stored.version + 1
        self._reach(stored)

    def _take_carried(self, stored: ManifestFile, rows_of: int) -> None:
        """A compaction has written rows that were deleted after a version. That voids the erasures begun since."""
        if any(removal.until > rows_of for removal in self.removals):
            self._start_over(stored.committed, stored, [one for one in self.rewritten if one.until <= rows_of])
        else:
            self.note(stored.committed)
            self._raise_floor(stored)

    def _take_indexes(self, before: dict[str, list[StoredSegment]], stored: ManifestFile, removed: set[int]) -> None:
        """A new segment is made of the data files that it has read, and of the old segments of its index."""
        now = indexes_of(stored)
        if before.keys() - now.keys():  # an undo could bring that index back, as if it were new
            self.floor = max(self.floor, stored.version)
        clean = {}
        for name, segments in now.items():
            since = self.clean.get(name) if name in before else self.floor
            if since is None or any(removed.intersection(segment.fields) for segment in segments):
                continue
            known = {segment.id for segment in before.get(name, [])}
            stale = any(segment.id not in known and segment.read_version < since for segment in segments)
            if stale or (not known and is_trained(segments) and self._may_have_old_models(name)):
                self.note(stored.committed)
            else:
                clean[name] = since
        self.clean = clean

    def _may_have_old_models(self, index: str) -> bool:
        """A build can be given centroids or resume with them, and no manifest says when those were trained."""
        is_pending = bool(self.unwritten or self.spared)
        return is_pending or any(shelf.folder_of(index) in removal.checkpoints for removal in self.removals)

    def note(self, at: float) -> None:
        """Note that the newest version has removed values."""
        if not self.removals or self.removals[-1].until:
            self.removals.append(Removal(at))

    def reopen(self) -> None:
        """Have the next compaction answer for what an earlier one has spared, with the time of that removal."""
        if self.spared and self.unwritten:
            self.unwritten.at = min(self.unwritten.at, self.spared.at)
        elif self.spared:
            self.removals.append(Removal(self.spared.at))
        self.spared = None

    def begin(self) -> Removal | None:
        """Return the removal that a compaction is about to erase. Later commits count for the next one."""
        self.reopen()
        if not self.unwritten:
            return None
        self._began = self.last_free
        due = Removal(self.unwritten.at, self.version)
        self.removals = [*self.rewritten, due]
        return due

    def prove(self, table: Table, index: str, built_from: int, version: int) -> None:
        """Note that in a version an index is new, and has read no version before `built_from`."""
        self.advance(table, version)
        if self.version == version and self.floor <= built_from:
            segments = indexes_of(manifest.stored(table, version)[1])[index]
            self.clean[index] = min((segment.read_version for segment in segments), default=version)

    def has(self, due: Removal) -> bool:
        """Say no if a restore, a gap or an older compaction has voided the work on a removal."""
        return any(removal is due for removal in self.removals)

    def close(self, due: Removal, spared: set[str]) -> bool:
        """Note that the ledger's version is free of a removal, but for some units. Say no if that work is void."""
        if not self.has(due):
            return False
        self.spared = Spared(due.at, sorted(spared)) if spared else None
        due.free_from = self.version
        if len(self.rewritten) > MOST:
            self.removals[1].at = min(self.removals[0].at, self.removals[1].at)
            del self.removals[0]
        return True


def read(table: Table, version: int) -> Commit | None:
    """Return None for a version that is gone or damaged."""
    try:
        return Commit.read(table.files, manifest.stored(table, version)[1])
    except (FileNotFoundError, LookupError, TypeError, ValueError):
        return None


def is_trained(segments: list[StoredSegment]) -> bool:
    """Say whether an index may be one of vectors. A centroid, a codeword or a bound can be the value of one row."""
    return any(not segment.type_url or segment.type_url.endswith("VectorIndexDetails") for segment in segments)


def indexes_of(stored: ManifestFile) -> dict[str, list[StoredSegment]]:
    found = defaultdict(list)
    for segment in stored.segments():
        if not segment.name.startswith(SYSTEM):
            found[segment.name].append(segment)
    return found
