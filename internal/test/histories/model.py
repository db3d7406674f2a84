"""What the table must hold, as it follows from the acknowledged writes and the announced losses."""

from __future__ import annotations

from dataclasses import dataclass, field

from values import Row

Rows = frozenset[Row]


class Violation(Exception):
    """A promise is broken. Failures are grouped by their symptom."""

    def __init__(self, symptom: str, detail: str = "") -> None:
        super().__init__(f"{symptom}: {detail}" if detail else symptom)
        self.symptom = symptom


class Skip(Exception):
    """The step does not apply to the table as it is."""


@dataclass(frozen=True)
class Version:
    rows: Rows
    manifest: str
    files: list[str]  # of data, deletions and indexes


@dataclass(frozen=True)
class Write:
    """A step of the application that has not reached the disk."""

    rows_before: Rows
    files: list[str]


@dataclass
class Incident:
    """Damage that awaits its repair."""

    cause: str
    files: list[str]
    synced_rows: Rows = frozenset()  # of a crash: those that its writes did not touch
    lossless: bool = False  # the table itself has all that a repair needs
    originals: dict[str, bytes] = field(default_factory=dict)
    touched: bool = False  # by a repair, so the original files may no longer fit the table


@dataclass
class Undoable:
    """A job of ours that has changed the table."""

    reference: dict[str, object]  # as the master names it in an undo
    incident: Incident | None = None  # of a repair
    lost: Rows = frozenset()
    returned: Rows = frozenset()
    rewritten_by: str = ""  # a later write other than an append


@dataclass
class Model:
    rows: Rows = frozenset()  # while the table is damaged: those that it would have with its files whole
    written: set[Row] = field(default_factory=set)  # ever
    indexed: set[str] = field(default_factory=set)  # columns
    version: int = 0
    versions: dict[int, Version] = field(default_factory=dict)
    restored: int = 0  # the version that the last restore went back to
    tags: dict[str, int] = field(default_factory=dict)
    unsynced: list[Write] = field(default_factory=list)
    originals: dict[str, bytes] = field(default_factory=dict)  # of each file that was ever damaged
    incident: Incident | None = None
    undoable: list[Undoable] = field(default_factory=list)
    holds_handle: bool = False
    next_key: int = 0
    writes: int = 0

    def next_write(self) -> int:
        self.writes += 1
        return self.writes

    def make_rows(self, keys: range) -> list[Row]:
        seed = self.next_write()
        self.next_key = max(self.next_key, keys.stop)
        return [Row(key, seed, 0) for key in keys]

    def new_rows(self, count: int) -> list[Row]:
        return self.make_rows(range(self.next_key, self.next_key + count))

    def keys_at(self, percent: int, count: int) -> range:
        """Return a range of keys that starts at a percentile of the table's."""
        keys = sorted(row.id for row in self.rows) or [0]
        start = keys[len(keys) * percent // 100]
        return range(start, start + count)

    def rows_in(self, keys: range) -> Rows:
        return frozenset(row for row in self.rows if row.id in keys)

    def rewrite(self, operation: str, rows: Rows) -> None:
        """Record a write other than an append."""
        if rows != self.rows or operation == "restore":
            for job in self.undoable:
                job.rewritten_by = operation
        self.rows = rows
