"""Finds the rows near many queries in one pass. A matrix product does that several times faster than Lance."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

import numpy as np
import pyarrow as pa

from engine import budget
from engine.lancelib import fieldpaths, pages
from engine.lancelib.pages import STREAMED
from engine.quality.query import Hits, Query, Vector
from engine.quality.selection import Selection
from engine.quality.space import Space

VALUES = 1 << 20  # in a batch
THREADS = min(budget.current().threads, 16)
# Squared distances, as shares of the query's squared length. A product rounds too much for close rows.
CLOSE, SAME = 1e-3, 1e-12
MOST_COPIES = 20_000  # of a query; one with more is left out

Progress = Callable[[int], None]  # hears how many rows were read


@dataclass(frozen=True)
class Shortlist:
    """The distances count from that of the query to itself. Rounding may swap rows that are about equally far."""

    hits: Hits
    copies: frozenset[int]  # the row that the query was taken from, and those with the same vector; they are no hits


def possible(space: Space) -> bool:
    if space.multivector:
        return False
    return space.metric == "hamming" or pa.types.is_floating(space.type.value_type)


def find(space: Space, queries: Sequence[Query], progress: Progress = lambda _: None) -> list[Shortlist]:
    """Return the k nearest rows of each query, among those that pass its filter."""
    if not queries:
        return []
    return Pass(space, queries, progress).run() if possible(space) else scanned(space, queries)


def scanned(space: Space, queries: Sequence[Query]) -> list[Shortlist]:
    """Let Lance scan the rows of each filter. That finds no more copies than the limit."""
    hits: list[Hits] = [[] for _ in queries]
    for among, numbers in by_filter(queries).items():
        k = 1 + max(queries[number].k for number in numbers)
        for hit in space.scan([queries[number].vector for number in numbers], k, among).to_pylist():
            if math.isfinite(hit["_distance"]):
                hits[numbers[hit["query_index"]]].append((hit["_rowid"], hit["_distance"]))
    return [without_copies(query, found) for query, found in zip(queries, hits, strict=True)]


def without_copies(query: Query, hits: Hits) -> Shortlist:
    base = next((distance for row, distance in hits if row == query.own), None)
    copies = {row for row, distance in hits if distance == base}
    others = sorted((distance - (base or 0), row) for row, distance in hits if row not in copies)
    own = [] if query.own is None else [query.own]
    return Shortlist([(row, distance) for distance, row in others], frozenset([*copies, *own]))


def by_filter(queries: Sequence[Query]) -> dict[Selection | None, list[int]]:
    numbers: dict[Selection | None, list[int]] = {}
    for number, query in enumerate(queries):
        numbers.setdefault(query.among, []).append(number)
    return numbers


class Pass:
    """One read of the column. Queries that differ only in their filter share a vector, and so its distances."""

    def __init__(self, space: Space, queries: Sequence[Query], progress: Progress) -> None:
        self.space = space
        self.queries = queries
        vectors = {id(query.vector): query.vector for query in queries}
        self.places = {key: place for place, key in enumerate(vectors)}
        self.precision = "float64" if pa.types.is_float64(space.type.value_type) else "float32"
        self.aim(self.as_points(np.array(list(vectors.values()))))
        stored = {self.place(query.vector) for query in queries if query.own is not None}
        self.close = np.array([CLOSE * size if i in stored else -1 for i, size in enumerate(self.sizes)])
        self.copies: list[list[int]] = [[] for _ in vectors]
        self.groups = {among: self.group(numbers) for among, numbers in by_filter(queries).items()}
        self.progress = progress
        self.read = 0
        self.reading = threading.Lock()

    def place(self, vector: Vector) -> int:
        return self.places[id(vector)]

    def group(self, numbers: list[int]) -> Best:
        queries = [self.queries[number] for number in numbers]
        places = [self.place(query.vector) for query in queries]
        return Best(numbers, places, max(query.k for query in queries), self.precision)

    def as_points(self, values: Any) -> Any:
        """The Hamming distance is the squared Euclidean distance of the bits."""
        if self.space.metric == "hamming":
            values = np.unpackbits(values.astype("uint8"), axis=1)
        return values.astype(self.precision, copy=False)

    def aim(self, points: Any) -> None:
        metric = self.space.metric
        self.euclidean = metric not in ("cosine", "dot")
        # Far from the origin, the product would lose the small differences.
        self.center = np.median(points, axis=0) if self.euclidean else 0
        points = points - self.center
        if metric == "cosine":
            points /= np.linalg.norm(points, axis=1, keepdims=True)
        self.sizes = np.einsum("ij,ij->i", points, points)
        self.points = points
        self.factors = points * (-2 if self.euclidean else -1)

    def run(self) -> list[Shortlist]:
        size = max(256, min(VALUES // self.space.dimension, 4096))
        read = {"vector": fieldpaths.quoted(self.space.column)}
        ds, width = self.space.ds, 4 * self.space.dimension
        batches = pages.scan(ds, ds.get_fragments(), width, columns=read, with_row_id=True, batch_size=size, **STREAMED)
        with ThreadPoolExecutor(THREADS) as pool:
            list(pool.map(self.take_from, [batches] * THREADS))
        copies = [frozenset(rows) for rows in self.copies]
        found = {}
        for group in self.groups.values():
            for number, place, hits in zip(group.numbers, group.places, group.hits(), strict=True):
                found[number] = Shortlist(hits if len(copies[place]) <= MOST_COPIES else [], copies[place])
        return [found[number] for number in range(len(self.queries))]

    def take_from(self, batches: Iterator[pa.RecordBatch]) -> None:
        while True:
            with self.reading:
                batch = next(batches, None)
                if batch is None:
                    return
                self.read += len(batch)
                self.progress(self.read)
            present = batch.filter(batch["vector"].is_valid()) if batch["vector"].null_count else batch
            with np.errstate(all="ignore"):  # a row with NaN is near nothing
                self.take(self.vectors(present["vector"]), present["_rowid"])

    def vectors(self, column: pa.Array) -> Any:
        values = getattr(column, "storage", column).flatten().to_numpy(zero_copy_only=False)
        vectors = self.as_points(values.reshape(-1, self.space.dimension))
        return vectors - self.center if self.euclidean else vectors

    def distances(self, vectors: Any) -> Any:
        distances = self.factors @ vectors.T
        if self.euclidean:
            distances += np.einsum("ij,ij->i", vectors, vectors)
        elif self.space.metric == "cosine":
            distances /= np.sqrt(np.einsum("ij,ij->i", vectors, vectors))
        distances += self.sizes[:, None]
        return distances

    def take(self, vectors: Any, rows: pa.Array) -> None:
        distances, ids = self.distances(vectors), rows.to_numpy()
        self.set_copies_aside(vectors, distances, ids)
        for among, group in self.groups.items():
            if among:
                known = among.ids.to_numpy()
                passing = np.flatnonzero(known.searchsorted(ids, "right") > known.searchsorted(ids))
                group.merge(distances[np.ix_(np.array(group.places), passing)], ids[passing])
            else:
                group.merge(distances[group.places], ids)

    def set_copies_aside(self, vectors: Any, distances: Any, ids: Any) -> None:
        """Measure close rows by their difference. However many are copies, they take no place in a query's list."""
        metric = self.space.metric
        for place in np.flatnonzero(np.fmin.reduce(distances, axis=1, initial=np.inf) <= self.close):
            close = np.flatnonzero(np.abs(distances[place]) <= self.close[place])
            rows = vectors[close]
            if metric == "cosine":
                rows /= np.linalg.norm(rows, axis=1, keepdims=True)
            apart = np.square(rows - self.points[place]).sum(axis=1)
            if metric != "dot":
                distances[place, close] = apart / 2 if metric == "cosine" else apart
            same = close[apart <= max(SAME, 2 * self.space.resolution) * self.sizes[place]]
            if len(self.copies[place]) <= MOST_COPIES:
                self.copies[place].extend(ids[same].tolist())
            distances[place, same] = np.inf


class Best:
    """The nearest rows so far, for queries with the same filter."""

    def __init__(self, numbers: list[int], places: list[int], k: int, precision: str) -> None:
        self.numbers = numbers  # of the queries
        self.places = places  # of their vectors
        self.k = k
        self.distances = np.full((len(places), k), np.inf, precision)
        self.ids = np.zeros(self.distances.shape, np.uint64)
        self.radius = self.distances[:, :1].copy()  # of the farthest kept row
        self.waiting: list[tuple[Any, Any]] = []  # distances and ids; to rank a few costs as much as to rank k
        self.merging = threading.Lock()

    def merge(self, distances: Any, ids: Any) -> None:
        nearer = np.flatnonzero((distances < self.radius).any(axis=0))
        if not len(nearer):
            return
        with self.merging:
            self.waiting.append((distances[:, nearer], ids[nearer]))
            if sum(len(some) for _, some in self.waiting) > 4 * self.k:
                self.rank()

    def rank(self) -> None:
        distances = np.hstack([self.distances, *(some for some, _ in self.waiting)])
        ids = np.hstack([self.ids, *(np.broadcast_to(rows, some.shape) for some, rows in self.waiting)])
        kept = np.argpartition(distances, self.k - 1, axis=1)[:, : self.k]
        self.distances = np.take_along_axis(distances, kept, axis=1)
        self.ids = np.take_along_axis(ids, kept, axis=1)
        self.radius = self.distances.max(axis=1, keepdims=True)
        self.waiting = []

    def hits(self) -> Iterator[Hits]:
        self.rank()
        for ids, distances in zip(self.ids, self.distances, strict=True):
            order = [i for i in np.lexsort((ids, distances)) if math.isfinite(distances[i])]
            yield list(zip(ids[order].tolist(), distances[order].tolist(), strict=True))
