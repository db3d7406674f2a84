"""Derives from a table's own history which expired versions a cleanup may leave; see docs/reference/safety.md."""

import itertools
from collections.abc import Iterable

from lance import LanceDataset, LanceOperation

from robustness.model import BRANCH, CLONE
from robustness.table import Table, of_kind

WITNESSES = 8  # the most old versions that stay, so that a stale handle still sees their conflicts
ROWS = -1  # stands beside fragment ids for the conflict of any write with one that rewrites all rows


def needless(table: Table, oldest: int) -> list[int]:
    """Return the versions before the oldest needed one that stay for no tag, branch, clone or stale handle."""
    model = table.model
    pinned = {*model.tags.values(), *model.origins(BRANCH), *model.origins(CLONE)}
    stored = set(table.manifests())
    expired = {version for version in stored if version < oldest} - pinned
    if not 0 < len(expired) <= WITNESSES:
        return sorted(expired)
    try:
        return sorted(expired - witnesses(table, stored, expired))
    except (OSError, ValueError):
        if table.manifests().keys() == stored:
            raise
        return sorted(expired)  # a cleanup is at work


def witnesses(table: Table, stored: set[int], expired: set[int]) -> set[int]:
    """Return the expired versions that have a conflict which no later one has, and hold no data or index files."""
    ds = table.open()
    alive = set().union(*map(table.files_of, stored - expired))
    found = set()
    later: set[object] = set()
    for version in sorted(stored, reverse=True):
        own = conflicts(ds, version)
        if version in expired and own - later and not of_kind(table.files_of(version) - alive, "data", "index"):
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
