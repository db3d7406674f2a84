"""Makes a new manifest for each damaged one: from a backup, a fork or its transaction, or else as a placeholder.

The newest version number never goes down. A handle may still hold it, and would commit over the rows of whoever took it
next. A number that a tag, a branch or a clone refers to gets its own content or none. If the newest version ends up
different from what it was, a restore follows, so that stale handles fail instead of using wrong fragment ids.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import time
from collections.abc import Collection
from dataclasses import dataclass

from engine.damage.structure import CorruptError, Damage, File, decoding, inspect
from engine.damage.versions import History, Version
from engine.integrity import relatives
from engine.integrity.backups import OBJECT_VERSIONS, Backups
from engine.integrity.orphans import Orphan, Orphans
from engine.integrity.relatives import Relatives
from engine.integrity.replay import Replay, Witness, has_columns_of, own_files
from engine.job import Job
from engine.lancelib import manifest, staging, transactions
from engine.lancelib.history import LOOK_BACK, OURS
from engine.lancelib.manifest import HINT, ManifestFile
from engine.lancelib.transactions import Operation
from engine.outcome import Failure, Outcome
from engine.safety import flags

UNDONE = b"lancemaster has undone the repair that made this version\n"  # in place of its manifest
REPLACING = (Operation.OVERWRITE, Operation.RESTORE)  # their rows do not depend on the version before


@dataclass(frozen=True)
class Rewritten:
    manifest: ManifestFile
    origin: str = ""
    doubt: str = ""  # why a person has to confirm it
    transaction: bytes = b""  # of a placeholder, which repeats the version before it


class Manifests:
    """The new manifests of one branch. Until they are written, they stand in for the damaged ones in its history."""

    def __init__(
        self, job: Job, history: History, damages: dict[File, Damage], backups: Backups, related: Relatives
    ) -> None:
        self.job = job
        self.history = history
        self.damages = damages
        self.backups = backups
        self.related = related
        self.store = history.roots.own
        self.rewritten: dict[int, Rewritten] = {}
        self.lost: list[int] = []  # versions whose commits are given up
        self.forgone: list[int] = []  # older ones without a manifest of their own, whose commits the newest now lacks
        self.orphans: list[Orphan] = []  # that are not committed again
        self.emptied: set[str] = set()  # indexes of the newest version that need a rebuild
        self.rebased = False  # the newest version goes on from another than before, so its fragments have other ids
        self.last_whole = max(history.whole, default=0)
        self._rows_known = True  # of the version before the one at hand

    def plan(self, taken: Collection[str]) -> None:
        """Plan from the oldest on. The taken files are those of whole versions, or were given up before."""
        damaged = sorted(self.history.manifests.keys() - set(self.history.whole))
        for _, run in itertools.groupby(enumerate(damaged), lambda pair: pair[1] - pair[0]):
            numbers = [number for _, number in run]
            orphans = Orphans(self.history, numbers, taken)
            self._rows_known = True
            for number in numbers:
                self._rewrite(number, orphans, numbers[-1] + 1)
            self.orphans += orphans.left

    def is_exact(self, number: int) -> bool:
        return (self.history.branch, number) not in self.related.inexact

    @property
    def vacated(self) -> list[int]:
        inexact = sorted(number for branch, number in self.related.inexact if branch == self.history.branch)
        return [number for number in inexact if self.related.is_vacated(self.history, number)]

    def spent(self, number: int) -> str:
        """Return the transaction that was replayed for a vacated version. No later repair may apply it again."""
        new = self.rewritten.get(number)
        return self._transaction_path(new.manifest) if new and not new.transaction else ""

    def _gaps(self, number: int) -> list[int]:
        """Return the placeholders in a row that end at a version, if the next version was not built on them."""
        recent = self.history.before(number + 1)
        return [version.number for version in itertools.takewhile(lambda v: staging.fills_gap(v.manifest), recent)]

    def _rewrite(self, number: int, orphans: Orphans, next_whole: int) -> None:
        previous = next(self.history.before(number), None)
        remains = self.store.content(self.history.manifests[number].path) or b""
        gaps = self._gaps(previous.number) if previous else []
        if number > self.last_whole:
            self.forgone += gaps
        if remains != UNDONE:
            maker = orphans.maker(number, remains)
            if original := self._from_backup(number, previous, remains) or self._from_fork(number, maker):
                orphans.discard(original.manifest.transaction_file)
                self._rows_known = True
                self.forgone, self.rebased = [], False
                return
            self._rows_known &= number - 1 == (previous.number if previous else 0)
            self._rows_known &= not gaps or bool(maker and transactions.operation_of(maker.content)[0] in REPLACING)
            if maker:
                orphans.discard(maker.name)
                if self._replay(number, previous, maker, self._later(number, orphans, next_whole), remains):
                    return
                self.orphans.append(maker)
            self.lost.append(number)
        self._rows_known = False
        self.related.inexact.add((self.history.branch, number))
        if previous:
            model = previous.manifest
            stored, transaction = staging.placeholder(model, number, model.committed, in_gap=number < self.last_whole)
            self.adopt(Rewritten(stored, transaction=transaction))

    def _from_backup(self, number: int, previous: Version | None, remains: bytes) -> Rewritten | None:
        """Take a backup, unless it is of another history: of a copy that went its own way, or of an earlier table."""
        for backup in self.backups.of(self.history.manifests[number]):
            if inspect(backup.store, File(backup.store.uri, backup.path, "manifest")):
                continue
            with contextlib.suppress(CorruptError), decoding():
                stored = ManifestFile(backup.store.content(backup.path) or b"")
                name = transactions.parse_name(stored.transaction_file)
                is_named = name is not None and name[1].encode() in remains
                if stored.version != number or (staging.is_placeholder(stored) and not self._is_last_resort(stored)):
                    continue
                if transactions.has_id(remains) and not is_named:
                    continue
                doubt = self.backups.doubts.get(self.history.manifests[number], "")
                if is_named or (name and self.store.contains(self._transaction_path(stored))):
                    return self.adopt(Rewritten(stored, backup.origin, doubt))
                follows = (
                    backup.origin == OBJECT_VERSIONS and previous and previous.manifest.committed <= stored.committed
                )
                if follows:
                    doubt = f"nothing confirms that it is the commit which made version {number} last"
                if follows or self.history.manifests[number] in self.backups.vouched:
                    return self.adopt(Rewritten(stored, backup.origin, doubt))
        return None

    def _is_last_resort(self, placeholder: ManifestFile) -> bool:
        """A cleanup may have left only the version with which a repair ended. Its id is the same in every table."""
        return len(self.history.manifests) == 1 and (self._has(placeholder) or not placeholder.fragment_ids())

    def _from_fork(self, number: int, maker: Orphan | None) -> Rewritten | None:
        """The first manifest of a branch or a clone is a copy of its source's, so either gives the other back."""
        history, copy = self.history, self.backups.copy
        if self._is_in_dynamodb():
            return None
        stored, origin, doubt = self.related.from_parent(history, number), "the version at which the branch forks", ""
        if not stored and (found := self.related.from_branch(history, number)):
            stored, origin = self._with_own_flags(found[0]), f"the first manifest of the branch {found[1]}"
        if not stored and copy and (source := relatives.source_of(history, number, copy, "")) and self._has(source):
            stored, origin = self._with_own_flags(source), copy.uri
        if not stored and maker and (found := self.related.from_source(history, number, maker.content)):
            stored, origin = found
            doubt = f"its version {number} is another one if that table was created again since it was cloned"
        if not stored:
            return None
        with contextlib.suppress(CorruptError), decoding():
            stored = staging.relabelled(stored, number, maker.name if maker else "", None)
            return self.adopt(Rewritten(stored, origin, doubt))
        return None

    def _with_own_flags(self, source: ManifestFile) -> ManifestFile:
        """Clear the flag that pylance has derived for a fork, and that would lock the source's application out.

        A fork keeps the writer of its source. If that one knows the flag, a neighbouring version tells.
        """
        if source.writer_major < manifest.SETS_ROW_ADDRESS_INDEXES:
            return source.with_flags(source.flags - manifest.ROW_ADDRESS_INDEXES)
        later = [number for number in self.history.whole if number > source.version]
        neighbour = next(self.history.before(source.version), None) or (self.history.at(later[0]) if later else None)
        needless = flags.needless(self.job, neighbour.manifest.flags if neighbour else manifest.Flags())
        return source.with_flags(source.flags - needless)

    def _has(self, stored: ManifestFile) -> bool:
        """Say whether a manifest is of this table. The names of data files are random."""
        return any(self.store.contains(f"{self.history.prefix}data/{name}") for name in own_files(stored.fragments()))

    def _is_in_dynamodb(self) -> bool:
        """DynamoDB has the size and the ETag of the original, so nothing else can take its place."""
        return self.job.table.address != self.job.table.uri

    def _later(self, number: int, orphans: Orphans, next_whole: int) -> Witness | None:
        """Return the next whole manifest, if each commit on the way there can be among the known transactions."""
        version = self.history.at(next_whole)
        if not version or len(orphans.left) < next_whole - number - 1:
            return None
        file = version.transaction_file()
        own = self.store.content(file.path) if file and not inspect(self.store, file) else None
        between = [orphan.content for orphan in orphans.left] if next_whole > number + 1 else []
        return Witness(version.manifest, [*between, version.manifest.inline_transaction() or own or b""])

    def _replay(
        self, number: int, previous: Version | None, orphan: Orphan, later: Witness | None, remains: bytes
    ) -> bool:
        """Commit a transaction again, and say whether that was possible."""
        with contextlib.suppress(CorruptError), decoding():
            if not self._may_replay(number, previous, orphan):
                return False
            model = (application(previous) or previous).manifest if previous else later.manifest if later else None
            replay = Replay(self.history, previous, orphan.content, model.writer_major if model else 0, later)
            replay.complete(remains)
            kind, _ = transactions.operation_of(orphan.content)
            rebased = previous is not None and (previous.number < number - 1 or staging.fills_gap(previous.manifest))
            if rebased:
                reopen = ", so applications must open the table again" if number > self.last_whole else ""
                replay.doubts.append(f"the version that it was built on is gone, and its rows get other ids{reopen}")
            if kind == Operation.RESTORE and self._gaps(replay.base) and self.is_exact(replay.base):
                replay.doubts.append(f"it restores version {replay.base}, whose manifest a repair has set aside")
            if replay.doubts and not previous and number < self.last_whole:
                return False  # nothing is older, so it goes as in a cleanup
            committed = max(orphan.modified, previous.manifest.committed if previous else 0)
            made = staging.relabelled(replay.manifest, number, orphan.name, committed)
            if model:
                made = made.with_fields({manifest.WRITER: model.fields.get(manifest.WRITER)})
            if previous:
                made = made.without_flags(flags.needless(self.job, previous.manifest.flags))
                if flags.lockout(self.job, made.flags - previous.manifest.flags):
                    return False
            self.adopt(Rewritten(made, "its transaction", self._doubt(number, replay)))
            if replay.doubts or not self._rows_known or not self.is_exact(replay.base):
                self.related.inexact.add((self.history.branch, number))
            if number > self.last_whole:
                self.emptied |= replay.emptied
                self.rebased |= rebased
                self._note_forgone(number, kind, replay.base)
            return True
        return False

    def _note_forgone(self, number: int, kind: int, base: int) -> None:
        """Follow a replayed commit, which may skip versions that are gone, or make them irrelevant."""
        if kind == Operation.OVERWRITE:
            self.forgone = []
        elif kind != Operation.RESTORE:
            self.forgone += range(base + 1, number)
        elif base <= self.last_whole:
            self.forgone = self._gaps(base)

    def _may_replay(self, number: int, previous: Version | None, orphan: Orphan) -> bool:
        """After a lost commit, only an append still means the same."""
        kind, operation = transactions.operation_of(orphan.content)
        if not kind or self._is_in_dynamodb():
            return False
        if self._rows_known:
            return True
        if kind != Operation.APPEND or not previous or number < self.last_whole:
            return False
        return has_columns_of(previous, operation)

    def _doubt(self, number: int, replay: Replay) -> str:
        """Say what a person has to accept. A doubt about the version before has a step of its own."""
        doubts = list(replay.doubts)
        if not self._rows_known:
            doubts.append("it appends rows that a lost commit may have deleted, which are then there twice")
        if replay.base != number - 1 and not self.is_exact(replay.base):
            doubts.append(f"it restores version {replay.base}, which is in doubt itself")
        if number > self.last_whole and not self.store.contains(self.history.manifests[number].path):
            doubts.append("somebody may have removed that version on purpose")
        return f"version {number} may not be as it was: {'; '.join(doubts)}" if doubts else ""

    def adopt(self, new: Rewritten) -> Rewritten:
        transaction = new.transaction
        if not transaction and new.manifest.transaction_file:
            transaction = self.store.content(self._transaction_path(new.manifest)) or b""
        self.history.stand_in(staging.Staged(self.history.table, new.manifest, transaction))
        self.rewritten[new.manifest.version] = new
        return new

    def _transaction_path(self, stored: ManifestFile) -> str:
        return f"{self.history.prefix}_transactions/{stored.transaction_file}"

    @property
    def placeholders(self) -> list[Rewritten]:
        vacated = self.vacated
        return [new for number, new in self.rewritten.items() if new.transaction and number not in vacated]

    def closing(self) -> Rewritten | None:
        """Return one more version if the newest is not as it was, so that the handles which hold that one notice."""
        changed = [number for number, new in self.rewritten.items() if new.transaction or number in self.vacated]
        if max(changed, default=0) <= self.last_whole and not self.rebased:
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

    def vacate(self, number: int) -> None:
        """Remove a manifest below the newest. From an older hint, Lance would take the gap for the end."""
        history = self.history
        if 0 < history.hint <= number:
            self.store.write(history.prefix + HINT, json.dumps({"version": max(history.list())}).encode())
        if self.store.contains(history.manifests[number].path):
            self.store.remove(history.manifests[number].path)


def by_application(version: Version) -> bool:
    return (
        not transactions.is_ours(version.manifest.transaction_file)
        and transactions.kind(version.transaction()) not in OURS
    )


def application(newest: Version) -> Version | None:
    """Return the application's last version. The master tells from its writer which Lance is in use."""
    recent = itertools.islice(newest.history.before(newest.number + 1), LOOK_BACK)
    return next(filter(by_application, recent), None)
