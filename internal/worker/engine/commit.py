"""The one module that changes a table. Each change passes every guard, unless it names an exemption, and is synced.

What changes an index or rewrites rows is also read in a preview first; see readback/.

Where time passes between the guards and the change, a `prepare` function returns the function that makes it.
The clearance for other writers and the leader's permit come last. Only a change that is exempt from all guards needs
neither: it takes back a harmful one.
"""

from __future__ import annotations

import contextlib
import functools
import tempfile
import time
import uuid
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from typing import TYPE_CHECKING

from lance import LanceDataset, LanceOperation, Transaction
from lance.commit import CommitConflictError
from lance.optimize import Compaction, RewriteResult

from engine import failures
from engine.job import ROUNDS, Job
from engine.lancelib import (
    access,
    conflicts,
    derived,
    disk,
    errors,
    manifest,
    recommit,
    remap,
    successors,
    transactions,
)
from engine.lancelib.conflicts import Conflicts
from engine.lancelib.manifest import Flags, ManifestFile
from engine.lancelib.optimizing import Optimized
from engine.lancelib.successors import Successor
from engine.message import Reason
from engine.outcome import Failure, Outcome, Refusal
from engine.quality import vectors
from engine.readback import indexes, rewrites
from engine.readback.indexes import WrongAnswersError
from engine.safety import autocleanup, division, flags, formats, memwal, owner, readers, store, writers
from engine.safety.discard import ERRORS, NEVER_OFFERED, discard, named
from engine.safety.permit import Permit
from engine.safety.plan import Plan
from engine.safety.writers import Clearance

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

COMPACTION_COMMITS = 2  # the first reserves the ids of the new fragments
RACES = 100  # that one commit runs
LULL = 1.0  # seconds, for which it waits for the start of a gap at most
DELETES_PER_PERMIT = 1000
NO_GAP = "other writers left no gap for a commit"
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
    WRITERS = auto()  # a change that is exempt from it still waits for holds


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
    for guard, run in guards.items():
        if guard not in exempt:
            run()


@contextlib.contextmanager
def cleared(job: Job, recheck: Callable[[], object] = lambda: None, *, only_holds: bool = False) -> Iterator[None]:
    """Make a change that could fail another's write. `recheck` repeats the guards after a wait."""
    with writers.clearance(job, only_holds=only_holds) as clearance:
        if clearance.require():
            recheck()
        try:
            yield
        except (OSError, RuntimeError) as error:
            clearance.in_doubt = errors.says(error, errors.UNREACHABLE)
            raise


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
    is_guarded = set(exempt) != set(Guard)
    moves_rows = is_guarded and not isinstance(tx.operation, LanceOperation.CreateIndex)

    def recheck() -> None:
        check(job, table.open(), change, exempt=exempt)

    permit = Permit(job, recheck, needed=is_guarded)
    permit.require()  # before the caller's last checks, and while a denial leaves no doubt about the commit

    def send() -> LanceDataset:
        clearance = (
            cleared(job, recheck, only_holds=Guard.WRITERS in exempt) if moves_rows else contextlib.nullcontext()
        )
        with clearance, table.synced():
            permit.require()
            # By address: a handle whose version was cleaned up meanwhile would skip the checks for conflicts.
            landed = access.commit(table.address, table.options, tx)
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


def optimize(job: Job, ds: LanceDataset, index: IndexDescription, merged: int | None, size: int) -> None:
    """Index new rows, and merge so many segments, or as many as Lance likes. `ds` moves to the new version.

    Raise WrongAnswersError if Lance cannot change the index, or if that fails its queries in a preview.
    """
    trial = functools.partial(flags.of_optimize, job, ds, index.name)
    check(job, ds, Change(size=size, added_flags=lambda: flags.forecast(trial, ds, f"optimize {index.type_url}")))
    merged = division.merged(job.request, ds, index, merged)
    try:
        with writers.unnamed_indexes(job):
            made = Optimized.of(job.table, ds, index, merged, division.suits_optimize(job.request, ds, index))
    except BaseException as error:  # a panic in Lance is no Exception
        if errors.says(error, errors.TRAINED_APART) or not failures.is_fault_of_lance(error, job.table):
            raise
        raise WrongAnswersError(index.name, f"the optimize fails: {errors.brief(error)}") from error
    job.own.update(made.folders)
    offered = NEVER_OFFERED
    added = Flags()
    try:
        if made.results:
            with made.previewed(job.table, ds, vectors.cache_for(ds, index)) as preview:
                added = flags.added_in(preview, ds)
                flags.check(job, lambda: added)
                indexes.check(job, ds, preview, [index.name])
        with job.table.synced():
            Permit(job, lambda: check(job, job.table.open(), Change(added_flags=lambda: added))).require()
            offered = ds.version
            with writers.unnamed_indexes(job):
                made.commit(ds)
    except BaseException as error:
        if offered == NEVER_OFFERED or errors.is_conflict(error):  # after any other error, the commit may still land
            discard(job.table, made.folders, offered)  # the table may never get a cleanup
        raise


def any_compaction(job: Job, ds: LanceDataset) -> Change:
    """Describe one whose work is yet to be done."""
    trial = functools.partial(flags.of_compaction, job, ds)
    return Change(0, foreign_harm=MOVES_ROWS, added_flags=lambda: flags.forecast(trial, ds, "compaction"))


def prepare_compaction(job: Job, ds: LanceDataset, results: list[RewriteResult]) -> Callable[[], LanceDataset]:
    """Guard Lance's own commit of rewritten fragments, which rewrites their index segments."""
    table = job.table
    large = remap.is_large(ds, results)
    size = remap.Affected(ds).size({f.id for result in results for f in result.original_fragments})
    change = Change(COMPACTION_COMMITS + large, size, MOVES_ROWS, lambda: flags.of_compaction(job, ds))
    check(job, ds, change)
    if rewrites.over(ds, results):  # the commit shows nothing beforehand, so the indexes are remapped twice
        rewrites.check_remap(job, ds, results)

    def send() -> LanceDataset:
        with cleared(job, lambda: check(job, table.open(), change)), table.synced():
            Permit(job, lambda: check(job, table.open(), change)).require()
            handle = ds
            if large:
                nothing = Transaction(ds.version, transactions.no_change())
                access.commit(table.address, table.options, nothing)
                handle = remap.in_compact_mode(table, ds)
            with writers.unnamed_indexes(job):
                Compaction.commit(handle, results, {"defer_index_remap": False})
            return handle

    return send


class Race:
    """Commits a version that is made for the newest one, with a conditional put. After a loss, it is made again.

    Unlike Lance's commit, it is rebased on nothing unseen, a loss is certain, and it takes only four round trips.
    """

    def __init__(
        self, job: Job, guard: Callable[[LanceDataset], None], needs: Collection[str] = (), claim: str = ""
    ) -> None:
        """`needs` are the uncommitted files that it names, the oldest first. A cleanup by others may take them.

        `claim` is that of their Drafts.
        """
        self.landed: ManifestFile | None = None  # also after an error
        self.in_doubt = False  # after an error: the version may be there, or still come
        self._job, self._table = job, job.table
        self._guard = guard
        self._needs = list(needs)
        self._watched = [*self._needs[:1], *filter(None, [claim])]
        self._clearance: Clearance | None = None
        self._guarded: object = None  # the shape of the version that the guards have seen
        self._spent: dict[str, int] = {}  # the files of the rounds that were lost, with their versions

    def run(self, make: Callable[[ManifestFile], Successor], *, harmless: bool = False) -> ManifestFile | None:
        """Return the new version, or None if others have left no gap. Raise ObstacleError if Lance has to commit.

        A harmless commit conflicts with no write of rows, so it waits for none.
        """
        owner.check_creates(self._table.uri)
        try:
            if not harmless:
                self._table.sync()  # the slow one, which must not use up the clearance
            with writers.clearance(self._job) as clearance:
                self._clearance = None if harmless else clearance
                try:
                    self._race(make)
                finally:
                    clearance.in_doubt = self.in_doubt
        except OSError as error:
            if not self.landed:
                raise
            why = f"version {self.landed.version} is committed, but may not survive a power cut: {errors.brief(error)}"
            raise Failure(Outcome.FAILED, why, retry=True) from error
        finally:
            discard(self._table, self._spent, min(self._spent.values(), default=0))
        return self.landed

    def _race(self, make: Callable[[ManifestFile], Successor]) -> None:
        table = self._table
        took = 0.0
        for _ in range(RACES):
            if not self._guarded:
                ds = table.open()
                path, head = manifest.stored_for(table, ds)
                formats.check_manifest(path, head)
                self._guard(ds)
                derived.check_copy(table, ds, head)
                list(table.files.each(self._needs, self._require))
                self._guarded = successors.shape(head)
            if self._has_waited():  # after the guards, which would outlast the clearance on an object store
                continue
            permit = Permit(self._job, lambda: self._guard(table.open()))
            permit.require()
            newest = ds.latest_version
            # A writer's gap is longest right after its commit.
            if after := successors.await_next(table.files, path, newest, min(2 * took, LULL)):
                head = after
            elif head.version != newest or took:  # after a loss, the manifests may have other names
                path, head = manifest.stored(table, newest)
            began = time.monotonic()
            if successors.shape(head) != self._guarded:
                self._guarded = None
            else:
                self._put(ds, path, head, make(head), permit)
            if self.landed:
                successors.advance_hint(table.files, self.landed.version)
                return
            took = time.monotonic() - began

    def _has_waited(self) -> bool:
        """Get the clearance. After a wait for it, the guards have to run again."""
        if self._clearance and self._clearance.require():
            self._guarded = None
        return not self._guarded

    def _put(self, ds: LanceDataset, like: str, head: ManifestFile, made: Successor, permit: Permit) -> None:
        files, version = self._table.files, made.stored.version

        def check_free() -> None:
            if ds.latest_version != version - 1:  # the put alone would also succeed in the gap that a cleanup has left
                raise FileExistsError

        def check_head() -> None:
            """The table may have been created again, or have other names now. One with both schemes does not open."""
            if not manifest.is_at(files, manifest.path_like(like, version - 1), head):
                self._guarded = None
                raise FileExistsError

        steps: list[Callable[[], None]] = [functools.partial(files.write, *file) for file in made.files().items()]
        steps += [functools.partial(self._require, path) for path in self._watched]
        try:
            with contextlib.suppress(FileExistsError), self._table.synced():
                list(files.each([*steps, check_head, check_free], lambda step: step()))
                if not permit.is_fresh() or not (self._clearance is None or self._clearance.is_fresh()):
                    if self._has_waited():
                        raise FileExistsError
                    permit.require()
                    check_head()
                    check_free()
                self._create(manifest.path_like(like, version), made)
        finally:
            if not self.landed and not self.in_doubt:
                self._spent |= dict.fromkeys(made.files(), version)

    def _create(self, path: str, made: Successor) -> None:
        """After an error, the versions tell whether it has landed. Others may have built on it, and removed it."""
        self.in_doubt = True
        try:
            self._table.files.create(path, made.stored.content)
        except FileExistsError:
            self.in_doubt = False
            raise
        except (Failure, OSError) as error:
            if not self._is_named([*made.files(), *self._needs], made.stored.version):
                if errors.says(error, errors.DENIED, errors.FULL):
                    raise
                failure = error if isinstance(error, Failure) else Failure(Outcome.FAILED, errors.brief(error), True)
                raise failure.within(f"it is not known whether version {made.stored.version} is committed") from error
        self.landed = made.stored
        self.in_doubt = False

    def _is_named(self, paths: list[str], since: int) -> bool:
        with contextlib.suppress(*ERRORS):
            return bool(named(self._table, paths, since))
        return False

    def _require(self, path: str) -> None:
        if not self._table.files.contains(path):
            raise taken(path)


def taken(path: str) -> Failure:
    return Failure(Outcome.CONFLICT, f"another program's cleanup has deleted the new file {path}", retry=True)


def barrier(job: Job, needed: Conflicts) -> bool:
    """Commit a version that equals the newest one and has some conflicts. Say whether others have left a gap."""
    if job.table.through_dynamodb:
        return any(barrier_through_dynamodb(job, job.table.open(), needed) for _ in range(ROUNDS))
    return bool(successor(job, lambda head: Successor(*conflicts.barrier(head, needed))))


def successor(job: Job, make: Callable[[ManifestFile], Successor]) -> ManifestFile | None:
    """Commit a changed copy of the newest version, which adds no feature. Return None if others have left no gap."""
    for _ in range(ROUNDS):
        race = Race(job, lambda newest: check_cleanup(job, newest))
        with contextlib.suppress(derived.ObstacleError):
            return race.run(make)
        complete(job, job.table.open())
    return None


def complete(job: Job, ds: LanceDataset) -> LanceDataset:
    """Have Lance commit nothing but what it derives from a version; see lancelib/derived.py."""
    nothing = Transaction(ds.version, transactions.no_change(), uuid=transactions.derive(str(uuid.uuid4()), "complete"))
    return transaction(job, ds, nothing, indexes_of=ds)


def barrier_through_dynamodb(job: Job, ds: LanceDataset, needed: Conflicts) -> bool:
    path, head = manifest.stored(job.table, ds.version)
    formats.check_manifest(path, head)
    _, transaction = conflicts.barrier(head, needed)
    if autocleanup.is_next(ds):
        raise Refusal(Reason.AUTO_CLEANUP, "the next commit would set off the table's own cleanup (lance.auto_cleanup)")
    check(job, ds, Change(added_flags=lambda: flags.of_operation(job, ds, ds, transactions.no_change())))
    with tempfile.TemporaryDirectory() as folder:
        tx = recommit.decoded(Path(folder), transaction)
    try:
        with cleared(job, lambda: check(job, job.table.open(), Change())):
            Permit(job, lambda: check(job, job.table.open(), Change())).require()
            access.commit(job.table.address, job.table.options, tx)
    except CommitConflictError:
        return False
    return True


@contextlib.contextmanager
def retiring(job: Job) -> Iterator[None]:
    """Guard the removal of versions. It must be on disk before any of their files goes."""
    with cleared(job, only_holds=True), job.table.synced():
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


def prepare_deletes(job: Job, plan: Plan) -> Callable[[list[str]], set[str]]:
    """Return the function that deletes dead files. That returns those for which it is denied."""
    check_cleanup(job, plan.ds)

    def check_dead(paths: list[str]) -> None:
        if needed := plan.alive(paths):
            raise Failure(Outcome.CONFLICT, f"{min(needed)} is needed again", retry=True)

    def check_roots() -> None:
        going = set(plan.going)
        plan.catch_up()
        if needed := going - plan.going:
            raise Failure(Outcome.CONFLICT, f"version {min(needed)} is needed again", retry=True)

    def delete(paths: list[str]) -> set[str]:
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
    """Guard the replacement of files under their own names. The table may not open, and Lance makes no commit."""
    store.check(job)
    with cleared(job, only_holds=True), job.table.synced():
        Permit(job).require()
        yield
