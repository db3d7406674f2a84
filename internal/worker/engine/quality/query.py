"""A test query of a vector index, and an index's answer to it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from engine.quality.selection import Selection

Vector = list[Any]  # of numbers, or of vectors
Hits = list[tuple[int, float]]  # row ids with their distances, the nearest first

K = 10  # recall is recall@10
ROUNDING = 1e-5  # distances that differ by less are a tie


@dataclass(frozen=True, eq=False)
class Query:
    vector: Vector
    own: int | None = None  # the row that it was taken from
    k: int = K
    among: Selection | None = None  # the rows that pass its filter
    hidden: frozenset[int] = frozenset()  # its own row and the copies, which a new query would not have
    nearest: dict[int, float] = field(default_factory=dict)  # exact distances by row, the nearest first
    origin: Vector | None = None  # the stored vector, if the query was moved off that

    @property
    def unmoved(self) -> Vector:
        return self.origin or self.vector

    @property
    def wanted(self) -> int:
        """Count the rows of a perfect answer."""
        return min(self.k, len(self.nearest))

    @property
    def radius(self) -> float:
        """Return the distance of the last row of a perfect answer."""
        return list(self.nearest.values())[self.wanted - 1]


@dataclass(frozen=True)
class Answer:
    hits: Hits
    bytes_read: int
    partitions: int  # that were searched; 0 in a batch

    @property
    def rows(self) -> list[int]:
        return [row for row, _ in self.hits]
