"""Draws test queries, finds their exact neighbours, and scores the answers of an index against those."""

from __future__ import annotations

import base64
import itertools
import math
import statistics
import struct
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace

import pyarrow as pa

from engine.lancelib import fieldpaths
from engine.message import Reason
from engine.outcome import Failure, Outcome, Refusal
from engine.quality import batches, columns, moves, shortlist
from engine.quality.query import ROUNDING, Answer, Hits, K, Query, Vector
from engine.quality.space import Options, Space

QUERIES, FEW_QUERIES = 200, 20  # the second where each costs a scan
TOKENS = 32  # vectors in a query of multivectors: a document has many more than a question
Z = 1.96
WIDE_PROBES = 200  # a query with more fills the processors by itself, and holds many partitions at once
LEAST_ASKED = 12  # queries, however much they read


@dataclass(frozen=True)
class Recall:
    """The recall of each query."""

    each: list[float]
    limit: int = K

    @property
    def value(self) -> float:
        return statistics.fmean(self.each)

    @property
    def error(self) -> float:
        """Half the 95 % confidence interval. Without a single miss, it is the rule of three."""
        spread = statistics.stdev(self.each) if len(self.each) > 1 else 0
        return max(Z * spread / math.sqrt(len(self.each)), 3 / (min(self.limit, K) * len(self.each)))


def stored(space: Space, times: int = 1) -> list[Query]:
    """Draw different vectors from the rows. They are spread as the data is, so no query traffic is needed."""
    count = times * (QUERIES if space.batches or shortlist.possible(space) else FEW_QUERIES)
    rows = columns.sample(space.ds, fieldpaths.quoted(space.column), 4 * count)
    queries = queries_of(space, rows, count)
    return moves.moved(space, queries) if moves.needed(space) else queries


def queries_of(space: Space, rows: pa.Table, count: int) -> list[Query]:
    """Pick different vectors from sampled rows, in a random order."""
    drawn = sorted(zip(rows["id"].to_pylist(), range(len(rows)), strict=True), key=lambda row: scrambled(row[0]))
    queries: dict[object, Query] = {}
    for row, place in drawn:
        value = rows["value"][place]
        vector = (value.value if isinstance(value, pa.ExtensionScalar) else value).as_py()
        vector = vector[:TOKENS] if space.multivector else vector
        if searchable(space, vector):
            queries.setdefault(repr(vector) if space.multivector else tuple(vector), Query(vector, row))
        if len(queries) == count:
            break
    return list(queries.values())


def given(space: Space, encoded: str) -> list[Query]:
    """Read the user's own queries: little-endian float32 in base64."""
    data, layout = base64.b64decode(encoded), struct.Struct(f"<{space.dimension}f")
    if len(data) % layout.size:
        raise Failure(Outcome.STALE, f"the queries do not have the {space.dimension} dimensions of {space.column!r}")
    vectors: list[Vector] = [[list(row)] if space.multivector else list(row) for row in layout.iter_unpack(data)]
    if not (usable := [Query(vector) for vector in vectors if searchable(space, vector)]):
        raise Refusal(Reason.INVALID, "all queries are zero vectors, which have no cosine", "give other ones")
    return usable


def scrambled(row: int) -> int:
    """Order rows so that the first few are a fair sample, too."""
    return (row + 1) * 0x9E3779B97F4A7C15 % 2**64


def searchable(space: Space, vector: Vector) -> bool:
    parts = vector if space.multivector else [vector]
    finite = all(part and None not in part and math.isfinite(sum(part)) for part in parts)
    return bool(parts) and finite and (space.metric != "cosine" or all(map(any, parts)))


def contenders(query: Query, hits: Hits, spare: int) -> list[int]:
    """Pick the rows of a perfect answer, and some that an index may take for them. More than k ties add nothing."""
    visible = [hit for hit in hits if hit[0] not in query.hidden]
    distinct = [
        row
        for place, (row, distance) in enumerate(visible)
        if place < query.k or not math.isclose(distance, visible[place - query.k][1], rel_tol=ROUNDING)
    ]
    return distinct[: query.k + spare]


def solved(space: Space, queries: Sequence[Query], shortlists: Sequence[Hits], spare: int) -> list[Query]:
    """Give each query its exact neighbours. One that has none keeps an empty `nearest`."""
    rows = [contenders(query, hits, spare) for query, hits in zip(queries, shortlists, strict=True)]
    exact = space.distances([query.vector for query in queries], rows)
    return [replace(query, nearest=nearest) for query, nearest in zip(queries, exact, strict=True)]


@dataclass(frozen=True)
class Graded:
    """An answer beside the truth."""

    query: Query
    answer: Answer
    exact: dict[int, float]  # the distances of its rows
    resolution: float  # distances that differ by less cannot be told apart

    @property
    def recall(self) -> float:
        """A row as near as the k-th neighbour is a hit, or duplicates would be misses."""
        limit = self.query.radius + max(ROUNDING * abs(self.query.radius), self.resolution)
        return min(1, sum(distance <= limit for distance in self.exact.values()) / self.query.wanted)


def ask(space: Space, queries: Sequence[Query], options: Options | None = None, most: float = math.inf) -> list[Answer]:
    """Ask the index, until the queries have read the most bytes: one that probes widely can read all of it."""
    answers: list[Answer] = []
    wide = (options or {}).get("nprobes", 0) > WIDE_PROBES
    batched = batches.answers(space, queries, options) if space.batched else {}

    def answer(query: Query) -> Answer:
        return batched.get(query) or space.search(query, options)

    with ThreadPoolExecutor(1 if wide else space.threads) as pool:
        for start in range(0, len(queries), LEAST_ASKED):
            step = queries[start : start + LEAST_ASKED]
            if sum(found.bytes_read for found in answers) > most and not batched.keys() >= set(step):
                break
            answers += pool.map(answer, step)
    return answers


def grade(space: Space, queries: Sequence[Query], answers: Sequence[Answer]) -> list[Graded]:
    """Grade the queries that were answered, which are the first ones."""
    pairs = list(zip(queries, answers, strict=False))
    unknown = [set(answer.rows) - query.nearest.keys() - query.hidden for query, answer in pairs]
    computed = space.distances([query.vector for query, _ in pairs], unknown)
    graded = []
    for (query, answer), more in zip(pairs, computed, strict=True):
        known = query.nearest | more
        exact = {row: known[row] for row in answer.rows if row in known}
        graded.append(Graded(query, answer, exact, space.resolution))
    return graded


def recall(graded: Sequence[Graded]) -> Recall:
    return Recall([one.recall for one in graded], graded[0].query.k)


def graded_lists(
    space: Space, lists: Sequence[Sequence[Query]], options: Options | None = None, most: float = math.inf
) -> list[list[Graded]]:
    """Ask and grade lists of queries. A query that is in several is asked once."""
    queries = list(dict.fromkeys(query for alike in itertools.zip_longest(*lists) for query in alike if query))
    graded = {one.query: one for one in grade(space, queries, ask(space, queries, options, most))}
    answered = [[graded[query] for query in some if query in graded] for some in lists]
    return list(filter(None, answered))


def hardest(lists: Sequence[list[Graded]]) -> list[Graded]:
    return min(lists, key=lambda graded: recall(graded).value)
