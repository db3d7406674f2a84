"""The vector indexes among which the worker chooses, with their size and the cost of a query."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace

from engine.lancelib import sizes
from engine.quality.space import Space

NARROW, WIDE, WIDER, WHOLE = 1 << 12, 1 << 14, 1 << 16, 1 << 20  # rows in a partition
ALWAYS_PROBED = 4  # partitions: Lance searches at least so many, so a filter cannot lead it astray
# Codes by size. Those of IVF_RQ are searched fastest; with 8 bits they are as large as IVF_SQ's, and slow to build.
CODES = (*(("IVF_RQ", bits) for bits in range(1, 8)), ("IVF_SQ", 8), ("IVF_RQ", 8))
# Rows times dimensions that a search compares in the time that the rest of a query in LanceDB takes. A choice by the
# clock would depend on the machine's load; `make bench-recall` shows what the choice costs.
SPEED = {"IVF_RQ": 360e6, "IVF_PQ": 100e6, "IVF_SQ": 80e6, "IVF_FLAT": 13e6}
# In that time it compares at most so many rows, however short they are.
MOST_ROWS = {"IVF_RQ": 900e3, "IVF_PQ": 320e3, "IVF_SQ": 320e3, "IVF_FLAT": 320e3}


@dataclass(frozen=True)
class Candidate:
    type: str
    partition: int
    bits: float = 0  # for each dimension; 0: the vectors as they are

    @property
    def graph(self) -> bool:
        return "HNSW" in self.type

    @property
    def finest_code(self) -> bool:
        return (self.type, self.bits) == CODES[-1]

    @property
    def costly(self) -> bool:
        """Say whether it takes four times the space, or twice the build time, of the next coarser one."""
        return not self.bits or self.finest_code

    def unpruned(self, rows: int) -> Candidate:
        """Return the same code in so few partitions that each query searches all of them."""
        return replace(self, partition=max(WHOLE, rows // ALWAYS_PROBED))

    def cost(self, space: Space, rows: float) -> float:
        """Estimate the time of a query that searches so many rows, as a multiple of the time of any query."""
        return 1 if self.graph else 1 + rows / max(1, self.rows_at(space, 2))

    def rows_at(self, space: Space, cost: float) -> int:
        """Return how many rows a query of this cost searches."""
        return int((cost - 1) * min(SPEED[self.type] / space.dimension, MOST_ROWS[self.type]))

    def size(self, space: Space, rows: int, partitions: int) -> float:
        kind = space.type.value_type
        bits = self.bits or getattr(kind, "value_type", kind).bit_width
        return sizes.of_vectors(self.type, rows, space.dimension, bits, {"num_partitions": partitions})


def ladder(rows: int) -> Iterator[Candidate]:
    """List the candidates by the cost of a query, and then by size. A graph over whole vectors is slow to maintain."""

    def coded(*partitions: int) -> Iterator[Candidate]:
        return (Candidate(name, partition, bits) for partition in partitions for name, bits in CODES)

    yield from coded(NARROW, WIDE)
    yield Candidate("IVF_HNSW_SQ", WHOLE, 8)
    if rows < WHOLE:
        yield from coded(WIDER)
    yield from (Candidate("IVF_FLAT", NARROW), Candidate("IVF_FLAT", WIDE))
    yield from coded(WIDER, WHOLE)
    yield from (Candidate("IVF_HNSW_FLAT", WHOLE), Candidate("IVF_FLAT", WIDER), Candidate("IVF_FLAT", WHOLE))
