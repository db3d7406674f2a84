"""Removes what we ourselves keep of a table's values: the checkpoints of builds, and what repairs have set aside."""

from __future__ import annotations

from engine.erasure.ledger import Removal
from engine.indexes import shelf
from engine.integrity import record
from engine.integrity.record import Record
from engine.job import Job
from engine.lancelib.files import Entry
from engine.lancelib.table import Table
from engine.safety.permit import Permit
from engine.safety.plan import Plan
from engine.safety.units import unit


def checkpoints(table: Table) -> list[str]:
    """Return the folders of the builds that can be resumed."""
    return sorted({note[1] for note in map(shelf.NOTE.fullmatch, table.files.under("_indices")) if note})


def remove_checkpoints(job: Job, plan: Plan, removal: Removal) -> set[str]:
    """Remove those that may have the values of a removal, and return their files. A build then starts over."""
    removed = set()
    notes = [note for note in map(shelf.NOTE.fullmatch, plan.files) if note]
    for folder in {note[1] for note in notes}:
        units = shelf.folders(note[0] for note in notes if note[1] == folder)
        files = [file for file in plan.files.values() if unit(file.path) in units]
        if any(removal.may_be_in(file.path) for file in files) and not plan.named(units):
            Permit(job).require()
            shelf.Shelf(job.table, folder).remove()
            removed |= {file.path for file in files if not job.table.files.contains(file.path)}
    return removed


def is_set_aside(path: str) -> bool:
    """Say whether a file is a copy that a repair has made."""
    return path.startswith(f"{record.FOLDER}/") and not path.endswith(f"/{record.NAME}")


def close_repairs(table: Table, files: list[Entry]) -> None:
    """Note that these copies are about to go, so that no undo counts on them."""
    for job in {file.path.removeprefix(f"{record.FOLDER}/").partition("/")[0] for file in files}:
        Record(table.files, job).erase()
