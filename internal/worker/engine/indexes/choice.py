"""Chooses a vector index for a recall target, by trying candidates on a sample."""

from __future__ import annotations

import functools
import itertools
import math
from collections.abc import Iterable, Iterator
from dataclasses import replace

import pyarrow as pa

from engine import budget
from engine.indexes import parts
from engine.indexes.build import COPIES
from engine.indexes.candidates import CODES, NARROW, WHOLE, WIDE, Candidate, ladder, slow_builds
from engine.indexes.forecast import forecast
from engine.indexes.narrowing import Narrowing
from engine.indexes.prices import Prices
from engine.indexes.recipe import Recipe
from engine.indexes.training import Trainer
from engine.indexes.trials import HEADROOM, Bar, Sample, Trial, unless_refused
from engine.job import Job
from engine.lancelib.descriptions import Parameters
from engine.lancelib.kinds import SPLIT_FACTOR
from engine.message import Message, Reason
from engine.outcome import Failure, LackOfMemory, Outcome, Refusal, size
from engine.quality import prefilters
from engine.quality.space import GOOD_GRAPHS, Space
from engine.quality.workload import Workload
from engine.report import counted
from engine.request import BuildRequest
from engine.safety import applications, readers

SMALL = 10_000  # rows; so few are searched exactly in about the time that any query takes
BUILDS = 4  # of the whole table, if the sample has promised too much
LARGEST_GRAPH = 4 << 30  # bytes; a search needs all of it, and an application caches 6 GiB of indexes by default
ALL_FOUND = 0.995
# Of k-means. Lance's defaults take four times as long, and bring rows less than 1 % nearer to their centroids.
RATE, ITERATIONS = 128, 15
# From so many values in all centroids, Lance assigns rows to them through a graph. That halves the time of a build,
# which is worth a few more partitions.
CENTROID_GRAPH, STRETCH = 1_000_000, 1.5
PRICE = 1.5  # times the query time, which a recall that holds under filters may cost unasked
GRAPH_PRICE = 3  # times the query time, up to which codes come first: each optimize and merge of a graph is slow
NARROW_BUILDS = 2  # the others are kept for wider partitions


class Chooser:
    def __init__(
        self, job: Job[BuildRequest], space: Space, workload: Workload, target: float, floor: float = 0
    ) -> None:
        self.job = job
        self.space = space
        self.workload = workload
        self.bar = Bar(target, floor, binds_filters=bool(job.request.goal.filter_columns))
        self.rows = space.ds.count_rows()
        self.readers = readers.Build(job, space.ds)
        self.recalls: dict[Candidate, float] = {}  # on the sample, or on the table once it was built
        self.offered: list[Candidate] = []
        self.centroids = functools.cache(self._centroids)
        self.trial = functools.cache(self._trial)
        self.forecast = functools.cache(self._forecast)
        self.sample = functools.cache(functools.partial(Sample, space, workload))

    @functools.cached_property
    def narrowing(self) -> Narrowing:
        return Narrowing(self.space, self.rows, self.bar, NARROW, self.probes)

    def probes(self, partition: int) -> Trial | None:
        """Try uncompressed partitions, which miss only what a search does not probe."""
        return self.trial(Candidate("IVF_FLAT", partition), False)

    def recipes(self) -> Iterator[Recipe]:
        """Yield what is worth building, the best first."""
        for candidate in self.candidates():
            if all(self.identity(candidate) != self.identity(other) for other in self.offered):
                self.offered.append(candidate)
                self.sample.cache_clear()  # the build needs the memory
                yield self.recipe(candidate)

    def missed(self, recall: float) -> None:
        """Note what the last recipe has reached on the table, so that the next one is not just as coarse."""
        self.recalls[self.offered[-1]] = recall

    def candidates(self) -> Iterator[Candidate]:
        exact = Candidate("IVF_FLAT", WHOLE).unpruned(self.rows)
        needs_no_trial = self.rows <= SMALL or self.bar.target >= 1 or not self.workload.plain
        if needs_no_trial and self.usable(exact) and self.fits(exact):
            if self.bar.target >= 1 and self.exceeds_budget(exact):
                raise self.lack_of_memory(exact)
            yield self.within_budget(exact)
            return
        allowed = self.allowed()
        unpruned = self.distinct(c.unpruned(self.rows) for c in allowed if not c.graph)
        wanted = unpruned if self.bar.binds_filters else allowed
        if self.bar.binds_filters:
            yield from self.cheapest(unpruned)
        else:
            if self.job.request.goal.is_unfiltered:
                yield from self.search(self.sparing(allowed), filters=False)
            yield from self.search((c for c in unpruned if self.affordable(c, allowed[0])), filters=True)
            yield from self.partitioned(allowed)
        too_large = [c for c in wanted if self.exceeds_budget(c)]
        if too_large and not self.offered and max(self.recalls.values(), default=0) < self.bar.target:
            raise self.lack_of_memory(next((c for c in too_large if c.type == "IVF_SQ"), too_large[0]))
        if not self.recalls:
            why = f"no vector index can be built on {self.space.column!r}"
            if objection := self.objection(exact):
                raise Failure(Outcome.REFUSED, objection).within(why)
            raise Refusal(Reason.INVALID, why, "name a --type")
        if not self.offered:  # the table itself has the last word
            most = max(self.recalls.values())
            enough = most if most >= self.bar.target else most - HEADROOM
            yield next(candidate for candidate, recall in self.recalls.items() if recall >= enough)

    def cheapest(self, unpruned: list[Candidate]) -> Iterator[Candidate]:
        """Yield those that hold under filters, by their price. The last build is kept for one that cannot miss."""
        filtered = self.job.request.goal.filtered_percent / 100
        price = Prices(self.rows, self.space.dimension, filtered).of
        slow = [c for c in slow_builds(self.rows) if self.usable(c) and self.fits(c)]
        ranked = sorted((c for c in unpruned + slow if not self.exceeds_budget(c)), key=price)
        exact = [c for c in ranked if c.type == "IVF_FLAT"]
        # Codes save three quarters of the space, so only a graph has to be cheaper than the vectors as they are.
        others = [c for c in ranked if c not in exact and not (c.graph and exact and price(c) > price(exact[0]))]
        for candidate in self.search(others, filters=True):
            yield candidate
            if len(self.offered) >= BUILDS - len(exact):
                break
        yield from self.search(exact, filters=True)

    def partitioned(self, allowed: list[Candidate]) -> Iterator[Candidate]:
        """Yield those that hold without filters, in the order of the ladder."""
        fitting = self.distinct(self.within_budget(c) for c in allowed if not (c.graph and self.exceeds_budget(c)))
        yield from self.search(filter(self.promising, self.narrowed(fitting)), filters=False)
        if not self.recalls:  # none is promising, but the user is to hear what the best one reaches
            ranked = sorted(fitting, key=lambda c: (c.partition, c.finest_code, c.bits))
            yield from self.search(ranked[-1:], filters=False)

    def sparing(self, allowed: list[Candidate]) -> Iterator[Candidate]:
        """Yield the partitions that read so little that they are worth the loss of recall under filters."""
        has_codes = any(c.bits for c in allowed)
        for candidate in self.narrowed(c for c in allowed if c.partition == NARROW):
            saves = self.narrowing.saves(candidate, beside_codes=has_codes)
            if saves and self.promising(candidate) and not self.exceeds_budget(candidate):
                yield candidate

    def narrowed(self, ladder: Iterable[Candidate]) -> Iterator[Candidate]:
        """Put narrower partitions before the ladder's narrowest. They find still less under a filter."""
        is_wary = self.expects_filters()
        for (partition, _), alike in itertools.groupby(ladder, lambda c: (c.partition, bool(c.bits))):
            group = list(alike)
            if partition == NARROW and not is_wary:
                narrow = filter(self.fits, self.narrowing.candidates(group))
                yield from itertools.takewhile(lambda _: len(self.offered) < NARROW_BUILDS, narrow)
            yield from group

    def expects_filters(self) -> bool:
        """Go by the searches that were watched, or else by the table's columns."""
        if evidence := self.job.request.goal.unfiltered:
            return evidence == "refuted"
        return any(case.column for case in self.workload.filtered) or prefilters.has_groups(self.space.ds)

    def search(self, candidates: Iterable[Candidate], filters: bool) -> Iterator[Candidate]:
        """Yield those that clear the bar. One that barely does comes before a costly one, and before none."""
        barely: list[Candidate] = []
        for candidate in candidates:
            if candidate.costly:
                yield from self.finest(barely)
            if self.too_coarse(candidate) or not (trial := self.trial(candidate, filters)):
                continue
            self.recalls[candidate] = trial.worst if self.bar.binds_filters else trial.unfiltered
            doubted = self.narrowing.for_questions(candidate, trial)
            if self.bar.cleared(trial):
                barely.clear()
                yield candidate
            elif self.bar.barely_cleared(doubted, self.worth_an_even_chance(candidate)):
                barely.append(candidate)
        yield from self.finest(barely)

    def worth_an_even_chance(self, candidate: Candidate) -> bool:
        """After the finest code comes an index of four times the size. Builds are few, so only the first may bet."""
        return candidate.finest_code and not self.offered

    def finest(self, candidates: list[Candidate]) -> list[Candidate]:
        return sorted(candidates, key=lambda candidate: (candidate.bits, self.recalls[candidate]))[-1:]

    def too_coarse(self, candidate: Candidate) -> bool:
        """Say whether fewer bits have missed the target by too much. A further bit halves the misses at best."""
        loss = self.narrowing.loss

        def is_alike(c: Candidate) -> bool:
            """Narrow partitions of any size compare, once the misses of their probes are set apart."""
            compares = c.partition == candidate.partition or max(c.partition, candidate.partition) < NARROW
            return compares and (c.type, c.density) == (candidate.type, candidate.density)

        misses = [(c.bits, 1 - recall - loss(c)) for c, recall in self.recalls.items() if is_alike(c)]
        room = 1 - loss(candidate) - (self.bar.aim if self.has_finer(candidate) else self.bar.target)
        return any(missed > room * 2 ** (candidate.bits - bits) for bits, missed in misses)

    def has_finer(self, candidate: Candidate) -> bool:
        """Say whether one more bit is allowed and cheap. It is then preferred to barely clearing the bar."""
        finer = replace(candidate, bits=candidate.bits + 1)
        return (finer.type, finer.bits) in CODES and not finer.costly and self.usable(finer) and self.fits(finer)

    def affordable(self, candidate: Candidate, fastest: Candidate) -> bool:
        """Say whether a search of all rows takes little longer than one of the fastest candidate."""
        if self.exceeds_budget(candidate):
            return False
        cost = candidate.cost(self.space, self.rows)
        if not PRICE < cost <= PRICE * fastest.cost(self.space, self.rows):  # however much that one probes
            return cost <= PRICE
        probes = self.probes(fastest.partition)
        return probes is not None and cost <= PRICE * fastest.cost(self.space, probes.probed * self.rows)

    def exceeds_budget(self, candidate: Candidate) -> bool:
        """Lance builds and searches a partition as a whole."""
        return self.memory(candidate) > budget.current().partitions

    def memory(self, candidate: Candidate) -> float:
        return self.copies(candidate) * self.size(candidate) / self.partitions(candidate)

    def copies(self, candidate: Candidate) -> int:
        """Return how many partitions are held at once. Without a cache, a search loads two more in each thread."""
        if budget.current().caches(self.size(candidate)):
            return COPIES
        return COPIES + 2 * budget.current().threads

    def fitting_rows(self, candidate: Candidate) -> int:
        """Return the most rows of a partition within the budget. All codes get the same, so that they compare."""
        largest = replace(candidate, type="IVF_RQ", bits=8) if candidate.bits else candidate
        return max(1, int(self.rows * budget.current().partitions / (self.copies(largest) * self.size(largest))))

    def within_budget(self, candidate: Candidate) -> Candidate:
        if not self.exceeds_budget(candidate):
            return candidate
        return replace(candidate, partition=self.rows // math.ceil(self.rows / self.fitting_rows(candidate)))

    def lack_of_memory(self, wanted: Candidate) -> Failure:
        """Say what the budget allows, and how much a better candidate would take."""
        cached = max(2, COPIES / self.partitions(wanted)) * self.size(wanted)
        room = min(self.memory(wanted), cached)
        need = math.ceil(max(budget.LIBRARIES + room, 2 * budget.current().memory) / budget.MB)
        why = (
            f"no index that can be built in {budget.current().memory // budget.MB} MiB reaches a recall of "
            f"{self.bar.target:g}{' under filters' * self.bar.binds_filters}, so none was built"
        )
        cure = f"raise --job-memory to {need}"
        if self.recalls:
            best = max(self.recalls, key=self.recalls.__getitem__)
            partitions = counted(self.partitions(best), "partition")
            why += f"; the best is {best.type} in {partitions}, with {self.recalls[best]:.2f}"
            cure += f", or ask for --recall {max(0.01, math.floor(100 * (self.recalls[best] - HEADROOM)) / 100):g}"
        elif self.bar.binds_filters:
            cure += ", or leave out --filter"
        return LackOfMemory(why, cure)

    def identity(self, candidate: Candidate) -> tuple[str, float, int]:
        return candidate.type, candidate.bits, self.partitions(candidate)

    def allowed(self) -> list[Candidate]:
        """Return the candidates that the readers can use and that fit the size, without those that repeat another."""
        usable = list(filter(self.usable, ladder(self.rows)))
        if self.job.request.goal.max_index_bytes and not any(c.type == "IVF_RQ" and self.fits(c) for c in usable):
            widths = [width for width in (2, 4, 8, 16, 32, 64) if self.space.dimension % width == 0]
            small = [Candidate("IVF_PQ", WIDE, 8 / width) for width in widths]  # no better, and slow to train
            usable += filter(self.usable, [candidate for candidate in small if self.fits(candidate)][:1] or small[-1:])
        if usable and not any(map(self.fits, usable)):
            raise Failure(
                Outcome.REJECTED,
                f"the smallest index of {self.rows:,} such vectors has about {size(min(map(self.size, usable)))}, "
                f"and {size(self.job.request.goal.max_index_bytes)} are allowed",
            ).then("raise --max-size")
        spread = bool(self.job.cluster) and not parts.obstacle(self.job, self.space.ds, "IVF_FLAT", {})

        def rank(c: Candidate) -> tuple[bool, bool]:
            """The last resorts are what the worker would have to build alone."""
            cheap = (c.type, c.bits) in CODES and (c.partition <= WIDE or c.cost(self.space, self.rows) <= GRAPH_PRICE)
            return spread and c.type in parts.NOT_SPREAD, not cheap

        return sorted(self.distinct(usable), key=rank)

    def distinct(self, candidates: Iterable[Candidate]) -> list[Candidate]:
        found: dict[tuple[str, float, int], Candidate] = {}
        for candidate in filter(self.fits, candidates):
            found.setdefault(self.identity(candidate), candidate)
        return list(found.values())

    def usable(self, candidate: Candidate) -> bool:
        # A graph of whole vectors is exact too, but a distance range with few hits walks all of it.
        if self.job.request.goal.exact_distances and candidate.type != "IVF_FLAT":
            return False
        if candidate.type == "IVF_RQ" and self.space.dimension % 8:
            return False
        if candidate.graph and not self.takes_graph(candidate):
            return False
        if candidate.type == "IVF_PQ" and self.space.metric == "dot":  # it could not be optimized
            return False
        if candidate.type == "IVF_FLAT":  # no other type does without a fault that is tolerated in this one
            return not self.objection(candidate)
        return self.readers.flawless(candidate.type, self.parameters(candidate))

    def takes_graph(self, graph: Candidate) -> bool:
        if self.space.reader < GOOD_GRAPHS or self.job.request.goal.skip_graphs:
            return False
        if applications.searching(self.space.ds, self.space.column).get("rescores"):  # any miss moves its scores
            return False
        return not graph.density or (not self.space.multivector and self.size(graph) <= LARGEST_GRAPH)

    def objection(self, candidate: Candidate) -> Message | None:
        return self.readers.objection(candidate.type, self.parameters(candidate))

    def parameters(self, candidate: Candidate) -> Parameters:
        bits = {"num_bits": candidate.bits} if candidate.type == "IVF_RQ" else {}
        return {"metric": self.space.metric, **bits}

    def fits(self, candidate: Candidate) -> bool:
        most = self.job.request.goal.max_index_bytes
        return not most or self.size(candidate) <= most

    def size(self, candidate: Candidate) -> float:
        return candidate.size(self.space, self.rows, self.partitions(candidate))

    def partitions(self, candidate: Candidate) -> int:
        count, with_graph = round(self.rows / candidate.partition), math.ceil(CENTROID_GRAPH / self.space.dimension)
        if count < with_graph <= STRETCH * count:
            count = with_graph
        return max(1, min(count, self.job.request.goal.max_num_partitions))

    def promising(self, candidate: Candidate) -> bool:
        """Skip partitions whose probes alone miss the target, and all but narrow ones where those lose nothing."""
        if candidate.type in ("IVF_PQ", "IVF_HNSW_FLAT"):
            return True
        aim = max(self.bar.aim, self.bar.floor)
        narrow = self.probes(NARROW)
        if candidate.bits and candidate.partition > NARROW and narrow and narrow.unfiltered >= max(ALL_FOUND, aim):
            return False
        if candidate.graph or self.partitions(candidate) == 1:
            return True
        probes = self.probes(candidate.partition)
        return not probes or min(probes.plain.value - probes.plain.error, probes.limited) >= min(aim, ALL_FOUND)

    def recipe(self, candidate: Candidate) -> Recipe:
        partitions = self.partitions(candidate)
        settings = {"metric": self.space.metric, "num_partitions": partitions, **candidate.graph_settings}
        # As the table grows, Lance splits a partition at four times this size, and a rebuild keeps it.
        if partitions > 1 or self.bar.binds_filters:
            settings["target_partition_size"] = max(candidate.partition, self.rows // partitions // 2)
        elif not candidate.graph:  # a split would encode all rows again, shortly before a new choice does
            affordable = min(candidate.rows_at(self.space, PRICE), self.fitting_rows(candidate) // SPLIT_FACTOR)
            settings["target_partition_size"] = max(NARROW, self.rows, affordable)
        if candidate.type == "IVF_RQ":
            settings["num_bits"] = candidate.bits
        if candidate.type == "IVF_PQ":
            settings["num_sub_vectors"] = int(self.space.dimension * candidate.bits / 8)
        centroids = self.centroids(partitions) if partitions > 1 else None
        return Recipe(candidate.type, settings, {} if centroids is None else {"ivf_centroids": centroids})

    def _centroids(self, partitions: int) -> pa.Array | None:
        """Train on the table, once for the trials and the build. Lance cannot do that for every column."""
        with unless_refused():
            return Trainer(self.job, self.space.ds, self.space.metric).centroids(partitions, RATE, ITERATIONS)
        return None

    def _trial(self, candidate: Candidate, filters: bool) -> Trial | None:
        if candidate.density:
            return self.graph_trial(candidate)
        recipe = self.recipe(candidate)
        self.job.supervisor.progress("choosing")
        return self.sample(filters).trial(recipe, self.bar)

    def graph_trial(self, graph: Candidate) -> Trial | None:
        """Add the misses of its code to those of its links. So slow a build is no bet, and gets no second try."""
        if any(built.graph for built in self.offered):
            return None
        loss = 0.0
        if graph.bits:
            code = self.trial(Candidate("IVF_SQ", graph.partition, graph.bits), True)
            if not code or not self.bar.cleared(code):
                return None
            loss = 1 - code.worst
        links = self.forecast(replace(graph, type="IVF_HNSW_FLAT", bits=0))
        return links.lowered(loss) if links and self.bar.cleared(links.lowered(loss)) else None

    def _forecast(self, graph: Candidate) -> Trial | None:
        def among(crowd: int) -> Trial | None:
            self.job.supervisor.progress("choosing")
            return Sample(self.space, self.workload, True, crowd).trial(self.recipe(graph), self.bar)

        return forecast(among, self.rows, self.bar)
