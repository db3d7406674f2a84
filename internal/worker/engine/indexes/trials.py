"""Tries vector indexes on a sample of the table.

A random sample would flatter them: its neighbours are far apart, and easy to tell from each other. This one holds the
true neighbourhood of each test query, and is partitioned by the centroids of the whole table. So a candidate makes
about the same mistakes on it as on the table.
"""

from __future__ import annotations

import contextlib
import statistics
from collections.abc import Iterator
from dataclasses import dataclass, replace

import pyarrow as pa
import pyarrow.compute as pc

from engine import budget
from engine.indexes import ranges
from engine.indexes.recipe import ENDS, Recipe
from engine.lancelib import errors, fieldpaths
from engine.quality import columns, limits, sampling, truth, vectors
from engine.quality.query import K, Query
from engine.quality.selection import Selection
from engine.quality.space import Space
from engine.quality.truth import Recall
from engine.quality.workload import SPARE, Workload

RANDOM_ROWS = 2000  # in the sample, beside the neighbourhoods
LIMIT_ROWS, FILTERED_LIMIT_ROWS = 10_000, 1500  # of the neighbourhoods at another limit: plain, and under each filter
HEADROOM = 0.015
GLANCE = 30  # queries, after which a candidate that is far off is given up
FURTHER = 4  # times the usual queries, which a trial in doubt gets in addition


@dataclass(frozen=True)
class Trial:
    plain: Recall
    probed: float  # the share of the partitions that a query searches
    filtered: float = 1  # under the worst filter, if they were tried
    limited: float = 1  # at the worst of the other limits, likewise
    rows: int = 0  # of the sample
    luck: float = 0  # by how much the usual queries did better than all, if further ones were asked

    def pooled(self, further: Trial) -> Trial:
        """Add the result of the same index on further queries."""
        plain = replace(self.plain, each=self.plain.each + further.plain.each)
        probed = statistics.fmean([self.probed, further.probed], [len(self.plain.each), len(further.plain.each)])
        return replace(self, plain=plain, probed=probed, luck=self.plain.value - plain.value)

    @property
    def misses(self) -> float:
        return 1 - self.plain.value

    def lowered(self, loss: float) -> Trial:
        plain = replace(self.plain, each=[recall - loss for recall in self.plain.each])
        return replace(self, plain=plain, filtered=self.filtered - loss, limited=self.limited - loss)

    @property
    def unfiltered(self) -> float:
        return min(self.plain.value, self.limited)

    @property
    def usual(self) -> float:
        """Return the unfiltered recall on the usual queries. Only that compares between any two trials."""
        return min(self.plain.value + self.luck, self.limited)

    @property
    def worst(self) -> float:
        return min(self.unfiltered, self.filtered)


@dataclass(frozen=True)
class Bar:
    """What a trial has to show."""

    target: float
    floor: float  # a second target, which needs no margin
    binds_filters: bool

    @property
    def aim(self) -> float:
        """Real queries may be a little harder than the test's, and the table will change."""
        return self.target + min(HEADROOM, (1 - self.target) / 3)

    def cleared(self, trial: Trial) -> bool:
        others = min(trial.filtered, trial.limited) >= self.aim
        return trial.plain.value >= self.aim + trial.plain.error and self.holds_floor(trial) and others

    def holds_floor(self, trial: Trial) -> bool:
        """The floor comes from the old index on the usual queries, so only those compare with it."""
        return trial.plain.value + trial.luck >= self.floor

    def depends_on_filters(self, trial: Trial) -> bool:
        return self.cleared(trial) or (self.binds_filters and trial.unfiltered >= self.target)

    def barely_cleared(self, trial: Trial, even_chance: bool) -> bool:
        margin = 0 if even_chance else trial.plain.error / 2
        filtered = trial.filtered >= self.target or not self.binds_filters
        others = filtered and trial.limited >= self.target
        return trial.plain.value >= self.target + margin and self.holds_floor(trial) and others

    def in_doubt(self, trial: Trial) -> bool:
        """Say whether further queries could change the verdict.

        They cannot save a trial that fails on the usual queries, since the test of the build asks those again.
        """
        return self.barely_cleared(trial, even_chance=False) and not self.cleared(trial)


class Sample:
    def __init__(self, space: Space, workload: Workload, filters: bool, crowd: int = 0, most: int = 0) -> None:
        """Copy the rows. With filters, it has their neighbourhoods too, and suits only candidates that probe all.

        The crowd is a number of further random rows. It takes the usual number of plain queries, unless `most` is set.
        """
        tried = Workload(
            plain=workload.plain[: most or truth.QUERIES],
            with_near_copies=workload.with_near_copies[: most or truth.QUERIES],
            filtered=workload.filtered if filters else [],
            at_limits={limit: bounded(queries, filters) for limit, queries in workload.at_limits.items()},
        )
        queries = list(dict.fromkeys(queries_of(tried)))
        drawn = columns.sample(space.ds, fieldpaths.quoted(space.column), RANDOM_ROWS)["id"].to_pylist()
        self.source = space
        self.rows = space.read([*drawn, *(row for query in queries for row in query.nearest)])
        if crowd:
            self.rows = with_crowd(space, self.rows, crowd)
        ids = self.rows["id"].combine_chunks()
        places = {row: place for place, row in enumerate(ids.to_pylist())}
        selections = {query.among for query in queries if query.among}
        passing = {among: Selection([pc.indices_nonzero(pc.is_in(ids, among.ids))]) for among in selections}
        self.workload = replaced(tried, {query: moved(query, places, passing) for query in queries})

    def trial(self, recipe: Recipe, bar: Bar) -> Trial | None:
        """Return how an index does here, or None if Lance does not build it on such vectors."""
        space = self.source.in_memory(self.rows)  # a shared copy would keep the files and the cache of each trial
        with unless_refused():
            if ENDS in recipe.models:
                space = replace(space, ds=ranges.index_sample(space, recipe))
            else:
                space.ds.create_index(space.column, **recipe.arguments())
            partitions = recipe.settings["num_partitions"]
            space = replace(space, exhaustive=vectors.is_exhaustive(recipe.type, partitions))

            def far_off(recall: Recall) -> bool:
                return recall.value + sampling.CLEAR * recall.error < max(bar.target, bar.floor)

            graded = truth.hardest(sampling.graded(space, self.workload.plain_lists, sampling.Stop(GLANCE, far_off)))
            probed = statistics.fmean(one.answer.partitions for one in graded) / partitions
            trial = Trial(truth.recall(graded), probed, rows=len(self.rows))
            if trial.plain.value >= bar.target:
                trial = replace(trial, limited=limits.lowest(limits.measure(space, self.workload, bar.aim)))
            if far_off(trial.plain) or not bar.depends_on_filters(trial):
                return trial
            stop = sampling.for_filter(space, bar.aim, trial.plain, bar.binds_filters)
            cases = [sampling.graded(space, [case.queries], stop)[0] for case in self.workload.filtered]
            return replace(trial, filtered=min((truth.recall(case).value for case in cases), default=1))
        return None


def further_queries(space: Space) -> int:
    """Return how many queries a trial in doubt gets. Their neighbourhoods stay in memory during the next training."""
    neighbourhood = (K + SPARE) * 4 * space.dimension
    return min(FURTHER * truth.QUERIES, budget.current().sample // (2 * neighbourhood))


def with_crowd(space: Space, rows: pa.Table, count: int) -> pa.Table:
    """Add random rows. All keep the table's order, in which a graph links them."""
    positions = sorted(columns.drawn([0], [space.ds.count_rows()], count))
    drawn = space.ds.take(positions, {"vector": fieldpaths.quoted(space.column), "id": "_rowid"})
    new = drawn.filter(pc.invert(pc.is_in(drawn["id"], rows["id"])))
    return pa.concat_tables([rows, new.cast(rows.schema)]).sort_by("id")


def bounded(workload: Workload, filters: bool) -> Workload:
    """Keep the first queries at a limit, since each trial builds an index of all their neighbourhoods."""

    def first(queries: list[Query], rows: int) -> list[Query]:
        return queries[: max(truth.LEAST_ASKED, rows // max(len(query.nearest) for query in queries))]

    cases = [replace(case, queries=first(case.queries, FILTERED_LIMIT_ROWS)) for case in workload.filtered if filters]
    return Workload(first(workload.plain, LIMIT_ROWS), first(workload.with_near_copies, LIMIT_ROWS), filtered=cases)


def queries_of(workload: Workload) -> Iterator[Query]:
    yield from workload.plain
    yield from workload.with_near_copies
    for case in workload.filtered:
        yield from case.queries
    for queries in workload.at_limits.values():
        yield from queries_of(queries)


def replaced(workload: Workload, by: dict[Query, Query]) -> Workload:
    return Workload(
        plain=[by[query] for query in workload.plain],
        with_near_copies=[by[query] for query in workload.with_near_copies],
        filtered=[replace(case, queries=[by[query] for query in case.queries]) for case in workload.filtered],
        at_limits={limit: replaced(queries, by) for limit, queries in workload.at_limits.items()},
    )


def moved(query: Query, places: dict[int, int], passing: dict[Selection, Selection]) -> Query:
    """Give a query the sample's row ids. Its filter keeps its share of the rows, by which Lance walks a graph."""
    nearest = {places[row]: distance for row, distance in query.nearest.items()}
    hidden = frozenset(places[row] for row in query.hidden if row in places)
    return replace(query, own=None, nearest=nearest, hidden=hidden, among=query.among and passing[query.among])


@contextlib.contextmanager
def unless_refused() -> Iterator[None]:
    """Go on if Lance does not take these arguments or these vectors."""
    try:
        yield
    except BaseException as error:  # a panic in Lance is no Exception
        if isinstance(error, KeyboardInterrupt | SystemExit | MemoryError) or errors.about_storage(error):
            raise
