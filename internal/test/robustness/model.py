"""What the table must hold, as it follows from the acknowledged writes and the announced losses."""

from collections.abc import Container, Iterable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa
from lance import LanceOperation
from lance.fragment import FragmentMetadata

from robustness import batch
from robustness.client import Client
from robustness.values import Row, word

Result = dict[str, Any]  # of a job, as the engine reports it
Rows = frozenset[Row]
# The type of each column and all metadata, by level and name. The levels are column, field, schema, table and config.
# Versions and forks share these dicts, so none is changed in place.
Schema = dict[tuple[str, str], str]

MAIN = "main"
BRANCH = "branch"
CLONE = "clone"
ORIGINAL = "original"  # of which the table is a copy, with a link to the same data folder
CRASH = "a crash"
AWAY = "a missing data folder"


@dataclass
class Root:
    """What a reader finds at the newest version of main or of a fork."""

    rows: Rows = frozenset()
    schema: Schema = field(default_factory=dict)
    fields: pa.Schema | None = None  # in which it takes rows

    def keys_at(self, place: int, count: int) -> range:
        """Return a range of keys. It starts at a percentile of the rows, or at a negative place from their end."""
        keys = np.sort([row.id for row in self.rows] or [0])
        start = keys[place:][0] if place < 0 else keys[len(keys) * place // 100]
        return range(start, start + count)

    def rows_in(self, keys: Container[int]) -> Rows:
        return frozenset(row for row in self.rows if row.id in keys)

    def columns(self) -> list[str]:
        return [name for level, name in self.schema if level == "column"]

    def key(self) -> str:
        return "key" if "key" in self.columns() else "id"

    def selecting(self, keys: Sequence[int]) -> str:
        """Return the SQL filter for some keys, which are in order."""
        if self.key() == "key":
            return f"key IN ({', '.join(repr(word(Row(key, 0), 'key')) for key in keys)})"
        if keys[-1] - keys[0] + 1 == len(keys):
            return f"id >= {keys[0]} AND id < {keys[-1] + 1}"
        return f"id IN ({', '.join(map(str, keys))})"


@dataclass
class Fork(Root):
    """A root that shares files with main."""

    kind: str = BRANCH
    name: str = ""
    origin: int = 0  # the version of main that it, or its topmost parent, was made from
    borrowed: set[str] = field(default_factory=set)  # the files in main's folder that it needs
    own: bool = False  # the application's release uses it, and not the current one, which has all kinds


@dataclass(frozen=True)
class Version:
    rows: Rows
    schema: Schema
    manifest: str
    files: list[str]  # of data, deletions and indexes


@dataclass(frozen=True)
class Write:
    """A step of the application that has not reached the disk."""

    before: Root
    files: list[str]


@dataclass(frozen=True)
class Sync:
    """An append whose data files a sync has brought, but not yet its manifest."""

    rows: Rows
    fragments: list[FragmentMetadata]

    def files(self) -> list[str]:
        return [f"data/{fragment.files[0].path}" for fragment in self.fragments]


@dataclass(frozen=True)
class Statement:
    """A batch statement that has written its files, and has yet to commit."""

    operation: LanceOperation.Update
    old: Rows
    new: Rows


@dataclass
class Incident:
    """Damage that awaits its repair."""

    cause: str
    files: list[str]
    synced_rows: Rows = frozenset()  # of a crash: those that its writes did not touch
    synced_schemas: list[Schema] = field(default_factory=list)  # of a crash: that before each of its writes
    lossless: bool = False  # the table itself has all that a repair needs
    originals: dict[str, bytes] = field(default_factory=dict)
    touched: bool = False  # by a repair, so the original files may no longer fit the table


@dataclass
class Change:
    """What a repair has done to main or to a branch."""

    lost: Rows
    returned: Rows
    schema_before: Schema
    schema_after: Schema
    version: int  # the newest after it
    rewritten_by: str = ""  # a later write other than an append


@dataclass
class Undoable:
    """A job of ours that has changed the table."""

    result: Result
    column: str = ""  # of a build or a drop
    incident: Incident | None = None  # of a repair
    changes: dict[str, Change] = field(default_factory=dict)  # of a repair, by the name of the root
    moved_tags: dict[str, int] = field(default_factory=dict)  # by a repair, with their versions before


@dataclass
class Race:
    """A step that awaits a stage of a job."""

    stage: str
    count: int
    line: str
    text: str  # of the whole `during`
    files: set[str] = field(default_factory=set)  # that the step has added


@dataclass
class Twin:
    """A copy that gets the same writes, and no maintenance."""

    path: Path
    parameters: dict[str, list]  # of the application's indexes, by column
    indexed: set[str] = field(default_factory=set)  # the application's columns, and the rule's
    chosen: bool = False  # the worker has chosen the type of the vector index
    head_start: int = 0  # bytes by which the rule's indexes are larger than the twin's, which is no cost of maintenance
    own_rewrites: int = 0  # bytes that the application's optimize has added only to the table, until they expire
    budget_bound: bool = False  # a task has waited for space
    work: dict[str, int] = field(default_factory=dict)  # that was done before this epoch
    files: set[str] = field(default_factory=set)  # of the table, that must stay; empty under a retention
    clones: dict[Path, list[Row]] = field(default_factory=dict)  # of the table, in another database


@dataclass
class Pin:
    lasts: bool = True  # its time has not passed
    lapsed: bool = False  # and no loader keeps it


@dataclass
class Loader:
    """An application that reads one version in batches, as the command of a pin."""

    client: Client
    name: str  # of the pin
    batches: list[pa.Table] = field(default_factory=list)


class Effect(NamedTuple):
    """A statement of a batch engine, with what the table must hold after it."""

    kind: str
    arguments: dict[str, object]
    rows: Rows
    schema: Schema


class Running(NamedTuple):
    """A statement of a real engine that stands still."""

    effect: Effect
    twin: Path  # a copy of the table from before it
    staged: batch.Statement
    ending: ExitStack  # frees its engine for other histories


@dataclass
class Model(Root):
    """Its own rows and schema are main's. While the table is damaged, they are those that whole files would have."""

    forks: list[Fork] = field(default_factory=list)
    held: Root | None = None  # what the long-lived handle sees
    sync: Sync | None = None
    statement: Statement | None = None
    undeleted: Rows = frozenset()  # that a late commit was meant to delete or replace
    unfilled: set[int] = field(default_factory=set)  # the keys that a writer has written without knowing all columns
    patched: set[int] = field(default_factory=set)  # the keys of partial upserts
    written: set[Row] = field(default_factory=set)  # ever, to main
    written_to_forks: set[Row] = field(default_factory=set)
    named: set[int] = field(default_factory=set)  # the keys in the filters of deletes, which transactions store
    strays: set[str] = field(default_factory=set)  # files that only a person may delete
    rule: dict[str, Any] = field(default_factory=dict)  # by flag
    protected: set[str] = field(default_factory=set)  # the files that the rule lets no cleanup delete
    recipes: dict[str, dict] = field(default_factory=dict)  # how the application has built the index of each column
    void_tags: set[str] = field(default_factory=set)  # whose versions the application removed while they were damaged
    doubtful: set[str] = field(default_factory=set)  # columns that have lost a value since their index was built
    indexed: dict[str, str] = field(default_factory=dict)  # the type of each column's index
    covered: set[str] = field(default_factory=set)  # those of them whose index has any rows
    optimizable: bool = False  # optimize() worked after a deferred compaction, and only our jobs have followed
    version: int = 0
    versions: dict[int, Version] = field(default_factory=dict)
    restored: int = 0  # the version that the last restore went back to
    tags: dict[str, int] = field(default_factory=dict)
    pins: dict[str, Pin] = field(default_factory=dict)  # those of the tags that expire
    unsynced: list[Write] = field(default_factory=list)
    originals: dict[str, bytes] = field(default_factory=dict)  # of each file that was ever damaged
    incident: Incident | None = None
    undoable: list[Undoable] = field(default_factory=list)
    next_key: int = 0
    writes: int = 0

    def next_write(self) -> int:
        self.writes += 1
        return self.writes

    def make_rows(self, keys: Sequence[int]) -> list[Row]:
        seed = self.next_write()
        self.next_key = max(self.next_key, max(keys, default=-1) + 1)
        return [Row(key, seed) for key in keys]

    def new_rows(self, count: int) -> list[Row]:
        return self.make_rows(range(self.next_key, self.next_key + count))

    def forks_of(self, kind: str) -> list[Fork]:
        return [fork for fork in self.forks if fork.kind == kind]

    def origins(self, kind: str) -> list[int]:
        return sorted({fork.origin for fork in self.forks_of(kind)})

    def repairable(self) -> dict[str, Root]:
        """Return the roots that a repair works on, main first."""
        return {MAIN: self} | {fork.name: fork for fork in self.forks_of(BRANCH)}

    def rewrite(self, operation: str, rows: Rows, columns: Iterable[str] = ()) -> None:
        """Record a write to main other than an append."""
        if rows != self.rows or operation == "restore":
            self.note_rewrite(MAIN, operation)
        if self.rows - rows:
            self.doubtful.update(columns or self.columns())
        self.rows = rows

    def note_rewrite(self, root: str, operation: str) -> None:
        for job in self.undoable:
            if root in job.changes:
                job.changes[root].rewritten_by = operation
