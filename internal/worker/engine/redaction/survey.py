"""Works out what has to change: the rows of each version, the data files to copy, and the index segments to replace."""

from __future__ import annotations

import functools
import operator
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from engine.damage.structure import File
from engine.erasure import arrays, hidden
from engine.erasure.ledger import SYSTEM
from engine.lancelib import manifest, private, staging
from engine.lancelib.manifest import StoredSegment
from engine.redaction import blobs, manifests
from engine.redaction.datafiles import DataFile
from engine.redaction.matches import Found, Matches, UnfitError
from engine.redaction.record import State
from engine.redaction.versions import Offsets, Tree, Version, prefix_of


@dataclass(eq=False)
class Change:
    """What becomes of one version."""

    version: Version
    matches: dict[int, Found] = field(default_factory=dict)  # by fragment
    lost: dict[int, Offsets] = field(default_factory=dict)  # the matching rows that it still shows
    copied: set[int] = field(default_factory=set)  # the fragments with files that are replaced
    indexes: list[str] = field(default_factory=list)  # that are replaced
    dropped: dict[str, str] = field(default_factory=dict)  # those of them that cannot be rebuilt, each with the reason
    transaction: bytes = b""  # without its values, if its file or the manifest's copy has some

    @property
    def rows(self) -> int:
        return sum(map(len, self.lost.values()))

    @property
    def fragments(self) -> set[int]:
        return self.copied | self.lost.keys()

    def deleted(self, fragment: int) -> Offsets:
        """Return the rows that are deleted afterwards."""
        deleted = self.version.deleted(fragment)
        return deleted | self.lost[fragment] if fragment in self.lost else deleted

    def is_emptied(self, fragment: int) -> bool:
        rows = self.version.described.fragments[fragment].physical_rows
        return fragment in self.fragments and len(self.deleted(fragment)) == rows

    def is_needed(self) -> bool:
        return bool(self.fragments or self.indexes or self.transaction)


class Survey:
    def __init__(self, tree: Tree, versions: list[Version], matches: Matches, state: State, fresh: set[str]) -> None:
        """`versions` are those that stay. `fresh` are the copies and the segments that this job has made."""
        self.tree = tree
        self.changes = [Change(version) for version in versions]
        self.unfit: dict[Version, str] = {}  # to which the filter does not apply, each with the reason
        self.legacy: list[Version] = []  # that have matching rows in files of the legacy format
        self.blanks: dict[File, Offsets] = {}  # the files that go, with the rows that their copies lack
        self.shown_elsewhere: set[Version] = set()  # that go on showing a stored row which matches in another version
        self.dead: set[Any] = set()  # entries of dictionaries
        self.blobs: blobs.Ranges = defaultdict(set)  # in files that outlive the data file of their rows
        self.segments: set[str] = set()  # that go
        self.open: Callable[[File], DataFile] = functools.lru_cache(8)(lambda f: DataFile(tree.roots[f.root], f))
        self._matches = matches
        self._state = state
        self._fresh = fresh
        self._users: dict[File, list[tuple[Change, int]]] = defaultdict(list)

    def run(self, going: Iterator[Version]) -> None:
        """`going` are the versions that a cleanup is about to remove. Shared files may outlast their rows."""
        self._find_rows()
        erased = {file: self._choose(file) for file in self._users}
        rows_of = [(file, rows) for file, rows in erased.items() if rows and file in self.blanks]
        is_managed = any(c.version.stored.flags.reader & manifest.MANAGED_BLOBS for c in self.changes)
        with_dictionaries = [c for c in self.changes if has_dictionaries(c.version)]
        if is_managed or with_dictionaries:
            rows_of += self._rows_in(going)
        for file, rows in rows_of:
            self.dead |= self.open(file).entries_of(rows) if with_dictionaries else set()
            for name, ranges in self.open(file).blobs_of(rows).items() if is_managed else ():
                self.blobs[name] |= ranges
        self._find_dictionaries(with_dictionaries)
        for file in self.blanks:
            for change, fragment in self._users[file]:
                change.copied.add(fragment)
        self._find_segments()
        self._find_transactions()

    def _find_rows(self) -> None:
        for change in self.changes:
            version = change.version
            try:
                change.matches = self._matches.of(version)
            except UnfitError as error:
                self.unfit[version] = str(error)
            for fragment in version.fragments:
                for file in version.data_files(fragment):
                    self._users[file].append((change, fragment))
        inferred = [(c, self._inferred(c.version)) for c in self.changes if c.version in self.unfit]
        for change, matches in inferred:
            if matches is not None and not change.version.names:
                change.matches = matches
                del self.unfit[change.version]
        for change in self.changes:
            shown = {n: found.rows - change.version.deleted(n) for n, found in change.matches.items() if found.rows}
            change.lost = {fragment: rows for fragment, rows in shown.items() if rows}

    def _inferred(self, version: Version) -> dict[int, Found] | None:
        """A version without a name may predate the filter's column. Another tells its rows, if it has them all."""
        matches = {}
        for fragment in version.fragments:
            deleted = version.deleted(fragment)
            told = (found for file in version.data_files(fragment) for found in self._found_in(file))
            found = next((found for found in told if found.undecided <= deleted), None)
            if not found:
                return None
            matches[fragment] = found
        return matches

    def _found_in(self, file: File) -> list[Found]:
        return [change.matches[fragment] for change, fragment in self._users[file] if fragment in change.matches]

    def _choose(self, file: File) -> Offsets:
        """Return the rows of a file that may be erased ones, and have it copied if they still have values.

        A row stays for as long as one version shows it. Another column may make it match in some only. The copy lacks
        all other rows that no version shows too, since an erased row may be their filler.
        """
        users = self._users[file]
        matching = undecided = private.bitmap_of([])
        for found in self._found_in(file):
            matching = matching | found.rows
            undecided = undecided | found.undecided
        is_doomed = self.tree.is_own(file) and file.path in self._state.doomed
        if not (matching or undecided or is_doomed):
            return matching
        showing = (change.version for change, fragment in users if not matching <= change.deleted(fragment))
        self.shown_elsewhere.update(version for version in showing if version not in self.unfit)
        unseen = functools.reduce(operator.and_, (change.deleted(fragment) for change, fragment in users))
        rows = (matching | undecided) & unseen
        is_own_copy = file.path in self._fresh and not any(fragment in change.lost for change, fragment in users)
        if rows and is_legacy(users[0][0].version, users[0][1]):
            self.legacy += [change.version for change, _ in users]
        elif is_doomed or (rows and not is_own_copy and self.open(file).has_values(rows)):
            self.blanks[file] = unseen
        return rows

    def _rows_in(self, going: Iterator[Version]) -> Iterator[tuple[File, Offsets]]:
        seen = set(self._users)
        for version in going:
            try:
                matches = self._matches.of(version)
            except UnfitError:
                continue
            for fragment, found in matches.items():
                rows = found.rows | found.undecided
                files = set(version.data_files(fragment)) - seen if rows and not is_legacy(version, fragment) else set()
                yield from ((file, rows) for file in files)
                seen |= files

    def _find_dictionaries(self, changes: list[Change]) -> None:
        """A writer puts its whole dictionary into each file, also into those without a row that uses an entry."""
        for change in changes if self.dead else ():
            version = change.version
            others = {number: fragment for number, fragment in version.fragments.items() if number not in change.lost}
            self.dead -= hidden.live_entries(version.open(others))
            for fragment in change.lost:
                rows = version.described.fragments[fragment].physical_rows
                shown = private.bitmap_of(range(rows)) - change.deleted(fragment)
                for file in version.data_files(fragment):
                    self.dead -= self.open(file).entries_of(shown)
            if not self.dead:
                return
        files = {file for change in changes for n in change.version.fragments for file in change.version.data_files(n)}
        for file in files - self.blanks.keys() if self.dead else ():
            if self.open(file).has_entry(self.dead):
                self.blanks[file] = private.bitmap_of([])

    def _find_segments(self) -> None:
        """Only this proves a segment clean: a version still has each fragment that it can have read, with no such row.

        Its files do not tell. Tokens, bounds and centroids outlast the rows from which they came.
        """
        users: dict[str, list[Change]] = defaultdict(list)
        for change in self.changes:
            for stored in segments_of(change.version):
                users[stored.id].append(change)
        doomed = {path.rpartition("/")[2] for path in self._state.doomed}
        for segment, changes in users.items():
            last = min(staging.last_fragment(change.version.stored) for change in changes)
            read = set(self._state.built.get(segment, range(last + 1)))
            is_whole = segment in self._fresh or any(read <= change.version.fragments.keys() for change in changes)
            if segment in doomed or not is_whole or any(read & change.fragments for change in changes):
                self.segments.add(segment)
        for change in self.changes:
            change.indexes = sorted({s.name for s in segments_of(change.version) if s.id in self.segments})

    def _find_transactions(self) -> None:
        files = self.tree.table.files

        def find(change: Change) -> None:
            stored = change.version.stored
            path = transaction_path(change.version)
            for content in (stored.inline_transaction(), path in self.tree.files and files.content(path)):
                if content and (cleared := manifests.without_values(content)) != content:
                    change.transaction = cleared

        list(files.each(self.changes, find))

    def is_used(self, file: File) -> bool:
        return file in self._users

    def doomed(self) -> Iterator[File]:
        """Yield the files and the folders of segments that no version has afterwards."""
        yield from self.blanks
        for change in self.changes:
            yield from (segment.folder for segment in change.version.described.segments if segment.id in self.segments)

    def replaced(self) -> Iterator[File]:
        """Yield what some versions lose although it has no erased value. It goes unless others have it."""
        for change in self.changes:
            version = change.version
            yield from filter(None, map(version.deletion_file, change.lost))
            yield from (segment.folder for segment in version.described.segments if segment.name in change.indexes)
            yield from (file for n in filter(change.is_emptied, change.fragments) for file in version.data_files(n))

    def copies(self) -> Iterator[tuple[File, str]]:
        """Yield each file that needs a copy, with the branch that gets it. A fragment without rows is dropped."""
        for file in self.blanks:
            users = [change.version for change, fragment in self._users[file] if not change.is_emptied(fragment)]
            yield from ((file, prefix) for prefix in sorted({place_of(file, version) for version in users}))


def place_of(file: File, version: Version) -> str:
    """A copy lies beside its original. That of a clone's source lies in the branch that uses it."""
    return prefix_of(file.path) if version.tree.is_own(file) else version.prefix


def segments_of(version: Version) -> list[StoredSegment]:
    return [segment for segment in version.stored.segments() if not segment.name.startswith(SYSTEM)]


def transaction_path(version: Version) -> str:
    return f"{version.prefix}_transactions/{version.stored.transaction_file}"


def has_dictionaries(version: Version) -> bool:
    return any(arrays.has_dictionary(column.type) for column in version.described.ds.schema)


def is_legacy(version: Version, fragment: int) -> bool:
    return any(not file.column_indices for file in version.described.fragments[fragment].files)
