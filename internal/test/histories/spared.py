"""Works out the versions that a master tells a job to keep, as Pinned does in internal/lance/liveness/inventory.go."""

from __future__ import annotations

from model import BRANCH, CLONE
from table import Table


def origins(table: Table, kind: str) -> set[int]:
    return {fork.origin for fork in table.model.forks_of(kind)}


def for_repair(table: Table) -> list[int]:
    return sorted(origins(table, CLONE))


def for_cleanup(table: Table) -> list[int] | None:
    """Return None if no version holds a clone's files any more. The master then sends no cleanup."""
    needed = set()
    for clone in table.model.forks_of(CLONE):
        needed |= clone.borrowed
    needed.difference_update(table.missing(needed))
    cloned = origins(table, CLONE)
    kept = origins(table, BRANCH)
    for number in sorted(table.manifests(), key=lambda number: (number in cloned, number), reverse=True):
        if not needed:
            break
        lent = needed & table.files_of(number)
        if lent:
            kept.add(number)
            needed -= lent
    return None if needed else sorted(kept)
