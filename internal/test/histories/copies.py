"""The steps that copy a whole table, or sync it from elsewhere."""

from __future__ import annotations

import os
import shutil
import time

import lance

from model import Skip, Sync, Violation
from table import DAY, Table
from values import arrow


def copy(table: Table) -> None:
    """Replace the table by a `cp -r` of it, whose files all have new times."""
    shutil.copytree(table.path, table.scratch, symlinks=True, copy_function=shutil.copyfile)
    shutil.rmtree(table.path)
    table.scratch.rename(table.path)
    table.model.held = None


def backup(table: Table) -> None:
    """Make the copy that later steps leave outdated."""
    shutil.rmtree(table.outdated, ignore_errors=True)
    shutil.copytree(table.path, table.outdated)


def half_sync(table: Table, days: int) -> None:
    """Begin a sync that keeps file times. It brings the data file of an old append, but not yet its manifest."""
    if not table.suits_pylance():
        raise Skip
    ds = table.open()
    rows = table.model.new_rows(10)
    fragments = lance.fragment.write_fragments(arrow(rows, ds.schema), ds)
    sync = Sync(frozenset(rows), fragments)
    written = time.time() - days * DAY
    for file in sync.files():
        os.utime(table.path / file, (written, written))
    table.model.sync = sync


def end_sync(table: Table) -> None:
    """Bring the manifest. It is a new commit, so that no commit of our jobs has taken its number."""
    model = table.model
    sync = model.sync
    if not sync:
        raise Skip
    gone = table.missing(sync.files())
    if gone:
        raise Violation("a file that a sync has just brought is gone", ", ".join(gone))
    lance.LanceDataset.commit(table.path, lance.LanceOperation.Append(sync.fragments), read_version=model.version)
    model.rows |= sync.rows
    model.sync = None
