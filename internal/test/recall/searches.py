"""Writes and searches a table through LanceDB, and compares the results with exact ones from NumPy."""

from __future__ import annotations

import statistics
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import lancedb
import numpy as np
import pyarrow as pa

from recall.sets import Data, Vectors
from robustness import meter
from robustness.client import Client, Handle
from robustness.meter import Truth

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

    def measure(self, table: Any, search: Search) -> Seen:
        queries = self.data.queries[: search.queries]
        filters = [search.where(number) for number in range(search.queries)] if search.where else []
        truth = Truth(self.data.rows, queries, self.metric, search.limit, [rows for _, rows in filters])
        recalls, errors = [], []
        for number, vector in enumerate(queries):
            asked = query(table, vector, self.metric, search.limit).select(["id", "_distance"])
            found = (asked.where(filters[number][0], prefilter=True) if filters else asked).to_arrow()
            rows = found["id"].to_pylist()
            recalls.append(truth.recall(number, rows))
            errors += np.abs(found["_distance"].to_numpy() - truth.distances([number], rows)[0]).tolist()
        errors.sort()
        return Seen(statistics.fmean(recalls), errors[len(errors) * 95 // 100], bool(np.isinf(errors[-1])))

    def milliseconds(self, tables: Sequence[Any]) -> list[float]:
        """Time queries that fetch their rows, each straight after the same one. The tables take turns."""
        times = []
        for vector in self.data.queries[:TIMED]:
            asked = [lambda table, vector=vector: query(table, vector, self.metric).to_arrow()]
            times.append([meter.milliseconds([table], asked)[0] for table in tables])
        return np.median(times, axis=0).tolist()

    def in_new_process(self, counts: dict[str, int]) -> list[float]:
        """Time so many queries on each table, as a user's script does.

        This process is no yardstick for scans: NumPy has left it a large heap, which spares them their page faults.
        """

        def warm(table: Handle, vector: Vectors) -> float:
            search = {"column": "vector", "near": vector.tolist(), "distance_type": self.metric, "limit": 10}
            table.search(**search)  # fills the caches
            return 1000 * table.timed(function="search", **search)["seconds"]

        medians = []
        with Client.of(Path(sys.prefix)) as client:
            for name, count in counts.items():
                table = Handle(client, self.folder / f"{name}.lance", "open")
                medians.append(statistics.median(warm(table, vector) for vector in self.data.queries[:count]))
        return medians


def query(table: Any, vector: Vectors, metric: str, limit: int = 10) -> Any:
    return table.search(vector).distance_type(metric).limit(limit)
