"""Looks back through a table's commits."""

from __future__ import annotations

from datetime import datetime
from typing import cast

from lance import LanceDataset

from engine.lancelib.transactions import kind, read

LOOK_BACK = 64  # versions
# Operations by their names in pylance, which shows the reservation of fragment ids as BaseOperation.
WITHOUT_ROWS = {"CreateIndex", "UpdateConfig", "BaseOperation", "Barrier"}
SAME_ROWS = WITHOUT_ROWS | {"Rewrite"}
OURS = {"CreateIndex", "BaseOperation", "Rewrite", "DataReplacement", "Barrier"}  # or the application's own maintenance


def last_version(ds: LanceDataset, but: set[str]) -> int:
    """Return the newest version with another operation than these, or the oldest one that was looked at."""
    oldest = max(ds.version - LOOK_BACK, 1)
    for version in range(ds.version, oldest, -1):
        try:
            tx = read(ds, version)
        except (OSError, ValueError):  # it was cleaned up
            return min(version + 1, ds.version)
        if kind(tx) not in but:
            return version
    return oldest


def written(ds: LanceDataset, version: int) -> float:
    """Return when a version was committed, or 0 if it is gone."""
    try:
        return cast(datetime, ds.checkout_version(version).get_version()["timestamp"]).timestamp()
    except (OSError, ValueError):
        return 0


def is_gone(ds: LanceDataset, version: int) -> bool:
    return not any(ref["version"] == version for ref in ds.version_refs())
