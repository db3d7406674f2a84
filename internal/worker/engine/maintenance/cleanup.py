"""Removes old versions of a table, and old files that no version has.

Lance's own cleanup is not used. It goes by file times, which a copy changes, and it knows nothing of stale handles.
"""

from __future__ import annotations

import os
import re
from dataclasses import replace
from datetime import datetime, timedelta

from lance import LanceDataset

from engine import commit
from engine.damage import gates
from engine.erasure.holders import Kept
from engine.erasure.ledger import Ledger
from engine.indexes import shelf
from engine.integrity.record import Past
from engine.job import Job
from engine.lancelib import disk, errors, manifest
from engine.lancelib.errors import DENIED
from engine.lancelib.files import Entry
from engine.lancelib.references import References
from engine.lancelib.table import Table
from engine.maintenance import erased, marker
from engine.maintenance.report import report
from engine.maintenance.witnesses import Witnesses
from engine.message import Message, Reason, Severity, note
from engine.outcome import Failure, Outcome, size
from engine.protocol import Result
from engine.report import counted
from engine.safety import formats, links, liveness, orphans
from engine.safety.liveness import Liveness, unit

FOLDERS = ("_versions", "_transactions", "data", "_deletions", "_indices", "_blobs")


def cleanup(job: Job) -> Result:
    job.supervisor.progress("cleaning up")
    ds = job.table.open()
    retention = timedelta(milliseconds=job.request["older_than_ms"])
    files = job.table.files.inventory(ds)
    references = References(job.table, files, formats.check_manifest)
    references.read(ds)
    expired = expired_versions(references, datetime.now().astimezone() - retention)
    live = Liveness(job, files, unneeded(job, ds, expired), references)
    run = Run(job, live)
    job.count(bytes_freed=0)
    if live.going:
        check_deletes(job)
        links.check(job, live, live.dead()[0] if links.linked(job) else [])
        gates.check_cleanup(job, live.ds, live.going)
    ledger = erased.keep_history(job, live)
    run.remove_leftovers(retention)  # first, since they would pass for those of a writer that a barrier waits for
    if live.going:
        run.remove_versions()
    notices = run.notices(len(expired))
    if ledger and job.erasure is not None:
        notices = run.erase(ledger, retention, max(expired, default=0) + 1) or notices
    return report(job, ds, run.done, notices)


class Run:
    """One cleanup."""

    def __init__(self, job: Job, live: Liveness) -> None:
        self.job = job
        self.live = live
        self.delete = commit.prepare_deletes(job, live)
        self.witnesses = Witnesses(job, live)
        self.postponed: Message | None = None  # why the witnesses stay
        self.removed: set[str] = set()  # paths
        self.freed = 0  # bytes
        self.versions = 0  # that are gone
        self.done: list[str] = []

    def remove_versions(self) -> None:
        before = self.freed
        with marker.kept(self.job, self.live.files, self.witnesses.columns_replaced):
            self.replace_witnesses()
            self.remove_all_but(set())
        if self.versions:
            self.done.insert(0, f"freed {size(self.freed - before)} in {counted(self.versions, 'version')}")

    def replace_witnesses(self) -> None:
        """On a full disk, make room for the barrier: with all else that goes, and at last with the witnesses."""
        full = False
        for staying in (set(self.witnesses.versions), set()):
            try:
                self.postponed = self.witnesses.replace()
                break
            except (Failure, OSError, ValueError) as error:
                if not errors.is_full(str(error)):
                    raise
            full = True
            self.remove_all_but(staying)
        else:
            self.postponed = self.witnesses.replace()
        if self.postponed and full:  # the witnesses cannot stay without their files
            why = replace(self.postponed, code=Reason.OF_OUTCOME)
            raise Failure(Outcome.CONFLICT, why, retry=True).within("the cleanup is not finished")
        self.witnesses.keep()

    def remove_all_but(self, witnesses: set[int]) -> None:
        """Remove the files of the versions that go, and then the manifests, which prove that those files are dead."""
        live = self.live
        live.catch_up()
        going = sorted(live.going - witnesses)
        transactions = {live.transactions.get(version) for version in live.going}
        released = live.dead()[0]
        self.remove([file for file in released if file.path not in transactions])
        if going and manifest.HINT in live.files and manifest.hinted(self.job.table.files) <= going[-1]:
            # An older writer has left it behind. Lance would take the last version before the gap for the newest.
            self.remove([live.files[manifest.HINT]])
        manifests = [live.files[live.manifests[version]] for version in going if live.manifests[version] in live.files]
        self.versions += sum(file.path not in self.removed for file in manifests)
        self.remove(manifests)
        own = {live.transactions.get(version) for version in going}
        self.remove([file for file in released if file.path in own])

    def remove_leftovers(self, retention: timedelta) -> None:
        job, live = self.job, self.live
        if parts := shelf.sweep(job.table, live.ds, live.files, live.is_alive):
            job.count(bytes_freed=parts)
            self.done.append(f"removed {size(parts)} of abandoned builds")
        checkpoints = shelf.folders(live.files)
        unnamed = [file for file in live.dead()[1] if unit(file.path) not in checkpoints]
        old = orphans.expired(job, live, unnamed, retention)
        if old:
            live.catch_up()  # the check of the newest version may have taken long
            old = [file for file in old if not live.is_alive(file.path)]
        linked = tuple(f"{link.name}/" for link in links.linked(job))  # there, they may be those of another table
        if freed := self.remove([file for file in old if not file.path.startswith(linked)]):
            self.done.append(f"removed {size(freed)} in files that no version names")

    def erase(self, ledger: Ledger, retention: timedelta, retained: int) -> list[Message]:
        """Remove our own copies of removed values, and name what still has some."""
        before = self.freed
        checkpoints = erased.remove_kept(self.job, self.live, ledger, retention, self.remove)
        if checkpoints or self.freed > before:
            self.done.append("removed what repairs and builds had kept")
        why = Kept(retained, self.witnesses.for_columns, self.postponed)
        return erased.settle(self.job, self.live, ledger, self.removed | checkpoints, why)

    def remove(self, files: list[Entry]) -> int:
        """Delete files, and return their bytes."""
        files = [f for f in files if f.path not in self.removed and not links.leads_outside(self.job, f.path)]
        if not files:
            return 0
        denied = self.delete([file.path for file in files])
        self.removed.update(file.path for file in files)
        freed = sum(file.size for file in files if file.path not in denied)
        self.freed += freed
        self.job.count(bytes_freed=freed)
        if denied:
            why = f"{counted(len(denied), 'file')} could not be deleted"
            raise (
                Failure(Outcome.DENIED, why)
                .then(f"allow the worker to delete in {self.job.table.uri}")
                .after(self.done)
            )
        return freed

    def notices(self, expired: int) -> list[Message]:
        """Say why versions stay."""
        left = expired - self.versions
        if not left:
            return [] if self.done else [note(Reason.NOT_WORTHWHILE, "nothing is old enough")]
        spared = f"spared {counted(left, 'old version')} for open handles, tags, branches, clones or jobs"
        notices = [note(Reason.NOT_WORTHWHILE, spared)]
        if self.postponed:
            later = self.postponed.after("some of them go with a later cleanup, since ")
            notices.append(replace(later, severity=Severity.NOTE))
        return notices


def expired_versions(references: References, moment: datetime) -> set[int]:
    """Readers may have opened what was the newest version at that moment, however old it is."""
    old = {version for version, committed in references.committed.items() if committed <= moment}
    return old - {max(old, default=0)}


def unneeded(job: Job, ds: LanceDataset, expired: set[int]) -> set[int]:
    """Leave out the versions of tags and branches, and those that the master names for handles, jobs and clones."""
    keep_from = min(job.request.get("keep_from_version", job.admitted), ds.version)
    going = {version for version in expired if version < keep_from}.difference(job.request.get("keep_versions", []))
    if not going:
        return going
    maybe_tagged = max(Past.of(job.table.files).lost_tags(job.table.files).values(), default=0)
    return {version for version in going if version > maybe_tagged} - liveness.pinned(ds)


def check_deletes(job: Job) -> None:
    """Fail before any file goes, if others of the same version would have to stay."""
    for name in FOLDERS:
        if denies_deletes(job.table, name):
            cure = f"allow the worker to delete in {job.table.uri}/{name}"
            raise Failure(Outcome.DENIED, "no version was removed, as deletes are denied").then(cure)


def denies_deletes(table: Table, folder: str) -> bool:
    if path := disk.local(f"{table.uri}/{folder}"):
        return path.is_dir() and not os.access(path, os.W_OK | os.X_OK, effective_ids=True)
    try:
        table.files.remove(f"{folder}/nothing")
    except (OSError, ValueError) as error:
        return re.search(DENIED, str(error)) is not None
    return False
