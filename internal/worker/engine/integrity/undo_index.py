"""Puts back the segments that an index had before a commit."""

from __future__ import annotations

from dataclasses import replace

from lance import Index, LanceDataset, LanceOperation

from engine.damage.structure import inspect
from engine.damage.versions import CACHE, History, Segment, Version
from engine.integrity import swap
from engine.job import Job
from engine.lancelib.clone import cloned
from engine.lancelib.transactions import derive, read, removed, stub
from engine.outcome import Failure, Outcome
from engine.report import Undone

# After these, rows may be back that the old index never had.
REWINDS = (LanceOperation.Overwrite, LanceOperation.Restore)


def refused(why: str) -> Failure:
    return Failure(Outcome.REFUSED, why)


def take_back(job: Job, history: History, undone: Undone) -> str:
    """Undo the commit that made a version. Return what was done, or nothing if it is undone already."""
    name = job.index = undone["index_name"]
    number, transaction = undone["version"], undone["transaction"]
    before, after = around(history, number, transaction)
    head = history.open(max(history.whole))
    if segments(head, name) == segments(before, name):
        return ""
    later = [version for n in range(number + 1, head.number + 1) if (version := history.at(n))]
    mark = derive(transaction, "undo")
    if any((tx := version.transaction()) and tx.uuid == mark for version in later):
        return ""
    if len(later) < head.number - number:
        raise refused(f"some versions since {number} were cleaned up, so nothing shows what became of {name}")
    check_unchanged(name, after, later)
    old: list[Index] = []
    if segments(before, name):
        check_fits(name, before, [after, *later])
        if undone["mutation"] != "REPAIR":  # that has replaced a damaged index
            check_files(before, name)
        old = described(before, name)
    new = [stub(uid, name) for uid in segments(head, name)]
    swap.commit(job, head, LanceOperation.CreateIndex(old, new), uid=mark)
    return f"{name} is as it was in version {before.number}" if old else f"dropped {name}"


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
            raise refused(f"{name} was {what} in version {version.number}; undo that first")
    if definition(after.ds, name) != definition(later[-1].ds, name):
        raise refused(f"{name} has been replaced by another index since")


def check_fits(name: str, before: Version, later: list[Version]) -> None:
    """Refuse an old index that would give wrong rows now. New and deleted rows do no harm."""
    again = "; build it again with: lancemaster index create"
    head = later[-1]
    covered = {i for segment in segments(before, name).values() for i in segment.fragments} & before.fragments.keys()
    for version in later:
        tx = version.transaction()
        if not tx or isinstance(tx.operation, REWINDS):
            raise refused(f"the table was overwritten or restored in version {version.number}{again}")
        groups = tx.operation.groups if isinstance(tx.operation, LanceOperation.Rewrite) else []
        if any(f.id in covered for group in groups for f in group.old_fragments):
            raise refused(f"the compaction in version {version.number} has moved the rows of the old {name}{again}")
    index = next((d for d in before.ds.describe_indices() if d.name == name), None)
    fields = set(index.fields if index else [])
    for column in index.field_names if index else []:
        then, now = before.ds.lance_schema.field(column), head.ds.lance_schema.field(column)
        if not then or not now or then.id() != now.id():
            raise refused(f"the column {column} was dropped, renamed or changed since{again}")
        fields |= {child.id() for child in then.children()}
    for number in covered & head.fragments.keys():
        old, new = before.fragments[number], head.fragments[number]
        files = [[file.path for file in f.files if fields.intersection(file.fields)] for f in (old, new)]
        if files[0] != files[1] or old.overlays != new.overlays or new.num_deletions < old.num_deletions:
            raise refused(f"rows of fragment {number} have changed since the old {name} was built{again}")


def check_files(before: Version, name: str) -> None:
    roots = before.history.roots
    for segment in segments(before, name).values():
        folder = segment.folder
        files = segment.listed or [replace(folder, path=path) for path in roots[folder.root].under(folder.path)]
        if (segment.fragments and not files) or any(inspect(roots[file.root], file) for file in files):
            raise refused(f"the files of the old {name} in {roots.name(folder)} are gone or damaged")


def described(before: Version, name: str) -> list[Index]:
    """Return all that a commit needs to know of an index. pylance tells it only of one that is dropped."""
    with cloned(before.history.table, before.ds, CACHE) as clone:
        (source,) = clone.base_paths().keys() - before.ds.base_paths().keys()
        clone.drop_index(name)
        tx = read(clone, clone.version)
    found = removed(tx) if tx else []
    if {index.uuid for index in found} != segments(before, name).keys():
        raise refused(f"pylance cannot read the old {name}")
    return [replace(index, base_id=None) if index.base_id == source else index for index in found]
