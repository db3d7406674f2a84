"""Plays steps on one table, and checks it after each. A step is a line of words, such as "upsert 50 10"."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path

import checks
import cleanups
import columns
import copies
import damage
import forks
import handles
import jobs
import repairs
import writes
from client import Client
from model import Root, Rows, Skip, Violation, Write
from table import Table


def by_name(*functions: Callable[..., None]) -> dict[str, Callable[..., None]]:
    return {function.__name__.replace("_", "-"): function for function in functions}


WRITES = by_name(
    writes.create,
    writes.append,
    writes.upsert,
    writes.partial_upsert,
    writes.update,
    writes.delete,
    writes.lose,
    writes.lost_write,
    writes.overwrite,
    writes.recreate,
    writes.restore,
    writes.tag,
    writes.move_tag,
    writes.index,
    writes.drop_index,
    writes.optimize,
    writes.defer,
    columns.add_column,
    columns.drop_column,
    columns.rename_column,
    columns.annotate,
    handles.hold,
    handles.held_append,
    handles.held_upsert,
    handles.held_update,
    handles.held_delete,
    handles.held_add_column,
    handles.held_index,
    copies.half_sync,
    copies.end_sync,
)
FORKS = by_name(forks.branch, forks.clone, forks.linked_copy, forks.fork_write, forks.drop_fork)
APPLICATION = WRITES | FORKS
OURS = by_name(jobs.build, jobs.drop, cleanups.maintain, cleanups.reclaim, jobs.verify, repairs.repair, repairs.undo)
EVENTS = by_name(
    damage.crash,
    damage.damage,
    damage.damage_origin,
    damage.damage_branch,
    damage.half_copy,
    damage.data_away,
    damage.files_back,
    damage.age,
    copies.copy,
    copies.backup,
)
STEPS = APPLICATION | OURS | EVENTS
WHILE_DAMAGED = ("append", "maintain", "reclaim", "repair", "files-back", "age")
WHILE_SYNCING = ("maintain", "reclaim", "verify", "end-sync")


class History:
    """Its first step names the release and the kind of row ids, as in "lancedb-0.42.1 stable"."""

    def __init__(self, first: str, clients: dict[str, Client], folder: Path) -> None:
        release, row_ids = first.split()
        self.folder = Path(tempfile.mkdtemp(dir=folder))
        self.table = Table(self.folder, clients[release], stable=row_ids == "stable")
        self.table.log.append(first)
        self.steps = [first]  # without the skipped ones
        self.losses: dict[int, list[int]] = {}  # the keys that each repair gave up, by its position in the steps
        self.lineage: tuple[int, ...] = ()  # the positions of the steps that no restore or rollback has taken back
        self.lineages: dict[int, tuple[int, ...]] = {}  # by version
        self.violation: Violation | None = None

    def play(self, *steps: str) -> None:
        """Play steps until one breaks a promise."""
        for step in steps:
            if self.violation:
                return
            self.steps.append(step)
            self.table.log.append(step)
            try:
                self._step(*step.split())
            except Skip:
                self.steps.pop()
                self.table.log.pop()
            except Violation as violation:
                self.violation = violation

    def close(self) -> None:
        shutil.rmtree(self.folder)

    def _step(self, name: str, *words: str) -> None:
        table = self.table
        incident = table.model.incident
        if incident and (name not in WHILE_DAMAGED or (name, incident.cause) == ("append", damage.AWAY)):
            raise Skip
        if table.model.sync and name not in WHILE_SYNCING:
            raise Skip
        rows = table.model.rows
        main = Root(rows, table.model.schema)
        before = set(table.files())
        STEPS[name](table, *(int(word) if word.isdigit() else word for word in words))
        self._follow_lineage(name, rows)
        after = set(table.files())
        if name == "repair" and rows - table.model.rows:
            self.losses[len(self.steps) - 1] = sorted(row.id for row in rows - table.model.rows)
        if name not in APPLICATION or before - after:  # our jobs sync, and a crash does not undo a cleanup
            table.model.unsynced.clear()
        elif name in WRITES and after != before:
            table.model.unsynced.append(Write(main, sorted(after - before)))
        table.model.written |= table.model.rows
        checks.version_grows(table)
        self.lineages[table.model.version] = self.lineage
        unchanged = after == before and not incident and name not in (*FORKS, "move-tag")
        if table.model.incident or unchanged:
            return
        table.log.append(f"    version {table.model.version}, {len(table.model.rows)} rows")
        checks.every_root(table)
        if name in OURS:
            checks.writable(table)

    def _follow_lineage(self, name: str, rows_before: Rows) -> None:
        model = self.table.model
        target = model.restored if name == "restore" else 0
        if name in ("repair", "undo") and model.rows != rows_before:
            alike = [number for number, version in model.versions.items() if version.rows == model.rows]
            target = max(self.lineages.keys() & alike, default=0)
        if target:
            self.lineage = self.lineages[target]
        else:
            self.lineage += (len(self.steps) - 1,)

    def went_back(self) -> bool:
        return not set(range(1, len(self.steps) - 1)).issubset(self.lineage)
