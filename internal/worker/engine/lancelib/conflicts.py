"""Says with which writers a transaction conflicts, and makes one that conflicts like several others.

Before Lance 15, a commit is checked only against the versions that still exist. So once a version is gone, a stale
handle can overwrite what it changed. internal/lance/conflicts.go reads transactions in the same way.
"""

from __future__ import annotations

import time
import uuid
from dataclasses import dataclass, field

from engine.lancelib import manifest, protobuf, staging, transactions
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.protobuf import delimited, numeric, repeated
from engine.lancelib.transactions import Operation

MOST_FRAGMENTS = 100_000  # that a barrier lists; ids of removed fragments add up over a table's life
REPLACING = (Operation.OVERWRITE, Operation.RESTORE)
PRESERVES_NULLABILITY: dict[int, int] = {Operation.MERGE: 4, Operation.PROJECT: 2}  # their fields
METADATA_UPDATES = {3, 4, 8, 9}  # fields of UpdateConfig for the schema and the columns, in its old and its new form
HARMLESS = (
    Operation.CREATE_INDEX,
    Operation.RESERVE_FRAGMENTS,
    Operation.UPDATE_MEM_WAL,
    Operation.CLONE,
    Operation.UPDATE_BASES,
)


@dataclass
class Conflicts:
    """The writers that fail or retry, if they have read an earlier version."""

    rows: bool = False  # those that write all rows again, as add_columns does
    fragments: set[int] = field(default_factory=set)  # those that change or compact one of these
    columns: bool = False  # those that drop or rename a column
    keys: bool = False  # upserts by a primary key, which an append may have inserted
    everything: bool = False  # all of the above

    def add(self, other: Conflicts) -> None:
        self.rows |= other.rows
        self.fragments |= other.fragments
        self.columns |= other.columns
        self.keys |= other.keys
        self.everything |= other.everything

    def covers(self, other: Conflicts) -> bool:
        if self.everything or other.everything:
            return self.everything
        kinds = self.rows >= other.rows and self.columns >= other.columns and self.keys >= other.keys
        return kinds and self.fragments >= other.fragments


def of(transaction: bytes, keyed: bool) -> Conflicts | None:
    """Return None if no other transaction can be shown to have the same conflicts.

    With a primary key, an upsert conflicts with another one by a filter of their keys, which is not read here.
    """
    number, operation = transactions.operation_of(transaction)
    if number in HARMLESS:
        return Conflicts()
    if number in (Operation.MERGE, *REPLACING):
        return Conflicts(everything=True)
    if number == Operation.PROJECT:
        return Conflicts(rows=True, columns=True)
    if number == Operation.UPDATE_CONFIG:  # add_columns would write the old metadata back
        return Conflicts(rows=not METADATA_UPDATES.isdisjoint(dict(protobuf.fields(operation))))
    if number == Operation.APPEND:
        return Conflicts(rows=True, keys=keyed)
    changed = None if keyed and number == Operation.UPDATE else changed_fragments(number, operation)
    return None if changed is None else Conflicts(rows=True, fragments=changed)


def may_require_values(transaction: bytes) -> bool:
    """Say whether a change of columns conflicts with appends from Lance 11 on, as one to a non-nullable column does."""
    number, operation = transactions.operation_of(transaction)
    return number in PRESERVES_NULLABILITY and not dict(protobuf.fields(operation)).get(PRESERVES_NULLABILITY[number])


def changed_fragments(number: int, operation: bytes) -> set[int] | None:
    """The numbers are those of the fields in Lance's transaction.proto."""
    if number == Operation.DELETE:
        return ids_in(operation, 1) | listed_ids(operation, 2)
    if number == Operation.UPDATE:
        return ids_in(operation, 2) | listed_ids(operation, 1)
    if number == Operation.REWRITE:
        return ids_in(operation, 1).union(*(ids_in(group, 1) for group in repeated(operation, 3)))
    if number == Operation.DATA_REPLACEMENT:
        return ids_in(operation, 1)
    return None


def ids_in(message: bytes, number: int) -> set[int]:
    return {fragment_id(fragment) for fragment in repeated(message, number)}


def listed_ids(message: bytes, number: int) -> set[int]:
    return set(protobuf.numbers(b"".join(repeated(message, number))))


def fragment_id(fragment: bytes) -> int:
    return int(dict(protobuf.fields(fragment)).get(manifest.FRAGMENT_ID, 0))


def barrier(head: ManifestFile, conflicts: Conflicts) -> tuple[ManifestFile, bytes]:
    """Return the manifest and the transaction of a version that equals the newest one, and has these conflicts.

    The manifest is a copy. A commit by pylance would derive its feature flags again, and set off an auto-cleanup.
    """
    uid = transactions.derive(str(uuid.uuid4()), "barrier")
    transaction = numeric(transactions.READ_VERSION, head.version) + delimited(transactions.ID, uid.encode())
    transaction += delimited(transactions.PROPERTIES, transactions.barrier_property())
    if conflicts.everything or conflicts.columns or conflicts.keys or len(conflicts.fragments) > MOST_FRAGMENTS:
        transaction += delimited(Operation.MERGE, merge_of_nothing(head))
    else:
        transaction += delimited(Operation.DELETE, delete_of_nothing(head, conflicts.fragments))
    return staging.relabelled(head, head.version + 1, f"{head.version}-{uid}.txn", time.time()), transaction


def delete_of_nothing(head: ManifestFile, fragments: set[int]) -> bytes:
    live = {fragment_id(fragment): fragment for fragment in head.fragments()}
    updated = b"".join(delimited(1, live[number]) for number in sorted(fragments & live.keys()))
    removed = b"".join(map(protobuf.encoded, sorted(fragments - live.keys())))
    return updated + (delimited(2, removed) if removed else b"") + delimited(3, b"false")


def merge_of_nothing(head: ManifestFile) -> bytes:
    fragments = b"".join(delimited(1, fragment) for fragment in head.fragments())
    schema = b"".join(delimited(2, column) for column in repeated(head.message, manifest.SCHEMA))
    metadata = b"".join(delimited(3, entry) for entry in repeated(head.message, manifest.SCHEMA_METADATA))
    passes_appends = numeric(PRESERVES_NULLABILITY[Operation.MERGE], 1)
    return fragments + schema + metadata + passes_appends
