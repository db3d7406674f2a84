"""Removes old versions of a table, and old files that no version has.

Lance's own cleanup is not used. It goes by file times, which a copy changes, and it knows nothing of stale handles.
The worker's plan says what goes, and this executes it; see safety/plan.py.
Versions go first, and their files only after the roots were read again; see retirement.py.
"""

from __future__ import annotations

import itertools
import os
import re
import time
from dataclasses import replace
from datetime import timedelta

from lance import LanceDataset

from engine import commit
from engine.damage import gates
from engine.erasure.ledger import Ledger
from engine.erasure.remnants import Kept
from engine.indexes import shelf
from engine.job import Job
from engine.lancelib import disk, errors, manifest, retired
from engine.lancelib.errors import DENIED
from engine.lancelib.files import Entry
from engine.lancelib.table import Table
from engine.lancelib.transactions import Operation
from engine.maintenance import erased, marker, originals, recoverable
from engine.maintenance.evidence import Evidence
from engine.maintenance.report import report
from engine.maintenance.retirement import Retirement
from engine.maintenance.witnesses import Witnesses
from engine.message import TABLE, Message, Reason, Severity, lancemaster, note
from engine.outcome import Failure, Outcome, size
from engine.protocol import Result
from engine.report import counted, some
from engine.request import CleanupRequest
from engine.safety import compatibility, links, orphans, uncommitted, writers
from engine.safety.plan import Plan

FOLDERS = ("_versions", "_transactions", "data", "_deletions", "_indices", "_blobs")


def cleanup(job: Job[CleanupRequest]) -> Result:
    job.supervisor.progress("cleaning up")
    job.count(bytes_freed=0)
    run = Run(job)
    run.prepare()
    if run.plan.going:
        with marker.kept(job, run.plan.files, run.witnesses.columns_replaced):
            run.remove_versions()
            if run.without_room:
                run = Run(job, earlier=run)
                run.remove_versions()
    run.evidence.judge()
    notices = run.notices()
    if run.ledger and job.erasure is not None and not run.waiting:
        notices = run.erase(run.ledger) or notices
    kept = [*run.evidence.notices, *run.recoverable.notices, *run.logged()]
    return report(job, run.ds, run.summary(), [*kept, *notices])


class Run:
    """One pass over a table. A second one follows only on a full disk."""

    def __init__(self, job: Job[CleanupRequest], earlier: Run | None = None) -> None:
        self.job = job
        self.retention = timedelta(milliseconds=job.request.older_than_ms)
        self.ds = job.table.open()
        self.plan = plan_of(job, self.ds, sorted(earlier.without_room) if earlier else None)
        self.expired = {version for version in self.plan.manifests if version < self.plan.retained}
        self.postponed: Message | None = None  # why the witnesses stay, or the versions of a running statement
        self.plan.keep(self.being_read())
        self.recoverable = recoverable.keep(self.plan)
        self.evidence = Evidence(job, self.plan)
        self.evidence.keep()
        self.delete = commit.prepare_deletes(job, self.plan)
        self.retirement = Retirement(job, self.plan, self.evidence.keep)
        self.retirement.resume(self.expired)
        self.witnesses = Witnesses(job, self.plan)
        self.ledger: Ledger | None = earlier.ledger if earlier else None
        self.without_room: set[int] = earlier.without_room if earlier else set()  # witnesses whose barrier did not fit
        self.waiting = 0  # retired versions whose files stay until the next cleanup
        self.removed: set[str] = set()  # paths
        self.versions: int = earlier.versions if earlier else 0  # that are gone
        self.freed: int = earlier.freed if earlier else 0  # bytes of those
        self.done: list[str] = earlier.done if earlier else []

    def being_read(self) -> set[int]:
        """Return the versions on which a running statement may have begun. Its commit fails without that one."""
        orphan_age = self.job.request.orphan_age_ms
        if orphan_age is not None and orphan_age < 1000 * uncommitted.SILENCE:
            return set()  # a person has said that nothing writes
        committed = self.plan.committed
        replaced = {version: committed[later] for version, later in itertools.pairwise(sorted(committed))}
        going = self.plan.going - self.plan.retired
        recent = {version for version in going if replaced[version] > time.time() - uncommitted.ABANDONED}
        reading = writers.of(self.job).reading_since() if recent else None
        if not reading:
            return set()
        since, why = reading
        needed = {version for version in recent if replaced[version] > since}
        self.postponed = why if needed else None
        return needed

    def prepare(self) -> None:
        """Check the table, and remove its leftovers: they would pass for those of a writer that a barrier waits for."""
        job, plan = self.job, self.plan
        if plan.going - plan.retired:
            check_deletes(job)
        if plan.going:
            links.check(job, plan, plan.dead().released if links.linked(job) else [])
            going = plan.going - plan.retired
            sources = originals.check(job, plan.ds, going, plan.versions_of(Operation.REWRITE))
            if sources := sources | gates.check_cleanup(job, plan.ds, going - sources.keys()):
                plan.keep(sources)
                self.witnesses = Witnesses(job, plan)  # they depend on the versions that stay
                self.recoverable.versions |= sources
                self.recoverable.notices += set(sources.values())
        self.ledger = erased.keep_history(job, plan)
        self.remove_leftovers()

    def remove_versions(self) -> None:
        """On a full disk, make room for the barrier: with all else that goes, and in the second pass with witnesses."""
        if not self.replace_witnesses() and not self.without_room:
            self.without_room = set(self.witnesses.versions)
            self.witnesses.keep()
        if not self.retire():
            self.retirement.postpone()
            self.waiting = len(self.plan.going)
            self.job.count(versions_retired=self.waiting)
            return
        self.remove_mark()
        self.remove_files()
        self.replace_witnesses()
        self.remove_manifests(self.plan.going)
        if not self.replace_witnesses():
            raise disk.NoSpace("there is no room for the commit that protects stale handles").after(self.summary())
        self.check_denied(self.retirement.denied)

    def replace_witnesses(self) -> bool:
        """Commit the barriers that are still needed, or let the witnesses stay. Say whether there was room."""
        try:
            self.postponed = self.witnesses.replace() or self.postponed
        except (Failure, OSError, ValueError) as error:
            if not errors.is_full(str(error)):
                raise
            return False
        self.witnesses.keep()
        if self.postponed and self.witnesses.versions:
            why = replace(self.postponed, code=Reason.OF_OUTCOME)
            raise Failure(Outcome.CONFLICT, why, retry=True).within("the cleanup is not finished")
        return True

    def retire(self) -> bool:
        """Take the versions out of the table, and say whether their files may go now."""
        plan = self.plan
        plan.catch_up()
        if manifest.HINT in plan.files and manifest.hinted(plan.table.files) <= max(plan.going, default=-1):
            # An older writer has left it behind. Lance would take the last version before the gap for the newest.
            self.freed += self.remove([plan.files[manifest.HINT]])
        try:
            with commit.revocable(self.job):
                self.retirement.retire()
                return self.retirement.confirm(may_wait=not (self.without_room or self.retirement.denied))
        except BaseException:
            self.retirement.undo()
            raise

    def remove_mark(self) -> None:
        if mark := self.plan.files.get(retired.INTACT):
            self.remove([mark])

    def remove_files(self) -> None:
        """Blobs go first, since only the rows prove that they are dead."""
        plan = self.plan
        released = [file for file in plan.dead().released if not file.path.startswith("_transactions/")]
        if not released:
            return
        self.freed += self.remove([file for file in released if file.path.endswith(".blob")])
        self.freed += self.remove(released)
        plan.catch_up()
        if lost := sorted(plan.named([file.path for file in released if file.path in self.removed])):
            self.remove_manifests(plan.retired)  # or a restore could bring such a version back
            why = f"a tag, a branch or a commit was under way for a version that is removed, and lacks {some(lost, 2)}"
            raise Failure(Outcome.DAMAGED, why).then("see what is affected with", lancemaster("verify", TABLE))
        self.retirement.put_back()

    def remove_manifests(self, versions: set[int]) -> None:
        """They go last, since they prove to the next cleanup that the other files are dead."""
        plan = self.plan
        transactions = {plan.transactions.get(version, "") for version in plan.going} & plan.files.keys()
        self.freed += self.remove([plan.files[path] for path in transactions - plan.named(transactions)])
        files = []
        for version in sorted(versions & plan.retired):
            path = plan.manifests[version]
            listed = plan.files.get(path) or plan.files.get(retired.path_of(path))
            files.append(Entry(retired.path_of(path), listed.size if listed else 0, 0, 0))
        self.freed += self.remove(files)
        self.versions += len(files)

    def remove_leftovers(self) -> None:
        job, plan = self.job, self.plan
        if parts := shelf.sweep(job, plan.ds, plan.files, plan.named):
            job.count(bytes_freed=parts)
            self.done.append(f"removed {size(parts)} of abandoned builds")
        if not plan.retired:
            self.remove_mark()
        # A move that was cut short leaves a retired copy of a manifest that is in the table, maybe under a newer name.
        copies = {path: manifest.version_of(path) for path in retired.among(plan.files)}
        listed = {version for version, path in plan.manifests.items() if path in plan.files} - plan.going
        self.remove([plan.files[retired.path_of(path)] for path, version in copies.items() if version in listed])
        dead = plan.dead()
        unnamed = [file for file in dead.unnamed if file.path not in dead.checkpoints]
        if self.ledger and job.erasure is not None and job.request.orphan_age_ms is not None:
            unnamed = erased.without_short_writes(job.request.orphan_age_ms, plan, self.ledger, unnamed)
        old = orphans.expired(plan, unnamed)
        if old:
            plan.catch_up()  # the check of the newest version may have taken long
            needed = plan.alive([file.path for file in old])
            old = [file for file in old if file.path not in needed]
        if freed := self.remove(old):
            self.done.append(f"removed {size(freed)} in files that no version names")

    def erase(self, ledger: Ledger) -> list[Message]:
        """Remove our own copies of removed values, and name what still has some."""
        before = len(self.removed)
        checkpoints = erased.remove_kept(self.job, self.plan, ledger, self.retention, self.remove)
        if checkpoints or len(self.removed) > before:
            self.done.append("removed what repairs and builds had kept")
        unlisted = {self.plan.manifests[version] for version in self.plan.retired}
        explained = self.recoverable.versions | self.evidence.versions()
        why = Kept(self.plan.retained, self.witnesses.for_columns, self.postponed, explained, self.evidence.undeleted)
        why = replace(why, returned=self.recoverable.files)
        return erased.settle(self.job, self.plan, ledger, self.removed | checkpoints | unlisted, why)

    def remove(self, files: list[Entry]) -> int:
        """Delete files, and return their bytes."""
        files = [f for f in files if f.path not in self.removed and not links.leads_outside(self.job, f.path)]
        if not files:
            return 0
        denied = self.delete([file.path for file in files])
        self.removed.update(file.path for file in files)
        freed = sum(file.size for file in files if file.path not in denied)
        self.job.count(bytes_freed=freed)
        self.check_denied(denied)
        return freed

    def check_denied(self, denied: set[str]) -> None:
        if denied:
            why = f"{counted(len(denied), 'file')} could not be deleted, such as {min(denied)}"
            cure = f"allow the worker to delete in {self.job.table.uri}"
            raise Failure(Outcome.DENIED, why).then(cure).after(self.summary())

    def summary(self) -> list[str]:
        if self.waiting:
            return [f"removed {counted(self.waiting, 'version')}, whose files go after a search for clones", *self.done]
        if self.versions:
            return [f"freed {size(self.freed)} in {counted(self.versions, 'version')}", *self.done]
        return self.done

    def logged(self) -> list[Message]:
        """Name the blobs that stay only for a MemWAL."""
        plan = self.plan
        kept = [file for path, file in plan.files.items() if plan.may_be_logged(path) and not plan.blobs.may_need(path)]
        if not kept:
            return []
        what = f"kept {size(sum(file.size for file in kept))} of blobs that only rows in the table's MemWAL can need"
        return [note(Reason.MEM_WAL, what, f"once the application has dropped it, delete {some(plan.logs, 2)}")]

    def notices(self) -> list[Message]:
        """Say why versions stay."""
        if self.evidence.notices:
            return []
        spared = {} if self.job.request.files_only else self.plan.ask("spared")["spared"]
        if not spared:
            return [] if self.summary() else [note(Reason.NOT_WORTHWHILE, "nothing is old enough")]
        versions = counted(spared["spared_versions"], "old version")
        notices = [note(Reason.NOT_WORTHWHILE, f"spared {versions} for {spared['spared_for']}")]
        if self.postponed:
            later = self.postponed.after("some of them go with a later cleanup, since ")
            notices.append(replace(later, severity=Severity.NOTE))
        return notices


def plan_of(job: Job[CleanupRequest], ds: LanceDataset, only: list[int] | None) -> Plan:
    """Have the worker make it. If `only` names versions, those go in place of the expired ones."""
    major, minor = compatibility.reader(job.request)
    return Plan(
        job,
        ds,
        only=[] if job.request.files_only else only,
        retention_ns=job.request.older_than_ms * 10**6,
        jobs_from=max(min(job.request.keep_from_version, ds.version), 1),
        handles_from=job.request.handles_from_version,
        oldest_reader=f"lance-{major}.{minor}",
        erases=job.erasure is not None,
        through_dynamodb=job.table.through_dynamodb,
    )


def check_deletes(job: Job) -> None:
    """Fail before any version goes, if its files would have to stay."""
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
