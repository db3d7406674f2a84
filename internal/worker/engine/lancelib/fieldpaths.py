"""Spells the paths of fields, for SQL and as Lance does."""

from __future__ import annotations

import re
from typing import Any

from lance import LanceDataset

NAME = r"`(?:[^`]|``)*`|[^.]+"  # in a field path


def quoted(path: str) -> str:
    """Spell a field path for SQL. Lance's own spelling quotes only the names that have a dot or a backtick."""
    return ".".join(name if name.startswith("`") else f"`{name}`" for name in re.findall(NAME, path))


def quoted_name(name: str) -> str:
    return "`" + name.replace("`", "``") + "`"


def path(ds: LanceDataset, name: str) -> str:
    """Spell a requested column for SQL. The request may have it in another case than the table."""
    names = re.findall(NAME, name)
    fields: list[Any] = [ds.lance_schema.field_case_insensitive(".".join(names[: i + 1])) for i in range(len(names))]
    return ".".join(quoted_name(field.name()) for field in fields)


def spelled(ds: LanceDataset, name: str) -> str:
    """Spell a requested column as Lance does."""
    return ".".join(part if re.search("[.`]", part[1:-1]) else part[1:-1] for part in re.findall(NAME, path(ds, name)))
