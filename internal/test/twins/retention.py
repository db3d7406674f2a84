"""Derives from a table's own history which expired versions a cleanup may leave; see docs/reference/safety.md."""

from __future__ import annotations

import itertools
from collections.abc import Iterable
from pathlib import Path

import lance
from lance import LanceDataset, LanceOperation

MOST_WITNESSES = 8
ROWS = -1  # stands beside fragment ids for the conflict of any write with one that rewrites all rows


def needless(table: Path, oldest: int, clones: Iterable[Path]) -> list[int]:
    """Return the versions before the oldest needed one that stay for no tag, branch, clone or stale handle."""
    ds = lance.dataset(table)
    pinned = {tag["version"] for tag in ds.tags.list().values()}
    pinned |= {branch["parent_version"] for branch in ds.branches.list().values()}
    pinned |= {min(versions(clone)) for clone in clones}
    stored = versions(table)
    expired = {version for version in stored if version < oldest} - pinned
    if not 0 < len(expired) <= MOST_WITNESSES:
        return sorted(expired)
    try:
        return sorted(expired - witnesses(ds, stored, expired))
    except (OSError, ValueError):
        if versions(table) == stored:
            raise
        return sorted(expired)  # a cleanup is at work


def witnesses(ds: LanceDataset, stored: set[int], expired: set[int]) -> set[int]:
    """Return the expired versions that have a conflict which no later one has, and hold no data or index files."""
    alive = set().union(*(files(ds.checkout_version(version)) for version in stored - expired))
    found = set()
    later: set[object] = set()
    for version in sorted(stored, reverse=True):
        own = conflicts(ds, version)
        if version in expired and own - later and files(ds.checkout_version(version)) <= alive:
            found.add(version)
        later |= own
    return found


def conflicts(ds: LanceDataset, version: int) -> set[object]:
    """Return the fragments that a commit has changed, how it has, and ROWS if it wrote any."""
    transaction = ds.read_transaction(version)
    match transaction.operation if transaction else None:
        case LanceOperation.Append():
            return {ROWS}
        case LanceOperation.Delete(updated_fragments=updated, deleted_fragment_ids=removed):
            return changed(removed, "moved") | changed(f.id for f in updated)
        case LanceOperation.Update(updated_fragments=updated, removed_fragment_ids=removed) as update:
            ways = [*update.fields_modified, *(["moved"] if update.new_fragments else [])]
            return changed(removed, "moved") | changed((f.id for f in updated), *ways)
        case LanceOperation.Rewrite(groups=groups):
            return changed((f.id for group in groups for f in group.old_fragments), "moved", "rewritten")
    return set()


def changed(fragments: Iterable[int], *ways: object) -> set[object]:
    return {ROWS, *itertools.product(fragments, ["at all", *ways])}


def files(ds: LanceDataset) -> set[str]:
    data = {file.path for f in ds.get_fragments() for file in f.metadata.files}
    return data | {segment.uuid for index in ds.describe_indices() for segment in index.segments}


def versions(table: Path) -> set[int]:
    """Newer tables count down in their file names, so that a listing begins with the latest."""
    numbers = (int(manifest.stem) for manifest in table.glob("_versions/*.manifest"))
    return {min(number, 2**64 - 1 - number) for number in numbers}
