"""Asks many test queries in one search, which loads each partition once.

Without room to cache the index, each query would load its partitions again. Lance gives a batch the same answers as its
single queries. It shares nothing under a mask of rows, so a batch has an SQL filter in its place.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from engine.quality.query import Answer, Hits, Query
from engine.quality.space import Options, Space

SHARED = "ANNIvfBatch"  # in the plan of a batch that shares partitions; another one would run all its queries at once
MOST_IDS = 25_000  # in a filter; each takes a kilobyte while Lance plans the search


@dataclass
class Batch:
    """Queries with the same limit and filter. Each hides the rows of all, so none may hide a neighbour of another."""

    queries: list[Query] = field(default_factory=list)
    hidden: set[int] = field(default_factory=set)
    nearest: set[int] = field(default_factory=set)

    def suits(self, query: Query) -> bool:
        first = self.queries[0]
        if (query.k, query.among) != (first.k, first.among) or len(self.hidden) + len(query.hidden) > MOST_IDS:
            return False
        return self.hidden.isdisjoint(query.nearest) and self.nearest.isdisjoint(query.hidden)

    def add(self, query: Query) -> None:
        self.queries.append(query)
        self.hidden.update(query.hidden)
        self.nearest.update(query.nearest)

    def filter(self) -> str | None:
        among = self.queries[0].among
        conditions = [f"_rowid IN ({listed(among.ids.to_pylist())})"] if among else []
        if self.hidden:
            conditions.append(f"_rowid NOT IN ({listed(self.hidden)})")
        return " AND ".join(conditions) or None


def listed(rows: Collection[int]) -> str:
    return ", ".join(map(str, rows))


def answers(space: Space, queries: Sequence[Query], options: Options | None) -> dict[Query, Answer]:
    """Answer those of the queries that can share a search."""
    found: dict[Query, Answer] = {}
    if space.batches and space.ds.data_storage_version != "0.1":  # which cannot be filtered by row id
        for batch in grouped(queries):
            found |= search(space, batch, options)
    return found


def grouped(queries: Sequence[Query]) -> list[Batch]:
    batches: list[Batch] = []
    for query in queries:
        if query.among and len(query.among.ids) > MOST_IDS:
            continue
        batch = next((batch for batch in batches if batch.suits(query)), None)
        if not batch:
            batch = Batch()
            batches.append(batch)
        batch.add(query)
    return [batch for batch in batches if len(batch.queries) > 1]


def search(space: Space, batch: Batch, options: Options | None) -> dict[Query, Answer]:
    seen: list[Any] = []
    count = len(batch.queries)
    together = replace(batch.queries[0], vector=[q.vector for q in batch.queries], among=None, hidden=frozenset())
    scanner = space.scanner(
        together,
        options,
        columns=["_distance"],
        with_row_id=True,
        filter=batch.filter(),
        prefilter=True,
        scan_stats_callback=seen.append,
    )
    if SHARED not in scanner.explain_plan():
        return {}
    hits: list[Hits] = [[] for _ in range(count)]
    for hit in scanner.to_table().to_pylist():
        hits[hit["query_index"]].append((hit["_rowid"], hit["_distance"]))
    read = sum(stats.bytes_read for stats in seen) // count
    return {query: Answer(found, read, 0) for query, found in zip(batch.queries, hits, strict=True)}
