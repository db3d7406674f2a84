"""Tests a vector index: its recall without and with filters, its distances, and its query time."""

from __future__ import annotations

import re
import statistics
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from lance import LanceDataset
from lance.fragment import LanceFragment

from engine import budget
from engine.lancelib import blanks, errors, fieldpaths
from engine.lancelib.descriptions import is_vector as is_vector_type
from engine.lancelib.descriptions import type_of
from engine.lancelib.errors import brief
from engine.message import Message, Reason
from engine.outcome import share
from engine.protocol import FilteredRecall, Measurement
from engine.quality import cold, columns, limits, moves, sampling, scores, timing, truth
from engine.quality.query import K, Query
from engine.quality.space import CURRENT, FIXED_PROBES, Space
from engine.quality.truth import Graded, Recall
from engine.quality.workload import LONG, Case, Workload
from engine.request import Request
from engine.safety import readers

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

DEFAULT_TARGET = 0.95
TIMED, FEW_TIMED = 9, 3  # queries; the second in a check that nobody waits for, or where each is slow
FEW = 50  # queries that tell a wrong index from a coarse one
SCANNED = 128 << 20  # values, from which the time of a scan is extrapolated
READS = 1 << 30
CACHE = min(READS, budget.current().cache)
# An index is wrong if it loses the nearest row of so many queries, and so many of its rows are worse than random ones.
LOST, STRAY, WIDE = 0.25, 0.1, 100


def is_vector(index: IndexDescription) -> bool:
    return index.type_url.endswith("VectorIndexDetails") or is_vector_type(type_of(index))


def cache_size(index_type: str, size: int, partitions: int) -> int:
    """Return the bytes of an index cache that holds what one query reads: some partitions, or all of a graph.

    Where that does not fit, a cache would only take the memory in which the partitions are loaded.
    """
    if not is_vector_type(index_type):
        return CACHE
    probed = 1 if "HNSW" in index_type else min(1, FIXED_PROBES / max(1, partitions))
    return max(CACHE, int(2 * size * probed)) if budget.current().caches(size * probed) else CACHE // 4


def cache_for(ds: LanceDataset, index: IndexDescription) -> int:
    size = index.total_size_bytes or 0
    if 2 * size <= CACHE or not is_vector(index):
        return CACHE
    try:
        return cache_size(type_of(index), size, partitions(ds, index))
    except BaseException as error:  # the test of a damaged index will say so
        if errors.may_pass(error):
            raise
        return CACHE


def partitions(ds: LanceDataset, index: IndexDescription) -> int:
    return max(int(segment.get("num_partitions", 1)) for segment in ds.stats.index_stats(index.name)["indices"])


def reader_of(request: Request) -> int:
    return int((request.oldest_reader or str(CURRENT)).split(".")[0])


def space_of(request: Request, ds: LanceDataset, index: IndexDescription) -> Space:
    metric = str((index.details or {}).get("metric_type", "l2")).lower()
    space = Space(ds, index.field_names[0], metric, reader_of(request))
    if any(o.name != index.name and o.fields == index.fields and is_vector(o) for o in ds.describe_indices()):
        return replace(space, segments=[segment.uuid for segment in index.segments])
    return space


def searched(space: Space, index: IndexDescription) -> Space:
    """Add what follows from the partitions of an index."""
    try:
        count = partitions(space.ds, index)
    except BaseException as error:  # the test of a damaged index will say so
        if errors.may_pass(error):
            raise
        return space
    # A search holds the partitions that it loads, beside those in the cache.
    size = index.total_size_bytes or 0
    uncached = not budget.current().caches(size)
    loads = size // count * budget.current().threads if uncached else 0
    threads = max(1, min(space.threads, budget.current().cache // max(loads, 1)))
    exhaustive = is_exhaustive(type_of(index), count) and not space.multivector
    batched = uncached and type_of(index) != "IVF_RQ"  # whose batches find rows that a single query misses
    graph = "HNSW" in type_of(index)
    return replace(space, partitions=count, exhaustive=exhaustive, graph=graph, batched=batched, threads=threads)


def is_exhaustive(index_type: str, partitions: int) -> bool:
    return partitions == 1 and "HNSW" not in index_type


def is_exact(space: Space, index: IndexDescription) -> bool:
    return space.exhaustive and type_of(index) == "IVF_FLAT"


def measure(request: Request, space: Space, index: IndexDescription, workload: Workload) -> Measurement:
    """Query the index without options. Errors of the store pass as exceptions."""
    if not workload.plain:
        why, blank = "the column has too few different vectors", blanks.of(space.ds, space.column)
        return columns.untested(f"{why}, since {blank}" if blank else why)
    try:
        found = examine(request, space, index, workload)
    except BaseException as error:  # a panic in Lance is no Exception
        if not errors.blames_index(error):
            raise
        return {"queries": len(workload.plain), "wrong": f"a vector search fails: {brief(error)}"}
    if not finds_right_rows(found):
        return found
    if readers.searches_otherwise(request, space.ds, index):
        why = f"its recall is not known: {readers.used_with(request)}, whose searches find fewer rows than a worker's"
        return {"queries": 0, "notices": [Message(Reason.NOT_CHECKED, why)]}
    timed = [Query(query.vector) for query in workload.plain[:TIMED]]
    hurried = request.goal.routine or not budget.current().caches(found["cold_bytes"])
    scans = [partial(space.scanner, query) for query in timed[: FEW_TIMED if hurried else None]]
    return timing.add_times(found, partial(timing.warm, scans), partial(scan_time, space, timed[0], bool(hurried)))


def examine(request: Request, space: Space, index: IndexDescription, workload: Workload) -> Measurement:
    first = Query(workload.plain[0].vector)
    answer = space.search(first)
    unseen = cold.unseen_bytes(space, type_of(index), index.num_rows_indexed, len(index.segments), answer.partitions)
    found: Measurement = {"queries": len(workload.plain), "cold_bytes": answer.bytes_read + unseen}
    plan = space.scanner(first, columns=["_distance"]).explain_plan()
    if not re.search(rf"name={re.escape(index.name)},|\bWarp:", plan):  # the search of multivectors names no index
        return found | {"wrong": "the plan of a vector search does not use the index"}
    target = request.goal.min_recall or DEFAULT_TARGET
    stop = sampling.NEVER if request.goal.queries else sampling.for_plain(target, is_exact(space, index))
    lists = sampling.graded(space, workload.plain_lists, stop)
    graded = truth.hardest(lists)
    recall = truth.recall(graded)
    found |= {"queries": len(graded), "recall": round(recall.value, 4), "recall_error": round(recall.error, 4)}
    if moves.needed(space) and not request.goal.queries:
        found["moved_queries"] = True
    if wrong := flaw(space, graded, recall.value):
        return found | {"wrong": wrong}
    found |= scores.error(lists, scores.correction(request, space, index))
    stop = sampling.for_filter(space, target, recall, binding=request.goal.binds_filters)
    answers = [sampling.graded(space, [case.queries], stop, reads(index))[0] for case in workload.filtered]
    found |= filtered(workload.filtered, answers, recall, target)
    (long,) = sampling.graded(space, [workload.long], replace(stop, least=truth.LEAST_ASKED), reads(index))
    found["recall_at_100"] = round(truth.recall(long).value, 4)
    found |= at_limits(space, index, workload, target)
    if factor := scores.other_scale(request, space, index, workload.plain):
        found |= {"wrong": f"its distances are {factor:.1f} times the exact ones", "distance_scale": factor}
    return found


def at_limits(space: Space, index: IndexDescription, workload: Workload, target: float) -> Measurement:
    results = list(limits.measure(space, workload, target, reads(index)))
    found: Measurement = {"limits": results} if results else {}
    for result in results:
        if result["limit"] == LONG and "filtered" not in result:  # it rests on more queries
            found["recall_at_100"] = result["recall"]
    return found


def finds_right_rows(found: Measurement) -> bool:
    """Say whether a measurement has a valid recall. Distances of another scale leave the rows as they are."""
    return "recall" in found and ("wrong" not in found or "distance_scale" in found)


def summary(found: Measurement) -> str:
    filtered_too = f", {share(found['filtered_recall'])} with filters" if "filtered_recall" in found else ""
    limited = f", {limits.words(limits.worst(found['limits']))}" if "limits" in found else ""
    return f"recall {share(found['recall'])}{filtered_too}{limited}"


def reads(index: IndexDescription) -> int:
    """Return the bytes that the queries of one case may read."""
    return max(READS, index.total_size_bytes or 0)


def filtered(cases: Sequence[Case], answers: Sequence[list[Graded]], plain: Recall, target: float) -> Measurement:
    bar = min(target, plain.value)
    results: list[FilteredRecall] = []
    for case, graded in zip(cases, answers, strict=True):
        results.append(described(case, truth.recall(graded), bar, scores.infinite(graded)))
    if not results:
        return {}
    if plain.value < min(result["recall"] for result in results):
        results.append(described(Case("nearly all rows", "", []), plain, bar, infinite=False))
    worst = worst_filter({"filters": results})
    return {"filters": results, "filtered_recall": worst["recall"], "filtered_recall_error": worst["recall_error"]}


def worst_filter(found: Measurement) -> FilteredRecall:
    return min(found["filters"], key=lambda result: result["recall"])


def described(case: Case, recall: Recall, bar: float, infinite: bool) -> FilteredRecall:
    result: FilteredRecall = {"filter": case.name}
    result |= {"recall": round(sampling.cautious(recall, bar), 4), "recall_error": round(recall.error, 4)}
    if case.column:
        result["column"] = case.column
    if infinite:
        result["infinite_distances"] = True
    return result


def flaw(space: Space, graded: Sequence[Graded], recall: float) -> str:
    """Tell an index of other data from a coarse one, whose rows are at least in the right region."""
    answers = [one.answer.rows for one in graded]
    if any(len(set(rows)) < len(rows) for rows in answers):
        return "a vector search returns a row twice"
    if not any(answers):
        return "vector searches find nothing"
    if recall >= 1 - STRAY or len(graded) < 2:  # noqa: PLR2004
        return ""
    some = graded[:FEW]
    random_rows, _ = space.subset(columns.sample(space.ds, fieldpaths.quoted(space.column), WIDE)["id"].to_pylist())
    distances = random_rows.scan([one.query.vector for one in some], WIDE).group_by("query_index")
    typical = dict(zip(*distances.aggregate([("_distance", "approximate_median")]).to_pydict().values(), strict=True))
    near = sum(distance <= typical.get(i, 0) for i, one in enumerate(some) for distance in one.exact.values())
    stray = 1 - near / max(1, sum(len(one.answer.hits) for one in some))
    if stray <= STRAY:
        return ""
    wide = max(K + 1, min(WIDE, space.ds.count_rows() // K))
    if statistics.fmean(loses_nearest(space, one.query, wide) for one in some) <= LOST:
        return ""
    return f"{stray:.0%} of the rows that vector searches return are farther away than a random row"


def loses_nearest(space: Space, query: Query, limit: int) -> bool:
    """Even a coarse index finds a stored vector itself, or a copy of it."""
    nearest = query.hidden if query.hidden and space.metric != "dot" else list(query.nearest)[:1]
    return set(space.search(Query(query.unmoved, k=limit)).rows).isdisjoint(nearest)


def scanned_part(space: Space) -> list[LanceFragment]:
    return columns.part(space.ds.get_fragments(), SCANNED // space.dimension)


def scan_time(space: Space, query: Query, hurried: bool) -> float:
    """Return the milliseconds of a query without an index."""
    if space.large_pages:  # to read the vectors is most of it
        rows = min(space.ds.count_rows(), 1 + budget.current().page // (4 * space.dimension))
        took = timing.settled(partial(space.ds.scanner, {"vector": fieldpaths.quoted(space.column)}, limit=rows))
        return took * space.ds.count_rows() / rows
    part = scanned_part(space)
    took = timing.settled(partial(space.scanner, query, space.exactly, fragments=part, prefilter=True), hurried)
    return took * timing.times_larger(space.ds, part)
