"""Tests a vector index: its recall, its query time, and what query options would change."""

from __future__ import annotations

import re
import statistics
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, cast

from lance import LanceDataset

from engine.indexes.definition import type_of
from engine.outcome import brief, share
from engine.protocol import Measurement, QueryOptions, Request
from engine.quality import columns, truth
from engine.quality.space import CURRENT, FIXED_PROBES, Space
from engine.quality.truth import K, Query

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

DEFAULT_TARGET = 0.95
TIMED = 15  # queries
FEW = 50  # queries for each set of options: refining costs a request for each row
SCANNED = 64 << 20  # values, from which the time of a scan is extrapolated
CACHE = 1 << 30
# An index is wrong if it loses the nearest row of so many queries, and so many of its rows are worse than random ones.
LOST, STRAY, WIDE = 0.25, 0.1, 100


def is_vector(index: IndexDescription) -> bool:
    return index.type_url.endswith("VectorIndexDetails") or type_of(index).startswith("IVF")


def cache_size(index_type: str, size: int) -> int:
    """Return the bytes of an index cache that holds what one query reads: a few partitions, or all of a graph."""
    return max(CACHE, 2 * size if "HNSW" in index_type else 0)


def reader_of(request: Request) -> int:
    return int(request.get("oldest_reader", str(CURRENT)).split(".")[0])


def space_of(request: Request, ds: LanceDataset, index: IndexDescription) -> Space:
    metric = str((index.details or {}).get("metric_type", "l2")).lower()
    space = Space(ds, index.field_names[0], metric, reader_of(request))
    if any(o.name != index.name and o.fields == index.fields and is_vector(o) for o in ds.describe_indices()):
        return replace(space, segments=[segment.uuid for segment in index.segments])
    return space


def measure(space: Space, name: str, queries: Sequence[Query]) -> Measurement:
    """Query the index without options. Errors of the store pass as exceptions."""
    if not queries:
        return columns.untested("the column has fewer than two vectors")
    try:
        plan = space.scanner(queries[0].vector, K).explain_plan()
        if not re.search(rf"name={re.escape(name)},|\bWarp:", plan):  # the search of multivectors names no index
            return {"queries": len(queries), "wrong": "the plan of a vector search does not use the index"}
        answers = [space.search(query.vector, K + 1) for query in queries]
        took = query_time(space, queries)
    except BaseException as error:  # a panic in Lance is no Exception
        if not columns.blames_index(error):
            raise
        return {"queries": len(queries), "wrong": f"a vector search fails: {brief(error)}"}
    recall = truth.recall(space, queries, answers)
    found: Measurement = {"queries": len(queries), "query_ms": took, "scan_ms": scan_time(space, queries[0])}
    found |= {"recall": round(recall.value, 4), "recall_error": round(recall.error, 4)}
    if wrong := flaw(space, queries, answers, recall.value):
        found["wrong"] = wrong
    return found


def flaw(space: Space, queries: Sequence[Query], answers: Sequence[list[int]], recall: float) -> str:
    """Tell an index of other data from a coarse one, whose rows are at least in the right region."""
    if any(len(set(rows)) < len(rows) for rows in answers):
        return "a vector search returns a row twice"
    if not any(answers):
        return "vector searches find nothing"
    if recall >= 1 - STRAY or len(queries) < 2:  # noqa: PLR2004
        return ""
    some, given = queries[:FEW], [set(rows) for rows in answers[:FEW]]
    random_rows, _ = space.subset(columns.sample(space.ds, columns.quoted(space.column), WIDE)["id"].to_pylist())
    distances = random_rows.scan([query.vector for query in some], WIDE).group_by("query_index")
    typical = dict(zip(*distances.aggregate([("_distance", "approximate_median")]).to_pydict().values(), strict=True))
    near = truth.within(space, some, given, [typical.get(i, 0) for i in range(len(some))])
    stray = 1 - sum(map(len, near)) / max(1, sum(map(len, given)))
    if stray <= STRAY:
        return ""
    wide = max(K + 1, min(WIDE, space.ds.count_rows() // K))
    best = [query.nearest[0] if query.own is None or space.metric == "dot" else query.own for query in some]
    lost = statistics.fmean(row not in space.search(q.vector, wide) for q, row in zip(some, best, strict=True))
    if lost <= LOST:
        return ""
    return f"{stray:.0%} of the rows that vector searches return are farther away than a random row"


def query_time(space: Space, queries: Sequence[Query], **options: int) -> float:
    """Return the median milliseconds of a query whose partitions are cached, as they are in a running application."""
    runs = [partial(space.search, query.vector, K, **options) for query in queries[:TIMED]]
    return round(statistics.median(min(columns.timed(run)[1] for _ in range(2)) for run in runs), 2)


def scan_time(space: Space, query: Query) -> float:
    """Return the milliseconds of a query without an index. On a large table, reading the column is nearly all of it."""
    rows, part = space.ds.count_rows(), SCANNED // space.dimension
    if rows <= part:
        nearest = {"column": space.column, "q": query.vector, "k": K, "metric": space.metric, "use_index": False}
        return round(columns.timed(space.ds.scanner(["_distance"], nearest=nearest).to_table)[1], 2)
    scanner = space.ds.scanner({"vector": columns.quoted(space.column)}, limit=part)
    return round(columns.timed(lambda: sum(map(len, scanner.to_batches())))[1] * rows / part, 2)


def with_options(space: Space, queries: Sequence[Query], index_type: str, partitions: int) -> Iterator[QueryOptions]:
    """Try query options, from cheap to thorough."""
    ladder: list[dict[str, int]] = [{"refine_factor": factor} for factor in (2, 5, 10, 30)]
    if partitions > FIXED_PROBES:
        more, many = min(partitions, 50), min(partitions, 200)
        ladder[2:] = [{"nprobes": more}, {"nprobes": more, "refine_factor": 5}]
        ladder += [{"nprobes": many, "refine_factor": factor} for factor in (10, 30)]
    if "HNSW" in index_type:
        ladder += [ladder[-1] | {"ef": 2000}]
    some = queries[:FEW]
    for options in ladder:
        recall = truth.recall(space, some, [space.search(query.vector, K + 1, **options) for query in some])
        took = query_time(space, some[: TIMED // 3], **options)
        yield cast(QueryOptions, {**options, "recall": round(recall.value, 4), "query_ms": took})


def advice(options: Sequence[QueryOptions], target: float) -> str:
    """Say which options reach a recall, as they are written in a LanceDB query."""
    best = max(options, key=lambda found: found["recall"])
    line = "".join(f".{name}({value})" for name, value in best.items() if name not in ("recall", "query_ms"))
    if best["recall"] < target:
        return ""
    return f"queries with {line} reach {share(best['recall'])} in {best['query_ms']:.1f} ms"
