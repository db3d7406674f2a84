"""Takes back the changes in a repair's record, the last one first. That brings the damage back."""

from __future__ import annotations

from typing import Any

from lance import LanceOperation

from engine.damage.versions import History, Roots, Version
from engine.integrity import swap, undo_index
from engine.integrity.record import Record
from engine.integrity.repair import locked
from engine.integrity.undo_index import around, refused
from engine.job import Job
from engine.lancelib.manifest import HINT, version_of
from engine.lancelib.transactions import derive
from engine.report import Undone


def take_back(job: Job, repair: str) -> str:
    """Return what was done, or nothing if the repair is undone already."""
    roots = Roots(job.table)
    with locked(roots.own):
        record = Record(roots.own, repair)
        if not record.content:
            raise refused(f"its record in {record.folder} is gone")
        if record.get("undone"):
            return ""
        if not record.get("undoing"):
            check_files(roots, record)
            commits = [(entry, number) for entry in reversed(record.get("commits")) if (number := landed(roots, entry))]
            for entry, number in commits:
                around(History(roots, entry["branch"]), number, entry["transaction"])
                if "index" not in entry:
                    reverse(History(roots, entry["branch"]), number, entry["transaction"], record)
            for entry, number in commits:
                take_back_commit(job, History(roots, entry["branch"]), entry, number, record)
            record.add(undoing=[job.request["job_uuid"]])  # from here on the table may not open
        put_back(record)
        record.add(undone=[job.request["job_uuid"]])
    done = "the table has its damage again, unless those files were restored since"
    if record.get("dropped"):
        return f"{done}; if the application has written lost rows again, they are now in it twice"
    return done


def lost_manifests(record: Record) -> list[str]:
    paths = [entry["file"] for entry in record.get("set_aside")]
    return [path for path in paths if path.endswith(".manifest") and path not in record.get("restored")]


def check_files(roots: Roots, record: Record) -> None:
    for path in (entry["file"] for entry in record.get("set_aside")):
        if roots.own.size(record.kept_as(path)) is None:
            raise refused(f"{record.kept_as(path)} is gone")
        taken = path not in record.get("restored") and roots.own.size(path) is not None
        if taken and path.endswith(".manifest"):
            number = version_of(path[path.rindex("_versions/") :])
            raise refused(
                f"the table has a new version {number}, which would be lost; the old one is in {record.folder}"
            )
        if taken and not path.endswith(HINT):
            raise refused(f"{path} was created again")


def landed(roots: Roots, entry: dict[str, Any]) -> int:
    """Return the version that a commit has made, or 0 if it made none."""
    history = History(roots, entry["branch"])
    if entry["after"] not in history.whole:
        raise refused(f"version {entry['after']} is no longer there, as after a cleanup")
    return made_by(history, entry["after"], entry["transaction"])


def made_by(history: History, after: int, transaction: str) -> int:
    for version in filter(None, map(history.at, (n for n in history.whole if n > after))):
        if (tx := version.transaction()) and tx.uuid == transaction:
            return version.number
    return 0


def take_back_commit(job: Job, history: History, entry: dict[str, Any], number: int, record: Record) -> None:
    if "index" in entry:
        undone = Undone(mutation="REPAIR", index_name=entry["index"], version=number, transaction=entry["transaction"])
        undo_index.take_back(job, history, undone)
    elif change := reverse(history, number, entry["transaction"], record):
        head = history.open(max(history.whole))
        operation = change.operation(head) if isinstance(change, swap.Swap) else change
        swap.commit(job, head, operation, uid=derive(entry["transaction"], "undo"))


def reverse(
    history: History, number: int, transaction: str, record: Record
) -> swap.Swap | LanceOperation.Restore | None:
    """Return the change that takes back a commit of rows, or None if it has been made."""
    if made_by(history, number, derive(transaction, "undo")):
        return None
    before, after = around(history, number, transaction)
    head = history.open(max(history.whole))
    made = after.transaction()
    if made and isinstance(made.operation, LanceOperation.Restore):
        if head.fragments != after.fragments or head.ds.lance_schema != after.ds.lance_schema:
            raise refused("it restored a version with other columns or indexes, and the table was written since")
        return LanceOperation.Restore(before.number)
    if head.ds.lance_schema != after.ds.lance_schema:
        raise refused("the columns of the table have changed since")
    change = swap.towards(before, after, indexed_alike=indexed_alike(before, head, record))
    if head.number == number and any(fragment.deletion_file for _, fragment in change.added):
        return LanceOperation.Restore(before.number)  # so that the files keep the names that a backup has
    for changed in (*change.removed, *(fragment.id for fragment in change.changed)):
        if head.fragments.get(changed) != after.fragments[changed]:
            raise refused(f"rows of fragment {changed}, which it changed, were deleted, updated or compacted since")
    return change


def indexed_alike(before: Version, head: Version, record: Record) -> bool:
    """The indexes that the repair has rebuilt are taken back first."""
    rebuilt = {entry.get("index") for entry in record.get("commits")}
    return {s for s in head.segments if s.name not in rebuilt} <= set(before.segments)


def put_back(record: Record) -> None:
    """Put the damaged files in their places again. What the repair had restored there is kept."""
    table, kept = record.table, [entry["file"] for entry in record.get("set_aside")]
    for path in record.get("restored"):
        if table.size(path) is not None and table.size(record.kept_as(path, ".restored")) is None:
            table.duplicate(path, record.kept_as(path, ".restored"))
        if path not in kept and table.size(path) is not None:
            table.remove(path)
    for path in sorted(kept, key=lambda path: not path.endswith(".manifest")):
        if path not in lost_manifests(record) or table.size(path) is None:
            table.duplicate(record.kept_as(path), path)
