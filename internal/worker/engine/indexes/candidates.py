"""The vector indexes among which the worker chooses, with their size and the cost of a query."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace

from engine.lancelib import sizes
from engine.quality.space import Space

NARROW, WIDE, WIDER, WHOLE = 1 << 12, 1 << 14, 1 << 16, 1 << 20  # rows in a partition
# Codes by size. Those of IVF_RQ are searched fastest; with 8 bits they are as large as IVF_SQ's, and slow to build.
CODES = (*(("IVF_RQ", bits) for bits in range(1, 8)), ("IVF_SQ", 8), ("IVF_RQ", 8))
# Rows times dimensions that a search compares in the time that the rest of a query in LanceDB takes. A choice by the
# clock would depend on the machine's load; `make bench-recall` shows what the choice costs.
SPEED = {"IVF_RQ": 360e6, "IVF_PQ": 100e6, "IVF_SQ": 80e6, "IVF_FLAT": 13e6}
# In that time it compares at most so many rows, however short they are.
MOST_ROWS = {"IVF_RQ": 900e3, "IVF_PQ": 320e3, "IVF_SQ": 320e3, "IVF_FLAT": 320e3}


@dataclass(frozen=True)
class Density:
    """How well a graph is linked."""

    m: int
    beam: int  # ef_construction


# The first is built in less than half the time of Lance's default. The second is for hard vectors and narrow searches.
DENSITIES = (Density(20, 50), Density(32, 100))


@dataclass(frozen=True)
class Candidate:
    type: str
    partition: int
    bits: float = 0  # for each dimension; 0: the vectors as they are
    density: Density | None = None  # of a graph; None: Lance's default
    unsplit: bool = False  # it gets no further partitions as the table grows

    @property
    def graph(self) -> bool:
        return "HNSW" in self.type

    @property
    def finest_code(self) -> bool:
        name, bits = CODES[-1]
        return self.type == name and self.bits >= bits

    @property
    def graph_settings(self) -> dict[str, int]:
        return {"m": self.density.m, "ef_construction": self.density.beam} if self.density else {}

    @property
    def costly(self) -> bool:
        """Say whether it takes four times the space, or twice the build time, of the next coarser one."""
        return not self.bits or self.finest_code or bool(self.density)

    def unpruned(self, rows: int, partitions: int = 1) -> Candidate:
        """Return the same code in so few partitions that each query searches all of them."""
        return replace(self, partition=max(WHOLE, rows) if partitions == 1 else rows // partitions, unsplit=True)

    def cost(self, space: Space, rows: float) -> float:
        """Estimate the time of a query that searches so many rows, as a multiple of the time of any query."""
        return 1 if self.graph else 1 + rows / max(1, self.rows_at(space, 2))

    def rows_at(self, space: Space, cost: float) -> int:
        """Return how many rows a query of this cost searches."""
        return int((cost - 1) * min(SPEED[self.type] / space.dimension, MOST_ROWS[self.type]))

    def size(self, space: Space, rows: int, partitions: int) -> float:
        kind = space.type.value_type
        bits = self.bits or getattr(kind, "value_type", kind).bit_width
        settings = {"num_partitions": partitions} | self.graph_settings
        return sizes.of_vectors(self.type, rows, space.dimension, bits, settings)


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
    yield from (Candidate("IVF_HNSW_FLAT", WHOLE), Candidate("IVF_FLAT", WIDER))
    yield Candidate("IVF_FLAT", WHOLE).unpruned(rows)


def slow_builds(rows: int) -> Iterator[Candidate]:
    """List what may be worth its build where filters rule out partitions.

    A graph has a single partition: with more, each optimize would build all of it again.
    """
    yield Candidate("IVF_RQ", WHOLE, 9).unpruned(rows)
    for density in DENSITIES:
        yield Candidate("IVF_HNSW_SQ", max(WHOLE, rows), 8, density, unsplit=True)
        yield Candidate("IVF_HNSW_FLAT", max(WHOLE, rows), 0, density, unsplit=True)
