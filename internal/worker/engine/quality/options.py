"""Finds the query options that give a vector index a higher recall."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import cast

from engine.outcome import share
from engine.protocol import QueryOptions
from engine.quality import timing, truth
from engine.quality.query import Query
from engine.quality.space import FIXED_PROBES, Options, Space

FEW = 50  # queries for each set of options: refining costs a request for each row
TIMED = 3
WIDEST_BEAM = 2000


def plain_ladder(index_type: str, partitions: int) -> list[Options]:
    """List options from cheap to thorough."""
    ladder: list[Options] = [{"refine_factor": factor} for factor in (2, 5, 10, 30)]
    if partitions > FIXED_PROBES:
        more, many = min(partitions, 50), min(partitions, 200)
        ladder[2:] = [{"nprobes": more}, {"nprobes": more, "refine_factor": 5}]
        ladder += [{"nprobes": many, "refine_factor": factor} for factor in (10, 30)]
    elif partitions > 1:
        ladder[2:] = [options | {"nprobes": partitions} for options in ladder[2:]]
    return ladder + [ladder[-1] | {"ef": WIDEST_BEAM}] * ("HNSW" in index_type)


def filtered_ladder(index_type: str, partitions: int) -> list[Options]:
    """Any fixed number of probes but all of them is worse than none: the search then stops with too few rows."""
    everywhere: Options = {"nprobes": partitions} if partitions > 1 else {}
    ladder = [everywhere] if everywhere else []
    ladder += [everywhere | {"refine_factor": factor} for factor in (2, 5, 30)]
    return ladder + [ladder[-1] | {"ef": WIDEST_BEAM}] * ("HNSW" in index_type)


def tried(
    space: Space, lists: Sequence[list[Query]], ladder: Sequence[Options], most: int, fetches: bool
) -> Iterator[QueryOptions]:
    """Measure each set of options on the hardest list, with queries that read about the most bytes."""
    read = None if fetches else ["_distance"]
    for options in ladder:
        graded = truth.hardest(truth.graded_lists(space, [queries[:FEW] for queries in lists], options, most))
        recall = truth.recall(graded)
        scans = [
            partial(space.scanner, replace(one.query, hidden=frozenset()), options, columns=read)
            for one in graded[: 1 if graded[0].answer.bytes_read > most / 2 else TIMED]
        ]
        took = timing.warm(scans)
        yield cast(QueryOptions, {**options, "recall": round(recall.value, 4), "query_ms": took})


def until(found: Iterator[QueryOptions], enough: float, least: int = 1) -> list[QueryOptions]:
    """Take at least so many, and more until one has enough recall."""
    taken: list[QueryOptions] = []
    for options in found:
        taken.append(options)
        if len(taken) >= least and best(taken)["recall"] >= enough:
            break
    return taken


def best(found: Sequence[QueryOptions]) -> QueryOptions:
    return max(found, key=lambda options: options["recall"])


def advice(found: Sequence[QueryOptions], target: float) -> str:
    """Say which options reach a recall, as they are written in a LanceDB query."""
    options = best(found)
    if options["recall"] < target:
        return ""
    line = "".join(f".{name}({value})" for name, value in options.items() if name not in ("recall", "query_ms"))
    return f"queries with {line} reach a recall of {share(options['recall'])} in {options['query_ms']:.1f} ms"
