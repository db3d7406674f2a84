"""Reads a version with pylance, which also shows what a LanceDB client does not: branches, config and file names."""

from __future__ import annotations

from pathlib import Path

from lance import LanceDataset

from model import Schema
from values import Row, extra_columns, extra_value

UNREADABLE = (OSError, ValueError)  # what pylance raises for a missing or damaged file


def rows(ds: LanceDataset) -> list[list[int]]:
    found = ds.to_table(columns=list(Row._fields)).to_pylist()
    return [[row["id"], row["seed"], row["note"]] for row in found]


def unfilled(ds: LanceDataset) -> set[int]:
    """Return the keys of the rows that lack the value of an extra column."""
    columns = extra_columns(ds.schema.names)
    keys = set()
    for row in ds.to_table(columns=["id", *columns]).to_pylist() if columns else []:
        if any(row[column] != extra_value(row["id"]) for column in columns):
            keys.add(row["id"])
    return keys


def schema(ds: LanceDataset) -> Schema:
    found = {}
    for field in ds.schema:
        found["column", field.name] = f"{field.type}{'' if field.nullable else ' not null'}"
        for key, value in (field.metadata or {}).items():
            found["field", f"{field.name}.{key.decode()}"] = value.decode()
    for level, entries in (("schema", ds.schema_metadata), ("table", ds.metadata), ("config", ds.config())):
        for key, value in entries.items():
            found[level, key] = value
    return found


def files(ds: LanceDataset, folder: Path) -> list[str]:
    """List the files of data, deletions and indexes, in an order that does not depend on their random names."""
    found = []
    for fragment in ds.get_fragments():
        found += [f"data/{file.path}" for file in fragment.data_files()]
        deletions = fragment.deletion_file()
        if deletions:
            found.append(deletions)
    for index in sorted(ds.describe_indices(), key=lambda index: index.name):
        for segment in index.segments:
            paths = sorted(filter(Path.is_file, folder.glob(f"_indices/{segment.uuid}/*")))
            found += [str(path.relative_to(folder)) for path in paths]
    return found
