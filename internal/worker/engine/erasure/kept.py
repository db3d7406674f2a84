"""Removes what we ourselves keep of a table's values: the checkpoints of builds, and what repairs have set aside."""

from __future__ import annotations

from collections.abc import Iterable

from engine.indexes import shelf
from engine.integrity import record
from engine.integrity.record import Record
from engine.lancelib.files import Entry
from engine.lancelib.table import Table
from engine.safety.liveness import Liveness, unit


def remove_checkpoints(table: Table, live: Liveness, before: float) -> set[str]:
    """Remove those that were begun before a time, and return their files. A build then starts over."""
    removed = set()
    notes = [note for note in map(shelf.NOTE.fullmatch, live.files) if note]
    for folder in {note[1] for note in notes}:
        units = shelf.folders(note[0] for note in notes if note[1] == folder)
        files = [file for file in live.files.values() if unit(file.path) in units]
        if min(file.arrived for file in files) <= before and not any(map(live.is_alive, units)):
            shelf.Shelf(table, folder).remove()
            removed |= {file.path for file in files if not table.files.contains(file.path)}
    return removed


def set_aside(files: Iterable[Entry], before: float) -> list[Entry]:
    """Return the copies that repairs have made before a time."""
    ours = (file for file in files if file.path.startswith(f"{record.FOLDER}/"))
    return [file for file in ours if file.arrived <= before and not file.path.endswith(f"/{record.NAME}")]


def close_repairs(table: Table, files: list[Entry]) -> None:
    """Note that these copies are about to go, so that no undo counts on them."""
    for job in {file.path.removeprefix(f"{record.FOLDER}/").partition("/")[0] for file in files}:
        Record(table.files, job).erase()
