"""The steps of the application's second, long-lived handle, which sees no commit of others until it writes.

A stale handle may fail, and must then change nothing. It rewrites only keys that it sees: for those, a write that is
rebased on the newest version and one that is retried there have the same result.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import columns
import writes
from client import CallFailed
from model import Root, Skip
from table import Table


def hold(table: Table) -> None:
    table.call("hold")
    table.model.held = Root(table.model.rows, table.model.schema)


@contextlib.contextmanager
def attempt(table: Table) -> Iterator[None]:
    """Write through the handle. Whether that succeeds or fails, the handle is at the newest version afterwards."""
    model = table.model
    try:
        yield
    except CallFailed as failure:
        table.log.append(f"    opened again, since {failure}")
        table.outcomes.append("held write failed")
        hold(table)
    else:
        table.outcomes.append("held write done")
        model.held = Root(model.rows, model.schema)


def seen_keys(table: Table, percent: int, count: int) -> list[int]:
    held = table.model.held
    if not held or not held.rows:
        raise Skip
    return sorted(row.id for row in held.rows_in(held.keys_at(percent, count)))


def allow_nulls(table: Table, keys: list[int]) -> None:
    """A handle writes no values for the columns that it does not know."""
    model = table.model
    if model.held and model.held.extra_columns() != model.extra_columns():
        model.unfilled.update(keys)


def held_append(table: Table, count: int) -> None:
    """If the append fails, it must work once the handle is opened again."""
    model = table.model
    if not model.held:
        hold(table)
    rows = model.new_rows(count)
    allow_nulls(table, [row.id for row in rows])
    try:
        table.call("held_append", rows)
    except CallFailed as failure:
        table.log.append(f"    opened again, since {failure}")
        hold(table)
        table.call("held_append", rows)
    model.rows = model.rows.union(rows)
    model.held = Root(model.rows, model.schema)


def held_upsert(table: Table, percent: int, count: int) -> None:
    keys = seen_keys(table, percent, count)
    allow_nulls(table, keys)
    with attempt(table):
        writes.upsert_keys(table, keys, "held_upsert")


def held_update(table: Table, percent: int, count: int) -> None:
    keys = seen_keys(table, percent, count)
    with attempt(table):
        writes.update_keys(table, keys, "held_update")


def held_delete(table: Table, percent: int, count: int) -> None:
    keys = seen_keys(table, percent, count)
    with attempt(table):
        writes.delete_keys(table, keys, "held_delete")


def held_add_column(table: Table) -> None:
    if not table.model.held:
        raise Skip
    with attempt(table):
        columns.add_column(table, "held_add_column")


def held_index(table: Table) -> None:
    if not table.model.held:
        raise Skip
    with attempt(table):
        table.call("held_index")
