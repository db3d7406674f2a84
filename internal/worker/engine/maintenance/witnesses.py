"""Keeps the conflicts of old versions visible to stale handles; see lancelib/conflicts.py.

A witness is a version that would go, and whose conflicts no later version has. A barrier can replace all of them, but
like a compaction it fails the next add_columns or optimize() of a handle that does not refresh. So a few witnesses stay
instead, if they hold no files of their own. internal/lance/liveness/witnesses.go predicts the same.
"""

from __future__ import annotations

import time
from dataclasses import dataclass

from engine import commit
from engine.erasure import remnants
from engine.job import Job
from engine.lancelib import conflicts, manifest, transactions
from engine.lancelib.conflicts import REPLACING, Conflicts
from engine.lancelib.history import LOOK_BACK
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.transactions import Operation
from engine.maintenance import marker
from engine.message import Message, Reason
from engine.outcome import Failure, Outcome, Refusal
from engine.safety import compatibility
from engine.safety.liveness import Liveness
from engine.safety.writers import Postponed

MOST = 8  # witnesses that stay
# An older Lance stops its check at the first version that is gone, and would not get to the barrier.
SEES_BARRIERS = (0, 28)
# An append with the old columns would make the table unreadable. A commit that conflicts with it would fail all appends
# as a barrier. So the last such one stays for so many seconds after the columns were replaced.
NEW_COLUMNS = 31 * 86_400
CHECKS_NULLABILITY = (11, 0)  # from this Lance on, to require values in a column is such a commit
SEES_GAPS = (15, 0)  # from this one on, an append fails if a later version is gone, so none has to stay
WRITES = (Operation.APPEND, Operation.DELETE, Operation.UPDATE, Operation.OVERWRITE, Operation.MERGE)
BATCH = 256  # transactions that are held at once


@dataclass(frozen=True)
class Commit:
    version: int
    operation: int
    conflicts: Conflicts
    fails_appends: bool = False
    is_barrier: bool = False


def writer(stored: ManifestFile) -> compatibility.Version:
    return compatibility.version(stored.writer or "0.0")


class Witnesses:
    """Finds the witnesses of a cleanup, and takes those that stay out of its versions."""

    def __init__(self, job: Job, live: Liveness) -> None:
        self.job = job
        self.live = live
        self._oldest_staying = min(live.manifests.keys() - live.going)
        names_remnants = job.erasure is not None and compatibility.reader(job.request) < SEES_GAPS
        self.commits = self._read_commits() if live.going or names_remnants else []
        self.columns_replaced = self._columns_replaced()  # when, or 0 if that was long ago
        self.for_columns = next((c.version for c in self.commits if c.fails_appends and self.columns_replaced), 0)
        live.keep({self.for_columns} - live.retired)
        self._keep_overwrite()
        if job.table.through_dynamodb:
            self._keep_for_builds()
        self.versions = self._find()  # that need a barrier
        if len(self.versions) <= MOST and all(map(self._may_stay, self.versions)):
            self.keep()
        elif not self._is_barrier_seen():
            self.versions = []

    def keep(self) -> None:
        """Let them stay. Those that a cleanup has retired to make room still need their barrier."""
        self.live.keep(set(self.versions) - self.live.retired)
        self.versions = [version for version in self.versions if version in self.live.retired]

    def _may_stay(self, version: int) -> bool:
        """An erasure leaves no predicate, and no file that stays only for another version."""
        if version in self.live.retired or not self.live.keeps_nothing(version):
            return False
        erases = self.job.erasure is not None
        return not (erases and remnants.version_has_values(self.live, version, remnants.newest_units(self.live)))

    def _keep_overwrite(self) -> None:
        """Only an overwrite or a restore fails an index that a stale handle builds on a version which stays."""
        live = self.live
        last = next((c.version for c in self.commits if c.operation in REPLACING), 0)
        if last in live.going and min(live.manifests.keys() - live.going) < last and self._may_stay(last):
            live.keep([last])

    def _keep_for_builds(self) -> None:
        """Keep the last commit that replaced each column of a live fragment, where no barrier can stop a build."""
        fragments = self._manifest(self.live.ds.version).fragment_ids()
        later: set[conflicts.Cell] = set()
        for one in self.commits:
            if conflicts.fragments_of(one.conflicts.cells - later) & fragments:
                self.live.keep({one.version} - self.live.retired)
            later |= one.conflicts.cells

    def _is_barrier_seen(self) -> bool:
        """Say whether a barrier can protect one of the table's writers."""
        if compatibility.reader(self.job.request) >= SEES_BARRIERS:
            return True
        recent = (self._manifest(c.version) for c in self.commits[:LOOK_BACK] if c.operation in WRITES)
        return any(writer(one) >= SEES_BARRIERS for one in recent if not transactions.is_ours(one.transaction_file))

    def _read_commits(self) -> list[Commit]:
        """Read them from the newest on. No handle is older than the first version."""
        keyed = self._manifest(self.live.ds.version).has_primary_key()
        versions = sorted(self.live.manifests.keys() - {1}, reverse=True)
        found = []
        for start in range(0, len(versions), BATCH):
            batch = versions[start : start + BATCH]
            for version, content in zip(batch, self.job.table.files.each(batch, self._transaction), strict=True):
                try:
                    found.append(self._commit(version, content, keyed))
                except (LookupError, TypeError, ValueError):  # it is damaged
                    found.append(Commit(version, 0, conflicts.unknown()))
        return found

    def _commit(self, version: int, transaction: bytes, keyed: bool) -> Commit:
        operation, _ = transactions.operation_of(transaction)
        fails_appends = operation in REPLACING
        if conflicts.may_require_values(transaction):
            fails_appends = writer(self._manifest(version)) >= CHECKS_NULLABILITY  # an older one does not say
        found = conflicts.of(transaction, keyed)
        found.some_builds |= operation == Operation.OVERWRITE and self._oldest_staying < version
        return Commit(version, operation, found, fails_appends, transactions.is_barrier(transaction))

    def _transaction(self, version: int) -> bytes:
        file = self.live.files.get(self.live.transactions.get(version, ""))
        try:
            if file and file.size:
                return self.job.table.files.read(file.path, 0, file.size)
            return manifest.transaction(self.job.table.files, self._manifest(version))  # it came after the listing
        except FileNotFoundError as error:
            raise Failure(Outcome.CONFLICT, "somebody else is cleaning up the table", retry=True) from error

    def _manifest(self, version: int) -> ManifestFile:
        if content := self.job.table.files.content(self.live.location(version)):
            return ManifestFile(content)
        raise FileNotFoundError(f"the manifest of version {version} is gone")

    def _columns_replaced(self) -> int:
        """Return when a commit that fails appends last changed the columns. A marker outlasts the version before it."""
        recent = time.time() - NEW_COLUMNS
        last = marker.columns_replaced(self.live.files)
        versions = sorted(self.live.manifests) if compatibility.reader(self.job.request) < SEES_GAPS else []
        previous = dict(zip(versions[1:], versions, strict=False))
        committed = self.live.dates().committed
        for version in (c.version for c in self.commits if c.fails_appends and c.version in previous):
            if committed[version] <= max(last, recent):
                break
            if self._manifest(version).columns() != self._manifest(previous[version]).columns():
                return int(committed[version])
        return last if last > recent else 0

    def _find(self) -> list[int]:
        found = []
        later = Conflicts()
        barrier = next((one.version for one in self.commits if one.is_barrier), 0)
        for one in self.commits:
            replaced = one.version < barrier and later.covers_writes(one.conflicts)  # that barrier comes last
            if one.version in self.live.retired and (replaced or not one.operation):
                continue  # the cleanup that retired it has seen to its conflicts
            if one.version in self.live.going:
                if later.covers(one.conflicts):
                    continue
                found.append(one.version)
            later.add(one.conflicts)
        return found

    def replace(self) -> Message | None:
        """Commit the barriers, or say why that has to wait."""
        if not self.versions:
            return None
        self.job.own |= self.live.files.keys() - {file.path for file in self.live.dead()[1]}
        try:
            for part in self._barriers():
                if not commit.barrier(self.job, part):
                    return Message(Reason.TABLE_BUSY, commit.NO_GAP)
        except (Postponed, Refusal) as obstacle:
            return obstacle.message
        self.versions = []
        return None

    def _barriers(self) -> list[Conflicts]:
        """They also stand for the versions that expire later, so that an idle table needs no further ones."""
        combined = Conflicts()
        for one in self.commits:
            combined.add(one.conflicts)
        fragments = self._manifest(self.live.ds.version).fragment_ids()
        if self.job.table.through_dynamodb:  # there Lance applies the transaction, so it must be a delete or a merge
            combined.all_writes |= bool(combined.updated & fragments)
            return [conflicts.of_writes(combined, set())]
        witnesses = set(self.versions)
        combined.some_builds = any(one.conflicts.some_builds for one in self.commits if one.version in witnesses)
        return conflicts.split(combined, fragments)
