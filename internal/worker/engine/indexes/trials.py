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

from engine.indexes.recipe import Recipe
from engine.lancelib import errors, fieldpaths
from engine.quality import columns, sampling, truth, vectors
from engine.quality.query import Query
from engine.quality.selection import Selection
from engine.quality.space import Space
from engine.quality.truth import Recall
from engine.quality.workload import Workload

RANDOM_ROWS = 2000  # in the sample, beside the neighbourhoods
HEADROOM = 0.015
GLANCE = 30  # queries, after which a candidate that is far off is given up


@dataclass(frozen=True)
class Trial:
    plain: Recall
    probed: float  # the share of the partitions that a query searches
    filtered: float = 1  # under the worst filter, if they were tried

    @property
    def worst(self) -> float:
        return min(self.plain.value, self.filtered)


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
        return trial.plain.value >= max(self.aim + trial.plain.error, self.floor) and trial.filtered >= self.aim

    def depends_on_filters(self, unfiltered: Trial) -> bool:
        return self.cleared(unfiltered) or (self.binds_filters and unfiltered.plain.value >= self.target)

    def barely_cleared(self, trial: Trial, even_chance: bool) -> bool:
        margin = 0 if even_chance else trial.plain.error / 2
        filtered = trial.filtered >= self.target or not self.binds_filters
        return trial.plain.value >= max(self.target + margin, self.floor) and filtered


class Sample:
    def __init__(self, space: Space, workload: Workload, filters: bool) -> None:
        """Copy the rows. With filters, it has their neighbourhoods too, and suits only candidates that probe all."""
        plain, with_near_copies = workload.plain[: truth.QUERIES], workload.with_near_copies[: truth.QUERIES]
        cases = workload.filtered if filters else []
        queries = list(dict.fromkeys([*plain, *with_near_copies, *(query for c in cases for query in c.queries)]))
        drawn = columns.sample(space.ds, fieldpaths.quoted(space.column), RANDOM_ROWS)["id"].to_pylist()
        self.source = space
        self.rows = space.read([*drawn, *(row for query in queries for row in query.nearest)])
        places = {row: place for place, row in enumerate(self.rows["id"].to_pylist())}
        here = {query: moved(query, places) for query in queries}
        self.workload = Workload(
            plain=[here[query] for query in plain],
            with_near_copies=[here[query] for query in with_near_copies],
            filtered=[replace(case, queries=[here[query] for query in case.queries]) for case in cases],
        )

    def trial(self, recipe: Recipe, bar: Bar) -> Trial | None:
        """Return how an index does here, or None if Lance does not build it on such vectors."""
        space = self.source.in_memory(self.rows)  # a shared copy would keep the files and the cache of each trial
        with unless_refused():
            space.ds.create_index(space.column, **recipe.arguments())
            partitions = recipe.settings["num_partitions"]
            space = replace(space, exhaustive=vectors.is_exhaustive(recipe.type, partitions))

            def far_off(recall: Recall) -> bool:
                return recall.value + sampling.CLEAR * recall.error < max(bar.target, bar.floor)

            graded = truth.hardest(sampling.graded(space, self.workload.plain_lists, sampling.Stop(GLANCE, far_off)))
            trial = Trial(truth.recall(graded), statistics.fmean(one.answer.partitions for one in graded) / partitions)
            if far_off(trial.plain) or not bar.depends_on_filters(trial):
                return trial
            stop = sampling.for_filter(space, bar.aim, trial.plain, bar.binds_filters)
            cases = [sampling.graded(space, [case.queries], stop)[0] for case in self.workload.filtered]
            return replace(trial, filtered=min((truth.recall(case).value for case in cases), default=1))
        return None


def moved(query: Query, places: dict[int, int]) -> Query:
    """Give a query the sample's row ids. Of the rows that pass its filter, only the nearest can change its recall."""
    nearest = {places[row]: distance for row, distance in query.nearest.items()}
    hidden = frozenset(places[row] for row in query.hidden if row in places)
    return replace(query, own=None, nearest=nearest, hidden=hidden, among=query.among and Selection.of(nearest))


@contextlib.contextmanager
def unless_refused() -> Iterator[None]:
    """Go on if Lance does not take these arguments or these vectors."""
    try:
        yield
    except BaseException as error:  # a panic in Lance is no Exception
        if isinstance(error, KeyboardInterrupt | SystemExit | MemoryError) or errors.about_storage(error):
            raise
