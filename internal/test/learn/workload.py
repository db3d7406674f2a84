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

import sets
from searches import BATCH, Application, Search

SEARCHES = ("search", "filtered search")
WRITES = ("upsert", "delete")
KINDS = (*SEARCHES, "lookup", *WRITES)
TENANTS = 200
CHUNKS = 10  # rows of a file
UPSERTED = 20

Call = tuple[str, dict[str, Any]]  # a method of app.py, and its arguments


def key(row: int) -> str:
    """Keys are in no order, like hashes, and end with the number of their row."""
    return f"{zlib.crc32(str(row).encode()):08x}-{row}"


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
        if kind == "search":
            return "search", {"vector": self.data.queries[number].tolist()}
        if kind == "filtered search":
            where = f"tenant = 'tenant-{number % TENANTS}'"
            return "search", {"vector": self.data.queries[number].tolist(), "where": where}
        rows = self.random.choice(np.flatnonzero(self.alive), UPSERTED, replace=False).tolist()
        if kind == "lookup":
            return "lookup", {"where": f"key = '{key(rows[0])}'"}
        if kind == "upsert":
            return "upsert", {"rows": self.batch(rows).to_pylist()}
        first = rows[0] - rows[0] % CHUNKS
        self.alive[first : first + CHUNKS] = False
        return "delete", {"where": f"path = '{path(first)}'"}

    def recalls(self, kind: str, answers: dict[str, list[list[str]]]) -> dict[str, list[float]]:
        """Return the recall of each twin's answers to the first searches. A row as near as the tenth is a hit."""
        count = max(map(len, answers.values()))
        tenants = tenant(np.arange(len(self.alive)))
        passing = [self.alive if kind == "search" else self.alive & (tenants == n % TENANTS) for n in range(count)]
        exact = Application(Path(), self.data, "cosine")
        nearest = exact.nearest(Search(kind, queries=count), passing)

        def recall(number: int, keys: list[str]) -> float:
            rows = np.unique([int(found.partition("-")[2]) for found in keys]).astype(int)
            rows = rows[passing[number][rows]]
            distances = exact.distances(self.data.queries[number][None], self.data.rows[rows])
            wanted = nearest[number][np.isfinite(nearest[number])]
            return float((distances <= wanted.max() + 1e-9).sum() / len(wanted))

        return {name: [recall(*answer) for answer in enumerate(found)] for name, found in answers.items()}
