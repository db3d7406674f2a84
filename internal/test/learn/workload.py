"""The table and the calls: chunks of files that belong to tenants, with the vectors of the recall benchmark."""

from __future__ import annotations

import zlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import lancedb
import numpy as np
import pyarrow as pa

from recall import sets
from recall.searches import BATCH
from robustness.meter import Truth

SEARCHES = ("search", "filtered search")
WRITES = ("upsert", "delete")
KINDS = (*SEARCHES, "lookup", *WRITES)
TENANTS = 200
NEW_TENANTS = {"6 rows": range(6), "30 rows": range(6, 36)}  # kinds of searches, with the rows that pass
CHUNKS = 10  # rows of a file
UPSERTED = 20

Call = tuple[str, dict[str, Any]]  # a function of the application, and its arguments


def key(row: int) -> str:
    """Keys are in no order, like hashes, and end with the number of their row."""
    return f"{zlib.crc32(str(row).encode()):08x}-{row}"


def rows_of(found: pa.Table) -> list[int]:
    return [int(key.partition("-")[2]) for key in found["key"].to_pylist()]


def path(row: int) -> str:
    return f"docs/{key(row // CHUNKS)}.md"


def tenants(rows: int) -> np.ndarray:
    """Return the number of each row's tenant."""
    numbers = np.arange(rows) // CHUNKS % TENANTS
    for kind, own in NEW_TENANTS.items():
        numbers[own] = searched_tenant(kind, 0)
    return numbers


def searched_tenant(kind: str, number: int) -> int:
    return TENANTS + len(NEW_TENANTS[kind]) if kind in NEW_TENANTS else number % TENANTS


class Workload:
    """Makes the calls, and knows which rows they leave in the table."""

    def __init__(self, data: sets.Data, rows: int) -> None:
        # A blank patch has no cosine.
        self.vectors = data.rows[data.rows.any(axis=1)]
        if rows > len(self.vectors):
            raise SystemExit(f"the data set has only {len(self.vectors):,} rows")
        self.queries = data.queries[data.queries.any(axis=1)]
        self.tenants = tenants(len(self.vectors))
        self.alive = np.ones(rows, bool)
        self.random = np.random.default_rng(1)

    def batch(self, numbers: Sequence[int]) -> pa.RecordBatch:
        vectors = self.vectors[list(numbers)]
        return pa.record_batch(
            {
                "key": [key(row) for row in numbers],
                "tenant": [f"tenant-{self.tenants[row]}" for row in numbers],
                "path": [path(row) for row in numbers],
                "vector": pa.FixedSizeListArray.from_arrays(vectors.ravel(), vectors.shape[1]),
            }
        )

    def write(self, database: Path) -> None:
        rows = range(len(self.alive))
        batches = (self.batch(rows[start : start + BATCH]) for start in rows[::BATCH])
        lancedb.connect(database).create_table("items", batches, schema=self.batch([0]).schema)

    def calls(self, kind: str, count: int) -> Iterator[Call]:
        for number in range(count):
            yield self.call(kind, number)

    def call(self, kind: str, number: int) -> Call:
        if kind in (*SEARCHES, *NEW_TENANTS):
            where = {"where": f"tenant = 'tenant-{searched_tenant(kind, number)}'"} if kind != "search" else {}
            near = self.queries[number].tolist()
            return "search", {"column": "vector", "near": near, "distance_type": "cosine", "limit": 10, **where}
        rows = self.random.choice(np.flatnonzero(self.alive), UPSERTED, replace=False).tolist()
        if kind == "lookup":
            return "search", {"where": f"key = '{key(rows[0])}'"}
        if kind == "upsert":
            return "upsert", {"rows": pa.table(self.batch(rows)), "key": "key"}
        first = rows[0] - rows[0] % CHUNKS
        self.alive[first : first + CHUNKS] = False
        return "delete", {"where": f"path = '{path(first)}'"}

    def truth(self, kind: str, count: int) -> Truth:
        """Return the exact answers to the first searches."""
        rows = len(self.alive)
        passing = [self.alive] * count
        if kind != "search":
            passing = [self.alive & (self.tenants[:rows] == searched_tenant(kind, n)) for n in range(count)]
        return Truth(self.vectors[:rows], self.queries[:count], "cosine", passing=passing)

    def round(self, count: int) -> list[Call]:
        """Append so many rows, upsert half as many, and delete the files of another half. The new tenants stay."""
        old = np.flatnonzero(self.alive)[sum(map(len, NEW_TENANTS.values())) + CHUNKS :]
        added = range(len(self.alive), len(self.alive) + count)
        upserted = self.random.choice(old, count // 2, replace=False).tolist()
        files = self.random.choice(old // CHUNKS, count // 2 // CHUNKS).tolist()
        self.alive = np.append(self.alive, np.ones(count, bool))
        for file in files:
            self.alive[file * CHUNKS : (file + 1) * CHUNKS] = False
        paths = ", ".join(f"'{path(file * CHUNKS)}'" for file in files)
        return [
            ("append", {"rows": pa.table(self.batch(added))}),
            ("upsert", {"rows": pa.table(self.batch(upserted)), "key": "key"}),
            ("delete", {"where": f"path IN ({paths})"}),
        ]
