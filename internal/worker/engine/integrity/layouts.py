"""Finds a version that cannot be scanned although its files are whole, since its schema does not describe them."""

from __future__ import annotations

import tempfile
from collections.abc import Iterable

from lance import LanceDataset, Transaction
from lance.fragment import FragmentMetadata

from engine.damage.reading import Reader
from engine.damage.structure import CorruptError
from engine.damage.versions import Version
from engine.lancelib import derived, manifest, transactions
from engine.lancelib.clone import cloned
from engine.lancelib.private import serialized_manifest

SYMPTOM = "no scan works, since its schema lacks a change that a compaction has made to the data files"
MOST = 100  # layouts that are read


def unreadable(head: Version, fragments: Iterable[FragmentMetadata]) -> list[FragmentMetadata]:
    """Read one row for each way in which the fragments store their columns. Return the fragments where that fails."""
    samples = {layout(fragment): fragment for fragment in fragments if fragment.num_rows}
    failed = []
    for fragment in list(samples.values())[-MOST:]:
        try:
            Reader(head).decode([fragment], whole=False, limit=1)
        except CorruptError:
            failed.append(fragment)
    return failed


def layout(fragment: FragmentMetadata) -> tuple[object, ...]:
    return tuple((*file.fields, file.file_major_version, file.file_minor_version) for file in fragment.files)


def lacks_change(head: Version) -> bool:
    """Say whether any commit of Lance would give a version another schema. This writes nothing into the table."""
    with tempfile.TemporaryDirectory() as folder, cloned(head.history.table, head.ds, 0, folder) as clone:
        completed = LanceDataset.commit(clone, Transaction(clone.version, transactions.no_change()))
        return manifest.SCHEMA in derived.changes(head.manifest.message, serialized_manifest(completed))
