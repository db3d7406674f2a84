"""Converts between a manifest and the first one of a branch or a shallow clone that forks from it.

Lance copies the manifest, adds the source as a base, and names that base in each file and index that had none.
"""

from __future__ import annotations

import itertools
from collections.abc import Container

from engine.lancelib import manifest, protobuf, reuse
from engine.lancelib.manifest import ManifestFile


def bases(stored: ManifestFile) -> dict[int, str]:
    """Return the path of each base by its id."""
    found = [dict(protobuf.fields(base)) for base in protobuf.repeated(stored.message, manifest.BASES)]
    return {base.get(manifest.BASE_ID, 0): base[manifest.BASE_PATH].decode() for base in found}


def unused(ids: Container[int]) -> int:
    return next(number for number in itertools.count() if number not in ids)


def forked(source: ManifestFile, path: str, parent: str, branch: str) -> ManifestFile:
    """Return the first manifest of a fork. The branches are empty for a main one."""
    number = unused(bases(source))
    base = {
        manifest.BASE_ID: number or None,
        manifest.BASE_NAME: parent.encode() or None,
        manifest.BASE_IS_TABLE: 1,
        manifest.BASE_PATH: path.encode(),
    }
    made = rebased(source, None, number)
    made = made.with_message(made.message + protobuf.delimited(manifest.BASES, protobuf.replaced(b"", base)))
    return on_branch(made, branch, source.flags | manifest.BASE_PATHS)


def unforked(first: ManifestFile, base: int, parent: str) -> ManifestFile:
    """Return the manifest of which a fork's first one is a copy, given the base that stands for the source."""
    message = protobuf.replaced(first.message, {manifest.BASES: None})
    for other in protobuf.repeated(first.message, manifest.BASES):
        if dict(protobuf.fields(other)).get(manifest.BASE_ID, 0) != base:
            message += protobuf.delimited(manifest.BASES, other)
    made = rebased(first.with_message(message), base, None)
    return on_branch(made, parent, first.flags if bases(made) else first.flags - manifest.BASE_PATHS)


def on_branch(stored: ManifestFile, branch: str, flags: manifest.Flags) -> ManifestFile:
    return stored.with_fields({manifest.BRANCH: branch.encode() or None}).with_flags(flags)


def rebased(stored: ManifestFile, old: int | None, new: int | None) -> ManifestFile:
    """Move all files and indexes of one base to another. None is the table itself."""

    def moved(message: bytes, field: int) -> bytes:
        is_there = dict(protobuf.fields(message)).get(field) == old
        return protobuf.replaced(message, {field: new}) if is_there else message

    def in_overlay(overlay: bytes) -> bytes:
        return protobuf.mapped(overlay, manifest.OVERLAY_FILE, lambda file: moved(file, manifest.FILE_BASE))

    def in_fragment(fragment: bytes) -> bytes:
        fragment = protobuf.mapped(fragment, manifest.FILES, lambda file: moved(file, manifest.FILE_BASE))
        fragment = protobuf.mapped(fragment, manifest.DELETIONS, lambda file: moved(file, manifest.DELETIONS_BASE))
        return protobuf.mapped(fragment, manifest.OVERLAYS, in_overlay)

    entries = stored.index_entries()
    for entry in (dict(protobuf.fields(entry)) for entry in entries):
        if entry.get(manifest.SEGMENT_NAME) == reuse.NAME.encode() and entry.get(manifest.SEGMENT_VERSION):
            raise ValueError("Lance rewrites this form of the fragment reuse index for a fork")
    made = stored.with_message(protobuf.mapped(stored.message, manifest.FRAGMENTS, in_fragment))
    return made.with_index_entries([moved(entry, manifest.SEGMENT_BASE) for entry in entries])
