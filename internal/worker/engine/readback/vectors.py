"""Checks that a changed vector index has its new rows once, and by their current vectors."""

from __future__ import annotations

import math

import pyarrow as pa
from lance import LanceFragment

from engine.lancelib import fieldpaths, flat
from engine.quality import columns, truth, vectors
from engine.quality import entries as stored
from engine.quality.query import Query, Vector
from engine.quality.selection import Selection
from engine.quality.space import Space
from engine.readback.sample import IndexChange

ROWS = 4  # that are searched for; each search may load other partitions
NEARER = 4  # squared distances of a row's code, from its two vectors, differ by less only if the code is of the old one


def wrong(change: IndexChange) -> str:
    """Describe a search that loses, repeats or misplaces a row, or nothing."""
    space = vectors.space_of(change.job.request, change.after, change.new)
    if space.multivector or not change.gained or change.after.data_storage_version == "0.1":
        return ""  # these take no list of rows to search
    if flat.is_too_large(change.new) or flat.is_too_large(change.old):
        before = {segment.uuid for segment in change.old.segments}
        return stored.wrong(change.job.table, space, [s for s in change.new.segments if s.uuid not in before])
    if (fault := lost(space, change.gained)) and not lost(
        vectors.space_of(change.job.request, change.before, change.old), columns.covered(change.before, change.old)
    ):
        return fault
    changed = change.changed(fieldpaths.quoted(space.column))
    for row in changed[:ROWS].to_pylist() if changed is not None else ():
        if row["old"] and truth.searchable(space, row["old"]) and is_stale(space, row["id"], row["old"], row["value"]):
            return "a vector search would find a row by the vector that it no longer has"
    return ""


def lost(space: Space, fragments: list[LanceFragment]) -> str:
    """Search for some rows among themselves. Even the coarsest index finds each, in the partition nearest to it."""
    rows = columns.sample(space.ds, fieldpaths.quoted(space.column), ROWS, fragments)[:ROWS].to_pylist()
    counts = [len(entries(space, row["id"], row["value"])) for row in rows if truth.searchable(space, row["value"])]
    if max(counts, default=0) > 1:
        return "a vector search would return a row twice"
    return "vector searches would not find the new rows" if counts and not any(counts) else ""


def entries(space: Space, row: int, vector: Vector) -> list[float]:
    """Return the distances at which a search finds a row. Lance makes up an infinite one for a missed row."""
    answer = space.search(Query(vector, k=2, among=Selection([pa.array([row], pa.uint64())])))
    return [distance for _, distance in answer.hits if math.isfinite(distance)]


def is_stale(space: Space, row: int, old: Vector, new: Vector | None) -> bool:
    by_old = entries(space, row, old)
    if not by_old or not new or not truth.searchable(space, new):
        return bool(by_old)
    if len(by_old) > 1:
        return True
    by_new = entries(space, row, new)
    apart = space.distances([old], [[row]])[0].get(row, 0)
    return space.metric != "dot" and NEARER * by_old[0] < apart and (not by_new or NEARER * by_old[0] < by_new[0])
