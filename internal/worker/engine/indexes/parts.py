"""Divides a build into parts by the size of its data, and says what each part needs."""

from __future__ import annotations

import heapq
import math
from collections.abc import Mapping
from dataclasses import dataclass

from lance import LanceDataset

from engine.budget import MB, Budget
from engine.indexes import definition, deltas, training
from engine.indexes.parameters import column_of, extension_of
from engine.job import Job
from engine.lancelib import descriptions, flat
from engine.lancelib.descriptions import Parameters
from engine.lancelib.kinds import KINDS
from engine.request import BuildRequest

PART = 256 * MB  # of the column, unless a single fragment has more
PARTITION_ROWS = 64  # of a part, on average; with fewer, the fixed cost of each partition shows
ROWS = 100_000  # with fewer, one process is as fast, and there are too few to train a codebook for all parts
MOST_PARTS = 100  # about, on one machine: each has its own centroids, and the merge opens all
OVERHEAD = 200 * MB  # of a task, beyond a build in the worker
# Lance streams and spills what exceeds its pools, so more memory brings little. Only a graph must fit as a whole.
STREAMING = 4096 * MB
MOST_CPUS = 4

# Lance cannot join parts of these, since each learns numbers of its own.
WHOLE = ("IVF_HNSW_SQ", "IVF_HNSW_RQ")
NOT_SPREAD = (*WHOLE, deltas.TYPE)  # a cluster's machines lack the engine
# No test covers a build of these in parts.
UNTRIED = ("FM", "RTREE", "MINHASHLSH")


@dataclass(frozen=True)
class Resources:
    """What a node has, or a task declares."""

    cpus: int
    memory: int

    def environment(self) -> dict[str, str]:
        """Return the variables that keep a process within these resources. By default, pools follow the machine."""
        threads = dict.fromkeys(("TOKIO_WORKER_THREADS", "OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS"), self.cpus)
        sizes = threads | {"LANCE_IO_THREADS": 8 * self.cpus, "LANCE_MEM_POOL_SIZE": self.memory // 3}
        return Budget(self.memory, self.cpus).environment() | {name: str(size) for name, size in sizes.items()}


@dataclass(frozen=True)
class Part:
    fragments: list[int]
    needs: Resources


def obstacle(job: Job[BuildRequest], ds: LanceDataset, index_type: str, settings: Parameters) -> str:
    """Say why an index cannot be built in parts."""
    if index_type in WHOLE + UNTRIED:
        return f"{index_type} cannot be built in parts"
    if extension_of(column_of(job, ds).to_arrow()).endswith(".json"):
        return "Lance cannot merge parts over a JSON column"
    if not definition.divisible(index_type, settings):
        return "a build in parts would lose some of its parameters"
    if len(ds.get_fragments()) == 1:
        return "the table has only one fragment"
    return vector_obstacle(job, ds, index_type, settings) if descriptions.is_vector(index_type) else ""


def vector_obstacle(job: Job[BuildRequest], ds: LanceDataset, index_type: str, settings: Parameters) -> str:
    least = 0 if flat.is_unsplit(index_type, settings) else ROWS  # it has no codebook
    if ds.count_rows() < max(least, settings.get("sample_rate", training.RATE) * settings.get("num_partitions", 0)):
        return "the table has too few rows"
    if not training.separable(job, ds):
        return "its vectors are nested, or neither float16 nor float32"
    return ""


def consecutive(fragments: Mapping[int, int], total: int, least: int, most: int) -> list[list[int]]:
    """Divide what is left of so many bytes for one machine. A compaction of neighbours then spoils few parts."""
    return runs(fragments, min(max(PART, least, total // MOST_PARTS), most))


def runs(sizes: Mapping[int, int], limit: int) -> list[list[int]]:
    """Group neighbours up to so many bytes. Only a single one exceeds that."""
    groups: list[list[int]] = []
    room = 0
    for number, size in sizes.items():
        if not groups or size > room:
            groups.append([])
            room = limit
        groups[-1].append(number)
        room -= size
    return groups


def plan(fragments: Mapping[int, int], index_type: str, node: Resources | None) -> list[Part]:
    """Divide fragments, given with their bytes, into two or more parts that fit the node.

    Without a node, an autoscaler has yet to start one, which may have a single processor.
    """
    least, times = KINDS[index_type].memory
    base, most = least * MB + OVERHEAD, math.inf if "HNSW" in index_type else STREAMING
    limit = max(PART // 8, min(PART, (node.memory - base) // times)) if node else PART

    def needs(size: int) -> Resources:
        cpus = min(max(1, size // PART), MOST_CPUS, node.cpus if node else 1)
        return Resources(cpus, int(min(base + times * size, most, node.memory if node else most)))

    return [Part(sorted(ids), needs(size)) for size, ids in grouped(fragments, limit)]


def grouped(fragments: Mapping[int, int], limit: int) -> list[tuple[int, list[int]]]:
    """Make groups of about equal size. Only one with a single fragment exceeds the limit."""
    count = max(2, math.ceil(sum(min(size, limit) for size in fragments.values()) / limit))
    groups: list[tuple[int, list[int]]] = [(0, []) for _ in range(count)]
    for fragment, size in sorted(fragments.items(), key=lambda item: -item[1]):
        lightest = groups[0][0]
        total, ids = (0, []) if lightest and lightest + size > limit else heapq.heappop(groups)
        ids.append(fragment)
        heapq.heappush(groups, (total + size, ids))
    return sorted((group for group in groups if group[1]), reverse=True)
