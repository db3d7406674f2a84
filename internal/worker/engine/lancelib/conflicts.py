"""Says with which writers a transaction conflicts, and makes barriers that conflict like several others.

Before Lance 15, a commit is checked only against the versions that still exist. So once a version is gone, a stale
handle can overwrite what it changed. internal/lance/conflicts.go reads transactions in the same way.
"""

from __future__ import annotations

import heapq
import itertools
import time
import uuid
from dataclasses import dataclass, field

from engine.lancelib import manifest, protobuf, staging, transactions
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.protobuf import delimited, numeric, repeated
from engine.lancelib.transactions import Operation

# The ids of removed fragments add up over a table's life, so a barrier lists only so many.
MOST_FRAGMENTS = 100_000
MOST_REWRITTEN = 10_000  # each is a message, which every stale writer decodes
REPLACING = (Operation.OVERWRITE, Operation.RESTORE)
PRESERVES_NULLABILITY: dict[int, int] = {Operation.MERGE: 4, Operation.PROJECT: 2}  # their fields
METADATA_UPDATES = {3, 4, 8, 9}  # fields of UpdateConfig for the schema and the columns, in its old and its new form
HARMLESS = (Operation.CREATE_INDEX, Operation.RESERVE_FRAGMENTS, Operation.CLONE, Operation.UPDATE_BASES)
# Fields of Update, and of DataFile.
NEW_FRAGMENTS = 3
FIELDS_MODIFIED = 4
COMPACTED_SSTABLES = 5
LAST_OF_UPDATE = 10
FILE_FIELDS = 2

Cell = tuple[int, int, int]  # a fragment, a field, and the operation that replaced its values in place


@dataclass
class Conflicts:
    """The writers that fail, retry or adapt, if they have read an earlier version."""

    rows: bool = False  # those that write all rows again, as add_columns does
    fragments: set[int] = field(default_factory=set)  # those that change or compact one of these
    updated: set[int] = field(default_factory=set)  # backfills of one of these, from which rows have moved
    columns: bool = False  # those that drop or rename a column
    keys: bool = False  # upserts by a primary key, which an append may have inserted
    all_writes: bool = False  # all of the above
    some_writes: bool = False  # any of the above, for all that is known

    cells: set[Cell] = field(default_factory=set)  # index builds that have read these
    rewritten: set[int] = field(default_factory=set)  # builds on one of these fragments, unless the remap was deferred
    blocked: set[int] = field(default_factory=set)  # all builds on one of these
    all_builds: bool = False
    some_builds: bool = False  # any build may have read outdated values

    def add(self, other: Conflicts) -> None:
        for name, value in vars(other).items():
            vars(self)[name] |= value

    def covers(self, other: Conflicts) -> bool:
        return self.covers_writes(other) and self._covers_builds(other)

    def covers_writes(self, other: Conflicts) -> bool:
        if self.all_writes or other.all_writes or other.some_writes:
            return self.all_writes
        kinds = self.rows >= other.rows and self.columns >= other.columns and self.keys >= other.keys
        return kinds and self.fragments >= other.fragments and self.updated >= other.updated

    def _covers_builds(self, other: Conflicts) -> bool:
        if self.all_builds or other.some_builds:
            return self.all_builds
        outdated = other.blocked | fragments_of(other.cells - self.cells)
        return self.rewritten >= other.rewritten and self.blocked >= outdated


def fragments_of(cells: set[Cell]) -> set[int]:
    return {fragment for fragment, _, _ in cells}


def unknown() -> Conflicts:
    return Conflicts(some_writes=True, some_builds=True)


def of(transaction: bytes, keyed: bool) -> Conflicts:
    """Follow Lance's conflict_resolver.rs. The numbers are those of the fields in its transaction.proto."""
    number, operation = transactions.operation_of(transaction)
    found = Conflicts(rows=True)
    match number:
        case _ if number in HARMLESS:
            found.rows = False
        case Operation.APPEND:
            found.keys = keyed
        case Operation.DELETE:
            found.updated = listed_ids(operation, 2)
            found.fragments = found.updated | ids_in(operation, 1)
        case Operation.UPDATE:
            found = of_update(operation, keyed)
        case Operation.REWRITE:
            found = of_rewrite(operation, transactions.is_barrier(transaction))
        case Operation.DATA_REPLACEMENT:
            found = of_replacement(operation)
        case Operation.PROJECT:
            found.columns = True
        case Operation.UPDATE_CONFIG:  # add_columns would write the old metadata back
            found.rows = not METADATA_UPDATES.isdisjoint(dict(protobuf.fields(operation)))
        case Operation.MERGE | Operation.OVERWRITE | Operation.RESTORE:
            found = Conflicts(all_writes=True, all_builds=number in REPLACING, some_builds=number == Operation.RESTORE)
        case Operation.UPDATE_MEM_WAL | Operation.DATA_OVERLAY:
            found = Conflicts(some_writes=True)
        case _:
            found = unknown()
    return found


def of_update(operation: bytes, keyed: bool) -> Conflicts:
    """Filters of primary keys and generations of a MemWAL are not compared here."""
    present = dict(protobuf.fields(operation))
    if max(present, default=0) > LAST_OF_UPDATE:
        return unknown()
    removed = listed_ids(operation, 1)
    changed = ids_in(operation, 2)
    return Conflicts(
        rows=True,
        fragments=removed | changed,
        updated=removed | changed if NEW_FRAGMENTS in present else removed,
        some_writes=keyed or COMPACTED_SSTABLES in present,
        cells=set(itertools.product(changed, listed_ids(operation, FIELDS_MODIFIED), [Operation.UPDATE])),
    )


def of_rewrite(operation: bytes, is_barrier: bool) -> Conflicts:
    old = ids_in(operation, 1).union(*(ids_in(group, 1) for group in repeated(operation, 3)))
    return Conflicts(rows=True, fragments=old, updated=old, rewritten=old, blocked=old if is_barrier else set())


def of_replacement(operation: bytes) -> Conflicts:
    found = Conflicts(rows=True, fragments=ids_in(operation, 1))
    for group in repeated(operation, 1):
        for column in listed_ids(b"".join(repeated(group, 2)), FILE_FIELDS):
            found.cells.add((fragment_id(group), column, Operation.DATA_REPLACEMENT))
    return found


def may_require_values(transaction: bytes) -> bool:
    """Say whether a change of columns conflicts with appends from Lance 11 on, as one to a non-nullable column does."""
    number, operation = transactions.operation_of(transaction)
    return number in PRESERVES_NULLABILITY and not dict(protobuf.fields(operation)).get(PRESERVES_NULLABILITY[number])


def ids_in(message: bytes, number: int) -> set[int]:
    return {fragment_id(fragment) for fragment in repeated(message, number)}


def listed_ids(message: bytes, number: int) -> set[int]:
    return set(protobuf.numbers(b"".join(repeated(message, number))))


def fragment_id(fragment: bytes) -> int:
    return int(dict(protobuf.fields(fragment)).get(manifest.FRAGMENT_ID, 0))


def split(conflicts: Conflicts, live: set[int]) -> list[Conflicts]:
    """Divide conflicts among the barriers that carry them, given the fragments of the newest version.

    Only a rewrite stops an index build. It gets no more live fragments than it must, as it stops a current build too.
    """
    outdated = conflicts.rewritten | fragments_of(conflicts.cells) | (live if conflicts.some_builds else set())
    blocked = outdated & live
    if outdated:
        blocked.update(heapq.nlargest(MOST_REWRITTEN, (outdated | conflicts.fragments) - live))
    rest = of_writes(conflicts, blocked)
    if not blocked:
        return [rest]
    return [Conflicts(blocked=blocked), rest] if rest.all_writes or rest.fragments else [Conflicts(blocked=blocked)]


def of_writes(conflicts: Conflicts, but: set[int]) -> Conflicts:
    """Return the conflicts of a barrier for all but index builds."""
    fragments = conflicts.fragments - but
    broad = conflicts.all_writes or conflicts.some_writes or conflicts.columns or conflicts.keys
    if broad or len(fragments) > MOST_FRAGMENTS:
        return Conflicts(all_writes=True)
    return Conflicts(fragments=fragments, updated=conflicts.updated - but)


def barrier(head: ManifestFile, conflicts: Conflicts) -> tuple[ManifestFile, bytes]:
    """Return the manifest and the transaction of a version that equals the newest one, for a part of `split`.

    The manifest is a copy. A commit by pylance would derive its feature flags again, and set off an auto-cleanup.
    """
    uid = transactions.derive(str(uuid.uuid4()), "barrier")
    transaction = numeric(transactions.READ_VERSION, head.version) + delimited(transactions.ID, uid.encode())
    transaction += delimited(transactions.PROPERTIES, transactions.barrier_property())
    live = {fragment_id(fragment): fragment for fragment in head.fragments()}
    if conflicts.blocked:
        transaction += delimited(Operation.REWRITE, rewrite_of_nothing(live, conflicts.blocked))
    elif conflicts.all_writes:
        transaction += delimited(Operation.MERGE, merge_of_nothing(head))
    elif conflicts.updated & live.keys():  # Lance takes rows for moved only if there is a new fragment
        update = unchanged(live, conflicts.fragments, 2, 1) + delimited(NEW_FRAGMENTS, b"")
        transaction += delimited(Operation.UPDATE, update)
    else:
        transaction += delimited(Operation.DELETE, unchanged(live, conflicts.fragments, 1, 2) + delimited(3, b"false"))
    return staging.relabelled(head, head.version + 1, f"{head.version}-{uid}.txn", time.time()), transaction


def unchanged(live: dict[int, bytes], fragments: set[int], updated_field: int, removed_field: int) -> bytes:
    """List the live ones among some fragments as updated, and the others as removed."""
    updated = b"".join(delimited(updated_field, live[number]) for number in sorted(fragments & live.keys()))
    removed = b"".join(map(protobuf.encoded, sorted(fragments - live.keys())))
    return updated + (delimited(removed_field, removed) if removed else b"")


def rewrite_of_nothing(live: dict[int, bytes], fragments: set[int]) -> bytes:
    """The empty group is in no fragment reuse index, so Lance never takes this for a compaction that builds survive."""
    group = []
    for number in sorted(fragments):
        if number in live:
            group += [delimited(1, live[number]), delimited(2, live[number])]
        else:
            group.append(delimited(1, numeric(manifest.FRAGMENT_ID, number)))
    return delimited(3, b"".join(group)) + delimited(3, b"")


def merge_of_nothing(head: ManifestFile) -> bytes:
    fragments = b"".join(delimited(1, fragment) for fragment in head.fragments())
    schema = b"".join(delimited(2, column) for column in repeated(head.message, manifest.SCHEMA))
    metadata = b"".join(delimited(3, entry) for entry in repeated(head.message, manifest.SCHEMA_METADATA))
    passes_appends = numeric(PRESERVES_NULLABILITY[Operation.MERGE], 1)
    return fragments + schema + metadata + passes_appends
