"""Writes and searches a table through LanceDB, and compares the results with exact ones from NumPy."""

from __future__ import annotations

import statistics
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from multiprocessing import get_context
from pathlib import Path
from typing import Any

import lancedb
import numpy as np
import pyarrow as pa

from sets import Data, Vectors

BATCH = 8192
FEW = 200  # queries for all but the plain search
TIMED = 50
PATIENCE = 3600  # seconds
BUCKETS, TENANT = 1000, 6


@dataclass(frozen=True)
class Search:
    """A kind of query. `where` gives the filter for a query's number, as SQL and as the rows that pass."""

    name: str
    limit: int = 10
    queries: int = FEW
    where: Callable[[int], tuple[str, Any]] | None = None


@dataclass(frozen=True)
class Seen:
    recall: float
    distance_error: float  # of 95 % of the hits
    infinite: bool


class Application:
    def __init__(self, folder: Path, data: Data, metric: str) -> None:
        self.folder = folder
        self.data = data
        self.metric = metric
        order = np.random.default_rng(2).permutation(len(data.rows))
        self.columns = {
            "id": np.arange(len(order)),
            "category": data.categories,
            "bucket": order % BUCKETS,
            "tenant": order // TENANT,
        }

    def write(self, name: str) -> Any:
        def batch(start: int) -> pa.RecordBatch:
            part = np.ascontiguousarray(self.data.rows[start : start + BATCH])
            vectors = pa.FixedSizeListArray.from_arrays(part.ravel(), part.shape[1])
            scalars = {column: values[start : start + BATCH] for column, values in self.columns.items()}
            return pa.record_batch(scalars | {"vector": vectors})

        batches = map(batch, range(0, len(self.data.rows), BATCH))
        return lancedb.connect(self.folder).create_table(name, batches, schema=batch(0).schema)

    def open(self, name: str) -> Any:
        return lancedb.connect(self.folder).open_table(name)

    def searches(self) -> list[Search]:
        def equal(column: str, value: Callable[[int], int]) -> Callable[[int], tuple[str, Any]]:
            return lambda number: (f"{column} = {value(number)}", self.columns[column] == value(number))

        return [
            Search("plain", queries=len(self.data.queries)),
            Search("limit 100", limit=100),
            Search("random 10 %", where=lambda _: ("bucket < 100", self.columns["bucket"] < BUCKETS // 10)),
            Search("random 0.1 %", where=equal("bucket", lambda number: number)),
            Search("other category", where=equal("category", self.other_category)),
            Search("6 rows", where=equal("tenant", lambda number: number)),
        ]

    def other_category(self, number: int) -> int:
        """Take that of some row, so that large categories are asked for most."""
        others = np.flatnonzero(self.data.categories != self.data.query_categories[number])
        return int(self.data.categories[np.random.default_rng(number).choice(others)])

    def query(self, table: Any, vector: Vectors, limit: int = 10) -> Any:
        return query(table, vector, self.metric, limit)

    def distances(self, queries: Vectors, rows: Vectors) -> Any:
        left, right = queries.astype(np.float64), rows.astype(np.float64)
        if self.metric == "cosine":
            return 1 - left @ right.T / np.outer(np.linalg.norm(left, axis=1), np.linalg.norm(right, axis=1))
        return (left**2).sum(axis=1)[:, None] - 2 * left @ right.T + (right**2).sum(axis=1)

    def nearest(self, search: Search, passing: Sequence[Any]) -> Any:
        """Return the exact distances of a perfect answer to each query, with infinity where too few rows pass."""
        queries = self.data.queries[: search.queries]
        best = np.full((len(queries), search.limit), np.inf)
        for start in range(0, len(self.data.rows), BATCH):
            found = self.distances(queries, self.data.rows[start : start + BATCH])
            if passing:
                found[~np.array([rows[start : start + BATCH] for rows in passing])] = np.inf
            best = np.partition(np.hstack([best, found]), search.limit - 1)[:, : search.limit]
        return best

    def measure(self, tables: Sequence[Any], search: Search) -> list[Seen]:
        filters = [search.where(number) for number in range(search.queries)] if search.where else []
        nearest = self.nearest(search, [rows for _, rows in filters])
        return [self.see(table, search, [sql for sql, _ in filters], nearest) for table in tables]

    def see(self, table: Any, search: Search, filters: Sequence[str], nearest: Any) -> Seen:
        """A row as near as the last of a perfect answer is a hit."""
        recalls, errors = [], []
        for number, perfect in enumerate(nearest):
            vector = self.data.queries[number]
            query = self.query(table, vector, search.limit).select(["id", "_distance"])
            found = (query.where(filters[number], prefilter=True) if filters else query).to_arrow()
            exact = self.distances(vector[None], self.data.rows[found["id"].to_numpy()])[0]
            wanted = perfect[np.isfinite(perfect)]
            recalls.append((exact <= wanted.max() + 1e-9 * (1 + wanted.max())).sum() / len(wanted))
            errors += np.abs(found["_distance"].to_numpy() - exact).tolist()
        errors.sort()
        return Seen(statistics.fmean(recalls), errors[len(errors) * 95 // 100], bool(np.isinf(errors[-1])))

    def milliseconds(self, tables: Sequence[Any]) -> list[float]:
        return milliseconds(tables, self.data.queries[:TIMED], self.metric)

    def in_new_process(self, counts: dict[str, int]) -> list[float]:
        """Time so many queries on each table, as a user's script does.

        This process is no yardstick for scans: NumPy has left it a large heap, which spares them their page faults.
        """
        with ProcessPoolExecutor(1, get_context("spawn")) as process:
            timed = [
                process.submit(open_and_time, self.folder, name, np.array(self.data.queries[:count]), self.metric)
                for name, count in counts.items()
            ]
            return [future.result(PATIENCE) for future in timed]


def query(table: Any, vector: Vectors, metric: str, limit: int = 10) -> Any:
    return table.search(vector).distance_type(metric).limit(limit)


def open_and_time(folder: Path, name: str, queries: Vectors, metric: str) -> float:
    return milliseconds([lancedb.connect(folder).open_table(name)], queries, metric)[0]


def milliseconds(tables: Sequence[Any], queries: Vectors, metric: str) -> list[float]:
    """Time queries that fetch their rows. The tables take turns, so that all meet the same machine."""
    times: list[list[float]] = [[] for _ in tables]
    for vector in queries:
        for table, took in zip(tables, times, strict=True):
            query(table, vector, metric).to_arrow()  # fills the caches
            start = time.perf_counter()
            query(table, vector, metric).to_arrow()
            took.append(1000 * (time.perf_counter() - start))
    return list(map(statistics.median, times))
