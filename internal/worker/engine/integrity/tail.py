"""Finds out what the commits did whose manifests are lost, from the files that they left."""

from __future__ import annotations

import contextlib
import re
from dataclasses import dataclass, field
from datetime import datetime
from typing import cast

from engine import listing
from engine.integrity.flaws import File
from engine.integrity.lines import Version
from engine.integrity.report import Loss
from engine.integrity.survey import Survey
from engine.safety.manifest import fields, numbers

# Fields of Lance's protobuf messages. For each operation that changes rows: its new, changed and removed fragments.
APPEND, DELETE, OVERWRITE, UPDATE = 100, 101, 102, 108
OPERATIONS = {APPEND: (1, 0, 0), DELETE: (0, 1, 2), OVERWRITE: (1, 0, 0), UPDATE: (3, 2, 1)}
ID, FILES, DELETIONS, ROWS = 1, 2, 3, 4  # of DataFragment
DELETED = 4  # of DeletionFile
SLACK = 1  # seconds; object stores round their times


@dataclass
class Tail:
    loss: Loss = field(default_factory=Loss)
    unknown: int = 0  # commits whose transactions cannot be read
    leftovers: list[str] = field(default_factory=list)


def after(survey: Survey, head: Version, commits: int) -> Tail:
    """Describe the commits after the newest whole version."""
    line, own = head.line, survey.roots.own
    changes = Changes(head)
    for path in own.under(f"{line.prefix}_transactions"):
        name = re.search(r"/(\d+)-([\w-]+)\.txn$", path)
        if name and int(name[1]) >= head.number:
            with contextlib.suppress(LookupError, TypeError, ValueError):
                changes.take(name[2], own.content(path) or b"")
    since = cast(datetime, head.ds.get_version()["timestamp"]).timestamp() - SLACK
    written = [f.path for f in listing.files(line.table, head.ds, listing.DATA) if f.modified >= since]
    paths = {line.prefix + path for path in (*written, *changes.added) if path.endswith(".lance")}
    leftovers = [p for p in sorted(paths) if File(own.uri, p, "data") not in survey.uses and own.size(p) is not None]
    return Tail(changes.loss(), max(commits - len(changes.ids), 0), leftovers)


class Changes:
    """Adds up transactions. A commit that was retried has left several."""

    def __init__(self, head: Version) -> None:
        self.head = head
        self.ids: set[str] = set()
        self.added: dict[str, int] = {}  # rows, by the first data file of their fragment
        self.deleted: dict[int, int] = {}  # rows of the head's fragments

    def take(self, uid: str, content: bytes) -> None:
        number, operation = next(((n, value) for n, value in fields(content) if n >= APPEND), (0, b""))
        new, changed, removed = OPERATIONS.get(number, (0, 0, 0))
        gone = list(self.head.fragments) if number == OVERWRITE else []
        for part, value in fields(operation):
            if part == removed:
                gone += [value] if isinstance(value, int) else numbers(value)
            elif part in (new, changed):
                self._fragment(value, part == new)
        self.deleted |= {i: self.head.fragments[i].num_rows for i in gone if i in self.head.fragments}
        if number:
            self.ids.add(uid)

    def _fragment(self, message: bytes, new: bool) -> None:
        found = dict(reversed(list(fields(message))))
        path = f"data/{dict(fields(found[FILES]))[1].decode()}"
        deleted = dict(fields(found.get(DELETIONS, b""))).get(DELETED, 0)
        old = self.head.fragments.get(found.get(ID, 0))
        if new or not old:
            rows = found.get(ROWS, 0) - deleted
            self.added[path] = min(self.added.get(path, rows), rows)
        else:
            self.deleted[old.id] = max(self.deleted.get(old.id, 0), deleted - old.num_deletions)

    def loss(self) -> Loss:
        return Loss(rows_lost=sum(self.added.values()), rows_returned=sum(self.deleted.values()))
