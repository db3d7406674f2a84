"""Takes versions out of a table, in a way that can be undone for as long as none of their files is deleted.

A tag, a branch, a clone and a restore all need the manifest of the version that they start from. So once that is
retired, the roots that are read next are all that can ever need its files.
"""

from __future__ import annotations

import contextlib
import hashlib
import time
import zlib
from collections.abc import Callable

from engine import commit
from engine.job import Job
from engine.lancelib import disk, errors, manifest, protobuf, retired, transactions
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.references import MANIFEST
from engine.lancelib.transactions import Operation
from engine.maintenance import recoverable
from engine.maintenance.needs import Needs
from engine.outcome import Failure, Outcome
from engine.protocol import Retired
from engine.request import CleanupRequest
from engine.safety.plan import Plan

GRACE = 1.0  # seconds for a tag or a branch that has read its manifest, and is on its way to an object store
COMMITTING = 600  # seconds after which a transaction without a version is that of a commit that has failed


class Retirement:
    def __init__(self, job: Job[CleanupRequest], plan: Plan, keep_evidence: Callable[[], None]) -> None:
        self.job = job
        self._keep_evidence = keep_evidence
        self.plan = plan
        self.own: set[int] = set()  # the versions that this cleanup has retired; the others may lack files
        self.denied: set[str] = set()  # manifests
        self.unsaved: dict[int, bytes] = {}  # compressed manifests for which the store had no room
        self._began = time.time()
        self._settled_at = 0.0

    def resume(self, expired: set[int]) -> None:
        """Bring back what an earlier cleanup has retired, if a root or a longer retention needs it."""
        plan = self.plan
        if retired.INTACT in plan.files:
            plan.keep(self._with_their_files(plan.retired - expired))
        self.put_back()

    def postpone(self) -> None:
        """Note that the retired versions still have their files."""
        if self.plan.retired <= self.own:
            with contextlib.suppress(OSError, ValueError):
                self.plan.table.files.write(retired.INTACT, b"")

    def retire(self) -> None:
        """Retire the versions that go. One whose manifest may not be deleted stays."""
        plan = self.plan
        versions = sorted(plan.going - plan.retired)
        if not versions:
            return
        with commit.retiring(self.job):
            list(plan.table.files.each(versions, self._retire))
        if not disk.local(plan.table.uri):
            self._settled_at = time.monotonic() + GRACE

    def _retire(self, version: int) -> None:
        path = self.plan.manifests[version]
        try:
            self._move_aside(version, path)
        except (OSError, RuntimeError, ValueError) as error:
            if errors.says(error, errors.DENIED):
                self.denied.add(path)
                return
            if self.plan.table.files.contains(path):
                raise
            raise Failure(Outcome.CONFLICT, "somebody else is cleaning up the table", retry=True) from error
        self.plan.retired.add(version)
        self.own.add(version)

    def _move_aside(self, version: int, path: str) -> None:
        store = self.plan.table.files
        size = self.plan.files[path].size if path in self.plan.files else store.size(path)
        try:
            store.move(path, retired.path_of(path), size)
        except (OSError, RuntimeError, ValueError) as error:
            if not size or not errors.is_full(str(error)):
                raise
            self.unsaved[version] = zlib.compress(store.read(path, 0, size), 1)
            store.remove(path)

    def confirm(self, may_wait: bool) -> bool:
        """Read all roots again, and put back the versions that one needs. Say whether the other files may go now."""
        plan = self.plan
        lent = self._lent(may_wait and not self.unsaved)
        if lent is not None:
            time.sleep(max(self._settled_at - time.monotonic(), 0))
        restores = self._pending_restores()
        plan.catch_up()
        plan.keep(lent or ())
        plan.keep(restores[path] for path in restores.keys() - plan.named(restores))
        recoverable.keep(plan)
        self._keep_evidence()
        back = plan.going & plan.in_table
        plan.retired.difference_update(back)  # its delete was denied, or another cleanup has put it back
        plan.keep(back)
        self.put_back()
        return lent is not None

    def _lent(self, may_wait: bool) -> list[int] | None:
        """Ask the leader which versions clones need. None: its search comes later, and then serves many tables."""
        if not self.job.request.rechecks_clones or not self.plan.retired:
            return []
        digest = hashlib.sha256(str(sorted(self.plan.retired)).encode()).hexdigest()
        question = Retired(
            retired=digest, just_retired=bool(self.own), may_wait=may_wait, versions=len(self.plan.manifests)
        )
        self.job.supervisor.progress("searching for clones")
        answer = self.job.supervisor.lent_versions(question)
        self.job.supervisor.progress("cleaning up")
        if error := answer.get("error"):
            raise Failure(Outcome.FAILED, f"no version was removed: {error}", retry=True)
        return None if answer.get("later") else answer.get("versions", [])

    def _pending_restores(self) -> dict[str, int]:
        """Return the versions of restores in flight, by their transactions. Lance writes those before it reads one."""
        plan, store = self.plan, self.plan.table.files
        if not self.own:
            return {}
        paths = set(store.under("_transactions")).difference(plan.transactions.values())
        recent = [p for p in paths if p not in plan.files or plan.files[p].arrived > self._began - COMMITTING]
        found = zip(recent, store.each(recent, self._restored_by), strict=True)
        return {path: version for path, version in found if version in self.own}

    def _restored_by(self, path: str) -> int:
        with contextlib.suppress(FileNotFoundError, LookupError, TypeError, ValueError):  # it is being written
            number, operation = transactions.operation_of(self.plan.table.files.content(path) or b"")
            if number == Operation.RESTORE:
                return int(dict(protobuf.fields(operation))[1])
        return 0

    def put_back(self) -> None:
        """Bring back the retired versions that no longer go. One that has lost files only keeps the others."""
        plan = self.plan
        versions = self._with_their_files(plan.retired - plan.going)
        if not versions:
            return
        with plan.table.synced():
            like = self._any_manifest()
            list(plan.table.files.each(versions, lambda version: self._put_back(version, like)))
            if (now := self._any_manifest()) != like:
                self._follow_migration(versions, now)

    def _with_their_files(self, versions: set[int]) -> list[int]:
        if not versions:
            return []
        needs, ordered = Needs(self.plan, self.own), sorted(versions)
        found = zip(ordered, self.plan.table.files.each(ordered, self._stored), strict=True)
        return [version for version, stored in found if stored and needs.are_met(version, stored)]

    def _stored(self, version: int) -> ManifestFile | None:
        if version in self.unsaved:
            return ManifestFile(zlib.decompress(self.unsaved[version]))
        content = self.plan.table.files.content(retired.path_of(self.plan.manifests[version]))
        return ManifestFile(content) if content else None

    def _any_manifest(self) -> str:
        """Return a name in the scheme that the table has now, or is migrating to. With both, it does not open."""
        listed = filter(MANIFEST.fullmatch, self.plan.table.files.under("_versions"))
        return manifest.path_like(max(listed, key=len), 1)

    def _put_back(self, version: int, like: str) -> None:
        plan, store = self.plan, self.plan.table.files
        stored, path = self._stored(version), manifest.path_like(like, version)
        transaction = plan.transactions.get(version)
        if stored and transaction and stored.inline_transaction() and not store.contains(transaction):
            store.write(transaction, stored.inline_transaction())
        if version in self.unsaved:
            store.write(path, zlib.decompress(self.unsaved.pop(version)))
        else:
            store.move(retired.path_of(plan.manifests[version]), path)
        plan.manifests[version] = path
        plan.retired.remove(version)
        self.own.discard(version)

    def _follow_migration(self, versions: list[int], like: str) -> None:
        """Rename the manifests that came back after a migration had listed the others."""
        store = self.plan.table.files
        for version in versions:
            path = manifest.path_like(like, version)
            with contextlib.suppress(FileNotFoundError):
                store.move(self.plan.manifests[version], path)
            self.plan.manifests[version] = path

    def undo(self) -> None:
        """Bring back what this cleanup has retired. What does not come back is left to the next one."""
        self.plan.keep(self.own)
        with contextlib.suppress(Failure, OSError, RuntimeError, ValueError):
            self.put_back()
