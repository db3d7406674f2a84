"""Test queries with their exact neighbours, against which the answers of an index are scored."""

from __future__ import annotations

import base64
import math
import statistics
import struct
from collections.abc import Sequence
from dataclasses import dataclass, replace

import pyarrow as pa
import pyarrow.compute as pc

from engine.outcome import Failure, Outcome
from engine.quality import columns, shortlist
from engine.quality.space import Space, Vector

K = 10  # recall is recall@10
DEPTH = 32  # neighbours that are kept: those that an index may take for the nearest K
QUERIES, FEW_QUERIES = 200, 20  # the second where each costs a scan
TOKENS = 32  # vectors in a query of multivectors: a document has many more than a question
ROUNDING = 1e-5  # distances that differ by less are a tie
Z = 1.96


@dataclass(frozen=True)
class Query:
    vector: Vector
    own: int | None = None  # the row that it was taken from, which is no neighbour
    nearest: tuple[int, ...] = ()
    radius: float = 0  # the distance of the K-th


@dataclass(frozen=True)
class Recall:
    """The recall of each query."""

    each: list[float]

    @property
    def value(self) -> float:
        return statistics.fmean(self.each)

    @property
    def error(self) -> float:
        """Half the 95 % confidence interval. Without a single miss, it is the rule of three."""
        spread = statistics.stdev(self.each) if len(self.each) > 1 else 0
        return max(Z * spread / math.sqrt(len(self.each)), 3 / (K * len(self.each)))


def stored(space: Space) -> list[Query]:
    """Draw queries from the rows. They are spread as the data is, so no query traffic is needed."""
    count = QUERIES if space.batches or shortlist.possible(space) else FEW_QUERIES
    rows = columns.sample(space.ds, columns.quoted(space.column), 4 * count)
    drawn = sorted(zip(rows["id"].to_pylist(), range(len(rows)), strict=True), key=lambda row: scrambled(row[0]))
    queries: list[Query] = []
    for row, place in drawn:
        value = rows["value"][place]
        vector = (value.value if isinstance(value, pa.ExtensionScalar) else value).as_py()
        vector = vector[:TOKENS] if space.multivector else vector
        if len(queries) < count and searchable(space, vector):
            queries.append(Query(vector, row))
    return queries


def given(space: Space, encoded: str) -> list[Query]:
    """Read the user's own queries: little-endian float32 in base64."""
    data, layout = base64.b64decode(encoded), struct.Struct(f"<{space.dimension}f")
    if len(data) % layout.size:
        raise Failure(Outcome.STALE, f"the queries do not have the {space.dimension} dimensions of {space.column!r}")
    vectors: list[Vector] = [[list(row)] if space.multivector else list(row) for row in layout.iter_unpack(data)]
    if not (usable := [Query(vector) for vector in vectors if searchable(space, vector)]):
        raise Failure(Outcome.REFUSED, "all queries are zero vectors, which have no cosine; give other ones")
    return usable


def scrambled(row: int) -> int:
    """Order rows so that the first few are a fair sample, too."""
    return (row + 1) * 0x9E3779B97F4A7C15 % 2**64


def searchable(space: Space, vector: Vector) -> bool:
    parts = vector if space.multivector else [vector]
    finite = all(part and None not in part and math.isfinite(sum(part)) for part in parts)
    return bool(parts) and finite and (space.metric != "cosine" or all(map(any, parts)))


def solved(space: Space, queries: Sequence[Query]) -> list[Query]:
    """Find the exact neighbours of all queries in one streamed pass. A query without any is left out."""
    vectors, near, ids = [query.vector for query in queries], space, None
    if vectors and shortlist.possible(space):
        rows = shortlist.rows_near(space, vectors, DEPTH + 1)
        near, ids = space.subset(rows) if rows else (space, None)
    found: list[list[tuple[float, int]]] = [[] for _ in queries]
    for hit in near.scan(vectors, DEPTH + 1).to_pylist() if vectors else []:
        i, row = hit["query_index"], ids[hit["_rowid"]] if ids else hit["_rowid"]
        if row != queries[i].own and math.isfinite(hit["_distance"]):
            found[i].append((hit["_distance"], row))
    return [
        replace(query, nearest=tuple(row for _, row in hits), radius=hits[:K][-1][0])
        for query, hits in zip(queries, map(sorted, found), strict=True)
        if hits
    ]


def recall(space: Space, queries: Sequence[Query], answers: Sequence[list[int]]) -> Recall:
    """Score answers of K + 1 rows. A row as near as the K-th neighbour is a hit, or duplicates would be misses."""
    given = [set([row for row in rows if row != q.own][:K]) for q, rows in zip(queries, answers, strict=True)]
    others = [rows - set(q.nearest[:K]) for q, rows in zip(queries, given, strict=True)]
    ties = within(space, queries, others, [q.radius + ROUNDING * abs(q.radius) for q in queries])
    return Recall(
        [
            min(1, (len(rows) - len(other) + len(tied)) / len(q.nearest[:K]))
            for q, rows, other, tied in zip(queries, given, others, ties, strict=True)
        ]
    )


def within(space: Space, queries: Sequence[Query], rows: Sequence[set[int]], radii: Sequence[float]) -> list[set[int]]:
    """Return, for each query, those of its rows whose true distance is at most its radius."""
    near: list[set[int]] = [set() for _ in queries]
    asked = [i for i, some in enumerate(rows) if some]
    if not asked:
        return near
    copy, ids = space.subset(row for some in rows for row in some)
    if not ids:  # they do not exist
        return near
    found = copy.scan([queries[i].vector for i in asked], len(ids))
    limits = pa.array([radii[i] for i in asked], pa.float64()).take(found["query_index"])
    for hit in found.filter(pc.less_equal(found["_distance"], limits)).to_pylist():
        near[asked[hit["query_index"]]].add(ids[hit["_rowid"]])
    return [some & close for some, close in zip(rows, near, strict=True)]
