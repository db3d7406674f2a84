"""The rows of a history, and the queries that are asked of them."""

from __future__ import annotations

import functools
import random
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import pyarrow as pa

INDEX_TYPES = {"id": "BTREE", "kind": "BITMAP", "text": "INVERTED", "vector": "IVF_FLAT"}  # by column
WORDS = ("fox", "owl", "crab")
DIMENSION = 8
NEIGHBOURS = 40
FIRST_KEY = 3  # that the filter on the key selects
EXTRA = "extra"  # how the names of the columns begin that a history adds, renames and drops
EXTRA_SQL = "id * 2"


class Row(NamedTuple):
    """No two writes make the same row, so a row that comes back is told from the one that replaced it."""

    id: int
    seed: int  # the write that made the indexed values
    note: int  # the last update

    @property
    def kind(self) -> int:
        return (self.id + self.seed) % 2

    @property
    def text(self) -> str:
        return WORDS[(self.id + self.seed) % len(WORDS)]

    @property
    def vector(self) -> list[float]:
        return point(self.id, self.seed)

    @property
    def distance(self) -> float:
        """Return the squared distance from the origin, which is the query vector."""
        return sum(value * value for value in self.vector)


@functools.cache
def point(key: int, seed: int) -> list[float]:
    """Return small integers, whose distances are exact in float32."""
    dice = random.Random(f"{key} {seed}")
    return [float(dice.randrange(500)) for _ in range(DIMENSION)]


def extra_columns(names: Iterable[str]) -> list[str]:
    return [name for name in names if name.startswith(EXTRA)]


def extra_value(key: int) -> int:
    return key * 2


def arrow(rows: Sequence[Sequence[int]], schema: pa.Schema) -> pa.Table:
    columns = {}
    for name in schema.names:
        if name.startswith(EXTRA):
            columns[name] = [extra_value(Row(*row).id) for row in rows]
        else:
            columns[name] = [getattr(Row(*row), name) for row in rows]
    return pa.table(columns, schema)


def selecting(keys: Sequence[int]) -> str:
    """Return the SQL filter for some keys, which are in order."""
    if keys[-1] - keys[0] + 1 == len(keys):
        return f"id >= {keys[0]} AND id < {keys[-1] + 1}"
    return f"id IN ({', '.join(map(str, keys))})"
