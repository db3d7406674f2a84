"""Tells whether Lance's commit changes more of a manifest than ours does.

Each commit of Lance completes the manifest: it gives a blob column another type once a file has that, for example. We
derive nothing. So we write a manifest only where a rehearsal in a clone has changed none but the fields that we set.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from weakref import WeakKeyDictionary

from lance import LanceDataset

from engine.lancelib import manifest, protobuf, transactions
from engine.lancelib.clone import previewed
from engine.lancelib.conflicts import fragment_id
from engine.lancelib.manifest import ManifestFile, StoredSegment
from engine.lancelib.private import serialized_manifest
from engine.lancelib.table import Table

# The fields of Manifest that our commits set. Any other one, known or not, they copy.
SET_BY_US = {
    manifest.VERSION,
    manifest.TIMESTAMP,
    manifest.WRITER,
    manifest.TRANSACTION_FILE,
    *manifest.TRANSACTION_SECTIONS,
    manifest.INDEX_SECTION,
    manifest.FRAGMENTS,
    manifest.LAST_FRAGMENT,
    manifest.READER_FLAGS,
    manifest.WRITER_FLAGS,
}
MAPS = (manifest.SCHEMA_METADATA, manifest.CONFIG, manifest.BASES, manifest.TABLE_METADATA)  # they have no order
AUTO_CLEANUP = b"lance.auto_cleanup."  # a clone lacks these settings, since its commits must not set off a cleanup

Fields = dict[int, list[bytes]]

# What last passed check_copy in each job. A compaction asks again after its reservation, which changes none of that.
_copied_unchanged: WeakKeyDictionary[Table, object] = WeakKeyDictionary()


class ObstacleError(Exception):
    """Says why Lance itself has to commit to the table."""


def copied(message: bytes) -> Fields:
    """Return the encoded fields that our commits copy, in a form that is the same from every writer.

    It lacks the places of the legacy format's dictionaries, which differ from file to file.
    """
    found: Fields = defaultdict(list)
    for number, piece in protobuf.pieces(message):
        if number == manifest.SCHEMA:
            column = protobuf.replaced(protobuf.repeated(piece, number)[0], {manifest.FIELD_DICTIONARY: None})
            found[number].append(protobuf.canonical(column))
        elif number not in SET_BY_US:
            found[number].append(piece)
    return {number: sorted(values) if number in MAPS else values for number, values in found.items()}


def settings(message: bytes) -> Fields:
    """Return the copied fields that no append, update or delete changes."""
    return {number: values for number, values in copied(message).items() if number != manifest.NEXT_ROW_ID}


def with_copied(message: bytes, source: bytes) -> bytes:
    """Take the copied fields from another manifest."""
    own = [piece for number, piece in protobuf.pieces(message) if number in SET_BY_US]
    return b"".join(own + [piece for number, piece in protobuf.pieces(source) if number not in SET_BY_US])


def changes(before: bytes, in_clone: bytes) -> set[int]:
    """Return the numbers of the copied fields that differ after a commit in a clone of a version."""
    old, new = copied(before), copied(in_clone)
    for side in (old, new):
        side.pop(manifest.BRANCH, None)
        side[manifest.CONFIG] = [entry for entry in side.get(manifest.CONFIG, []) if AUTO_CLEANUP not in entry]
    sources = [base for base in new.get(manifest.BASES, []) if base not in old.get(manifest.BASES, [])]
    if len(sources) == 1:  # the table, as the clone names it
        new[manifest.BASES].remove(sources[0])
    return {number for number in old.keys() | new.keys() if old.get(number, []) != new.get(number, [])}


def refuse(numbers: Collection[int]) -> None:
    if manifest.SCHEMA in numbers:
        raise ObstacleError("Lance's commit changes the schema")
    if numbers:
        raise ObstacleError(f"Lance's commit changes field {min(numbers)} of the manifest")


def check_rewrite(before: ManifestFile, in_clone: ManifestFile, old: set[int], new: set[int]) -> None:
    """Raise unless a compaction in a clone has changed only its fragments, and the index segments over them."""
    refuse(changes(before.message, in_clone.message))
    check_fragments(before, in_clone, old, new)
    added = len(in_clone.index_entries()) - len(before.index_entries())
    others = {described(entry) for entry in before.index_entries() if not StoredSegment.parse(entry).fragments & old}
    if added or others.difference(map(described, in_clone.index_entries())):
        raise ObstacleError("Lance's commit changes other indexes too")


def check_fragments(before: ManifestFile, in_clone: ManifestFile, old: set[int], new: set[int]) -> None:
    kept = [without_bases(fragment) for fragment in before.fragments() if fragment_id(fragment) not in old]
    if kept != [without_bases(fragment) for fragment in in_clone.fragments() if fragment_id(fragment) not in new]:
        raise ObstacleError("Lance's commit changes other fragments too")


def without_bases(fragment: bytes) -> bytes:
    """A clone has the files of a fragment in another base."""

    def bare(file: bytes) -> bytes:
        return protobuf.canonical(protobuf.replaced(file, {manifest.FILE_BASE: None}))

    def bare_overlay(overlay: bytes) -> bytes:
        return protobuf.mapped(overlay, manifest.OVERLAY_FILE, bare)

    def bare_deletions(deletions: bytes) -> bytes:
        return protobuf.replaced(deletions, {manifest.DELETIONS_BASE: None})

    parts = {manifest.FILES: bare, manifest.OVERLAYS: bare_overlay, manifest.DELETIONS: bare_deletions}
    for number, change in parts.items():
        fragment = protobuf.mapped(fragment, number, change)
    return protobuf.canonical(fragment)


def described(entry: bytes) -> tuple[bytes, frozenset[int]]:
    """Return an index segment without its base, and without what Lance fills in for an older writer at any time."""
    apart = (manifest.SEGMENT_BASE, manifest.SEGMENT_COVERAGE, manifest.SEGMENT_FILES, manifest.SEGMENT_DETAILS)
    return protobuf.canonical(protobuf.replaced(entry, dict.fromkeys(apart))), StoredSegment.parse(entry).fragments


def check_copy(table: Table, ds: LanceDataset, stored: ManifestFile, in_clone: bytes = b"") -> None:
    """Raise unless a commit of Lance that changes nothing would copy the manifest of a version, as ours does.

    `in_clone` is the manifest after some commit in a clone of that version, if the caller has one.
    """
    contents = copied(stored.message), stored.fragments(), stored.flags, stored.index_entries()
    if not in_clone and _copied_unchanged.get(table) == contents:
        return
    as_lance_reads = protobuf.repeated(serialized_manifest(ds), manifest.FRAGMENTS)
    for ours, theirs in zip(stored.fragments(), as_lance_reads, strict=False):
        if ours != theirs and without_bases(ours) != without_bases(theirs):
            refuse([manifest.FRAGMENTS])
    if not in_clone:
        with previewed(table, ds, transactions.no_change()) as clone:
            in_clone = serialized_manifest(clone)
    refuse(changes(stored.message, in_clone))
    _copied_unchanged[table] = contents
