"""Somebody copies a table, syncs it from elsewhere, or leaves files in it that no version names."""

import os
import shutil
import time

import lance

from robustness import require
from robustness.model import Sync
from robustness.steps import Trait, only_if, only_with, step
from robustness.table import DAY, Table
from robustness.values import word


@step(Trait.LOCAL)
def copy(table: Table) -> None:
    """Replace the table by a `cp -r` of it, whose files all have new times."""
    shutil.copytree(table.path, table.scratch, symlinks=True, copy_function=shutil.copyfile)
    shutil.rmtree(table.path)
    table.scratch.rename(table.path)
    table.model.held = None


@step(Trait.LOCAL)
def touch(table: Table) -> None:
    """Give the files the times of a copy that began with the manifests."""
    for file in sorted(table.path.rglob("*"), key=lambda file: file.suffix != ".manifest"):
        file.touch()


@step(Trait.EVENT)
def backup(table: Table) -> None:
    """Make the copy that later steps leave outdated."""
    shutil.rmtree(table.outdated, ignore_errors=True)
    shutil.copytree(table.path, table.outdated)


@step(Trait.WRITE | Trait.LOCAL)
def half_sync(table: Table, days: int) -> None:
    """Begin a sync that keeps file times. It brings the data file of an old append, but not yet its manifest."""
    only_if(table.suits_pylance())
    rows = table.model.new_rows(10)
    table.model.sync = Sync(frozenset(rows), lance.fragment.write_fragments(table.arrow(rows), table.open()))
    written = time.time() - days * DAY
    for file in table.model.sync.files():
        os.utime(table.path / file, (written, written))


@step(Trait.WRITE | Trait.WHILE_SYNCING)
def end_sync(table: Table) -> None:
    """Bring the manifest. It is a new commit, so that no commit of our jobs has taken its number."""
    model = table.model
    sync = only_with(model.sync)
    gone = table.missing(sync.files())
    require(not gone, "a file that a sync has just brought is gone", gone)
    lance.LanceDataset.commit(table.uri, lance.LanceOperation.Append(sync.fragments), model.version)
    model.rows |= sync.rows
    model.sync = None


@step(Trait.WRITE)
def orphan(table: Table) -> None:
    """An append dies, and is repeated."""
    rows = table.model.new_rows(5)
    lance.fragment.write_fragments(table.arrow(rows), table.open())
    table.write("append", rows=table.arrow(rows))
    table.model.rows = table.model.rows.union(rows)


@step(Trait.EVENT)
def detach(table: Table) -> None:
    ds = lance.LanceDataset.commit(table.open(), lance.LanceOperation.Append([]), table.model.version, detached=True)
    table.model.strays.add(f"_versions/d{ds.version}.manifest")


@step(Trait.EVENT)
def stray(table: Table, prefix: str = "") -> None:
    """Somebody exports the keys into the table's folder."""
    file = f"{prefix}export{table.model.next_write()}.csv"
    (table.path / file).parent.mkdir(exist_ok=True)
    (table.path / file).write_text("\n".join(word(row, "key") for row in table.model.rows))
    table.model.strays.add(file)
