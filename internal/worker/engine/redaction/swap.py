"""Puts the new versions in place. Each changes in one step, so it reads either as before or as planned.

The newest version of a branch gets successors first, whose conflicts stop the writers that have read the old files.
After that nobody builds on it any more, and it can be replaced like the older ones.
"""

from __future__ import annotations

import contextlib
import time
import uuid
from collections.abc import Iterator

from engine import commit
from engine.job import Job
from engine.lancelib import late, manifest, protobuf, sources, successors, transactions
from engine.lancelib.conflicts import Conflicts
from engine.lancelib.manifest import ManifestFile, StoredSegment
from engine.lancelib.protobuf import delimited
from engine.lancelib.successors import Successor
from engine.lancelib.transactions import Operation
from engine.message import Message, Reason
from engine.outcome import Failure, Outcome
from engine.redaction import manifests
from engine.redaction.record import State
from engine.redaction.rewrite import Rewrite, with_stand_ins
from engine.redaction.survey import Change, Survey, segments_of, transaction_path
from engine.redaction.versions import OvertakenError, Version
from engine.safety import holds, writers
from engine.safety.permit import Permit

UPDATED, REMOVED = 1, 2  # the fields of Delete
NEW_INDEXES, REMOVED_INDEXES = 1, 2  # of CreateIndex


class Swap:
    def __init__(self, job: Job, survey: Survey, rewrite: Rewrite, state: State) -> None:
        self._job = job
        self._survey = survey
        self._rewrite = rewrite
        self._state = state

    def run(self, made: dict[Change, ManifestFile], free_from: dict[str, int]) -> None:
        """Note in `free_from` for each branch the version from which on its commits are not this erasure's."""
        self._check_drafts()
        for change in self._survey.changes:
            version = change.version
            if version.is_head and (change.fragments or change.indexes):
                with self._guarded():
                    free_from[version.prefix] = self._follow(change)
            elif version.is_head:
                free_from[version.prefix] = version.stored.version
        if not made:
            return
        with self._guarded():
            # Those with rows go last, since only their rows tell the next attempt which dictionary entries are dead.
            for change in sorted(made, key=lambda change: bool(change.lost)):
                self._replace(change, made[change])

    @contextlib.contextmanager
    def _guarded(self) -> Iterator[None]:
        with commit.replacing_files(self._job):
            check_pins(self._job)
            self._state.check_owner(self._job.table)
            yield

    def _check_drafts(self) -> None:
        """Another program's cleanup may take a file that no version names."""
        files = self._job.table.files
        needed = sorted(self._rewrite.needed)
        for path, is_there in zip(needed, files.each(needed, files.contains), strict=True):
            if not is_there:
                raise commit.taken(path)

    def _replace(self, change: Change, new: ManifestFile) -> None:
        """A version that a cleanup has removed meanwhile must not come back."""
        job, version = self._job, change.version
        if not writers.of(job).commit_lock.stands():
            raise OvertakenError
        Permit(job).require()
        if job.table.files.content(version.path) != version.stored.content:
            return
        self._excuse_deletes(version, version.fragments.keys() - new.fragment_ids())
        if change.fragments or change.indexes or new.inline_transaction() != version.stored.inline_transaction():
            job.table.files.write(version.path, new.content)
        if change.transaction and transaction_path(version) in version.tree.files:
            job.table.files.write(transaction_path(version), change.transaction)

    def _excuse_deletes(self, version: Version, dropped: set[int]) -> None:
        """A delete from a fragment that its version then lacks would pass for one that a compaction has overtaken."""
        if not dropped:
            return
        files, number = self._job.table.files, version.stored.version
        finder = late.Finder(files)
        finder.see(version.stored)
        if number < manifest.DETACHED and (following := files.content(manifest.path_like(version.path, number + 1))):
            finder.see(ManifestFile(following))
        for delete in finder.ignored(lambda at, fragment: at == number and fragment in dropped):
            files.write(delete.mark(late.APPLIED), b"")

    def _follow(self, change: Change) -> int:
        """Commit the rows, the indexes, and a barrier against the index builds that have read the old rows."""
        version = change.version
        job = self._job.on(version.history.table)
        if change.fragments:
            land(commit.successor(job, lambda head: self._without_rows(change, head)))
        if change.indexes:
            land(commit.successor(job, lambda head: self._with_indexes(change, head)))
        if change.fragments:
            land(commit.barrier(job, Conflicts(blocked=change.fragments)))
        newest = self._at(version, manifest.stored(job.table, job.table.open().version)[1])
        known = {segment.id for segment in segments_of(version)} - self._survey.segments
        if any(s.id not in known and s.id not in self._rewrite.fresh for s in segments_of(newest)):
            raise OvertakenError  # others have built an index meanwhile
        return newest.stored.version

    def _at(self, version: Version, head: ManifestFile) -> Version:
        return Version(version.tree, manifest.path_like(version.path, head.version), head)

    def _without_rows(self, change: Change, head: ManifestFile) -> Successor:
        """Others may have deleted further rows. If those match, an update may have moved them to a new fragment."""
        old, now = change.version, self._at(change.version, head)
        fragments = dict(now.fragments)
        operation = b""
        for number in sorted(change.fragments):
            if number not in fragments or not sources.same(
                old.fragments[number], fragments[number], but_deletions=True
            ):
                raise OvertakenError
            deleted, lost = now.deleted(number), change.lost.get(number, frozenset())
            if not deleted >= old.deleted(number) or not deleted.isdisjoint(lost):
                raise OvertakenError
            if len(deleted) + len(lost) == old.described.fragments[number].physical_rows:
                del fragments[number]
                operation += delimited(REMOVED, protobuf.encoded(number))
            else:
                fragments[number] = self._rewrite.fragment(change, number, deleted | lost)
                operation += delimited(UPDATED, fragments[number])
        changed = manifests.with_fragments(head, fragments)
        return successors.of(changed, delimited(Operation.DELETE, operation), new_id())

    def _with_indexes(self, change: Change, head: ManifestFile) -> Successor:
        now = self._at(change.version, head)
        found = {name: self._rewrite.stand_ins.find(now, name) for name in change.indexes}
        if not all(found.values()):
            raise OvertakenError
        changed = with_stand_ins(now, found)
        operation = b""
        for field, stored in ((NEW_INDEXES, changed), (REMOVED_INDEXES, head)):
            entries = (entry for entry in stored.index_entries() if StoredSegment.parse(entry).name in found)
            operation += b"".join(delimited(field, entry) for entry in entries)
        return successors.of(changed, delimited(Operation.CREATE_INDEX, operation), new_id())


def new_id() -> str:
    return transactions.derive(str(uuid.uuid4()), "erasure")


def land(landed: object) -> None:
    if not landed:
        raise Failure(Outcome.CONFLICT, Message(Reason.TABLE_BUSY, commit.NO_GAP), retry=True)


def check_pins(job: Job) -> None:
    """Postpone the erasure while the command of a pin runs. It has a lease as a hold has, and reads the old files."""
    table, watched = job.main, writers.of(job)
    if not any(path.endswith(".pin") for path in table.files.under(holds.FOLDER)):
        return
    files = holds.listed(table)
    now = time.time() + watched.commit_lock.skew(files)
    for path, file in files.items():
        if path.endswith(".pin") and now - file.modified < holds.TERM:
            name = "".join(filter(str.isprintable, str(holds.stored(table, path).get("pin", ""))))
            watched.held = Message(Reason.TABLE_BUSY, f"a command is reading the pin {name[: holds.LONGEST_NAME]}")
            raise writers.Postponed(watched.held)
