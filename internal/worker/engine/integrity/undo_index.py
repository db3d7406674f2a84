"""Puts back the segments that an index had before a commit."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import replace

from lance import Index, LanceDataset, LanceOperation

from engine.damage import gates
from engine.damage.structure import CorruptError, decoding, inspect
from engine.damage.versions import CACHE, History, Segment, Version
from engine.integrity import tested
from engine.job import Job
from engine.lancelib import manifest, reuse, transactions
from engine.lancelib.clone import cloned
from engine.lancelib.transactions import derive, read, removed, stub
from engine.message import TABLE, Command, Reason, lancemaster
from engine.outcome import Failure, Refusal
from engine.request import Undone
from engine.safety import compatibility

# After these, rows may be back that the old index never had.
REWINDS = (LanceOperation.Overwrite, LanceOperation.Restore)
HIDES_OLD_VALUES = (15, 0)  # the first Lance that finds an updated row only by its new values


def refused(why: str, action: str = "", command: Command = ()) -> Failure:
    return Refusal(Reason.NOT_UNDOABLE, why, action, command)


def take_back(job: Job, history: History, undone: Undone) -> str:
    """Undo the commit that made a version. Return what was done, or nothing if it is undone already."""
    prepared = prepare(job, history, undone)
    if not prepared:
        return ""
    send, text = prepared
    send()
    return text


def prepare(job: Job, history: History, undone: Undone) -> tuple[Callable[[], None], str] | None:
    """Return the function that commits and what it does, or None if that is done already."""
    name = job.index = undone.index_name
    number, transaction = undone.version, undone.transaction
    before, after = around(history, number, transaction)
    head = history.newest()
    if segments(head, name) == segments(before, name):
        return None
    later = [version for n in range(number + 1, head.number + 1) if (version := history.at(n))]
    mark = derive(transaction, "undo")
    if any((tx := version.transaction()) and tx.uuid == mark for version in later):
        return None
    if len(later) < head.number - number:
        raise refused(f"some versions since {number} were cleaned up, so nothing shows what became of {name}")
    check_unchanged(name, after, later)
    old: list[Index] = []
    if segments(before, name):
        check_fits(name, before, [after, *later])
        check_updates(job, name, later)
        if undone.mutation != "REPAIR":  # that has replaced a damaged index
            check_files(before, name)
        old = described(before, name)
    new = [stub(uid, name) for uid in segments(head, name)]
    queried = [name] if old and undone.mutation != "REPAIR" else []
    if queried and gates.structure(head, head.fragments.values()):
        why = f"the table is damaged, so the old {name} cannot be tested"
        raise refused(why, "first run", lancemaster("repair", TABLE))
    # A flag is needless only if neither the old index nor the others have had it.
    flagged = head.manifest.flags - before.manifest.flags
    model = head if flagged - manifest.ROW_ADDRESS_INDEXES != flagged or not old else before
    planned = tested.Planned(head, LanceOperation.CreateIndex(old, new), head.rows, model, queried, bool(queried))
    text = f"{name} is as it was in version {before.number}" if old else f"dropped {name}"
    return tested.prepare(job, planned, mark), text


def check_updates(job: Job, name: str, later: list[Version]) -> None:
    """Refuse what only an older application would see: it finds an updated row by its old values, too."""
    if compatibility.reader(job.request) >= HIDES_OLD_VALUES:
        return
    for version in later:
        if version.ds.has_stable_row_ids and transactions.kind(version.transaction()) == "Update":
            why = f"rows with stable ids were updated in version {version.number}, without the old {name}"
            raise refused(why, "build it again with", tested.build(name))


def around(history: History, number: int, transaction: str) -> tuple[Version, Version]:
    """Open the versions before and after a commit."""
    if not history.whole or not history.at(max(history.whole)):
        history.table.open()  # says why
    before, after = history.at(number - 1), history.at(number)
    if not before or not after:
        raise refused(f"version {number if before else number - 1} is no longer there, as after a cleanup")
    made = after.transaction()
    if not made or made.uuid != transaction:
        raise refused(f"version {number} is not the one that it made; the table was replaced or rolled back")
    return before, after


def segments(version: Version, name: str) -> dict[str, Segment]:
    return {s.id: s for s in version.segments if s.name == name}


def definition(ds: LanceDataset, name: str) -> list[tuple[object, ...]]:
    found = [(d.type_url, d.fields, dict(d.details or {})) for d in ds.describe_indices() if d.name == name]
    return [(url, fields, details | {"runtime_hints": None}) for url, fields, details in found]


def check_unchanged(name: str, after: Version, later: list[Version]) -> None:
    """Refuse if the index is no longer the job's. An optimize or a compaction does not make it another."""
    if not later or segments(later[-1], name).keys() == segments(after, name).keys():
        return
    for previous, version in zip([after, *later], later, strict=False):
        had, has = segments(previous, name), segments(version, name)
        tx = version.transaction() if had.keys() != has.keys() else None
        guarded = tx and any(index.name == name and index.uuid not in had for index in removed(tx))
        if bool(had) != bool(has) or guarded:
            what = "built again" if has else "dropped"
            raise refused(f"{name} was {what} in version {version.number}", "undo that first")
    if definition(after.ds, name) != definition(later[-1].ds, name):
        raise refused(f"{name} has been replaced by another index since")


def check_fits(name: str, before: Version, later: list[Version]) -> None:
    """Refuse an old index that would give wrong rows now. New and deleted rows do no harm."""
    again = ("build it again with", tested.build(name))
    head = later[-1]
    if segments(before, reuse.NAME).keys() - segments(head, reuse.NAME).keys():
        raise refused(f"a compaction has replaced the fragment reuse index, which the old {name} needs", *again)
    covered = {i for segment in segments(before, name).values() for i in segment.fragments} & before.fragments.keys()
    if segments(before, reuse.NAME):  # the manifest has the fragments from before the deferred remap
        covered = set(before.fragments)
    for version in later:
        tx = version.transaction()
        if not tx or isinstance(tx.operation, REWINDS):
            raise refused(f"the table was overwritten or restored in version {version.number}", *again)
        if any(f.id in covered for group in transactions.compacted(tx) for f in group.old_fragments):
            raise refused(f"the compaction in version {version.number} has moved the rows of the old {name}", *again)
    index = next((d for d in before.ds.describe_indices() if d.name == name), None)
    fields = {field for segment in segments(before, name).values() for field in segment.fields}
    for column in index.field_names if index else []:
        then, now = before.ds.lance_schema.field(column), head.ds.lance_schema.field(column)
        if not then or not now or then.id() != now.id():
            raise refused(f"the column {column} was dropped, renamed or changed since", *again)
        fields |= {child.id() for child in then.children()}
    for number in covered & head.fragments.keys():
        old, new = before.fragments[number], head.fragments[number]
        files = [[file.path for file in f.files if fields.intersection(file.fields)] for f in (old, new)]
        if files[0] != files[1] or old.overlays != new.overlays or new.num_deletions < old.num_deletions:
            raise refused(f"rows of fragment {number} have changed since the old {name} was built", *again)


def check_files(before: Version, name: str) -> None:
    roots = before.history.roots
    for segment in segments(before, name).values():
        folder = segment.folder
        files = segment.listed or [replace(folder, path=path) for path in roots[folder.root].under(folder.path)]
        if (segment.fragments and not files) or any(inspect(roots[file.root], file) for file in files):
            raise refused(f"the files of the old {name} in {roots.name(folder)} are gone or damaged")


def described(before: Version, name: str) -> list[Index]:
    """Return all that a commit needs to know of an index. pylance tells it only of one that is dropped."""
    tx = None
    with contextlib.suppress(CorruptError), decoding(), cloned(before.history.table, before.ds, CACHE) as clone:
        (source,) = clone.base_paths().keys() - before.ds.base_paths().keys()
        clone.drop_index(name)
        tx = read(clone, clone.version)
    found = removed(tx) if tx else []
    if {index.uuid for index in found} != segments(before, name).keys():
        raise refused(f"pylance cannot read the old {name}")
    return [replace(index, base_id=None) if index.base_id == source else index for index in found]
