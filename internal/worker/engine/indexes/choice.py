"""Chooses a vector index for a recall target, by trying candidates on a sample.

It keeps the full vectors, unless those exceed a size bound. Its target holds under any filter, unless the searches are
known to have none. The single flat partition meets all of that on any table, and needs no trial. A candidate needs a
margin above the target, since stored vectors are slightly easier queries than new ones, and the table will change.
"""

from __future__ import annotations

import functools
import itertools
import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace

import pyarrow as pa

from engine import budget
from engine.indexes import definition, parts, ranges
from engine.indexes.candidates import CODES, NARROW, WHOLE, WIDE, Candidate, ladder, slow_builds
from engine.indexes.forecast import forecast
from engine.indexes.narrowing import Narrowing
from engine.indexes.parameters import size_bound
from engine.indexes.prices import Prices
from engine.indexes.recipe import ENDS, Recipe
from engine.indexes.training import Trainer, separable
from engine.indexes.trials import HEADROOM, Bar, Sample, Trial, further_queries, unless_refused
from engine.job import Job
from engine.lancelib import flat
from engine.lancelib.descriptions import Parameters
from engine.lancelib.flat import COPIES
from engine.lancelib.kinds import ALWAYS_PROBED
from engine.message import Message, Reason
from engine.outcome import Failure, LackOfMemory, Outcome, Refusal, size
from engine.quality.space import GOOD_GRAPHS, Space
from engine.quality.workload import Workload, beyond
from engine.report import counted
from engine.request import BuildRequest
from engine.safety import applications, readers

BUILDS = 4  # of the whole table, if the sample has promised too much
LARGEST_GRAPH = 4 << 30  # bytes; a search needs all of it, and an application caches 6 GiB of indexes by default
ALL_FOUND = 0.995
# Of k-means. Lance's defaults take four times as long, and bring rows less than 1 % nearer to their centroids.
RATE, ITERATIONS = 128, 15
# From so many values in all centroids, Lance assigns rows to them through a graph. That halves the time of a build,
# which is worth a few more partitions.
CENTROID_GRAPH, STRETCH = 1_000_000, 1.5
PRICE = 1.5  # times the query time, which a recall that holds under filters may cost where none is expected
GRAPH_PRICE = 3  # times the query time, up to which codes come first: each optimize and merge of a graph is slow
NARROW_BUILDS = 2  # the others are kept for wider partitions


class Chooser:
    def __init__(
        self, job: Job[BuildRequest], space: Space, workload: Callable[[], Workload], target: float, floor: float = 0
    ) -> None:
        self.job = job
        self.space = space
        self.workload = workload
        self.bar = Bar(target, floor, binds_filters=job.request.goal.binds_filters)
        self.rows = space.ds.count_rows()
        self.readers = readers.Build(job, space.ds)
        self.most_bytes = size_bound(job, space.ds)
        self.old = definition.replaced(job, space.ds)
        self.recalls: dict[Candidate, float] = {}  # on the sample, or on the table once it was built
        self.offered: list[Candidate] = []
        self.centroids = functools.cache(self._centroids)
        self.in_doubt: set[Candidate] = set()
        self.first_trial = functools.cache(self._first_trial)
        self.further_trial = functools.cache(self._further_trial)
        self.forecast = functools.cache(self._forecast)
        self.sample = functools.cache(lambda filters: Sample(space, workload(), filters))
        self.further_sample = functools.cache(lambda: Sample(space, self.further, False, most=len(self.further.plain)))

    @functools.cached_property
    def narrowing(self) -> Narrowing:
        return Narrowing(self.space, self.rows, self.bar, widest=NARROW, partitions=self.partitions, probes=self.probes)

    @functools.cached_property
    def trimmed(self) -> ranges.Range | None:
        """Find the range of an IVF_SQ once, for the trials and the build."""
        return None if self.bar.binds_filters else ranges.trimmed(self.space)

    @functools.cached_property
    def further(self) -> Workload:
        """Draw the queries for trials in doubt. The user's own queries have no substitute."""
        count = 0 if self.job.request.goal.queries else further_queries(self.space)

        def progress(rows: int) -> None:
            self.job.supervisor.progress("choosing", rows, self.rows, "rows")

        return beyond(self.space, self.workload(), count, progress)

    @property
    def exact(self) -> Candidate:
        return Candidate(flat.TYPE, WHOLE).unpruned(self.rows)

    @functools.cached_property
    def compresses(self) -> bool:
        """Only a size bound allows that, and only where the full vectors are no option."""
        if not self.most_bytes or self.job.request.goal.exact_distances:
            return False
        return not self.fits(self.exact) or bool(self.objection(self.exact))

    def probes(self, partition: int) -> Trial | None:
        """Try uncompressed partitions, which miss only what a search does not probe."""
        return self.trial(Candidate("IVF_FLAT", partition), False)

    def recipes(self) -> Iterator[Recipe]:
        """Yield what is worth building, the best first."""
        for found in self.candidates():
            is_last = len(self.offered) == BUILDS - 1 and self.exact in self.allowed()
            candidate = self.exact if is_last else found
            if all(self.identity(candidate) != self.identity(other) for other in self.offered):
                self.offered.append(candidate)
                self.sample.cache_clear()  # the build needs the memory
                self.further_sample.cache_clear()
                yield self.recipe(candidate)

    def missed(self, recall: float) -> None:
        """Note what the last recipe has reached on the table, so that the next one is not just as coarse."""
        self.recalls[self.offered[-1]] = recall

    def candidates(self) -> Iterator[Candidate]:
        allowed = self.allowed()
        if self.exact in allowed and (self.bar.target >= 1 or not self.has_rivals() or not self.workload().plain):
            if self.exceeds_budget(self.exact):
                raise self.lack_of_memory(self.exact)
            yield self.exact
            return
        unpruned = self.distinct(self.unpruned(c) for c in allowed if not c.graph)
        wanted = unpruned if self.bar.binds_filters else allowed
        if self.bar.binds_filters:
            yield from self.cheapest(unpruned)
        else:
            yield from self.search(self.sparing(allowed), filters=False)
            yield from self.search((c for c in unpruned if self.affordable(c, allowed[0])), filters=True)
            yield from self.partitioned(allowed)
        too_large = [c for c in wanted if self.exceeds_budget(c)]
        if too_large and not self.offered and max(self.recalls.values(), default=0) < self.bar.target:
            raise self.lack_of_memory(next((c for c in too_large if c.type == "IVF_SQ"), too_large[0]))
        if not self.recalls:
            why = f"no vector index can be built on {self.space.column!r}"
            if objection := self.objection(self.exact):
                if not self.most_bytes and self.readers.flawless("IVF_SQ", self.parameters(self.exact)):
                    objection = replace(objection, action=f"{objection.action}, or allow compression with --max-size")
                raise Failure(Outcome.REFUSED, objection).within(why)
            if doubt := self.doubt(self.exact):
                raise Failure(Outcome.REFUSED, doubt).within(why)
            raise Refusal(Reason.INVALID, why, "name a --type")
        if not self.offered:  # the table itself has the last word
            most = max(self.recalls.values())
            enough = most if most >= self.bar.target else most - HEADROOM
            yield next(candidate for candidate, recall in self.recalls.items() if recall >= enough)

    def has_rivals(self) -> bool:
        """Say whether another index may be cheaper than the exact one, which takes test queries to find out."""
        return not self.bar.binds_filters or bool(self.slow_builds())

    def slow_builds(self) -> list[Candidate]:
        """Return those that are worth a trial. A graph has to be cheaper than the vectors as they are."""
        slow = [c for c in slow_builds(self.rows) if self.usable(c) and self.fits(c) and not self.exceeds_budget(c)]
        return [c for c in slow if self.compresses or self.price(c) < self.price(self.exact)]

    def price(self, candidate: Candidate) -> float:
        return Prices(self.rows, self.space.dimension, self.job.request.goal.filtered_percent / 100).of(candidate)

    def unpruned(self, candidate: Candidate) -> Candidate:
        """Return it in the fewest partitions that fit the memory, or else in the most that each query searches."""
        counts = (1,) if candidate.type == flat.TYPE else (1, ALWAYS_PROBED)
        options = [candidate.unpruned(self.rows, count) for count in counts]
        return next((option for option in options if not self.exceeds_budget(option)), options[-1])

    def cheapest(self, unpruned: list[Candidate]) -> Iterator[Candidate]:
        """Yield those that hold under filters, by their price. The last is the one that cannot miss."""
        fitting = [c for c in unpruned + self.slow_builds() if not self.exceeds_budget(c)]
        rivals = sorted((c for c in fitting if c != self.exact), key=lambda c: (self.changes_type(c), self.price(c)))
        yield from self.search(rivals, filters=True)
        if self.exact in fitting:
            self.recalls[self.exact] = 1
            yield self.exact

    def changes_type(self, candidate: Candidate) -> bool:
        """The table's readers are known to cope with the code that they have.

        IVF_SQ is older than IVF_RQ, and can read far less. So it may replace that, unless a reader could fare worse.
        """
        if not self.compresses or self.old is None or self.old.type == candidate.type:
            return False
        if self.bar.binds_filters or (self.old.type, candidate.type) != ("IVF_RQ", "IVF_SQ"):
            return True
        return bool(self.readers.for_unnamed(candidate.type, self.old.type, self.parameters(candidate)))

    def is_built_alone(self, candidate: Candidate) -> bool:
        """Say whether the job has a cluster that could build other types, but not this one."""
        if not self.job.cluster or candidate.type not in parts.NOT_SPREAD:
            return False
        return not parts.obstacle(self.job, self.space.ds, "IVF_FLAT", {})

    def partitioned(self, allowed: list[Candidate]) -> Iterator[Candidate]:
        """Yield those that hold without filters, in the order of the ladder."""
        fitting = self.distinct(self.within_budget(c) for c in allowed if not (c.graph and self.exceeds_budget(c)))
        yield from self.search(filter(self.promising, self.narrowed(fitting)), filters=False)
        if not self.recalls:  # none is promising, but the user is to hear what the best one reaches
            ranked = sorted(fitting, key=lambda c: (c.partition, c.finest_code, c.bits))
            yield from self.search(ranked[-1:], filters=False)

    def sparing(self, allowed: list[Candidate]) -> Iterator[Candidate]:
        """Yield the partitions that read so little that they are worth the loss of recall under filters."""
        for candidate in self.narrowed(c for c in allowed if c.partition == NARROW):
            if self.narrowing.saves(candidate) and self.promising(candidate) and not self.exceeds_budget(candidate):
                yield candidate

    def narrowed(self, ladder: Iterable[Candidate]) -> Iterator[Candidate]:
        """Add narrower partitions to the ladder's narrowest, and order those of one rank by the bytes of a search."""

        def rank(c: Candidate) -> tuple[int, bool, bool]:
            return c.partition, self.changes_type(c), self.is_built_alone(c)

        for (partition, _, _), alike in itertools.groupby(ladder, rank):
            group = list(alike)
            for candidate in self.narrowing.candidates(group, self.is_hopeless) if partition == NARROW else group:
                if candidate in group or (self.fits(candidate) and self.may_narrow):
                    yield candidate

    @property
    def may_narrow(self) -> bool:
        return len(self.offered) < NARROW_BUILDS

    def search(self, candidates: Iterable[Candidate], filters: bool) -> Iterator[Candidate]:
        """Yield those that clear the bar. One that barely does comes before a costly one, and before none.

        It also comes before one with which a cold search reads far more, and before its own code in wider partitions.
        Those gain only a part of the probes' misses, for which it has left room twice.
        """
        barely: list[Candidate] = []
        for candidate in candidates:
            if barely and not filters:
                yield from itertools.takewhile(lambda _: self.may_narrow, self.narrowing.cheaper(barely, candidate))
            if candidate.costly:
                yield from self.finest(barely)
            if any(self.narrowing.only_widens(candidate, thin) for thin in barely if thin not in self.offered):
                continue
            if self.too_coarse(candidate) or not (trial := self.trial(candidate, filters)):
                continue
            self.recalls[candidate] = trial.worst if self.bar.binds_filters else trial.usual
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

    def is_hopeless(self, candidate: Candidate) -> bool:
        """Say whether wider partitions cannot help a code, or would get no build."""
        return not self.may_narrow or self.too_coarse(candidate, with_probes=False)

    def too_coarse(self, candidate: Candidate, with_probes: bool = True) -> bool:
        """Say whether fewer bits have missed the target by too much. A further bit halves the misses at best."""
        loss = self.narrowing.loss

        def is_alike(c: Candidate) -> bool:
            """Narrow partitions of any size compare, once the misses of their probes are set apart."""
            compares = c.partition == candidate.partition or max(c.partition, candidate.partition) < NARROW
            return compares and (c.type, c.density) == (candidate.type, candidate.density)

        misses = [(c.bits, 1 - recall - loss(c)) for c, recall in self.recalls.items() if is_alike(c)]
        room = 1 - with_probes * loss(candidate) - (self.bar.aim if self.has_finer(candidate) else self.bar.target)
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
        """Lance builds and searches a partition as a whole. The exact index gets segments that fit."""
        if candidate == self.exact and flat.can_write(self.space.ds, self.space.column):
            return False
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
        if self.job.request.goal.filter_columns:
            cure += ", or leave out --filter"
        elif self.bar.binds_filters:
            cure += ", or give the table's rule --unfiltered"
        return LackOfMemory(why, cure)

    def identity(self, candidate: Candidate) -> tuple[str, float, int]:
        return candidate.type, candidate.bits, self.partitions(candidate)

    def allowed(self) -> list[Candidate]:
        """Return the candidates that the readers can use and that fit the size, without those that repeat another."""
        usable = list(filter(self.usable, ladder(self.rows)))
        if self.compresses and not any(c.type == "IVF_RQ" and self.fits(c) for c in usable):
            widths = [width for width in (2, 4, 8, 16, 32, 64) if self.space.dimension % width == 0]
            small = [Candidate("IVF_PQ", WIDE, 8 / width) for width in widths]  # no better, and slow to train
            usable += filter(self.usable, [candidate for candidate in small if self.fits(candidate)][:1] or small[-1:])
        if self.compresses and not usable and not self.objection(self.exact):
            raise Failure(
                Outcome.REJECTED,
                f"the full vectors have about {size(self.size(self.exact))}, and {size(self.most_bytes)} are allowed; "
                "no compressed index is safe for this column and the table's oldest reader",
            ).then("raise --max-size, or leave it out")
        if usable and not any(map(self.fits, usable)):
            raise Failure(
                Outcome.REJECTED,
                f"the smallest index of {self.rows:,} such vectors has about {size(min(map(self.size, usable)))}, "
                f"and {size(self.most_bytes)} are allowed",
            ).then("raise --max-size")

        def rank(c: Candidate) -> tuple[bool, bool, bool]:
            """The last resorts are what the worker would have to build alone."""
            cheap = (c.type, c.bits) in CODES and (c.partition <= WIDE or c.cost(self.space, self.rows) <= GRAPH_PRICE)
            return self.changes_type(c), self.is_built_alone(c), not cheap

        return sorted(self.distinct(usable), key=rank)

    def distinct(self, candidates: Iterable[Candidate]) -> list[Candidate]:
        found: dict[tuple[str, float, int], Candidate] = {}
        for candidate in filter(self.fits, candidates):
            is_exact = self.identity(candidate) == self.identity(self.exact)
            found.setdefault(self.identity(candidate), self.exact if is_exact else candidate)
        return list(found.values())

    def usable(self, candidate: Candidate) -> bool:
        # A graph of whole vectors is exact too, but a distance range with few hits walks all of it.
        is_ruled_out = self.job.request.goal.exact_distances and candidate.type != "IVF_FLAT"
        if is_ruled_out or bool(candidate.bits) != self.compresses:
            return False
        if candidate.type == "IVF_RQ" and self.space.dimension % 8:
            return False
        if candidate.graph and not self.takes_graph(candidate):
            return False
        if candidate.type == "IVF_PQ" and self.space.metric == "dot":  # it could not be optimized
            return False
        if candidate.type == "IVF_FLAT":  # no other type does without a fault that is tolerated in this one
            return not self.objection(candidate) and not self.doubt(candidate)
        return self.readers.flawless(candidate.type, self.parameters(candidate))

    def takes_graph(self, graph: Candidate) -> bool:
        """An old reader loses up to half of its neighbours in any graph, and leaves no trace in the table."""
        goal = self.job.request.goal
        is_accepted = goal.knows_readers or (self.compresses and not self.changes_type(graph) and bool(self.old))
        if not is_accepted or self.space.reader < GOOD_GRAPHS or goal.skip_graphs:
            return False
        if applications.searching(self.space.ds, self.space.column).get("rescores"):  # any miss moves its scores
            return False
        return not graph.density or (not self.space.multivector and self.size(graph) <= LARGEST_GRAPH)

    def objection(self, candidate: Candidate) -> Message | None:
        return self.readers.objection(candidate.type, self.parameters(candidate))

    def doubt(self, candidate: Candidate) -> Message | None:
        """Say why a new type may fail a reader that nobody has named. That is no reason to compress: codes may, too."""
        if self.old and self.old.type == candidate.type:
            return None
        return self.readers.for_unnamed(candidate.type, "IVF_SQ", self.parameters(candidate))

    def parameters(self, candidate: Candidate) -> Parameters:
        bits = {"num_bits": candidate.bits} if candidate.type == "IVF_RQ" else {}
        return {"metric": self.space.metric, **bits}

    def fits(self, candidate: Candidate) -> bool:
        return not self.most_bytes or self.size(candidate) <= self.most_bytes

    def size(self, candidate: Candidate) -> float:
        return candidate.size(self.space, self.rows, self.partitions(candidate))

    def partitions(self, candidate: Candidate) -> int:
        count, with_graph = round(self.rows / candidate.partition), math.ceil(CENTROID_GRAPH / self.space.dimension)
        if count < with_graph <= STRETCH * count and not candidate.unsplit:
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
        if candidate.unsplit or partitions == 1:
            settings["target_partition_size"] = flat.UNSPLIT
        else:
            settings["target_partition_size"] = max(candidate.partition, self.rows // partitions // 2)
        if candidate.type == "IVF_RQ":
            settings["num_bits"] = candidate.bits
        if candidate.type == "IVF_PQ":
            settings["num_sub_vectors"] = int(self.space.dimension * candidate.bits / 8)
        centroids = self.centroids(partitions) if partitions > 1 else None
        if centroids is None:
            return Recipe(candidate.type, settings)
        models = {"ivf_centroids": centroids}
        if ranges.applies(candidate.type, partitions) and separable(self.job, self.space.ds) and self.trimmed:
            models[ENDS] = self.trimmed.ends
        return Recipe(candidate.type, settings, models)

    def _centroids(self, partitions: int) -> pa.Array | None:
        """Train on the table, once for the trials and the build. Lance cannot do that for every column."""
        with unless_refused():
            return Trainer(self.job, self.space.ds, self.space.metric).centroids(partitions, RATE, ITERATIONS)
        return None

    def trial(self, candidate: Candidate, filters: bool) -> Trial | None:
        """Try a candidate, and ask further queries if the result is in doubt.

        Its probes then get them too, since their misses count twice.
        """
        first = self.first_trial(candidate, filters)
        if not first or filters:
            return first
        if self.narrowing.in_doubt(candidate, first):
            self.in_doubt |= {candidate, Candidate("IVF_FLAT", candidate.partition)}
        further = self.further_trial(candidate) if candidate in self.in_doubt else None
        return first.pooled(further) if further else first

    def _further_trial(self, candidate: Candidate) -> Trial | None:
        if not self.further.plain:
            return None
        self.job.supervisor.progress("choosing")
        return self.further_sample().trial(self.recipe(candidate), self.bar)

    def _first_trial(self, candidate: Candidate, filters: bool) -> Trial | None:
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
            return Sample(self.space, self.workload(), True, crowd).trial(self.recipe(graph), self.bar)

        return forecast(among, self.rows, self.bar)
