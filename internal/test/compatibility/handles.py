"""Checks that after our cleanup, a write through a stale handle is right or fails, and an up-to-date one works."""

from __future__ import annotations

import itertools
import re
import shutil
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path
from unittest import mock

import lance
import pyarrow as pa

from compatibility import flags, jobs
from compatibility.release import PATIENCE
from engine.safety import compatibility, writers
from robustness import Failed
from robustness.client import Client, Handle

OTHER_COLUMNS = pa.table({"text": ["a", "b"], "id": [1.5, 2.5]})
WRITES: dict[str, Callable[[Handle], object]] = {
    "create": lambda table: table.create(rows=rows(0, 1).schema.empty_table()),
    "fill": lambda table: [table.append(rows=rows(first, 100)) for first in (0, 100, 200)],
    "index": lambda table: table.index(column="id", kind="BTREE"),
    "read": lambda table: (table.count(where="id = 60"), table.count(where="value = 1")),
    "append": lambda table: table.append(rows=rows(300, 10)),
    "delete": lambda table: table.delete(where="id < 50"),
    "delete a fragment": lambda table: table.delete(where="id >= 200 AND id < 300"),
    "delete another": lambda table: table.delete(where="id = 70"),
    "delete the appended": lambda table: table.delete(where="id >= 300"),
    "upsert": lambda table: table.upsert(rows=rows(0, 50, 1), key="id"),
    "upsert a fragment": lambda table: table.upsert(rows=rows(0, 100, 1), key="id"),
    "upsert a column": lambda table: table.upsert(rows=rows(0, 50, 1).select(["id", "value"]), key="id", inserts=False),
    "add a column": lambda table: table.add_column(name="twice", sql="id * 2"),
    "add a required column": lambda table: table.add_column(name="one", sql="1"),
    "rename a column": lambda table: table.rename_column(old="note", new="remark"),
    "replace the columns": lambda table: table.create(rows=OTHER_COLUMNS, mode="overwrite"),
    "append to those": lambda table: table.append(rows=OTHER_COLUMNS),
}
# What the stale handle tries.
STALE: dict[str, Callable[[Handle], object]] = {
    "append one": lambda table: table.append(rows=rows(500, 1)),
    "delete one": lambda table: table.delete(where="id = 60"),
    "update one": lambda table: table.update(where="id = 60", values={"value": 2}),
    "upsert one": lambda table: table.upsert(rows=rows(60, 1, 2), key="id"),
    "add another column": lambda table: table.add_column(name="thrice", sql="id * 3"),
    "drop a column": lambda table: table.drop_column(name="value"),
    "optimize": lambda table: table.optimize(),
    "index the values": lambda table: table.index(column="value", kind="BTREE"),
}
# What another handle does meanwhile. To delete a fragment afterwards calls for a barrier.
NEWER = [
    ("delete", "append"),
    ("delete", "delete a fragment", "append"),
    ("upsert", "delete a fragment", "append"),
    ("upsert a fragment", "delete a fragment", "append"),
    ("append", "optimize", "delete a fragment"),
    ("add a column", "delete a fragment"),
    ("add a required column", "add a column", "delete a fragment"),
    ("rename a column", "delete a fragment"),
    ("replace the columns", "append to those"),
    ("upsert a column", "delete another", "append"),
    ("upsert a column", "append", "delete another", "delete the appended", "append"),
]
SEES_BARRIERS = (0, 28)  # an older Lance stops its check at the first version that is gone
JOBS = {"cleanup": ("cleanup", "cleanup"), "reclaim": ("cleanup", "compact", "cleanup", "cleanup")}
REBASES = (0, 39)  # from this Lance on, a delete retries after a conflict
Content = list[str] | None


def is_selected(environment: Path, only: str) -> bool:
    return re.search(only, f"{environment.name} handles") is not None


def rows(first: int, count: int, value: int = 0) -> pa.Table:
    return pa.table({"id": range(first, first + count), "value": [value] * count, "note": ["none"] * count})


def content(table: Path) -> Content:
    """Return the rows and those that a filter finds, or None if they cannot be read."""
    try:
        ds = lance.dataset(table)
        found = ds.to_table(filter="value = 1").to_pylist() if "value" in ds.schema.names else []
        return sorted(map(str, ds.to_table().to_pylist() + found))
    except BaseException:  # a panic in Lance is no Exception
        return None


class Trials:
    def __init__(self, holder: Client, other: Client, folder: Path) -> None:
        self.holder = holder
        self.other = other
        self.tables = (folder / str(number) / "t.lance" for number in itertools.count())
        self.model = next(self.tables)
        self.model.parent.mkdir()
        self.write(other, self.model, ["create", "fill", "index"])
        self.lance = flags.writer(self.model)

    def write(self, client: Client, table: Path, steps: Iterable[str]) -> bool:
        try:
            for step in steps:
                (WRITES | STALE)[step](Handle(client, table, "open"))
        except Failed:
            return False
        return True

    def copy(self, table: Path) -> Path:
        return shutil.copytree(table, next(self.tables))

    def maintain(self, table: Path, job: str) -> None:
        for step in JOBS[job]:
            jobs.guarded(table, step, self.lance)

    def stale(self, newer: Iterable[str], job: str, write: str) -> str:
        """Return what is wrong after a write through a stale handle. Its cache may spare it the deleted files."""
        table = self.copy(self.model)
        self.write(self.holder, table, ["read"])
        if not self.write(self.other, table, newer):
            return ""  # the client has no such write
        self.maintain(table, job)
        before, fresh = content(table), self.copy(table)
        if not self.write(self.holder, table, [write]):
            return "" if content(table) == before else "it fails, and has changed the table"
        self.write(self.other, fresh, [write])
        if content(table) == content(fresh):
            return ""
        twin = self.copy(self.model)
        self.write(self.holder, twin, ["read"])
        self.write(self.other, twin, newer)
        alike = self.write(self.holder, twin, [write]) and content(table) == content(twin)
        return "" if alike else "it succeeds, with wrong rows"

    def is_failed(self, own: Iterable[str], write: str) -> bool:
        """Say whether a cleanup fails a write through the handle that has written last."""
        works = []
        for cleaned in (True, False):
            table = self.copy(self.model)
            self.write(self.holder, table, own)
            if cleaned:
                jobs.guarded(table, "cleanup", self.lance)
            works.append(self.write(self.holder, table, [write]))
        return works == [False, True]

    def stale_handles(self) -> list[str]:
        found = []
        for newer, job, write in itertools.product(NEWER, JOBS, STALE):
            if wrong := self.stale(newer, job, write):
                found.append(f"{', '.join(newer)}, {job}, and through the stale handle {write}: {wrong}")
        return found

    def current_handles(self) -> list[str]:
        """Without a barrier all writes must work, and with one those that retry."""
        retries = list(STALE)[:4] if compatibility.version(self.lance) >= REBASES else ["append one"]
        found = []
        for own, writes in ((NEWER[0], STALE), (NEWER[1], retries), (NEWER[5], retries)):
            for write in writes:
                if self.is_failed(own, write):
                    found.append(f"{', '.join(own)}, cleanup, and through the same handle {write}: it fails")
        return found


@mock.patch.object(writers, "PATIENCE", 0)
def check(environment: Path) -> int:
    """Return how many trials do harm. The stale handles of a release that cannot see a barrier are only counted."""
    with (
        tempfile.TemporaryDirectory(prefix="compatibility-") as folder,
        Client.of(environment, patience=PATIENCE) as holder,
        Client.of(environment, patience=PATIENCE) as other,
    ):
        trials = Trials(holder, other, Path(folder))
        stale, harm = trials.stale_handles(), trials.current_handles()
    limit = ""
    if compatibility.version(trials.lance) < SEES_BARRIERS:
        limit = f", but it does not look past a removed version: {len(stale)} stale writes are wrong"
    else:
        harm += stale
    print(f"{environment.name} handles: {'HARM' if harm else 'no harm'}{limit}", *harm, sep="\n    ", flush=True)
    return len(harm)
