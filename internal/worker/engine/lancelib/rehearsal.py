"""Has Lance commit a compaction in a private clone, and applies the result to any later version of the table.

Lance remaps the indexes within its commit, which is then too long to win against a writer. The clone has none.
"""

from __future__ import annotations

import contextlib
import json
import shutil
import uuid
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from lance import LanceDataset
from lance.optimize import Compaction, RewriteResult

from engine import budget
from engine.lancelib import (
    access,
    deletions,
    derived,
    disk,
    durability,
    errors,
    manifest,
    protobuf,
    remap,
    successors,
    transactions,
)
from engine.lancelib.clone import clone_beside, cloned, fragment_in, lacks_indexes, previewed
from engine.lancelib.conflicts import fragment_id
from engine.lancelib.derived import ObstacleError
from engine.lancelib.manifest import Flags, ManifestFile, StoredSegment
from engine.lancelib.private import encoded_bitmap, serialized_manifest
from engine.lancelib.protobuf import delimited, repeated
from engine.lancelib.sources import Sources, fragments_in, handle_with, rows_in
from engine.lancelib.staging import Staged, last_fragment, reserving
from engine.lancelib.successors import Successor
from engine.lancelib.table import Table
from engine.lancelib.transactions import Operation

# Fields of Rewrite, and of both its groups and its indexes.
GROUPS, REWRITTEN_INDEXES = 3, 4
OLD, NEW = 1, 2
LEGACY_FILE = "index.idx"
OF_THE_CLONE = manifest.BASE_PATHS | manifest.HAS_CONFIG
OLD_WRITER = "the table has files or indexes of a very old Lance"


class OutdatedError(Exception):
    """Some source fragments have changed in a way that cannot be carried over."""

    def __init__(self, ids: set[int]) -> None:
        super().__init__(sorted(ids))
        self.ids = ids


def obstacle(table: Table, ds: LanceDataset) -> str:
    """Say why Lance has to commit: it knows another way to, or completes the manifest as it does so."""
    if table.through_dynamodb:
        return "the table is committed through DynamoDB"
    if manifest.CLUSTERING in manifest.top(ds):
        return "the table is clustered, so a compaction may change the order of its rows"
    sized = all(file.file_size_bytes for fragment in ds.get_fragments() for file in fragment.data_files())
    return "" if sized and ds.data_storage_version != "0.1" else OLD_WRITER


@dataclass(frozen=True)
class Plan:
    """What a commit is rehearsed on."""

    ds: LanceDataset  # from which the rows were read
    sources: Sources
    newest: LanceDataset  # for its settings, from which Lance may derive something
    first_id: int  # of those that are reserved for the new fragments


@dataclass(frozen=True)
class Group:
    old: list[int]  # in the order of their rows
    new: list[bytes]


class Rehearsal:
    """What Lance's commit has done to the clone."""

    def __init__(
        self, sources: Sources, made: ManifestFile, groups: list[Group], indexes: Iterable[bytes] = ()
    ) -> None:
        """`indexes` are the rewritten segments, as its transaction has them."""
        self.groups = groups
        self.old = {number for group in self.groups for number in group.old}
        self.new = {fragment_id(fragment) for group in self.groups for fragment in group.new}
        self.added_flags: Flags = made.flags - sources.planned.flags - OF_THE_CLONE
        self._dropped_flags = sources.planned.flags - made.flags - OF_THE_CLONE
        self._sources = sources
        self._rewritten = {segment_id(index, OLD): index for index in indexes}
        renamed = {old: segment_id(index, NEW) for old, index in self._rewritten.items()}
        touched = [segment.id for segment in sources.planned.segments() if segment.fragments & self.old]
        entries = {StoredSegment.parse(entry).id: entry for entry in made.index_entries()} if touched else {}
        self._entries = {old: entries[renamed.get(old, old)] for old in touched}
        # The segments that have new files, by the ids of those that they replace.
        self.remapped = {old: StoredSegment.parse(entries[new]) for old, new in renamed.items() if old != new}

    @classmethod
    def of(cls, sources: Sources, made: ManifestFile, transaction: bytes) -> Rehearsal:
        _, operation = transactions.operation_of(transaction)
        if dict(protobuf.fields(operation)).keys() - {GROUPS, REWRITTEN_INDEXES}:
            raise ObstacleError("Lance's transaction has more than fragments and indexes")
        ids = [
            ([*map(fragment_id, repeated(group, OLD))], [*map(fragment_id, repeated(group, NEW))])
            for group in repeated(operation, GROUPS)
        ]
        return cls(sources, made, groups_in(made, ids), repeated(operation, REWRITTEN_INDEXES))

    def reserved_in(self, head: ManifestFile) -> ManifestFile:
        """Return `head` with the ids of the new fragments taken, for a commit that no reservation has preceded."""
        first = last_fragment(head) + 1
        if self.new != set(range(first, first + len(self.new))):  # others have added fragments, or reserved ids
            raise OutdatedError(set())  # only the rehearsal is
        return reserving(head, len(self.new))

    def on(self, head: ManifestFile, uid: str, *, carrying: bool) -> Successor:
        """Return the version in which the new fragments replace their sources as `head` has them."""
        now = fragments_in(head.message)
        if changed := self._sources.changed(head, self.old, carrying=carrying):
            raise OutdatedError(changed)
        used = set(now).union(*(segment.fragments for segment in head.segments()))
        if self.new & used or max(self.new, default=0) > last_fragment(head):  # an older Lance's restore frees ids
            raise OutdatedError(self.old)
        files: dict[str, bytes] = {}
        fragments = {number: fragment for number, fragment in now.items() if number not in self.old}
        operation = b""
        for group in self.groups:
            new = list(self._with_deletions(group, now, head.version, files))
            fragments |= {fragment_id(fragment): fragment for fragment in new}
            parts = [delimited(OLD, now[number]) for number in group.old if number in now]
            operation += delimited(GROUPS, b"".join([*parts, *(delimited(NEW, fragment) for fragment in new)]))
        indexes = [self._rewritten[segment.id] for segment in head.segments() if segment.id in self._rewritten]
        operation += b"".join(delimited(REWRITTEN_INDEXES, index) for index in indexes)
        flags = self._flags(head, fragments)
        entries = [self._entry(entry, self.old & now.keys()) for entry in head.index_entries()]
        made = head.with_fragments(fragments).with_flags(flags).with_index_entries(entries)
        carried = transactions.rows_of_property(self._sources.rows_of) if files else b""
        transaction = transactions.compaction_property() + carried + delimited(Operation.REWRITE, operation)
        return replace(successors.of(made, transaction, uid), deletions=files)

    def _flags(self, head: ManifestFile, fragments: dict[int, bytes]) -> Flags:
        """A flag that Lance has dropped may be needed by what others have written since. Their next commit tells."""
        flags, planned = head.flags | self.added_flags, self._sources.planned
        if (head.fragments(), successors.shape(head)) == (planned.fragments(), successors.shape(planned)):
            flags -= self._dropped_flags
        has_deletions = any(repeated(fragment, manifest.DELETIONS) for fragment in fragments.values())
        return flags | manifest.DELETION_FILES if has_deletions else flags - manifest.DELETION_FILES

    def carried_in(self, landed: ManifestFile) -> int:
        """Count the deleted rows of the new fragments."""
        fragments = fragments_in(landed.message)
        return sum(deletions.count(fragments[number]) for number in self.new)

    def _with_deletions(
        self, group: Group, now: dict[int, bytes], version: int, files: dict[str, bytes]
    ) -> Iterator[bytes]:
        """Yield the new fragments of a group, and add their deletion files to `files`."""
        if not now.keys() & group.old:
            raise OutdatedError(set(group.old))
        deleted = self._sources.deleted(now, group.old, [*map(rows_in, group.new)])
        for fragment, offsets in zip(group.new, deleted, strict=True):
            if not offsets:
                yield fragment
            elif len(offsets) == rows_in(fragment):  # Lance has no such fragments, and the indexes would point into it
                raise OutdatedError(set(group.old) - now.keys() or set(group.old))
            else:
                masked, path = deletions.with_new_file(fragment, version, len(offsets))
                files[path] = encoded_bitmap(offsets)
                yield masked

    def _entry(self, entry: bytes, replaced: set[int]) -> bytes:
        """Others may have changed which other fragments a segment covers."""
        segment = StoredSegment.parse(entry)
        if segment.id not in self._entries:
            return entry
        made = StoredSegment.parse(self._entries[segment.id])
        covered = (segment.fragments - replaced) | (made.fragments & (self.new | replaced))
        base = segment.base if made.id == segment.id else None
        values = {manifest.SEGMENT_COVERAGE: encoded_bitmap(covered), manifest.SEGMENT_BASE: base}
        return protobuf.ordered(protobuf.replaced(self._entries[segment.id], values))


def groups_in(made: ManifestFile, ids: list[tuple[list[int], list[int]]]) -> list[Group]:
    """Look up the new fragments of each pair of old and new ids."""
    fragments = fragments_in(made.message)
    return [Group(old, [in_own_folder(fragments[number]) for number in new]) for old, new in ids]


def segment_id(rewritten: bytes, field: int) -> str:
    return str(uuid.UUID(bytes=repeated(repeated(rewritten, field)[0], 1)[0]))


def in_memory(table: Table, ds: LanceDataset, sources: Sources, results: list[RewriteResult]) -> Rehearsal | None:
    """Rehearse a commit that changes no index, on the version that it has read. Return None for any other.

    That needs no files. It holds as long as the ids that the clone has given to the new fragments are the next ones.
    """
    old = {f.id for result in results for f in result.original_fragments}
    if sources.rows_of != ds.version or any(segment.fragments & old for segment in sources.planned.segments()):
        return None
    with cloned(table, ds, 0) as clone:
        indexes = segments_of(clone)
        commit_in(clone, ds, results, clone.uri)
        made = manifest.of(clone)
        groups = transactions.compacted(transactions.read(clone, clone.version))
        if segments_of(clone) != indexes:
            return None
    ids = [([f.id for f in group.old_fragments], [f.id for f in group.new_fragments]) for group in groups]
    rehearsal = Rehearsal(sources, made, groups_in(made, ids))
    if rehearsal.old != old or not rehearsal.new:
        return None
    derived.check_fragments(sources.planned, made, rehearsal.old, rehearsal.new)
    derived.check_copy(table, ds, sources.planned, made.message)
    return rehearsal


def segments_of(ds: LanceDataset) -> dict[str, set[int]]:
    return {s.uuid: set(s.fragment_ids) for index in ds.describe_indices() for s in index.segments}


def rehearse(
    table: Table,
    plan: Plan,
    results: list[RewriteResult],
    announce: Callable[[list[str]], None],
    read: Callable[[LanceDataset], None],
) -> Rehearsal:
    """Write the remapped segments into the table. `announce` hears of each folder before it is made.

    If the fragments are indexed, `read` gets a preview before that, and raises if the segments must not be used.
    """
    ds, sources, first = plan.ds, plan.sources, plan.first_id
    old = {f.id for result in results for f in result.original_fragments}
    stored = as_read(plan, old, compact=remap.is_large(ds, results))
    staged, clone = staged_clone(table, stored)
    if lacks_indexes(clone, ds):
        stored = with_details(table, ds, stored)
        staged, clone = staged_clone(table, stored)
    if lacks_indexes(clone, ds):
        raise ObstacleError(OLD_WRITER)
    scratch = Table(staged.address, None)
    with index_folder(table, Path(staged.address, "_indices"), remap.Affected(ds).segments(old), announce) as folder:
        for path in legacy_files(table, sources.planned, old):
            (folder / path).parent.mkdir(parents=True)
            with table.files.fetched(f"_indices/{path}") as file:
                shutil.copyfile(file, folder / path)
        commit_in(clone, staged.ds, results, staged.address.lstrip("/"))
        _, made = manifest.stored(scratch, clone.version)
        rehearsal = Rehearsal.of(sources, made, manifest.transaction(scratch.files, made))
        if rehearsal.new != set(range(first, first + len(rehearsal.new))):
            raise ValueError("Lance has given the new fragments other ids than the reserved ones")
        derived.check_rewrite(stored, made, rehearsal.old, rehearsal.new)
        if remap.Affected(ds).segments(old):
            # The rows may be those of an earlier version. A later update's fragment would have some of them again.
            known = {n: f for n, f in fragments_in(made.message).items() if n in sources.read or n in rehearsal.new}
            read(handle_with(Table(staged.address, options_of(table)), clone, known, budget.current().cache))
        announce([f"_indices/{segment.id}" for segment in rehearsal.remapped.values()])
        for segment in rehearsal.remapped.values():
            table.files.adopt(f"_indices/{segment.id}", folder / segment.id)
    return rehearsal


def legacy_files(table: Table, stored: ManifestFile, old: set[int]) -> Iterator[str]:
    """Yield the file of each IVF_PQ of the first format over some fragments. Lance looks for it in the clone itself."""
    for segment in stored.segments():
        if segment.fragments & old and segment.base is None:
            names = segment.files or [Path(path).name for path in table.files.under(f"_indices/{segment.id}")]
            if list(names) == [LEGACY_FILE]:
                yield f"{segment.id}/{LEGACY_FILE}"


def staged_clone(table: Table, stored: ManifestFile) -> tuple[Staged, LanceDataset]:
    """The clone's own files are thrown away, and its segments are synced as the table adopts them."""
    staged = Staged(table, stored, b"")
    return staged, access.dataset(staged.address, options_of(table), session=remap.session())


def options_of(table: Table) -> access.Options:
    return table.options and {name: value for name, value in table.options.items() if name != durability.OPTION}


@contextlib.contextmanager
def previewed_remap(table: Table, ds: LanceDataset, results: list[RewriteResult]) -> Iterator[LanceDataset]:
    """Yield a clone that is as Lance's own commit will leave the table. It lies in the table's store."""
    folder = f"_indices/{uuid.uuid4()}"
    old = {f.id for result in results for f in result.original_fragments}
    with clone_beside(table, ds, budget.current().cache, folder) as clone:
        for path in legacy_files(table, manifest.stored(table, ds.version)[1], old):
            table.files.duplicate(f"_indices/{path}", f"{folder}/_indices/{path}")
        if remap.is_large(ds, results):
            clone.update_config({remap.MODE: "compact"})
        commit_in(clone, ds, results, folder)
        yield clone


def commit_in(clone: LanceDataset, origin: LanceDataset, results: list[RewriteResult], folder: str) -> None:
    """Lance looks for the files of some early formats in the clone's own folder. That they are missing is no damage."""
    try:
        Compaction.commit(clone, for_clone(results, clone, origin), {"defer_index_remap": False})
    except OSError as error:
        if errors.says(error, errors.NO_FILE) and folder in str(error):
            raise ObstacleError("Lance cannot remap one of the indexes in a clone") from error
        raise


def for_clone(results: list[RewriteResult], clone: LanceDataset, origin: LanceDataset) -> list[RewriteResult]:
    """Return results as if they had read a clone, and written into its origin."""
    (source,) = clone.base_paths().keys() - origin.base_paths().keys()

    def moved(result: RewriteResult) -> RewriteResult:
        content = json.loads(result.json()) | {"read_version": clone.version}
        content["original_fragments"] = [fragment_in(f, source).to_json() for f in result.original_fragments]
        content["new_fragments"] = [fragment_in(f, source).to_json() for f in result.new_fragments]
        return RewriteResult.from_json(json.dumps(content))

    return [*map(moved, results)]


def in_own_folder(fragment: bytes) -> bytes:
    """Return a new fragment of a clone as its origin has it."""
    return protobuf.mapped(fragment, manifest.FILES, lambda file: protobuf.replaced(file, {manifest.FILE_BASE: None}))


def with_details(table: Table, ds: LanceDataset, stored: ManifestFile) -> ManifestFile:
    """Describe the vector indexes of older writers. Lance does so in each commit, but only within their own store."""
    with previewed(table, ds, transactions.no_change()) as near:
        described = manifest.entries(Table(near.uri, table.options), near)

    def completed(entry: bytes) -> bytes:
        details = described[StoredSegment.parse(entry).id].get(manifest.SEGMENT_DETAILS)
        return protobuf.replaced(entry, {manifest.SEGMENT_DETAILS: details})

    return stored.with_index_entries([*map(completed, stored.index_entries())])


def as_read(plan: Plan, old: set[int], *, compact: bool) -> ManifestFile:
    """Return the manifest of the clone. Its commits must not set off a cleanup."""
    planned = plan.sources.planned
    planned = planned.with_message(derived.with_copied(planned.message, serialized_manifest(plan.newest)))
    fragments = fragments_in(planned.message) | {number: plan.sources.read[number] for number in old}
    config = [entry for entry in repeated(planned.message, manifest.CONFIG) if derived.AUTO_CLEANUP not in entry]
    bare = planned.without_transaction().with_fields({manifest.LAST_FRAGMENT: plan.first_id - 1, manifest.CONFIG: None})
    settings = b"".join(delimited(manifest.CONFIG, entry) for entry in config)
    settings += manifest.setting(remap.MODE, "compact") if compact else b""
    return bare.with_message(bare.message + settings).with_fragments(fragments)


@contextlib.contextmanager
def index_folder(
    table: Table, own: Path, sizes: Collection[int | None], announce: Callable[[list[str]], None]
) -> Iterator[Path]:
    """Yield where the clone writes segments: on the disk of a local table, in what looks like an uncommitted index."""
    root = disk.local(table.uri)
    if not root or not sizes:
        if sizes:
            try:
                disk.require(str(own.parent), sum(size or 0 for size in sizes))
            except disk.NoSpace as error:
                raise ObstacleError("the worker's temporary folder has no room for the indexes") from error
        yield own
        return
    name = f"_indices/{uuid.uuid4()}"
    announce([name])
    (root / name).mkdir(parents=True)
    try:
        own.symlink_to((root / name).absolute())
        yield root / name
    finally:
        table.files.remove_folder(name)
