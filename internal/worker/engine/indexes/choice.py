"""Chooses a vector index for a recall target, by trying candidates on a sample.

A random sample would flatter them: its neighbours are far apart, and easy to tell from each other. This one holds the
true neighbourhood of each test query, and is partitioned by the centroids of the whole table. So a candidate makes
about the same mistakes on it as on the table.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator
from dataclasses import dataclass, replace

import pyarrow as pa
from lance.indices import IndicesBuilder

from engine import faults
from engine.indexes import parts
from engine.indexes.build import Recipe
from engine.job import Job
from engine.outcome import Failure, Outcome, size
from engine.quality import columns, truth
from engine.quality.space import GOOD_GRAPHS, Space
from engine.quality.truth import K, Query, Recall
from engine.safety import readers

SMALL = 10_000  # rows; so few are searched exactly in about the time that any query takes
RANDOM_ROWS = 2000  # in the sample, beside the neighbourhoods
GLANCE = 30  # queries, after which a candidate that is far off is given up
NARROW, WIDE, WIDER, WHOLE = 1 << 12, 1 << 14, 1 << 16, 1 << 20  # rows in a partition
ROW_BYTES, GRAPH_BYTES = 24, 220  # for each row, beside its code
FILE_BYTES = 16_000
ALL_FOUND, HEADROOM = 0.995, 0.015
# Codes by size. Those of IVF_RQ are searched fastest; with 8 bits they are as large as IVF_SQ's, and slow to build.
CODES = (*(("IVF_RQ", bits) for bits in range(1, 8)), ("IVF_SQ", 8), ("IVF_RQ", 8))


@dataclass(frozen=True)
class Candidate:
    type: str
    partition: int
    bits: float = 0  # for each dimension; 0: the vectors as they are


def ladder(rows: int) -> Iterator[Candidate]:
    """List the candidates by the cost of a query, and then by size."""

    def coded(*partitions: int) -> Iterator[Candidate]:
        return (Candidate(name, partition, bits) for partition in partitions for name, bits in CODES)

    yield from coded(NARROW, WIDE)
    yield Candidate("IVF_HNSW_SQ", WHOLE, 8)
    if rows < WHOLE:
        yield from coded(WIDER)
    yield from (Candidate("IVF_FLAT", NARROW), Candidate("IVF_HNSW_FLAT", WHOLE), Candidate("IVF_FLAT", WIDE))
    yield from coded(WIDER, WHOLE)
    yield from (Candidate("IVF_FLAT", WIDER), Candidate("IVF_FLAT", WHOLE))


def too_coarse(candidate: Candidate, tried: dict[Candidate, Recall], target: float) -> bool:
    """Say whether fewer bits have missed the target by too much. A further bit halves the misses at best."""
    fewer = [other for other in tried if replace(other, bits=candidate.bits) == candidate]
    return any(1 - tried[other].value > (1 - target) * 2 ** (candidate.bits - other.bits) for other in fewer)


class Chooser:
    def __init__(self, job: Job, space: Space, queries: list[Query]) -> None:
        self.job, self.space, self.queries = job, space, queries
        self.rows = space.ds.count_rows()
        self.readers = readers.Build(job, space.ds)
        self.centroids = functools.cache(self._centroids)
        self.trial = functools.cache(self._trial)

    def recipes(self, target: float, floor: float = 0) -> Iterator[Recipe]:
        """Yield what is worth building, the best first. The floor is a second target, which needs no margin."""
        exact = Candidate("IVF_FLAT", WHOLE)
        if (self.rows <= SMALL or target >= 1 or not self.queries) and self.usable(exact) and self.fits(exact):
            return iter([self.recipe(exact)])
        return map(self.recipe, self.candidates(target, floor))

    def candidates(self, target: float, floor: float) -> Iterator[Candidate]:
        # Stored vectors are a little easier than real queries, and the table will change.
        aim = target + min(HEADROOM, (1 - target) / 3)
        tried: dict[Candidate, Recall] = {}
        built: set[Candidate] = set()
        for candidate in self.allowed():
            barely = [other for other, found in tried.items() if found.value >= max(target + found.error / 2, floor)]
            if barely and not candidate.bits and not built:  # no margin is worth four times the size
                built.add(best := max(barely, key=lambda other: (other.bits, tried[other].value)))
                yield best
            if too_coarse(candidate, tried, target) or not self.promising(candidate, max(aim, floor)):
                continue
            if recall := self.trial(candidate, max(aim, floor)):
                tried[candidate] = recall
                if recall.value >= max(aim + recall.error, floor):
                    built.add(candidate)
                    yield candidate
        if not tried:
            why = self.objection(Candidate("IVF_FLAT", WHOLE)) or "name a --type"
            raise Failure(Outcome.REFUSED, f"no vector index can be built on {self.space.column!r}; {why}")
        if not built:  # the table itself has the last word
            most = max(recall.value for recall in tried.values())
            enough = most if most >= target else most - HEADROOM
            yield next(candidate for candidate, recall in tried.items() if recall.value >= enough)

    def allowed(self) -> list[Candidate]:
        """Return the candidates that the readers can use and that fit the size, without those that repeat another."""
        usable = list(filter(self.usable, ladder(self.rows)))
        if self.job.request.get("max_index_bytes") and not any(c.type == "IVF_RQ" and self.fits(c) for c in usable):
            widths = [width for width in (2, 4, 8, 16, 32, 64) if self.space.dimension % width == 0]
            small = [Candidate("IVF_PQ", WIDE, 8 / width) for width in widths]  # no better, and slow to train
            usable += filter(self.usable, [candidate for candidate in small if self.fits(candidate)][:1] or small[-1:])
        if usable and not any(map(self.fits, usable)):
            raise Failure(
                Outcome.REJECTED,
                f"the smallest index of {self.rows:,} such vectors has about {size(min(map(self.size, usable)))}, "
                f"and {size(self.job.request['max_index_bytes'])} are allowed; raise --max-size",
            )
        distinct: dict[tuple[str, float, int], Candidate] = {}
        for candidate in filter(self.fits, usable):
            distinct.setdefault((candidate.type, candidate.bits, self.partitions(candidate)), candidate)
        if self.job.cluster and not parts.obstacle(self.job, self.space.ds, "IVF_FLAT", {}):
            # What the worker would have to build alone is the last resort.
            return sorted(distinct.values(), key=lambda candidate: candidate.type in parts.WHOLE)
        return list(distinct.values())

    def usable(self, candidate: Candidate) -> bool:
        if candidate.type == "IVF_RQ" and self.space.dimension % 8:
            return False
        if "HNSW" in candidate.type and self.space.reader < GOOD_GRAPHS:
            return False
        if candidate.type == "IVF_PQ" and self.space.metric == "dot":  # it could not be optimized
            return False
        return not self.objection(candidate)

    def objection(self, candidate: Candidate) -> str:
        bits = {"num_bits": candidate.bits} if candidate.type == "IVF_RQ" else {}
        return self.readers.objection(candidate.type, {"metric": self.space.metric, **bits})

    def fits(self, candidate: Candidate) -> bool:
        most = self.job.request.get("max_index_bytes")
        return not most or self.size(candidate) <= most

    def size(self, candidate: Candidate) -> float:
        kind = self.space.type.value_type
        bits = candidate.bits or getattr(kind, "value_type", kind).bit_width
        beside = GRAPH_BYTES if "HNSW" in candidate.type else ROW_BYTES if "RQ" in candidate.type else 8
        models = self.partitions(candidate) + (256 if "PQ" in candidate.type else 0)
        dimension = self.space.dimension + (-self.space.dimension % 64 if "RQ" in candidate.type else 0)
        return float(self.rows * (dimension * bits / 8 + beside) + models * dimension * 4 + FILE_BYTES)

    def partitions(self, candidate: Candidate) -> int:
        return max(1, min(round(self.rows / candidate.partition), self.job.request.get("max_num_partitions", 4096)))

    def promising(self, candidate: Candidate, target: float) -> bool:
        """Skip partitions whose probes alone miss the target, and all but narrow ones where those lose nothing."""
        if candidate.type in ("IVF_PQ", "IVF_HNSW_FLAT"):
            return True
        narrow = self.trial(Candidate("IVF_FLAT", NARROW), target)
        if candidate.bits and candidate.partition > NARROW and narrow and narrow.value >= max(ALL_FOUND, target):
            return False
        if "HNSW" in candidate.type:
            return True
        probed = self.trial(Candidate("IVF_FLAT", candidate.partition), target)
        return not probed or self.partitions(candidate) == 1 or probed.value - probed.error >= min(target, ALL_FOUND)

    def recipe(self, candidate: Candidate) -> Recipe:
        partitions = self.partitions(candidate)
        settings = {"metric": self.space.metric, "num_partitions": partitions}
        if partitions > 1:  # a rebuild then keeps their size as the table grows
            settings["target_partition_size"] = max(candidate.partition, self.rows // partitions // 2)
        if candidate.type == "IVF_RQ":
            settings["num_bits"] = candidate.bits
        if candidate.type == "IVF_PQ":
            settings["num_sub_vectors"] = int(self.space.dimension * candidate.bits / 8)
        return Recipe(candidate.type, settings, self.centroids(partitions) if partitions > 1 else None)

    def _centroids(self, partitions: int) -> pa.Array | None:
        """Train on the table, once for the trials and the build. Lance cannot do that for every column."""
        with unless_refused():
            builder = IndicesBuilder(self.space.ds, self.space.column)
            return builder.train_ivf(num_partitions=partitions, distance_type=self.space.metric).centroids
        return None

    @functools.cached_property
    def sample(self) -> tuple[Space, list[Query]]:
        drawn = columns.sample(self.space.ds, columns.quoted(self.space.column), RANDOM_ROWS)["id"].to_pylist()
        near = [row for query in self.queries for row in (query.own, *query.nearest) if row is not None]
        space, ids = self.space.subset(drawn + near)
        new: dict[int | None, int] = {row: i for i, row in enumerate(ids)}
        moved = [replace(q, own=new.get(q.own), nearest=tuple(map(new.__getitem__, q.nearest))) for q in self.queries]
        return space, moved

    def _trial(self, candidate: Candidate, target: float) -> Recall | None:
        """Return a candidate's recall on the sample, or None if Lance does not build it on such vectors."""
        self.job.supervisor.progress("choosing")
        (space, queries), recipe = self.sample, self.recipe(candidate)
        with unless_refused():
            space.ds.create_index(space.column, replace=True, **recipe.arguments())
            answers = [space.search(query.vector, K + 1) for query in queries[:GLANCE]]
            glance = truth.recall(space, queries[:GLANCE], answers)
            if glance.value + 2 * glance.error < target:
                return glance
            answers += [space.search(query.vector, K + 1) for query in queries[GLANCE:]]
            return truth.recall(space, queries, answers)
        return None


@contextlib.contextmanager
def unless_refused() -> Iterator[None]:
    """Go on if Lance does not take these arguments or these vectors."""
    try:
        yield
    except BaseException as error:  # a panic in Lance is no Exception
        if isinstance(error, KeyboardInterrupt | SystemExit | MemoryError) or faults.about_storage(error):
            raise
