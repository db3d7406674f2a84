"""The steps in which the application changes columns and metadata."""

from __future__ import annotations

from model import Skip
from table import Table
from values import EXTRA


def add_column(table: Table, function: str = "add_column") -> None:
    model = table.model
    name = f"{EXTRA}{model.next_write()}"
    table.call(function, name)
    model.schema = model.schema | {("column", name): "int64"}


def drop_column(table: Table) -> None:
    name = oldest_extra(table)
    table.call("drop_column", name)
    remove_from_model(table, name)


def rename_column(table: Table) -> None:
    model = table.model
    old = oldest_extra(table)
    new = f"{EXTRA}{model.next_write()}"
    table.call("rename_column", old, new)
    model.schema = model.schema | {("column", new): model.schema["column", old]}
    remove_from_model(table, old)


def oldest_extra(table: Table) -> str:
    columns = table.model.extra_columns()
    if not columns:
        raise Skip
    return columns[0]


def remove_from_model(table: Table, column: str) -> None:
    schema = dict(table.model.schema)
    del schema["column", column]
    table.model.schema = schema


def annotate(table: Table, level: str) -> None:
    """Set an entry of the config, or of the metadata of the table, its schema or a field. Only pylance sets all."""
    if not table.suits_pylance():
        raise Skip
    model = table.model
    ds = table.open()
    key = "remark"
    value = str(model.next_write())
    if level == "config":
        ds.update_config({key: value})
    elif level == "table":
        ds.update_metadata({key: value})
    elif level == "schema":
        ds.update_schema_metadata({key: value})
    else:
        ds.update_field_metadata({"note": {key: value}})
        key = f"note.{key}"
    model.schema = model.schema | {(level, key): value}
