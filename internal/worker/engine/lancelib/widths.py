"""Estimates the bytes that the values of a column take in memory. Files do not tell, since they are compressed."""

from __future__ import annotations

import math
import re
from typing import Any

import pyarrow as pa
from lance import LanceDataset

from engine.lancelib import errors, fieldpaths

PLACES, PROBES = 64, 16  # fragments that are sampled, and rows of each
FEW = 100  # rows, which are not worth the requests for a sample
ROW_ID = 8  # bytes


def of_row(ds: LanceDataset, column: str) -> int:
    """Return the mean bytes of a value with its row id."""
    rows = ds.count_rows()
    try:
        return fixed(ds, column) or (sampled(ds, column, 0, rows) if rows else ROW_ID)
    except (OSError, ValueError) as error:
        if not errors.archived_file(error):
            raise
    newest = ds.get_fragments()[-1].count_rows() or 1  # stores archive by age
    return sampled(ds, column, rows - newest, newest)


def of_fragments(ds: LanceDataset, column: str) -> dict[int, int]:
    """Return the bytes in each fragment. One that is not sampled has rows like the one before."""
    fragments, always = ds.get_fragments(), fixed(ds, column)
    step = math.ceil(len(fragments) / PLACES)
    found, offset, width = {}, 0, 0
    for i, fragment in enumerate(fragments):
        rows = fragment.count_rows()
        if rows and (i % step == 0 or not width):
            width = always or sampled(ds, column, offset, rows)
        found[fragment.fragment_id] = rows * width
        offset += rows
    return found


def of_all_columns(ds: LanceDataset, fragment: int) -> int:
    """Return the mean bytes of a whole row in a fragment, without its blobs."""
    found = ds.get_fragment(fragment)
    if not found or not found.count_rows():
        return 0
    some = found.to_table(limit=PROBES // 4)
    return int(some.nbytes // some.num_rows)


def fixed(ds: LanceDataset, column: str) -> int:
    """Return the width that the type tells, or 0."""
    field: Any = ds.lance_schema.field(readable(ds, column))  # the stub of LanceField lacks to_arrow
    kind, count = field.to_arrow().type, 1
    kind = getattr(kind, "storage_type", kind)
    if pa.types.is_fixed_size_list(kind):
        kind, count = kind.value_type, kind.list_size
    return count * kind.bit_width // 8 + ROW_ID if pa.types.is_primitive(kind) else 0


def sampled(ds: LanceDataset, column: str, offset: int, rows: int) -> int:
    places = range(offset + rows - 1, offset - 1, -math.ceil(rows / PROBES))  # with the newest row
    some = ds.take(sorted(places), columns={"value": readable(ds, column)})
    return int(some.nbytes // some.num_rows + ROW_ID)


def readable(ds: LanceDataset, column: str) -> str:
    """Spell a column for SQL, which reaches into structs only. A list stands for a field of its elements."""
    names = re.findall(fieldpaths.NAME, fieldpaths.path(ds, column))
    paths = [".".join(names[: i + 1]) for i in range(len(names))]
    fields: list[Any] = [ds.lance_schema.field(path) for path in paths]
    ends = (path for path, field in zip(paths, fields, strict=True) if not pa.types.is_struct(field.to_arrow().type))
    return next(ends, paths[-1])
