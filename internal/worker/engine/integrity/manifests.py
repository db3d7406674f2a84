"""Makes a new manifest for each damaged one: from a backup, from its transaction, or else as a placeholder.

No version number is freed. A handle may still hold it, and would commit over the rows of whoever took it next.
"""

from __future__ import annotations

import contextlib
import itertools
import math
import time
from collections.abc import Collection
from dataclasses import dataclass

from engine.damage.structure import CorruptError, Damage, File, decoding, inspect
from engine.damage.versions import History, Version
from engine.integrity.backups import OBJECT_VERSIONS, Backups
from engine.job import Job
from engine.lancelib import manifest, protobuf, staging, transactions
from engine.lancelib.files import DATA, LocalStore
from engine.lancelib.history import LOOK_BACK, OURS
from engine.lancelib.manifest import ManifestFile
from engine.outcome import Failure, Outcome
from engine.safety import flags

UNDONE = b"lancemaster has undone the repair that made this version\n"  # in place of its manifest
SLACK = 1  # seconds; object stores round their times
COPIED = 10  # seconds after its commit, from which on a manifest was written by a copy
COMMITTING = 0.1  # seconds in which files of the next write can have the same time as a manifest


@dataclass(frozen=True)
class Rewritten:
    manifest: ManifestFile
    origin: str = ""
    doubt: str = ""  # why a person has to confirm it
    transaction: bytes = b""  # of a placeholder, which repeats the version before it


@dataclass(frozen=True)
class Orphan:
    """A transaction file that no whole manifest names."""

    file: File
    read_version: int
    id: str
    modified: float
    content: bytes  # empty if it is damaged


class Manifests:
    """The new manifests of one branch. Until they are written, they stand in for the damaged ones in its history."""

    def __init__(self, job: Job, history: History, damages: dict[File, Damage], backups: Backups) -> None:
        self.job = job
        self.history = history
        self.damages = damages
        self.backups = backups
        self.store = history.roots.own
        self.rewritten: dict[int, Rewritten] = {}
        self.lost: list[int] = []  # versions whose commits are given up
        self.orphans: list[Orphan] = []  # that are not committed again
        self.last_whole = max(history.whole, default=0)
        self._taken: Collection[str] = ()
        self._named = b""  # the transactions of the damaged versions at hand, which name their data files

    def plan(self, taken: Collection[str]) -> None:
        """Plan from the oldest on. The taken files are those of whole versions, or were given up before."""
        self._taken = taken
        damaged = sorted(self.history.manifests.keys() - set(self.history.whole))
        for _, run in itertools.groupby(enumerate(damaged), lambda pair: pair[1] - pair[0]):
            numbers = [number for _, number in run]
            orphans = self._orphans(numbers)
            self._named = b"".join(orphan.content for orphan in orphans)
            exact = True
            for number in numbers:
                exact = self._rewrite(number, orphans, numbers[-1] - number + 1, exact)
            self.orphans += orphans

    def _orphans(self, numbers: list[int]) -> list[Orphan]:
        """List the transactions that can have made consecutive versions, the oldest first."""
        history = self.history
        base = next(history.before(numbers[0]), None)
        whole = history.at(self.last_whole)
        listed = history.table.files.listing(whole.ds, "_transactions/*", "_versions/*") if whole else []
        times = {history.prefix + entry.path: entry.modified for entry in listed}
        began = min(base.manifest.committed, times.get(history.manifests[base.number].path, math.inf)) if base else 0
        used = {new.manifest.transaction_file for new in self.rewritten.values()}
        found = []
        for path in self.store.under(f"{history.prefix}_transactions"):
            name = transactions.parse_name(path)
            if not name or path in self._taken or path.rpartition("/")[2] in used:
                continue
            read, uid = name
            if read >= numbers[-1] or uid == staging.placeholder_id(read + 1):
                continue
            modified = times.get(path, time.time())
            if base and read < base.number and modified < began - SLACK:
                continue  # even a writer with a stale handle writes its transaction after the commit before it
            file = File(self.store.uri, path, "transaction")
            content = None if inspect(self.store, file) else self.store.content(path)
            found.append(Orphan(file, read, uid, modified, content or b""))
        return sorted(found, key=lambda orphan: (orphan.modified, orphan.read_version))

    def _rewrite(self, number: int, orphans: list[Orphan], left: int, exact: bool) -> bool:
        """Make one manifest, and say whether it is exact: as it was, with all commits before it."""
        previous = next(self.history.before(number), None)
        remains = self.store.content(self.history.manifests[number].path)
        if remains != UNDONE:
            if backup := self._from_backup(number, previous):
                orphans[:] = [orphan for orphan in orphans if orphan.id not in backup.transaction_file]
                return True
            exact = exact and number - 1 == (previous.number if previous else 0)
            orphan = maker(number, remains or b"", orphans, left)
            if orphan and (orphan.id.encode() in (remains or b"") or not self._is_overtaken(orphan, number)):
                orphans.remove(orphan)
                if self._replay(number, previous, orphan, exact):
                    return exact
                self.orphans.append(orphan)
            self.lost.append(number)
        if previous:
            stored, transaction = staging.placeholder(previous.manifest, number, previous.manifest.committed)
            self.adopt(Rewritten(stored, transaction=transaction))
        return False

    def _is_overtaken(self, orphan: Orphan, number: int) -> bool:
        """Say whether a write without a transaction file came between a transaction and the manifest, and made that."""
        history = self.history
        whole = history.at(self.last_whole)
        if not whole or number < self.last_whole:
            return False
        path = history.manifests[number].path
        entries = history.table.files.listing(whole.ds, DATA, "_versions/*")
        times = {history.prefix + entry.path: entry.modified for entry in entries}
        if times.get(history.manifests[whole.number].path, 0) > whole.manifest.committed + COPIED:
            return False  # the times are those of a copy, and tell nothing
        committed = times.get(path, 0)
        if isinstance(self.store, LocalStore):
            committed = min(committed, self.store.created(path))
        between = [file for file, modified in times.items() if orphan.modified + COMMITTING < modified <= committed]
        unknown = [file.rpartition("/")[2] for file in between if file.endswith(".lance") and file not in self._taken]
        return any(name.encode() not in self._named for name in unknown)

    def _from_backup(self, number: int, previous: Version | None) -> ManifestFile | None:
        """Take a backup, unless it is of another history: of a copy that went its own way, or of an earlier table."""
        for backup in self.backups.of(self.history.manifests[number]):
            if inspect(backup.store, File(backup.store.uri, backup.path, "manifest")):
                continue
            with contextlib.suppress(CorruptError), decoding():
                stored = ManifestFile(backup.store.content(backup.path) or b"")
                known = stored.transaction_file and self.store.contains(self._transaction_path(stored))
                follows = (
                    backup.origin == OBJECT_VERSIONS and previous and previous.manifest.committed <= stored.committed
                )
                belongs = known or follows or self.history.manifests[number] in self.backups.vouched
                if stored.version == number and belongs and not staging.is_placeholder(stored):
                    self.adopt(Rewritten(stored, backup.origin))
                    return stored
        return None

    def _replay(self, number: int, previous: Version | None, orphan: Orphan, exact: bool) -> bool:
        """Commit a transaction again. After a lost commit, only an append still means the same."""
        if self.job.table.address != self.job.table.uri:  # DynamoDB has the size and the ETag of the original
            return False
        kind, operation = transactions.operation_of(orphan.content)
        newest = number > self.last_whole
        if not kind or not (exact or (kind == transactions.APPEND and previous and newest)) or not (previous or newest):
            return False
        restored = self.history.at(dict(protobuf.fields(operation)).get(1, 0)) if kind == transactions.RESTORE else None
        doubt = ""
        if not exact:
            doubt = "it appends rows that a lost commit may have deleted, which are then there twice"
        elif not previous:
            doubt = "the table gets default settings, such as no stable row ids"
        elif newest and not self.store.contains(self.history.manifests[number].path):
            doubt = "somebody may have removed that version on purpose"
        with contextlib.suppress(CorruptError), decoding():
            made = staging.replayed(
                previous.manifest if previous else None, orphan.content, restored.manifest if restored else None
            )
            committed = max(orphan.modified, previous.manifest.committed if previous else 0)
            made = staging.relabelled(made, number, orphan.file.path.rpartition("/")[2], committed)
            if previous:
                if not exact and not self._has_columns_of(previous, operation):
                    return False
                written = application(previous) or previous
                made = made.with_fields({manifest.WRITER: written.manifest.fields.get(manifest.WRITER)})
                made = made.without_flags(flags.needless(self.job, previous.manifest.flags))
                if flags.lockout(self.job, made.flags - previous.manifest.flags):
                    return False
            self.adopt(Rewritten(made, "its transaction", doubt))
            return True
        return False

    def _has_columns_of(self, version: Version, append: bytes) -> bool:
        """Check the files of an append. A lost commit may have changed the schema, and Lance would misread them."""
        for fragment in protobuf.repeated(append, 1):
            for file in protobuf.repeated(fragment, manifest.FILES):
                name = dict(protobuf.fields(file))[manifest.FILE_PATH].decode()
                if self.history.table.files.reader(f"data/{name}").metadata().schema != version.ds.schema:
                    return False
        return True

    def adopt(self, new: Rewritten) -> None:
        transaction = new.transaction
        if not transaction and new.manifest.transaction_file:
            transaction = self.store.content(self._transaction_path(new.manifest)) or b""
        self.history.stand_in(staging.Staged(self.history.table, new.manifest, transaction))
        self.rewritten[new.manifest.version] = new

    def _transaction_path(self, stored: ManifestFile) -> str:
        return f"{self.history.prefix}_transactions/{stored.transaction_file}"

    @property
    def placeholders(self) -> list[Rewritten]:
        return [new for new in self.rewritten.values() if new.transaction]

    def closing(self) -> Rewritten | None:
        """Return one more version if the newest is not as it was, so that the handles which hold that one notice."""
        if not any(new.manifest.version > self.last_whole for new in self.placeholders):
            return None
        newest = self.rewritten[max(self.rewritten)].manifest
        stored, transaction = staging.placeholder(newest, newest.version + 1, time.time())
        return Rewritten(stored, transaction=transaction)

    def write(self, new: Rewritten) -> None:
        path = manifest.path_like(self.history.manifests[max(self.history.manifests)].path, new.manifest.version)
        file = File(self.store.uri, path, "manifest")
        damage = self.damages.get(file)
        if new.transaction:
            self.store.write(self._transaction_path(new.manifest), new.transaction)
        try:
            if damage and damage.problem != "missing" and (damage.decoded or inspect(self.store, file)):
                self.store.write(path, new.manifest.content)
            else:
                self.store.create(path, new.manifest.content)
        except FileExistsError:
            raise Failure(Outcome.CONFLICT, f"somebody has written {path} meanwhile", retry=True) from None


def maker(number: int, remains: bytes, orphans: list[Orphan], left: int) -> Orphan | None:
    """Find the transaction of a version. A commit that failed has left one too, and must not be applied."""
    possible = [orphan for orphan in orphans if orphan.read_version < number]
    for orphan in possible:
        if orphan.id.encode() in remains:
            return orphan
    if transactions.has_id(remains):  # of another transaction
        return None
    if len(possible) == 1 or (possible and len(orphans) == left and possible[0].modified < possible[1].modified):
        return possible[0]
    return None


def by_application(version: Version) -> bool:
    return (
        not transactions.is_ours(version.manifest.transaction_file)
        and transactions.kind(version.transaction()) not in OURS
    )


def application(newest: Version) -> Version | None:
    """Return the application's last version. The master tells from its writer which Lance is in use."""
    recent = itertools.islice(newest.history.before(newest.number + 1), LOOK_BACK)
    return next(filter(by_application, recent), None)
