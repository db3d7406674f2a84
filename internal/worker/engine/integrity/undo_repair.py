"""Takes back the changes in a repair's record, the last one first. That brings the damage back."""

from __future__ import annotations

import fnmatch
import glob
from collections.abc import Callable
from typing import Any

from lance import LanceOperation

from engine import commit
from engine.damage import gates, refs
from engine.damage.reading import Reader
from engine.damage.versions import MANIFEST, History, Roots, Version
from engine.integrity import late, swap, tested, undo_index
from engine.integrity.manifests import UNDONE, by_application
from engine.integrity.record import Record
from engine.integrity.repair import hidden, locked
from engine.integrity.undo_index import around, refused
from engine.job import Job
from engine.lancelib import staging, transactions
from engine.lancelib.files import LocalStore, sync
from engine.lancelib.history import OURS, SAME_ROWS
from engine.lancelib.manifest import HINT, version_of
from engine.lancelib.transactions import derive
from engine.message import TABLE, lancemaster
from engine.report import some
from engine.request import Undone
from engine.safety import store, writers


def take_back(job: Job, repair: str) -> str:
    """Return what was done, or nothing if the repair is undone already."""
    roots = Roots(job.table)
    if isinstance(roots.own, LocalStore) and hidden(roots.own.folder, repair).is_dir():
        return move_back(job, roots.own, repair)
    with locked(roots.own):
        record = Record(roots.own, repair)
        if not record.content:
            raise refused(f"its record in {record.folder} is gone")
        if record.get("undone"):
            return ""
        if record.get("erased"):
            raise refused("an erasure has deleted the files that it set aside")
        if not record.get("undoing"):
            check_files(roots, record)
            if not record.get("closed"):
                check_predecessor(History(roots), record)
            store.check(job)
            take_back_commits(job, roots, record)
        with commit.replacing_files(job):
            put_back(record)
        record.add(undone=[job.request.job_uuid])
    done = "the table has its damage again, unless those files were restored since"
    if record.get("late") or record.get("given_up"):
        mended = record.get("set_aside") or record.get("dropped") or record.get("restored")
        done = late.undone(record) + (f"; {done}" if mended else "")
    if len(record.get("voided")) > len(record.get("closed")):
        done += "; what was indexed or compacted since is taken back, too"
    if outdated := record.get("outdated"):
        done += f"; {some(outdated)} stays aside, since the rows are in another order now"
    if record.get("dropped"):
        return f"{done}; if the application has written lost rows again, they are now in it twice"
    return done


def take_back_commits(job: Job, roots: Roots, record: Record) -> None:
    own = {}
    for branch, first, base in record.get("closed"):
        own[branch] = versions_to_void(History(roots, branch), first, base, record)
    entries = [entry for entry in reversed(record.get("commits")) if not own.get(entry["branch"])]
    made = [entry for entry in entries if landed(roots, entry)]
    for entry in made[1:]:  # any refusal comes before the first change
        prepare(job, roots, entry, record)
    for entry in made:
        if send := prepare(job, roots, entry, record):
            late.keep_rows(record)
            send()
    late.reopen(record)
    voided = [path for paths in own.values() for path in paths]
    if not all(has_rows_in_place(roots, entry) for entry in entries):
        record.add(outdated=record.get("foreign"))
    record.add(undoing=[job.request.job_uuid], voided=voided)  # from here on the table may not open


def has_rows_in_place(roots: Roots, entry: dict[str, Any]) -> bool:
    """Say whether the rows have the positions again that they had before a commit."""
    history = History(roots, entry["branch"])
    before = history.at(entry["after"])
    if not before:
        return False
    return list(history.newest().fragments.values())[: len(before.fragments)] == list(before.fragments.values())


def move_back(job: Job, table: LocalStore, repair: str) -> str:
    if table.folder.exists():
        raise refused(f"{table.folder} was created again; the old one is {hidden(table.folder, repair)}")
    with commit.replacing_files(job):
        hidden(table.folder, repair).rename(table.folder)
        sync(table.folder.parent)
    Record(table, repair).add(undone=[job.request.job_uuid])
    return "the folder is back, and does not open as a table"


def versions_to_void(history: History, first: int, base: int, record: Record) -> list[str]:
    """Return the manifests that follow the placeholders, the newest first. None may hold the application's work."""
    manifests = fnmatch.filter(record.get("restored"), f"{glob.escape(history.prefix)}_versions/*.manifest")
    written = (version_of(path.removeprefix(history.prefix)) for path in manifests)
    needed = {base, *(number for number in written if number > base)}  # a tag, a branch or a clone may keep the base
    if not needed.issubset(history.manifests):
        raise refused("the versions from before it are no longer there, as after a cleanup")
    ours = [staging.placeholder_id(first), *(entry["transaction"] for entry in record.get("commits"))]
    for ref in refs.read_all(history.roots.own):
        branch, number = ref.target if ref.file.kind == "tag" else ref.parent
        if branch == history.branch and number >= first:
            raise refused(
                f"the {ref.file.kind} {ref.name} needs version {number}, which it has made", "delete that first"
            )
    paths = []
    for number in sorted((n for n in history.manifests if n >= first), reverse=True):
        version = history.at(number)
        if not version or not (any(uid in version.manifest.transaction_file for uid in ours) or maintains(version)):
            why = f"the table has a new version {number}, which would be lost"
            raise refused(f"{why}; the files of the lost commits are in {record.folder}")
        paths.append(history.manifests[number].path)
    return paths


def maintains(version: Version) -> bool:
    """Say whether a commit is only maintenance, such as a rule does right after its repair and can do again."""
    before = version.history.at(version.number - 1)
    if not before or transactions.kind(version.transaction()) not in SAME_ROWS & OURS:
        return False
    same_indexes = {s.name for s in before.segments} == {s.name for s in version.segments}
    return same_indexes or transactions.is_ours(version.manifest.transaction_file)


def check_files(roots: Roots, record: Record) -> None:
    for path in (entry["file"] for entry in record.get("set_aside")):
        if roots.own.size(record.kept_as(path)) is None:
            raise refused(f"{record.kept_as(path)} is gone")
        taken = path not in record.get("restored") and roots.own.size(path) is not None
        if taken and MANIFEST.search(path):
            number = version_of(path[path.rindex("_versions/") :])
            raise refused(
                f"the table has a new version {number}, which would be lost; the old one is in {record.folder}"
            )
        if taken and not path.endswith(HINT):
            raise refused(f"{path} was created again")
    for _, transaction in record.get("vacated"):
        if transaction and not roots.own.contains(transaction):  # the next repair would have to give up its commit
            raise refused(f"{transaction} is no longer there, as after a cleanup")


def check_predecessor(history: History, record: Record) -> None:
    """Refuse to damage the newest manifest if the version from which a repair makes it again is gone."""
    restored = record.get("restored")
    number = max(history.manifests, default=0)
    while number in history.manifests and history.manifests[number].path in restored:
        number -= 1
    if number and number not in history.manifests:
        raise refused(f"version {number} is no longer there, as after a cleanup, so no whole manifest would be left")


def landed(roots: Roots, entry: dict[str, Any]) -> int:
    """Return the version that a commit has made, or 0 if it made none."""
    history = History(roots, entry["branch"])
    if entry["after"] not in history.whole:
        raise refused(f"version {entry['after']} is no longer there, as after a cleanup")
    number = made_by(history, entry["after"], entry["transaction"])
    later = range(entry["after"] + 1, max(history.manifests))
    if not number and any(version not in history.manifests for version in later):  # a tag has kept the one before
        raise refused(f"the versions after {entry['after']} are no longer there, as after a cleanup")
    return number


def made_by(history: History, after: int, transaction: str) -> int:
    for version in filter(None, map(history.at, (n for n in history.whole if n > after))):
        if (tx := version.transaction()) and tx.uuid == transaction:
            return version.number
    return 0


def prepare(job: Job, roots: Roots, entry: dict[str, Any], record: Record) -> Callable[[], None] | None:
    """Return the function that takes back a commit, or None if there is nothing to do."""
    number = landed(roots, entry)
    if not number:
        return None
    history = History(roots, entry["branch"])
    before, after = around(history, number, entry["transaction"])
    if "index" in entry:
        job.damaged.update(undo_index.segments(before, entry["index"]))
        undone = Undone(mutation="REPAIR", index_name=entry["index"], version=number, transaction=entry["transaction"])
        prepared = undo_index.prepare(job, history, undone)
        return prepared[0] if prepared else None
    if made_by(history, number, derive(entry["transaction"], "undo")):
        return None
    writers.of(job).foresee()  # before the change writes any file
    change = reverse(history, number, entry["transaction"], record)
    check_sizes(before)
    if isinstance(change, swap.Swap):
        job.own.update(f"data/{file.path}" for fragment in change.written for file in fragment.files)
    head = history.newest()
    operation, indexed = (change.operation(head), head) if isinstance(change, swap.Swap) else (change, before)
    # Somebody may have restored the files. Otherwise the damage is back, and no query would work.
    readable = not any(gates.structure(version, version.fragments.values()) for version in (before, head))
    readable = readable and not Reader(before).check(
        [f for f in before.fragments.values() if after.fragments.get(f.id) != f]
    )
    rebuilt = {other.get("index") for other in record.get("commits")}
    queried = sorted({s.name for s in indexed.segments if not s.is_system and s.name not in rebuilt})
    planned = tested.Planned(head, operation, head.rows + before.rows - after.rows, indexed, queried, readable)
    return tested.prepare(job, planned, derive(entry["transaction"], "undo"))


def check_sizes(version: Version) -> None:
    """Lance commits no data file unless an older manifest or the file itself tells its size."""
    for fragment in version.fragments.values():
        for file in version.data_files(fragment):
            if not file.size and not version.history.roots[file.root].size(file.path):
                restore = lancemaster("repair", TABLE, "--from", "COPY")
                raise refused(f"{file.path} is empty or missing", "restore it first with", restore)


def check_only_appended(after: Version, head: Version) -> None:
    """Refuse after a write that might have deleted or replaced the dropped rows, had they been there."""
    later = head.history.since(after.number, head.number)
    if later is None:
        raise refused(f"some versions since {after.number} were cleaned up, so nothing shows what was written")
    ids = [
        tx.uuid
        for version in later
        if transactions.is_ours(version.manifest.transaction_file) and (tx := version.transaction())
    ]
    cancelled = {uid for one in ids if derive(one, "undo") in ids for uid in (one, derive(one, "undo"))}
    for version in later:
        tx = version.transaction()
        if not tx or (transactions.kind(tx) not in {"Append", *SAME_ROWS} and tx.uuid not in cancelled):
            raise refused(
                f"version {version.number} has deleted, updated, overwritten or restored rows, so the old ones may be "
                "outdated",
                f"read those that you need from version {after.number - 1}",
            )


def reverse(history: History, number: int, transaction: str, record: Record) -> swap.Swap | LanceOperation.Restore:
    """Return the change that takes back a commit of rows."""
    before, after = around(history, number, transaction)
    head = history.newest()
    made = after.transaction()
    if made and isinstance(made.operation, LanceOperation.Restore):
        later = history.since(number, head.number)
        same_indexes = {s.name for s in head.segments} <= {s.name for s in after.segments}
        if later is not None and same_indexes and all(map(maintains, later)):
            return LanceOperation.Restore(before.number)
        if head.fragments != after.fragments or head.ds.lance_schema != after.ds.lance_schema:
            raise refused("it restored a version, and the table was written since")
        if not indexed_alike(after, head, record):
            raise refused("it restored a version, and an index was built since", "undo or drop that first")
        check_only_appended(after, head)
        if written := next(filter(sets_metadata, later or []), None):  # a restore takes back more than rows
            raise refused(f"it restored a version, and version {written.number} has changed the table's metadata since")
        return LanceOperation.Restore(before.number)
    return reverse_swap(before, after, head, record)


def reverse_swap(before: Version, after: Version, head: Version, record: Record) -> swap.Swap | LanceOperation.Restore:
    if head.ds.lance_schema != after.ds.lance_schema:
        raise refused("the columns of the table have changed since")
    if record.get("late") and transactions.kind(after.transaction()) == "Delete":
        check_only_appended(after, head)
        if copies := late.copies(before, after, head):
            return copies
    change = swap.towards(before, after, indexed_alike=indexed_alike(before, head, record))
    renamed = any(fragment.deletion_file or fragment.row_id_meta for _, fragment in change.added)
    indexed = head.segments or record.get("foreign")
    if (renamed or (change.added and indexed)) and only_own_commits(after, head, record):
        # Rows keep their ids and their places in the indexes, and files the names that a backup has.
        return LanceOperation.Restore(before.number)
    for changed in (*change.removed, *(fragment.id for fragment in change.changed)):
        if head.fragments.get(changed) != after.fragments[changed]:
            raise refused(f"rows of fragment {changed}, which it changed, were deleted, updated or compacted since")
    if record.get("dropped"):
        check_only_appended(after, head)
    return change


def sets_metadata(version: Version) -> bool:
    """Judge a commit that has changed no row. LanceDB commits an append even if it is empty."""
    return by_application(version) and transactions.kind(version.transaction()) != "Append"


def only_own_commits(after: Version, head: Version, record: Record) -> bool:
    """Say whether nothing was committed since but the repair's work on indexes, the undo of that, and barriers."""
    ids = [entry["transaction"] for entry in record.get("commits")]
    own = {*ids, *(derive(uid, "undo") for uid in ids)}
    later = head.history.since(after.number, head.number)
    made = [version.transaction() for version in later or []]
    return later is not None and all(tx and (tx.uuid in own or transactions.kind(tx) == "Barrier") for tx in made)


def indexed_alike(before: Version, head: Version, record: Record) -> bool:
    """The indexes that the repair has rebuilt are taken back first."""
    rebuilt = {entry.get("index") for entry in record.get("commits")}
    return {s for s in head.segments if s.name not in rebuilt} <= set(before.segments)


def put_back(record: Record) -> None:
    """Put the damaged files in their places again. What the repair had restored there is kept.

    A tag that the application has moved since stays as it is.
    """
    table, kept = record.table, [entry["file"] for entry in record.get("set_aside")]
    kept = [path for path in kept if not path.startswith(tuple(f"{folder}/" for folder in record.get("outdated")))]
    moved = {path for path, digest in dict(record.get("refs")).items() if record.digest(path) != digest}
    kept = [path for path in kept if path not in moved]
    restored = [path for path in record.get("restored") if path not in moved]
    for path in [*record.get("voided"), *restored]:
        if table.contains(path) and not table.contains(record.kept_as(path, ".restored")):
            table.duplicate(path, record.kept_as(path, ".restored"))
        if path in kept or not table.contains(path):
            continue
        if path.endswith(".manifest"):  # its version number stays taken
            table.write(path, b"" if path in restored else UNDONE)
        else:
            table.remove(path)
    for path, _ in record.get("vacated"):
        if path not in kept and not table.contains(path):  # it was missing, which would now pass for a cleanup
            table.write(path, b"")
    for path in sorted(kept, key=lambda path: not path.endswith(".manifest")):
        if table.contains(path) == (path in restored) or path.endswith(HINT):  # a cleanup may have taken it since
            table.duplicate(record.kept_as(path), path)
