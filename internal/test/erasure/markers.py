"""Makes values that can be recognized in any file. Each cell that is ever written has a number of its own."""

from __future__ import annotations

import json
import random
import struct
from typing import Any

import lance
import pyarrow as pa

DIMENSION = 8
LETTERS = "bcdfghjkmnpqrtvw"  # of which no stemmer or list of stop words changes a word
BLOB_SIZES = (100, 100, 100, 100, 100, 100, 100, 70_000)  # in the data file, and in a file beside it
OUTLIERS = 97  # one of so many vectors is far from all others, and may become a centroid or a codeword

Row = dict[str, int]  # the number of each cell


def word(cell: int) -> str:
    return "zx" + "".join(random.Random(cell).choices(LETTERS, k=10))


def number(cell: int) -> int:
    return random.Random(cell).getrandbits(52) | 1 << 52


def floats(cell: int) -> bytes:
    dice = random.Random(cell)
    scale = 1 if cell % OUTLIERS else 100
    return struct.pack(f"<{DIMENSION}f", *(scale * dice.random() for _ in range(DIMENSION)))


def point(cell: int) -> bytes:
    """With more digits, an RTREE can miss the outermost points, and the worker rightly refuses to commit it."""
    return struct.pack("<d", round(random.Random(cell).random(), 15))


def value(column: str, cell: int) -> Any:
    makers = {
        "number": lambda: number(cell),
        "vector": lambda: list(struct.unpack(f"<{DIMENSION}f", floats(cell))),
        "labels": lambda: [word(cell), "all"],
        "doc": lambda: json.dumps({"owner": word(cell)}, separators=(",", ":")),
        "meta": lambda: {"owner": word(cell), "size": 1},
        "place": lambda: struct.pack("<BI", 1, 1) + 2 * point(cell),
        "blob": lambda: word(cell).encode().ljust(BLOB_SIZES[cell % len(BLOB_SIZES)], b"."),
        "text": lambda: f"{word(cell)} lance format",
    }
    return makers.get(column, lambda: word(cell))()


def marker(column: str, cell: int) -> bytes:
    """Return the bytes that a decoded file has if it has the cell."""
    makers = {"number": lambda: struct.pack("<q", number(cell)), "vector": lambda: floats(cell)}
    makers["place"] = lambda: point(cell)
    return makers.get(column, lambda: word(cell).encode())()


FIELDS = {
    "key": pa.field("key", pa.string()),
    "number": pa.field("number", pa.int64()),
    "text": pa.field("text", pa.string()),
    "note": pa.field("note", pa.string()),
    "vector": pa.field("vector", pa.list_(pa.float32(), DIMENSION)),
    "labels": pa.field("labels", pa.list_(pa.string())),
    "doc": pa.field("doc", pa.json_()),
    "meta": pa.field("meta", pa.struct({"owner": pa.string(), "size": pa.int64()})),
    "place": pa.field("place", pa.binary(), metadata={"ARROW:extension:name": "geoarrow.wkb"}),
    "blob": lance.blob_field("blob"),
}


def arrow(rows: list[Row], columns: list[str]) -> pa.Table:
    arrays = []
    for column in columns:
        values = [value(column, row[column]) for row in rows]
        arrays.append(lance.blob_array(values) if column == "blob" else pa.array(values, FIELDS[column].type))
    return pa.table(arrays, schema=pa.schema(FIELDS[column] for column in columns))
