"""Makes barriers: commits that change nothing, and that conflict like several others.

Before Lance 15, a commit is checked only against the versions that still exist. So once a version is gone, a stale
handle can overwrite what it changed. The plan of a cleanup says which barriers it needs; see internal/lance/barrier.go.

The old versions cannot be summarized in place, since sessions cache transactions by version number. A barrier stands
for a partial upsert as a rewrite, which fails a stale build. As an update, it would silently take those fragments out
of the index of a current handle.
"""

from __future__ import annotations

import time
import uuid
from collections.abc import Collection
from dataclasses import dataclass

from engine.lancelib import manifest, protobuf, staging, transactions
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.protobuf import delimited, numeric, repeated
from engine.lancelib.transactions import Operation

PRESERVES_NULLABILITY = 4  # the field of Merge
# Fields of Update.
NEW_FRAGMENTS = 3
FIELDS_MODIFIED = 4


@dataclass(frozen=True)
class Conflicts:
    """The writers that a barrier stops, if they have read an earlier version. Each stops an add_columns."""

    blocked: Collection[int] = ()  # index builds on one of these fragments; such a barrier has no other field
    all_writes: bool = False  # all that change existing rows or columns
    fragments: Collection[int] = ()  # those that change or compact one of these
    updated: Collection[int] = ()  # backfills of one of these, from which rows have moved


def rewritten_by(rewrite: bytes) -> set[int]:
    """Return the fragments that a Rewrite replaces."""
    return ids_in(rewrite, 1).union(*(ids_in(group, 1) for group in repeated(rewrite, 3)))


def ids_in(message: bytes, number: int) -> set[int]:
    return {fragment_id(fragment) for fragment in repeated(message, number)}


def listed_ids(message: bytes, number: int) -> set[int]:
    return set(protobuf.numbers(b"".join(repeated(message, number))))


def fragment_id(fragment: bytes) -> int:
    return int(dict(protobuf.fields(fragment)).get(manifest.FRAGMENT_ID, 0))


def barrier(head: ManifestFile, conflicts: Conflicts) -> tuple[ManifestFile, bytes]:
    """Return the manifest and the transaction of a version that equals the newest one.

    The manifest is a copy. A commit by pylance would derive its feature flags again, and set off an auto-cleanup.
    """
    uid = transactions.derive(str(uuid.uuid4()), "barrier")
    transaction = numeric(transactions.READ_VERSION, head.version) + delimited(transactions.ID, uid.encode())
    transaction += delimited(transactions.PROPERTIES, transactions.barrier_property())
    live = {fragment_id(fragment): fragment for fragment in head.fragments()}
    fragments = set(conflicts.fragments)
    if conflicts.blocked:
        transaction += delimited(Operation.REWRITE, rewrite_of_nothing(live, set(conflicts.blocked)))
    elif conflicts.all_writes:
        transaction += delimited(Operation.MERGE, merge_of_nothing(head))
    elif live.keys() & conflicts.updated:  # Lance takes rows for moved only if there is a new fragment
        update = unchanged(live, fragments, 2, 1) + delimited(NEW_FRAGMENTS, b"")
        transaction += delimited(Operation.UPDATE, update)
    else:
        transaction += delimited(Operation.DELETE, unchanged(live, fragments, 1, 2) + delimited(3, b"false"))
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
    passes_appends = numeric(PRESERVES_NULLABILITY, 1)
    return fragments + schema + metadata + passes_appends
