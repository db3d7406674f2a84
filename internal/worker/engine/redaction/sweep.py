"""Deletes the files that an erasure has replaced, and names the others that may have its rows."""

from __future__ import annotations

import contextlib
import time
import uuid
from collections import defaultdict
from collections.abc import Iterable, Iterator

from engine import commit
from engine.erasure import external, kept
from engine.erasure.census import Census, Kind
from engine.erasure.ledger import Removal
from engine.erasure.remnants import SKEW, lasting, listed
from engine.indexes import shelf
from engine.job import Job
from engine.lancelib import disk, fields, managed, protobuf, transactions
from engine.lancelib.files import Entry
from engine.lancelib.transactions import Operation
from engine.maintenance.retirement import COMMITTING, GRACE
from engine.message import Message
from engine.outcome import Failure, Outcome
from engine.protocol import Retired
from engine.redaction import blobs
from engine.redaction.record import State
from engine.redaction.versions import MANIFEST, Tree, prefix_of
from engine.safety import links, orphans
from engine.safety.permit import Permit
from engine.safety.plan import Plan
from engine.safety.units import unit

ANY_COST = 1 << 40  # as the versions of a cleanup: a search for clones is worth that many


def everything_stays(job: Job) -> Plan:
    return Plan(job, job.table.open(), only=[], through_dynamodb=job.table.through_dynamodb)


def files_in(plan: Plan, paths: Iterable[str]) -> dict[str, Entry]:
    """Return some files with their blobs, and those in some folders, each by the name that manifests have for it."""
    wanted = {unit_in(path, prefix_of(path)): prefix_of(path) for path in paths}
    prefixes = set(wanted.values())
    found = {}
    for path, file in plan.files.items():
        for prefix in filter(path.startswith, prefixes):
            if wanted.get(unit_in(path, prefix)) == prefix:
                found[path.removeprefix(prefix)] = file
    return found


def unit_in(path: str, prefix: str) -> str:
    return unit(path.removeprefix(prefix))


def remove_unnamed(job: Job, paths: Iterable[str]) -> None:
    """Delete those of some files and folders that no version needs."""
    plan = everything_stays(job)
    files = files_in(plan, paths)
    needed = plan.alive(files.keys())
    going = [file for name, file in files.items() if name not in needed]
    links.check(job, plan, going)
    remove(job, going)


def remove(job: Job, files: list[Entry]) -> None:
    files = [file for file in files if not links.leads_outside(job, file.path)]
    for first in range(0, len(files), commit.DELETES_PER_PERMIT):
        batch = files[first : first + commit.DELETES_PER_PERMIT]
        with job.table.synced():  # until then an old manifest may be the one on disk
            Permit(job).require()
            denied = job.table.files.remove_all([file.path for file in batch])
        if denied:
            cure = f"allow the worker to delete in {job.table.uri}"
            raise Failure(Outcome.DENIED, f"{min(denied)} could not be deleted").then(cure)
        job.count(bytes_freed=sum(file.size for file in batch))


def remove_replaced(job: Job, state: State) -> set[str]:
    """Delete what the new versions have replaced, and what was written in vain. Return what must go, and is named.

    A branch, a clone or a restore that has read an old manifest gets the time to appear, and then keeps its files.
    """
    if state.doomed or state.replaced:
        time.sleep(GRACE)
        check_restores(job)
        check_clones(job)
    state.check_owner(job.table)
    remove_unnamed(job, [*state.doomed, *state.replaced, *state.drafts])
    plan = everything_stays(job)
    names = {path: path.removeprefix(prefix_of(path)) for path in state.doomed}
    named = plan.named(names.values())
    return {path for path, name in names.items() if name in named}


def check_restores(job: Job) -> None:
    """Lance writes the transaction of a restore before it reads the old manifest."""
    plan = everything_stays(job)
    for file in plan.dead().unnamed:
        if file.path.startswith("_transactions/") and file.arrived > time.time() - COMMITTING:
            with contextlib.suppress(LookupError, TypeError, ValueError):  # it is being written
                number, operation = transactions.operation_of(job.table.files.content(file.path) or b"")
                if number == Operation.RESTORE:
                    version = dict(protobuf.fields(operation))[1]
                    raise Failure(Outcome.CONFLICT, f"a restore of version {version} is under way", retry=True)


def check_clones(job: Job) -> None:
    """The leader fails if a clone uses a file that no version has any more."""
    if job.request.rechecks_clones:
        job.supervisor.progress("searching for clones")
        question = Retired(retired=uuid.uuid4().hex, just_retired=True, may_wait=False, versions=ANY_COST)
        if error := job.supervisor.lent_versions(question).get("error"):
            raise Failure(Outcome.FAILED, f"the old files stay: {error}", retry=True)


def overwrite_blobs(job: Job, state: State) -> None:
    """Delete the files of managed blobs, or put zeros into those that other rows still use under the same name."""
    if not state.blobs:
        return
    tree = Tree(job.table)
    in_use: blobs.Ranges = defaultdict(set)
    seen: set[object] = set()
    for version in tree.read(tree.paths):
        columns = tuple(version.stored.columns())
        unseen = {number: f for number, f in version.fragments.items() if (version.prefix, columns, f) not in seen}
        seen.update((version.prefix, columns, fragment) for fragment in unseen.values())
        ds = version.open(unseen)
        for name, ranges in blobs.ranges_in(fields.blob_descriptors(ds, ds.get_fragments())).items():
            in_use[name] |= ranges if name in state.blobs else set()
    for path, file in tree.files.items():
        erased = [(position, size) for position, size in state.blobs.get(managed.name_of(path), ())]
        if erased and not in_use[managed.name_of(path)]:
            remove(job, [file])
        elif zeros := blobs.without(erased, in_use[managed.name_of(path)]):
            with commit.replacing_files(job):
                blobs.copy(job.table.files, path, job.table.files, path, zeros)


def remove_kept(job: Job) -> None:
    """Delete our own copies of rows: the checkpoints of builds, and what repairs have set aside."""
    for folder in kept.checkpoints(job.table):
        Permit(job).require()
        shelf.Shelf(job.table, folder).remove()
    aside = [file for path, file in everything_stays(job).files.items() if kept.is_set_aside(path)]
    if aside:
        Permit(job).require()
        kept.close_repairs(job.table, aside)
        remove(job, aside)


def strays(job: Job, plan: Plan, state: State, *, is_done: bool) -> Iterator[Message]:
    """Name the files that belong to no version, and so cannot be searched. Beforehand, leave out those that will go."""
    census = Census(plan, sorted(plan.manifests.keys() - plan.retired), {})
    going = set() if is_done else going_with_the_erasure(plan, state)
    rewritten = {root for root in census.unlisted if MANIFEST.fullmatch(root)}
    since = Removal(state.began, state.version or plan.ds.version)
    left = defaultdict(list)
    for path, kind in census.unproven.items():
        is_later = kind == Kind.UNCOMMITTED and census.is_later(path, since)
        is_searched = kind == Kind.UNLISTED and rewritten.issuperset(census.unlisted_with(path))
        if not (path in going or is_later or is_searched):
            left[kind == Kind.UNCOMMITTED].append(path)
    if paths := external.unreferenced(plan.ds, job.table.uri, left[False]):
        what = f"{listed('the file', paths)} belongs to no version, and may have the rows"
        yield lasting(what, "delete it once the program that wrote it does not need it")
    if paths := left[True]:
        what = f"{listed('the uncommitted file', paths)} may have the rows"
        yield lasting(what, "if nothing writes, add --orphan-age 1s; else give an age above the longest write")
    if not disk.local(job.table.uri):
        answer = job.supervisor.noncurrent(time.time() + SKEW)
        if error := answer.get("error"):
            yield lasting(f"the bucket may keep versions of deleted files: {error}", "")
        elif answer.get("found"):
            cure = "delete the noncurrent versions below the table, or have a lifecycle rule expire them"
            yield lasting("the bucket keeps versions of deleted files", cure)


def going_with_the_erasure(plan: Plan, state: State) -> set[str]:
    dead = plan.dead()
    unnamed = [file for file in dead.unnamed if file.path not in dead.checkpoints]
    noted = [*state.doomed, *state.replaced, *state.drafts]
    files = [*dead.released, *orphans.expired(plan, unnamed), *files_in(plan, noted).values()]
    own = (path for path in plan.files if kept.is_set_aside(path))
    return {*(file.path for file in files), *dead.checkpoints, *own, *map(plan.location, plan.retired)}
