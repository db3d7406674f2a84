"""The rows of a history, and the queries that are asked of them."""

from __future__ import annotations

import functools
import random
from typing import NamedTuple

INDEX_TYPES = {"id": "BTREE", "kind": "BITMAP", "text": "INVERTED", "vector": "IVF_FLAT"}  # by column
WORDS = ("fox", "owl", "crab")
DIMENSION = 8
NEIGHBOURS = 40
FIRST_KEY = 3  # that the filter on the key selects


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
