"""Finds out what the commits did whose manifests are lost, from the files that they left."""

from __future__ import annotations

import contextlib
import re
from dataclasses import dataclass
from datetime import datetime
from typing import cast

from engine.damage.structure import File
from engine.damage.versions import Version
from engine.integrity.survey import Survey
from engine.lancelib.files import DATA
from engine.lancelib.protobuf import fields, numbers
from engine.report import Loss

# Fields of Lance's protobuf messages. For each operation that changes rows: its new, changed and removed fragments.
APPEND, DELETE, OVERWRITE, UPDATE = 100, 101, 102, 108
OPERATIONS = {APPEND: (1, 0, 0), DELETE: (0, 1, 2), OVERWRITE: (1, 0, 0), UPDATE: (3, 2, 1)}
REWRITE, GROUPS, OLD, NEW = 104, 3, 1, 2  # the operation, its field, and those of a group
KEEPS_ROWS = (103, 107, 110)  # CreateIndex, ReserveFragments, UpdateConfig
ID, FILES, DELETIONS, ROWS = 1, 2, 3, 4  # of DataFragment
DELETED = 4  # of DeletionFile
SLACK = 1  # seconds; object stores round their times


@dataclass
class Tail:
    loss: Loss
    transactions: list[str]
    leftovers: list[str]


def after(survey: Survey, head: Version, commits: int, abandoned: frozenset[str]) -> Tail:
    """Describe the commits after the newest whole version. An earlier crash may have left files with their numbers."""
    history, own = head.history, survey.roots.own
    named = (re.search(r"/(\d+)-([\w-]+)\.txn$", path) for path in own.under(f"{history.prefix}_transactions"))
    later = [name for name in named if name and int(name[1]) >= head.number and name.string not in abandoned]
    changes = Changes(head)
    for name in sorted(later, key=lambda name: int(name[1])):
        if int(name[1]) < head.number + commits:  # the others never got a manifest
            with contextlib.suppress(LookupError, TypeError, ValueError):
                changes.take(name[2], own.content(name.string) or b"")
    since = cast(datetime, head.ds.get_version()["timestamp"]).timestamp() - SLACK
    written = [f.path for f in history.table.files.listing(head.ds, DATA) if f.modified >= since]
    paths = {history.prefix + path for path in (*written, *changes.added) if path.endswith(".lance")} - abandoned
    leftovers = [p for p in sorted(paths) if File(own.uri, p, "data") not in survey.uses and own.size(p) is not None]
    loss = Loss(
        rows_lost=sum(changes.added.values()),
        rows_returned=sum(changes.deleted.values()),
        unknown_commits=max(commits - len(changes.counted), 0),
    )
    return Tail(loss, [name.string for name in later], leftovers)


@dataclass(frozen=True)
class Fragment:
    """As a transaction has it."""

    id: int
    files: list[str]
    rows: int  # without the deleted ones

    @classmethod
    def parse(cls, message: bytes) -> Fragment:
        found = dict(fields(message))
        files = [f"data/{dict(fields(file))[1].decode()}" for file in repeated(message, FILES)]
        deleted = dict(fields(found.get(DELETIONS, b""))).get(DELETED, 0)
        return cls(found.get(ID, 0), files, found.get(ROWS, 0) - deleted)


class Changes:
    """Adds up transactions. A commit that was retried has left several."""

    def __init__(self, head: Version) -> None:
        # The fragments that have only rows of the head: its own, and their compactions.
        self._old = {
            f.id: Fragment(f.id, [f"data/{file.path}" for file in f.files], f.num_rows) for f in head.fragments.values()
        }
        self.counted: set[str] = set()  # transactions whose whole effect is in the counts
        self.added: dict[str, int] = {}  # rows, by the first data file of their fragment
        self.deleted: dict[int, int] = {}  # rows, by old fragment

    def take(self, uid: str, content: bytes) -> None:
        number, operation = next(((n, value) for n, value in fields(content) if n >= APPEND), (0, b""))
        if number == REWRITE:
            for group in repeated(operation, GROUPS):
                self._compact(fragments(group, OLD), fragments(group, NEW))
        if number in (REWRITE, *KEEPS_ROWS) or (number in OPERATIONS and self._count(number, operation)):
            self.counted.add(uid)

    def _compact(self, old: list[Fragment], new: list[Fragment]) -> None:
        if all(f.id in self._old for f in old) and all(f.id for f in new):
            gone = {f.id for f in old}
            self._old = {f.id: f for f in (*self._old.values(), *new) if f.id not in gone}

    def _count(self, number: int, operation: bytes) -> bool:
        """Say whether the counts tell all that the operation did."""
        new, changed, removed = OPERATIONS[number]
        gone = [i for packed in repeated(operation, removed) for i in numbers(packed)]
        if number == OVERWRITE:
            gone, self.added = list(self._old), {}
        complete = self._old.keys() >= set(gone)
        self.deleted |= {i: self._old.pop(i).rows for i in gone if i in self._old}
        for fragment in fragments(operation, new):
            self.added.setdefault(fragment.files[0], fragment.rows)
        for fragment in fragments(operation, changed):
            old = self._old.get(fragment.id)
            if fragment.files[0] in self.added:
                self.added[fragment.files[0]] = fragment.rows
            elif old and old.files == fragment.files:
                self.deleted[old.id] = old.rows - fragment.rows
            else:  # it has new values, or both old and new rows
                complete = False
        return complete


def repeated(message: bytes, field: int) -> list[bytes]:
    return [value for number, value in fields(message) if number == field]


def fragments(message: bytes, field: int) -> list[Fragment]:
    return [Fragment.parse(value) for value in repeated(message, field)]
