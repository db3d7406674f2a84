"""The steps of the application. Each changes the model once the write is acknowledged."""

from __future__ import annotations

from collections.abc import Sequence

import lance

import forks
import reading
from client import CallFailed
from model import Skip
from table import Table, tag_file
from values import selecting


def create(table: Table, count: int, annotated: str = "") -> None:
    """Create the table. Without rows, it is created from its schema. An annotated one has metadata."""
    model = table.model
    rows = model.new_rows(count)
    table.call("create", table.stable, bool(annotated), rows)
    model.rows = frozenset(rows)
    model.schema = reading.schema(table.open())  # each release adds its own config


def append(table: Table, count: int) -> None:
    model = table.model
    rows = model.new_rows(count)
    try:
        table.call("append", rows)
    except CallFailed as failure:
        if model.incident:
            raise Skip from failure
        raise
    model.rows = model.rows.union(rows)
    if model.incident:
        model.incident.synced_rows = model.incident.synced_rows.union(rows)


def upsert(table: Table, percent: int, count: int) -> None:
    upsert_keys(table, table.model.keys_at(percent, count))


def partial_upsert(table: Table, percent: int, count: int) -> None:
    """Write all columns but the note. With an index on the key, Lance replaces them in place."""
    model = table.model
    old = model.rows_in(model.keys_at(percent, count))
    if not old:
        raise Skip
    seed = model.next_write()
    rows = [row._replace(seed=seed) for row in sorted(old)]
    table.call("partial_upsert", rows)
    model.rewrite("upsert", (model.rows - old).union(rows))


def update(table: Table, percent: int, count: int) -> None:
    update_keys(table, table.model.keys_at(percent, count))


def delete(table: Table, percent: int, count: int) -> None:
    delete_keys(table, table.model.keys_at(percent, count))


def lose(table: Table, *keys: int) -> None:
    """Delete the rows that a repair would give up. Only twins do this."""
    delete_keys(table, keys)


def upsert_keys(table: Table, keys: Sequence[int], function: str = "upsert") -> None:
    model = table.model
    rows = model.make_rows(keys)
    table.call(function, rows)
    model.rewrite("upsert", (model.rows - model.rows_in(keys)).union(rows))


def update_keys(table: Table, keys: Sequence[int], function: str = "update") -> None:
    model = table.model
    note = model.next_write()
    table.call(function, selecting(keys), note)
    old = model.rows_in(keys)
    model.rewrite("update", (model.rows - old).union(row._replace(note=note) for row in old))


def delete_keys(table: Table, keys: Sequence[int], function: str = "delete") -> None:
    model = table.model
    table.call(function, selecting(keys))
    model.rewrite("delete", model.rows - model.rows_in(keys))


def lost_write(table: Table) -> None:
    """Stand in for a write that a crash would destroy, so that later rows get the same values. Only twins do this."""
    table.model.next_write()


def overwrite(table: Table, count: int) -> None:
    rows = table.model.make_rows(range(count))
    table.call("overwrite", rows)
    table.model.rewrite("overwrite", frozenset(rows))


def recreate(table: Table, count: int) -> None:
    """Overwrite the columns and the schema metadata too."""
    model = table.model
    rows = model.make_rows(range(count))
    table.call("recreate", {"model": str(model.writes)}, rows)
    model.rewrite("overwrite", frozenset(rows))
    model.schema = reading.schema(table.open())


def restore(table: Table, back: int) -> None:
    """Restore one of the older versions that are whole."""
    model = table.model
    older = sorted(model.versions.keys() & table.manifests().keys() - {model.version})
    whole = list(filter(table.is_whole, older))
    if not whole:
        raise Skip
    number = whole[-back:][0]
    table.log.append(f"    to version {number}")
    table.call("restore", number)
    model.restored = number
    model.schema = model.versions[number].schema
    model.rewrite("restore", model.versions[number].rows)


def tag(table: Table) -> None:
    model = table.model
    name = f"tag{model.next_write()}"
    table.call("tag", name, model.version)
    model.tags[name] = model.version


def move_tag(table: Table) -> None:
    """Move the newest tag to the newest version."""
    model = table.model
    name = next(reversed(model.tags), "")
    if not name or table.missing([tag_file(name)]):  # a repair has set it aside
        raise Skip
    table.call("move_tag", name, model.version)
    model.tags[name] = model.version
    model.originals.pop(tag_file(name), None)


def index(table: Table, column: str) -> None:
    if not table.model.rows:
        raise Skip
    table.call("index", column)


def drop_index(table: Table, column: str) -> None:
    """Drop the index that our job would drop. Only twins do this."""
    indexed = table.model.indexed
    if not indexed:
        raise Skip
    table.call("drop_index", column if column in indexed else min(indexed))


def optimize(table: Table, retention: str = "") -> None:
    """Call optimize(). Its cleanup knows of no clone, no other handle, and no tag that a repair has set aside."""
    before = table.manifests()
    try:
        table.call("optimize", retention == "cleanup")
    except CallFailed as failure:
        if "tagged version" not in str(failure):  # LanceDB refuses to clean up around a tag
            raise
    manifests = table.manifests()
    for name, number in list(table.model.tags.items()):
        if table.is_damaged(tag_file(name)) and number not in manifests:
            del table.model.tags[name]
    if before.keys() - manifests.keys():
        table.model.held = None
    forks.forget_destroyed(table)


def defer(table: Table) -> None:
    """Compact with defer_index_remap. Only pylance offers that, so the application must be on the same Lance."""
    if table.stable or table.client.lance != lance.__version__:
        raise Skip
    lance.dataset(table.path).optimize.compact_files(defer_index_remap=True)
