"""The one module that changes a table. Each change passes every guard, unless it names an exemption, and is synced.

Where time passes between the guards and the change, a `prepare` function returns the function that makes it.
The leader's permit comes last. Only a change that is exempt from all guards needs none: it takes back a harmful one.
"""

from __future__ import annotations

import contextlib
import tempfile
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, replace
from enum import Enum, auto
from pathlib import Path
from typing import Any

from lance import LanceDataset, LanceOperation, Transaction
from lance.commit import CommitConflictError
from lance.optimize import Compaction, CompactionMetrics, RewriteResult

from engine.job import Job
from engine.lancelib import conflicts, disk, manifest, recommit, remap, rowids, transactions
from engine.lancelib.conflicts import Conflicts
from engine.lancelib.manifest import Flags
from engine.message import Reason
from engine.outcome import Failure, Outcome, Refusal
from engine.safety import autocleanup, compatibility, flags, formats, memwal, owner, readers, store
from engine.safety.liveness import Liveness
from engine.safety.permit import Permit

COMPACTION_COMMITS = 2  # the first reserves the ids of the new fragments
DELETES_PER_PERMIT = 1000
MOVES_ROWS = "would point to wrong rows afterwards"


class Guard(Enum):
    STORE = auto()
    UNKNOWN_FLAGS = auto()
    HIDDEN_SEGMENTS = auto()
    FOREIGN_INDEXES = auto()
    LIVE_FILES = auto()
    AUTO_CLEANUP = auto()
    DISK = auto()
    MEMWAL = auto()
    FEATURE_FLAGS = auto()


@dataclass(frozen=True)
class Change:
    """What the guards need to know of a change."""

    commits: int = 1
    size: int = 0  # bytes that it has yet to write
    foreign_harm: str = ""  # what it does to an index that Lance does not know
    added_flags: Callable[[], Flags] = Flags  # makes it in a clone
    operation: LanceOperation.BaseOperation | None = None  # unless Lance builds that by itself
    read: LanceDataset | None = None  # the version that the operation has read


def check_cleanup(job: Job, ds: LanceDataset) -> None:
    """A cleanup keeps or deletes a segment without reading it. But no erasure can tell what a hidden one holds."""
    check(job, ds, Change(commits=0), exempt=[Guard.HIDDEN_SEGMENTS] if job.erasure is None else [])


def check(job: Job, ds: LanceDataset, change: Change, *, exempt: Collection[Guard] = ()) -> None:
    """Run the guards on the newest version. A job may also do so early, to spare work that would be refused."""
    guards: dict[Guard, Callable[[], None]] = {
        Guard.STORE: lambda: store.check(job),
        Guard.UNKNOWN_FLAGS: lambda: formats.check_flags(manifest.flags(ds)),
        Guard.HIDDEN_SEGMENTS: lambda: formats.check_segments(job, ds),
        Guard.FOREIGN_INDEXES: lambda: readers.check_foreign_indexes(job, change.foreign_harm),
        Guard.LIVE_FILES: lambda: autocleanup.check_files(job, ds, change.commits, change.operation),
        Guard.AUTO_CLEANUP: lambda: autocleanup.check(job, ds, change.commits, change.operation),
        Guard.DISK: lambda: check_space(job, change.size),
        Guard.MEMWAL: lambda: memwal.check(job, ds, change.read, change.operation),
        Guard.FEATURE_FLAGS: lambda: flags.check(job, change.added_flags),
    }
    for guard in Guard:
        if guard not in exempt:
            guards[guard]()


def check_space(job: Job, size: int) -> None:
    if size:  # a manifest alone may use the reserve, or a full disk would stop drops and repairs
        disk.require(job.table.uri, size)


def prepare(
    job: Job,
    ds: LanceDataset,
    tx: Transaction,
    *,
    exempt: Collection[Guard] = (),
    indexes_of: LanceDataset | None = None,
) -> Callable[[], LanceDataset]:
    """Guard a transaction that has read `ds`.

    `indexes_of` is a version that had the resulting indexes. The commit gets no flag for them that it lacked.
    """
    table = job.table
    newest = table.open()
    needless = flags.needless(job, manifest.flags(indexes_of)) if indexes_of is not None else Flags()
    change = Change(
        foreign_harm="" if isinstance(tx.operation, LanceOperation.CreateIndex) else MOVES_ROWS,
        added_flags=lambda: flags.of_operation(job, ds, newest, tx.operation) - needless,
        operation=tx.operation,
        read=ds,
    )
    check(job, newest, change, exempt=exempt)
    permit = Permit(job, lambda: check(job, table.open(), change, exempt=exempt), needed=set(exempt) != set(Guard))
    permit.require()  # before the caller's last checks, and while a denial leaves no doubt about the commit

    def send() -> LanceDataset:
        with table.synced():
            permit.require()
            # By address: a handle whose version was cleaned up meanwhile would skip the checks for conflicts.
            landed = LanceDataset.commit(table.address, tx, storage_options=table.options)
            if manifest.flags(landed) - needless != manifest.flags(landed):
                path, stored = manifest.stored(table, landed.version)
                table.files.write(path, stored.without_flags(needless).content)
        return landed

    return send


def transaction(
    job: Job,
    ds: LanceDataset,
    tx: Transaction,
    *,
    exempt: Collection[Guard] = (),
    indexes_of: LanceDataset | None = None,
) -> LanceDataset:
    return prepare(job, ds, tx, exempt=exempt, indexes_of=indexes_of)()


def optimize(job: Job, ds: LanceDataset, index: str, merged: int | None, size: int) -> None:
    """Index new rows, and merge so many segments, or as many as Lance likes. `ds` moves to the new version."""
    change = Change(size=size, added_flags=lambda: flags.of_optimize(job, ds, index))
    check(job, ds, change)
    options: dict[str, Any] = {} if merged is None else {"num_indices_to_merge": merged}
    with job.table.synced():
        Permit(job, lambda: check(job, job.table.open(), change)).require()
        ds.optimize.optimize_indices(index_names=[index], **options)


def any_compaction(job: Job, ds: LanceDataset) -> Change:
    return Change(COMPACTION_COMMITS, foreign_harm=MOVES_ROWS, added_flags=lambda: flags.of_compaction(job, ds))


def prepare_compaction(
    job: Job, ds: LanceDataset, results: list[RewriteResult]
) -> Callable[[], tuple[LanceDataset, CompactionMetrics]]:
    """Guard the commit of rewritten fragments, which rewrites their index segments."""
    table = job.table
    if ds.has_stable_row_ids and compatibility.reader(job.request) < rowids.FIXED_IN:
        results = [rowids.without_overlaps(result) for result in results]
    large = remap.is_large(ds, results)
    size = remap.Affected(ds).size({f.id for result in results for f in result.original_fragments})
    change = replace(any_compaction(job, ds), commits=COMPACTION_COMMITS + large, size=size)
    check(job, ds, change)

    def send() -> tuple[LanceDataset, CompactionMetrics]:
        with table.synced():
            Permit(job, lambda: check(job, table.open(), change)).require()
            handle = ds
            if large:
                nothing = Transaction(ds.version, transactions.no_change())
                LanceDataset.commit(table.address, nothing, storage_options=table.options)
                handle = remap.in_compact_mode(table, ds)
            return handle, Compaction.commit(handle, results, {"defer_index_remap": False})

    return send


def barrier(job: Job, ds: LanceDataset, needed: Conflicts) -> bool:
    """Commit a version that equals the newest one and has some conflicts. Say whether no other commit came first."""
    table = job.table
    owner.check_creates(table.uri)
    path, head = manifest.stored(table, ds.version)
    formats.check_manifest(path, head)
    stored, transaction = conflicts.barrier(head, needed)
    if table.address != table.uri:
        return barrier_through_dynamodb(job, ds, transaction)
    check_cleanup(job, ds)
    named = f"_transactions/{stored.transaction_file}"
    with table.synced():
        Permit(job).require()
        table.files.write(named, transaction)
        try:
            table.files.create(manifest.path_like(path, stored.version), stored.content)
        except FileExistsError:
            table.files.remove(named)
            return False
    return True


def barrier_through_dynamodb(job: Job, ds: LanceDataset, transaction: bytes) -> bool:
    if autocleanup.is_next(ds):
        raise Refusal(Reason.AUTO_CLEANUP, "the next commit would set off the table's own cleanup (lance.auto_cleanup)")
    check(job, ds, Change(added_flags=lambda: flags.of_operation(job, ds, ds, transactions.no_change())))
    with tempfile.TemporaryDirectory() as folder:
        tx = recommit.decoded(Path(folder), transaction)
    Permit(job, lambda: check(job, job.table.open(), Change())).require()
    try:
        LanceDataset.commit(job.table.address, tx, storage_options=job.table.options)
    except CommitConflictError:
        return False
    return True


@contextlib.contextmanager
def retiring(job: Job) -> Iterator[None]:
    """Guard the removal of versions. It must be on disk before any of their files goes."""
    with job.table.synced():
        Permit(job).require()
        yield


@contextlib.contextmanager
def revocable(job: Job) -> Iterator[None]:
    """Have a cancel or a changed rule raise within a step of a cleanup or at its end, so that it can be undone."""
    job.supervisor.ready()
    yield
    Permit(job).require()
    job.supervisor.again()
    job.supervisor.progress("cleaning up")


def prepare_deletes(job: Job, live: Liveness) -> Callable[[list[str]], set[str]]:
    """Return the function that deletes dead files. That returns those for which it is denied."""
    check_cleanup(job, live.ds)

    def check_dead(paths: list[str]) -> None:
        if needed := next(filter(live.is_alive, paths), None):
            raise Failure(Outcome.CONFLICT, f"{needed} is needed again", retry=True)

    def check_roots() -> None:
        going = set(live.going)
        live.catch_up()
        if needed := going - live.going:
            raise Failure(Outcome.CONFLICT, f"version {min(needed)} is needed again", retry=True)

    def delete(paths: list[str]) -> set[str]:
        check_dead(paths)
        denied: set[str] = set()
        with job.table.synced():  # until then an old version may be the only one on disk
            for start in range(0, len(paths), DELETES_PER_PERMIT):
                batch = paths[start : start + DELETES_PER_PERMIT]
                Permit(job, check_roots).require()
                check_dead(batch)
                denied |= job.table.files.remove_all(batch)
        return denied

    return delete


@contextlib.contextmanager
def replacing_files(job: Job) -> Iterator[None]:
    """Guard the replacement of damaged files. The table may not open, and Lance makes no commit."""
    store.check(job)
    with job.table.synced():
        Permit(job).require()
        yield
