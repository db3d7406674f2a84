"""The steps of the application. Each changes the model once the write is acknowledged."""

from __future__ import annotations

import lance

from client import CallFailed
from model import Skip
from table import Table, tag_file


def create(table: Table, count: int) -> None:
    """Create the table. Without rows, it is created from its schema."""
    rows = table.model.new_rows(count)
    table.call("create", table.stable, rows)
    table.model.rows = frozenset(rows)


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
    model = table.model
    keys = model.keys_at(percent, count)
    rows = model.make_rows(keys)
    table.call("upsert", rows)
    model.rewrite("upsert", (model.rows - model.rows_in(keys)).union(rows))


def update(table: Table, percent: int, count: int) -> None:
    model = table.model
    keys = model.keys_at(percent, count)
    note = model.next_write()
    table.call("update", between(keys), note)
    old = model.rows_in(keys)
    model.rewrite("update", (model.rows - old).union(row._replace(note=note) for row in old))


def delete(table: Table, percent: int, count: int) -> None:
    model = table.model
    keys = model.keys_at(percent, count)
    table.call("delete", between(keys))
    model.rewrite("delete", model.rows - model.rows_in(keys))


def lose(table: Table, *keys: int) -> None:
    """Delete the rows that a repair would give up. Only twins do this."""
    model = table.model
    table.call("delete", f"id IN ({', '.join(map(str, keys))})")
    model.rewrite("delete", frozenset(row for row in model.rows if row.id not in keys))


def lost_write(table: Table) -> None:
    """Stand in for a write that a crash would destroy, so that later rows get the same values. Only twins do this."""
    table.model.next_write()


def between(keys: range) -> str:
    return f"id >= {keys.start} AND id < {keys.stop}"


def overwrite(table: Table, count: int) -> None:
    rows = table.model.make_rows(range(count))
    table.call("overwrite", rows)
    table.model.rewrite("overwrite", frozenset(rows))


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
    model.rewrite("restore", model.versions[number].rows)


def tag(table: Table) -> None:
    model = table.model
    name = f"tag{model.next_write()}"
    table.call("tag", name, model.version)
    model.tags[name] = model.version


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
    """Call optimize(). Its cleanup cannot know of a tag that a repair has set aside."""
    try:
        table.call("optimize", retention == "cleanup")
    except CallFailed as failure:
        if "tagged version" not in str(failure):  # LanceDB refuses to clean up around a tag
            raise
    manifests = table.manifests()
    for name, number in list(table.model.tags.items()):
        if table.is_damaged(tag_file(name)) and number not in manifests:
            del table.model.tags[name]


def defer(table: Table) -> None:
    """Compact with defer_index_remap. Only pylance offers that, so the application must be on the same Lance."""
    if table.stable or table.client.lance != lance.__version__:
        raise Skip
    lance.dataset(table.path).optimize.compact_files(defer_index_remap=True)


def hold(table: Table) -> None:
    """Open the second handle, which sees no commit of others until it writes."""
    table.call("hold")
    table.model.holds_handle = True


def held_append(table: Table, count: int) -> None:
    """Append through the second handle. If it is stale it may fail, but then it works once it is opened again."""
    model = table.model
    if not model.holds_handle:
        hold(table)
    rows = model.new_rows(count)
    try:
        table.call("held_append", rows)
    except CallFailed as failure:
        table.log.append(f"    opened again, since {failure}")
        hold(table)
        table.call("held_append", rows)
    model.rows = model.rows.union(rows)
