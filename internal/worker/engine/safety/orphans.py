"""Chooses among the files that no version names. The plan goes by their age, and this looks for their writer."""

from __future__ import annotations

import time

from engine.lancelib import disk, durability
from engine.lancelib.files import Entry
from engine.safety.diskwatch import open_elsewhere
from engine.safety.plan import Plan

ABANDONED = 7 * 86_400  # seconds after which no process is assumed to have a temporary file open


def expired(plan: Plan, unnamed: list[Entry]) -> list[Entry]:
    """Return those that are old enough, unless a write is under way."""
    if not unnamed:
        return []
    old = plan.ask("orphans", paths=[file.path for file in unnamed]).get("paths", ())
    return [] if old and is_being_written(plan, unnamed) else [plan.files[path] for path in old]


def is_being_written(plan: Plan, unnamed: list[Entry]) -> bool:
    """Say whether a process has one of the files open for writing. Any of the others may be from the same write."""
    folder = disk.local(plan.table.uri)
    if not folder:
        return False
    abandoned = time.time() - ABANDONED
    for file in unnamed:
        is_open = open_elsewhere(folder / file.path)
        may_be_open = is_open is None and file.arrived > abandoned and durability.unfinished(file.path.split("/")[-1])
        if is_open or may_be_open:
            return True
    return False
