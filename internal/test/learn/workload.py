"""The table and the calls: chunks of files that belong to tenants, with the image patches of the recall benchmark."""

from __future__ import annotations

import zlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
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


def tenant(row: Any) -> Any:
    return row // CHUNKS % TENANTS


class Workload:
    """Makes the calls, and knows which rows they leave in the table."""

    def __init__(self, folder: Path, rows: int) -> None:
        data = sets.patches(folder)
        # A blank patch has no cosine.
        self.vectors = data.rows[data.rows.any(axis=1)]
        if rows > len(self.vectors):
            raise SystemExit(f"the data set has only {len(self.vectors):,} rows")
        self.data = replace(data, rows=self.vectors[:rows], queries=data.queries[data.queries.any(axis=1)])
        self.alive = np.ones(rows, bool)
        self.random = np.random.default_rng(1)

    def batch(self, numbers: Sequence[int]) -> pa.RecordBatch:
        vectors = self.vectors[list(numbers)]
        return pa.record_batch(
            {
                "key": [key(row) for row in numbers],
                "tenant": [f"tenant-{tenant(row)}" for row in numbers],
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
        if kind in SEARCHES:
            where = {"where": f"tenant = 'tenant-{number % TENANTS}'"} if kind == "filtered search" else {}
            near = self.data.queries[number].tolist()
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
        tenants = tenant(np.arange(len(self.alive)))
        passing = [self.alive if kind == "search" else self.alive & (tenants == n % TENANTS) for n in range(count)]
        return Truth(self.data.rows, self.data.queries[:count], "cosine", passing=passing)
