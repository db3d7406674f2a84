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
from engine.safety.liveness import Liveness

GRACE = 1.0  # seconds for a tag or a branch that has read its manifest, and is on its way to an object store
COMMITTING = 600  # seconds after which a transaction without a version is that of a commit that has failed


class Retirement:
    def __init__(self, job: Job[CleanupRequest], live: Liveness, keep_evidence: Callable[[], None]) -> None:
        self.job = job
        self._keep_evidence = keep_evidence
        self.live = live
        self.own: set[int] = set()  # the versions that this cleanup has retired; the others may lack files
        self.denied: set[str] = set()  # manifests
        self.unsaved: dict[int, bytes] = {}  # compressed manifests for which the store had no room
        self._began = time.time()
        self._settled_at = 0.0

    def resume(self, expired: set[int]) -> None:
        """Bring back what an earlier cleanup has retired, if a root or a longer retention needs it."""
        live = self.live
        if retired.INTACT in live.files:
            live.keep(self._with_their_files(live.retired - expired))
        self.put_back()

    def postpone(self) -> None:
        """Note that the retired versions still have their files."""
        if self.live.retired <= self.own:
            with contextlib.suppress(OSError, ValueError):
                self.live.table.files.write(retired.INTACT, b"")

    def retire(self) -> None:
        """Retire the versions that go. One whose manifest may not be deleted stays."""
        live = self.live
        versions = sorted(live.going - live.retired)
        if not versions:
            return
        with commit.retiring(self.job):
            list(live.table.files.each(versions, self._retire))
        if not disk.local(live.table.uri):
            self._settled_at = time.monotonic() + GRACE

    def _retire(self, version: int) -> None:
        path = self.live.manifests[version]
        try:
            self._move_aside(version, path)
        except (OSError, RuntimeError, ValueError) as error:
            if errors.says(error, errors.DENIED):
                self.denied.add(path)
                return
            if self.live.table.files.contains(path):
                raise
            raise Failure(Outcome.CONFLICT, "somebody else is cleaning up the table", retry=True) from error
        self.live.retired.add(version)
        self.own.add(version)

    def _move_aside(self, version: int, path: str) -> None:
        store = self.live.table.files
        size = self.live.files[path].size if path in self.live.files else store.size(path)
        try:
            store.move(path, retired.path_of(path), size)
        except (OSError, RuntimeError, ValueError) as error:
            if not size or not errors.is_full(str(error)):
                raise
            self.unsaved[version] = zlib.compress(store.read(path, 0, size), 1)
            store.remove(path)

    def confirm(self, may_wait: bool) -> bool:
        """Read all roots again, and put back the versions that one needs. Say whether the other files may go now."""
        live = self.live
        lent = self._lent(may_wait and not self.unsaved)
        if lent is not None:
            time.sleep(max(self._settled_at - time.monotonic(), 0))
        restores = self._pending_restores()
        live.catch_up()
        live.keep(lent or ())
        live.keep(version for path, version in restores.items() if not live.is_alive(path))
        recoverable.keep(live)
        self._keep_evidence()
        back = [version for version in live.going if live.manifests[version] in live.listed]
        live.retired.difference_update(back)  # its delete was denied, or another cleanup has put it back
        live.keep(back)
        self.put_back()
        return lent is not None

    def _lent(self, may_wait: bool) -> list[int] | None:
        """Ask the leader which versions clones need. None: its search comes later, and then serves many tables."""
        if not self.job.request.rechecks_clones or not self.live.retired:
            return []
        digest = hashlib.sha256(str(sorted(self.live.retired)).encode()).hexdigest()
        question = Retired(
            retired=digest, just_retired=bool(self.own), may_wait=may_wait, versions=len(self.live.manifests)
        )
        self.job.supervisor.progress("searching for clones")
        answer = self.job.supervisor.lent_versions(question)
        self.job.supervisor.progress("cleaning up")
        if error := answer.get("error"):
            raise Failure(Outcome.FAILED, f"no version was removed: {error}", retry=True)
        return None if answer.get("later") else answer.get("versions", [])

    def _pending_restores(self) -> dict[str, int]:
        """Return the versions of restores in flight, by their transactions. Lance writes those before it reads one."""
        live, store = self.live, self.live.table.files
        if not self.own:
            return {}
        paths = set(store.under("_transactions")).difference(live.transactions.values())
        recent = [p for p in paths if p not in live.files or live.files[p].arrived > self._began - COMMITTING]
        found = zip(recent, store.each(recent, self._restored_by), strict=True)
        return {path: version for path, version in found if version in self.own}

    def _restored_by(self, path: str) -> int:
        with contextlib.suppress(FileNotFoundError, LookupError, TypeError, ValueError):  # it is being written
            number, operation = transactions.operation_of(self.live.table.files.content(path) or b"")
            if number == Operation.RESTORE:
                return int(dict(protobuf.fields(operation))[1])
        return 0

    def put_back(self) -> None:
        """Bring back the retired versions that no longer go. One that has lost files only keeps the others."""
        live = self.live
        versions = self._with_their_files(live.retired - live.going)
        if not versions:
            return
        with live.table.synced():
            like = self._any_manifest()
            list(live.table.files.each(versions, lambda version: self._put_back(version, like)))
            if (now := self._any_manifest()) != like:
                self._follow_migration(versions, now)

    def _with_their_files(self, versions: set[int]) -> list[int]:
        if not versions:
            return []
        needs, ordered = Needs(self.live, self.own), sorted(versions)
        found = zip(ordered, self.live.table.files.each(ordered, self._stored), strict=True)
        return [version for version, stored in found if stored and needs.are_met(version, stored)]

    def _stored(self, version: int) -> ManifestFile | None:
        if version in self.unsaved:
            return ManifestFile(zlib.decompress(self.unsaved[version]))
        content = self.live.table.files.content(retired.path_of(self.live.manifests[version]))
        return ManifestFile(content) if content else None

    def _any_manifest(self) -> str:
        """Return a name in the scheme that the table has now, or is migrating to. With both, it does not open."""
        listed = filter(MANIFEST.fullmatch, self.live.table.files.under("_versions"))
        return manifest.path_like(max(listed, key=len), 1)

    def _put_back(self, version: int, like: str) -> None:
        live, store = self.live, self.live.table.files
        stored, path = self._stored(version), manifest.path_like(like, version)
        transaction = live.transactions.get(version)
        if stored and transaction and stored.inline_transaction() and not store.contains(transaction):
            store.write(transaction, stored.inline_transaction())
        if version in self.unsaved:
            store.write(path, zlib.decompress(self.unsaved.pop(version)))
        else:
            store.move(retired.path_of(live.manifests[version]), path)
        self._rename(version, path)
        live.retired.remove(version)
        self.own.discard(version)

    def _follow_migration(self, versions: list[int], like: str) -> None:
        """Rename the manifests that came back after a migration had listed the others."""
        store = self.live.table.files
        for version in versions:
            path = manifest.path_like(like, version)
            with contextlib.suppress(FileNotFoundError):
                store.move(self.live.manifests[version], path)
            self._rename(version, path)

    def _rename(self, version: int, path: str) -> None:
        self.live.manifests[version] = path
        self.live.keep_files([path])

    def undo(self) -> None:
        """Bring back what this cleanup has retired. What does not come back is left to the next one."""
        self.live.keep(self.own)
        with contextlib.suppress(Failure, OSError, RuntimeError, ValueError):
            self.put_back()
