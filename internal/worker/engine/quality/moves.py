"""Moves test queries off the stored vectors, so that they are as hard for a graph as new queries.

A search that reaches a stored vector has a direct link to each of its neighbours, even if that vector is hidden. So a
query moves about as far as its neighbours lie from their centre. The direction is drawn from the neighbours of other
queries. It then suits the data, but favours none of the rows to which the query is linked.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from engine.quality import copies, shortlist
from engine.quality.query import ROUNDING, Query
from engine.quality.shortlist import Shortlist
from engine.quality.space import VALUES, Space

NEIGHBOURS = 32  # different vectors, which show how the data is spread around a query
DEPTH = 2 * copies.MOST + NEIGHBOURS  # near copies show only beside twice as many rows
LENDERS = 4  # queries that make up a direction; that of a single one would lead towards its neighbours
STEP = 1.15  # spreads; a shorter move leaves random vectors too easy, and a longer one makes embeddings too hard

Points = NDArray[np.float64]


@dataclass(frozen=True)
class Neighbourhood:
    query: Query  # it hides its own row, and the copies and near copies of that
    rows: list[int]  # the nearest rows beyond those, without duplicates


@dataclass(frozen=True)
class Shape:
    spread: float  # how far the vectors of a neighbourhood lie from their centre
    direction: Points  # one in which they are spread
    least: float  # of their values, as an index stores those
    most: float


def needed(space: Space) -> bool:
    return space.graph and shortlist.possible(space) and space.metric != "hamming"


def moved(space: Space, queries: Sequence[Query]) -> list[Query]:
    """Return the queries in their order. One stays where it is if copies crowd out its neighbours."""
    lists = shortlist.find(space, [replace(query, k=DEPTH) for query in queries])
    around = {query: neighbourhood(query, found) for query, found in zip(queries, lists, strict=True)}
    movable = [query for query, its in around.items() if len(its.rows) > 1 and len(its.query.hidden) <= copies.MOST]
    shapes = [shape(space, points) for points in read(space, [around[query].rows for query in movable])]
    if not shapes:
        return list(queries)
    least, most = min(its.least for its in shapes), max(its.most for its in shapes)
    instead = {}
    for place, query in enumerate(movable):
        direction = unit(np.sum([shapes[(place + i) % len(shapes)].direction for i in range(1, LENDERS + 1)], axis=0))
        start = np.array(query.vector, np.float64)
        vector = scaled(space, start) + STEP * shapes[place].spread * direction
        if space.metric == "dot":
            vector = unit(vector) * (np.linalg.norm(start) or 1)
        # New queries keep to the range of the stored values, and scalar quantization cuts off what lies beyond it.
        vector = np.clip(vector, least, most)
        if vector.any():
            instead[query] = replace(around[query].query, vector=vector.tolist(), origin=query.vector)
    return [instead.get(query, query) for query in queries]


def neighbourhood(query: Query, found: Shortlist) -> Neighbourhood:
    hidden = found.copies | copies.near(query, found.hits)
    rows, last = [], math.nan
    for row, distance in found.hits:
        if row not in hidden and not math.isclose(distance, last, rel_tol=ROUNDING):
            rows.append(row)
        last = distance
    step = 1 + len(hidden - found.copies)  # its neighbours may have as many near copies
    return Neighbourhood(replace(query, hidden=hidden), rows[::step][:NEIGHBOURS])


def read(space: Space, lists: Sequence[list[int]]) -> Iterator[Points]:
    """Yield the vectors of each list of rows. Only a few lists are in memory at a time."""
    size = max(1, VALUES // (NEIGHBOURS * space.dimension))
    for start in range(0, len(lists), size):
        some = lists[start : start + size]
        stored, places = space.matrix(row for rows in some for row in rows)
        for rows in some:
            yield stored[[places[row] for row in rows]].astype(np.float64)


def scaled(space: Space, points: Points) -> Points:
    """Give all vectors the same length, if the metric ranks rows alike for a query of any length."""
    if space.metric not in ("cosine", "dot"):
        return points
    lengths = np.linalg.norm(points, axis=-1, keepdims=True)
    return points / np.where(lengths > 0, lengths, 1)


def unit(direction: Points) -> Points:
    return direction / (np.linalg.norm(direction) or 1)


def shape(space: Space, stored: Points) -> Shape:
    points = scaled(space, stored)
    values = points if space.metric == "cosine" else stored
    apart = points - points.mean(axis=0)
    direction = apart[::2].sum(axis=0) - apart[1::2].sum(axis=0)
    return Shape(math.sqrt(np.square(apart).sum() / len(points)), unit(direction), values.min(), values.max())
