"""The files of checkpoints, and their removal.

A checkpoint's folder looks like an uncommitted index, like its parts, so no reader sees it and any cleanup of Lance may
take it. It has a plan, and a note for each segment that is being written or is finished. Notes are separate files, so
two attempts at once lose none of each other's.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import time
import uuid
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from lance import LanceDataset

from engine.indexes.sources import digest
from engine.job import Job
from engine.lancelib import disk
from engine.lancelib.table import Table
from engine.safety.discard import NEVER_OFFERED, discard
from engine.safety.permit import Permit

PLAN, PART, MERGED = "plan", "part", "merged"
NOTE = re.compile(r"_indices/([0-9a-f-]{36})/checkpoint-(plan|part|merged)-([0-9a-f-]{36})\.json")
ABANDONED = 7 * 86_400  # seconds without progress; from then on Lance's cleanup takes the parts anyway

Note = dict[str, Any]


def folder_of(index: str) -> str:
    return str(uuid.uuid5(uuid.NAMESPACE_OID, f"lancemaster checkpoint {index}"))


class Shelf:
    def __init__(self, table: Table, folder: str) -> None:
        self.table = table
        self.store = table.files
        self._folder = f"_indices/{folder}"

    def _path(self, kind: str, name: str) -> str:
        return f"{self._folder}/checkpoint-{kind}-{name}.json"

    def names(self, kind: str) -> list[str]:
        found = filter(None, map(NOTE.fullmatch, sorted(self.store.under(self._folder))))
        return [match[3] for match in found if match[2] == kind]

    def notes(self, kind: str) -> Iterator[tuple[str, Note]]:
        """Yield the notes that are whole."""
        for name in self.names(kind):
            content = self.store.content(self._path(kind, name)) or b""
            try:
                checksum, note = json.loads(content)
            except (TypeError, ValueError):
                continue
            if checksum == digest(json.dumps(note)):
                yield name, note

    def write(self, kind: str, name: str, note: Note) -> None:
        note = note | {"written": time.time()}
        self.store.write(self._path(kind, name), json.dumps([digest(json.dumps(note)), note]).encode())

    def renew(self, part: str) -> None:
        """Keep Lance's cleanup from taking a part for a leftover. An object store would have to copy it for that."""
        if folder := disk.local(self.table.uri):
            for file in [self._path(PART, part), *self.store.under(f"_indices/{part}")]:
                with contextlib.suppress(OSError):
                    os.utime(folder / file)

    def forget(self, kind: str, name: str) -> None:
        self.store.remove(self._path(kind, name))

    def discard(self, kind: str, name: str) -> None:
        """Remove a segment, and then its note. A copy of a table can keep the note of one that was committed."""
        discard(self.table, [f"_indices/{name}"], 0 if kind == MERGED else NEVER_OFFERED)
        self.forget(kind, name)

    def take_over(self, plans: dict[str, Note]) -> None:
        """Replace the plans, and remove the whole indexes that their owners were testing.

        An owner that is still alive removes its note, and commits only if the plan is its own after that. So an index
        that has a note before and after the replacement is never committed.
        """
        tested = set(self.names(MERGED))
        for name, plan in plans.items():
            self.write(PLAN, name, plan)
        for name in set(self.names(PLAN)) - plans.keys():
            self.forget(PLAN, name)
        for name in tested.intersection(self.names(MERGED)):
            self.discard(MERGED, name)

    def empty(self) -> None:
        """Remove the plan and its parts. That is always safe, since only a merged copy of them is ever committed."""
        self.take_over({})
        for name in self.names(PART):
            self.discard(PART, name)

    def remove(self) -> None:
        with contextlib.suppress(OSError, RuntimeError, ValueError):  # what stays goes with a later cleanup
            self.empty()
            self.table.files.remove_folder(self._folder)

    def size(self) -> int:
        folders = [self._folder, *(f"_indices/{name}" for name in self.names(PART) + self.names(MERGED))]
        return sum(self.store.size(file) or 0 for folder in folders for file in self.store.under(folder))

    def abandoned(self, ds: LanceDataset) -> bool:
        plans = [plan for _, plan in self.notes(PLAN)]
        indexes = {index.name for index in ds.describe_indices()}
        if not any(
            ds.lance_schema.field_case_insensitive(plan["column"]) and plan["replaces"] == (plan["index"] in indexes)
            for plan in plans
        ):
            return True
        notes = [*plans, *(note for _, note in self.notes(PART))]
        return bool(max(note["written"] for note in notes) < time.time() - ABANDONED)


def folders(files: Iterable[str]) -> set[str]:
    """Return the folders of all checkpoints among a table's files, and those of their parts."""
    return {f"_indices/{name}" for note in map(NOTE.fullmatch, files) if note for name in (note[1], note[3])}


def sweep(job: Job, ds: LanceDataset, files: Iterable[str], named: Callable[[set[str]], set[str]]) -> int:
    """Remove the checkpoints among a table's files from which no build will go on. Return their bytes."""
    notes = [note for note in map(NOTE.fullmatch, files) if note]
    parts = named({f"_indices/{note[3]}" for note in notes})  # a copy can keep a removed note
    committed = {note[1] for note in notes if f"_indices/{note[3]}" in parts}
    freed = 0
    for folder in {note[1] for note in notes} - committed:
        shelf = Shelf(job.table, folder)
        if shelf.abandoned(ds):
            freed += shelf.size()
            Permit(job).require()
            shelf.remove()
    return freed
