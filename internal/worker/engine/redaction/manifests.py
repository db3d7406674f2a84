"""Edits the manifest of a version that keeps its number, and takes the values out of its transaction."""

from __future__ import annotations

from engine.lancelib import manifest, protobuf, transactions
from engine.lancelib.manifest import LENGTH, Flags, ManifestFile
from engine.lancelib.protobuf import delimited, fields, mapped, repeated, replaced
from engine.lancelib.transactions import Operation

PREDICATE = 3  # of Delete
INSERTED_KEYS = 8  # of Update
COMPOSITE, STEPS, ACTIONS = 116, 1, 2  # of Transaction, CompositeOperation and UserStep
ASSERTIONS = {19, 21}  # of Action; they have hashes of keys and cells
AUXILIARY_DATA = 4  # of Manifest: an offset that no writer uses
FILE_METADATA_SIZE = 8  # of DataFile


def without_values(transaction: bytes) -> bytes:
    """Drop the predicate of a delete, and the keys of an upsert. Lance then assumes a conflict with any other keys."""

    def without_assertions(step: bytes) -> bytes:
        kept = [action for action in repeated(step, ACTIONS) if ASSERTIONS.isdisjoint(dict(fields(action)))]
        return replaced(step, {ACTIONS: None}) + b"".join(delimited(ACTIONS, action) for action in kept)

    number, operation = transactions.operation_of(transaction)
    if transactions.is_barrier(transaction):
        return transaction
    if number == Operation.DELETE:
        cleared = replaced(operation, {PREDICATE: None})
    elif number == Operation.UPDATE:
        cleared = replaced(operation, {INSERTED_KEYS: None})
    elif number == COMPOSITE:
        cleared = mapped(operation, STEPS, without_assertions)
    else:
        return transaction
    return transaction if len(cleared) == len(operation) else replaced(transaction, {number: cleared})


def with_file(fragment: bytes, old: str, new: str, size: int, base: int | None) -> bytes:
    """Put a copy in the place of one data file. It has the same columns."""

    def swapped(file: bytes) -> bytes:
        if dict(fields(file))[manifest.FILE_PATH].decode() != old:
            return file
        renamed = replaced(file, {manifest.FILE_PATH: new.encode(), manifest.FILE_BASE: base})
        return protobuf.ordered(replaced(renamed, {manifest.FILE_SIZE: size, FILE_METADATA_SIZE: None}))

    return mapped(fragment, manifest.FILES, swapped)


def with_fragments(stored: ManifestFile, fragments: dict[int, bytes]) -> ManifestFile:
    has_deletions = any(repeated(fragment, manifest.DELETIONS) for fragment in fragments.values())
    flags = stored.flags | (manifest.DELETION_FILES if has_deletions else Flags())
    # An old writer notes no highest id, and its next append would take that of a fragment which is gone.
    last = max([stored.fields.get(manifest.LAST_FRAGMENT, 0), *stored.fragment_ids()])
    if fragments.keys() != stored.fragment_ids():
        stored = stored.with_fields({manifest.LAST_FRAGMENT: last})
    return stored.with_fragments(fragments).with_flags(flags)


def repacked(stored: ManifestFile) -> ManifestFile:
    """Lay a manifest out as Lance does, with a transaction without values, and without its earlier sections."""
    inline = next((number for number in manifest.TRANSACTION_SECTIONS if number in stored.fields), 0)
    parts = {manifest.INDEX_SECTION: stored.index_section()}
    if inline:
        parts[inline] = without_values(stored.inline_transaction())
    offsets: dict[int, int | bytes | None] = dict.fromkeys((AUXILIARY_DATA, *manifest.TRANSACTION_SECTIONS))
    sections = b""
    for number, section in parts.items():
        offsets[number] = len(sections) if section else None
        sections += len(section).to_bytes(LENGTH, "little") + section if section else b""
    return manifest.assembled(sections, protobuf.ordered(replaced(stored.message, offsets)), stored.content[-8:])
