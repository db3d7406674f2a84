"""The queries that test the indexes of a vector column: as hard as new ones, without and with filters."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from engine.quality import copies, prefilters, sampling, shortlist, truth
from engine.quality.prefilters import Prefilter
from engine.quality.query import Hits, K, Query
from engine.quality.shortlist import Progress, Shortlist
from engine.quality.space import Space
from engine.request import Goal

LONG = 100  # the limit of a query for many rows
# Neighbours that are kept beyond the limit: for the trials of plain queries, for other trials, and against rounding.
SPARE, FEW_SPARE, LEAST_SPARE = 22, 10, 4
DEPTH = copies.MOST + LONG + FEW_SPARE
REPEATED = 0.25  # of the queries have many copies in a table of duplicates
MORE = 4  # times as many queries there, since each gets all of its rows or none; likewise for a small limit

Options = dict[Query, list[Query]]  # each query with the selections of one kind of filter


@dataclass(frozen=True)
class Case:
    """Queries under one kind of filter."""

    name: str
    column: str
    queries: list[Query]


@dataclass(frozen=True)
class Workload:
    """A stored vector finds its own copies with any index, so each query hides them from the index and the truth.

    With near copies, either can be harder: to rank them, or to find what lies beyond them. So there are two lists of
    plain queries, and the lower recall counts. A query without near copies is the same object in both.
    """

    plain: list[Query] = field(default_factory=list)
    with_near_copies: list[Query] = field(default_factory=list)
    long: list[Query] = field(default_factory=list)
    filtered: list[Case] = field(default_factory=list)
    at_limits: dict[int, Workload] = field(default_factory=dict)  # the same for the application's other limits

    @property
    def plain_lists(self) -> list[list[Query]]:
        return [self.plain, self.with_near_copies]


def draw(space: Space, goal: Goal, progress: Progress = lambda _: None, few: bool = False) -> Workload:
    """Read the column once, or twice if it is full of duplicates. Few queries are enough for an exact index."""
    own = goal.queries
    drawn = truth.given(space, own) if own else truth.stored(space)
    if few and not own:
        drawn = drawn[: sampling.LEAST_IF_EXACT]
    if not drawn:
        return Workload()
    limits = [limit for limit in goal.limits if limit != K]
    named = goal.filter_columns
    pool = drawn if few or own else [*drawn, *further(space, drawn, min(limits, default=K))]
    filters = prefilters.choose(space, named)
    depth = copies.MOST + max([K, *limits] if named else [K]) + FEW_SPARE
    tries = [(kind, filtered(pool if named else drawn, kind, depth)) for kind in filters]
    neighbours = Neighbours(space, pool, tries, progress)
    lists = {query: neighbours.lists[query] for query in drawn}
    repeated = sum(len(found.copies | query.hidden) > K // 2 for query, found in lists.items())
    if repeated > REPEATED * len(drawn) and shortlist.possible(space) and not few:
        rows = {query.own for query in drawn}
        more = [query for query in truth.stored(space, MORE) if query.own not in rows]
        lists |= zip(more, shortlist.find(space, [replace(query, k=DEPTH) for query in more]), strict=True)
    spare, few_spare = (SPARE, FEW_SPARE) if goal.choose else (LEAST_SPARE, LEAST_SPARE)
    plain = unfiltered(space, lists, K, spare)
    at_limits = {limit: neighbours.at(limit, goal) for limit in limits}
    return replace(
        plain,
        long=long_queries(space, lists),
        filtered=neighbours.cases(drawn, K, few_spare),
        at_limits={limit: queries for limit, queries in at_limits.items() if queries.plain},
    )


def recall(space: Space) -> truth.Recall | None:
    """Measure only the recall of plain queries, unless the column has too few different vectors."""
    drawn = truth.stored(space)
    found = shortlist.find(space, [replace(query, k=DEPTH) for query in drawn])
    queries = unfiltered(space, dict(zip(drawn, found, strict=True)), K, LEAST_SPARE)
    return truth.recall(truth.hardest(truth.graded_lists(space, queries.plain_lists))) if queries.plain else None


def further(space: Space, drawn: Sequence[Query], limit: int) -> list[Query]:
    """Draw the queries that a small limit needs beside the usual ones, if they can share a pass."""
    if limit >= K or not shortlist.possible(space):
        return []
    rows = {query.own for query in drawn}
    others = [query for query in truth.stored(space, MORE) if query.own not in rows]
    return others[: wanted(limit) - len(drawn)]


def beyond(space: Space, usual: Workload, count: int, progress: Progress) -> Workload:
    """Draw up to so many plain queries that the usual ones do not include. That takes another pass over the column."""
    if not count or not shortlist.possible(space):
        return Workload()
    known = {tuple(query.vector) for query in usual.plain}
    stored = truth.stored(space, math.ceil((count + len(known)) / truth.QUERIES))
    drawn = [query for query in stored if tuple(query.vector) not in known][:count]
    found = shortlist.find(space, [replace(query, k=DEPTH) for query in drawn], progress)
    return unfiltered(space, dict(zip(drawn, found, strict=True)), K, SPARE)


def wanted(limit: int) -> int:
    """Return how many queries measure a limit about as precisely as the usual one."""
    return truth.QUERIES // 2 if limit > K else truth.QUERIES * min(MORE, math.ceil(K / limit))


class Neighbours:
    """What one pass over the column has found for some queries, without and with filters."""

    def __init__(
        self, space: Space, queries: list[Query], tries: list[tuple[Prefilter, Options]], progress: Progress
    ) -> None:
        self.space = space
        self.tries = tries
        probes = {query: replace(query, k=DEPTH) for query in queries}
        asked = [*probes.values(), *(option for _, kind in tries for options in kind.values() for option in options)]
        self.found = dict(zip(asked, shortlist.find(space, asked, progress), strict=True))
        self.lists = {query: self.found[probe] for query, probe in probes.items()}

    def at(self, limit: int, goal: Goal) -> Workload:
        """Return the queries with a limit. Only filters that bind are worth more of them."""
        queries = list(self.lists)[: wanted(limit)]
        spare = max(FEW_SPARE, limit) if goal.choose else LEAST_SPARE
        plain = unfiltered(self.space, {query: self.lists[query] for query in queries}, limit, spare)
        return replace(plain, filtered=self.cases(queries, limit, spare)) if goal.filter_columns else plain

    def cases(self, queries: Sequence[Query], limit: int, spare: int) -> list[Case]:
        cases = []
        for kind, options in self.tries:
            asked, hits = under_filter({q: options[q] for q in share(queries, kind)}, self.lists, self.found)
            solved = truth.solved(self.space, [replace(query, k=limit) for query in asked], hits, spare)
            cases.append(Case(kind.name, kind.column, answerable(solved)))
        return [case for case in cases if case.queries]


def share(queries: Sequence[Query], kind: Prefilter) -> Sequence[Query]:
    """Recall varies most under filters that depend on the query, so those get more queries."""
    return queries[: max(truth.LEAST_ASKED, len(queries) // (2 if len(kind.selections) > 1 else 5))]


def filtered(queries: Sequence[Query], kind: Prefilter, depth: int) -> Options:
    """Give each query two selections, since it is not known yet which one holds its neighbourhood."""
    options = {}
    for number, query in enumerate(share(queries, kind)):
        selections = [kind.selections[(number + step) % len(kind.selections)] for step in (0, 1)]
        options[query] = [replace(query, k=depth, among=among) for among in dict.fromkeys(selections)]
    return options


def hiding(query: Query, found: Shortlist) -> Query:
    return replace(query, hidden=query.hidden | found.copies | copies.near(query, found.hits))


def unfiltered(space: Space, lists: dict[Query, Shortlist], limit: int, spare: int) -> Workload:
    hits = [found.hits for found in lists.values()]
    asked = [replace(hiding(query, found), k=limit) for query, found in lists.items()]
    plain = truth.solved(space, asked, hits, spare)
    exact = [found.copies | (query.hidden & {query.own}) for query, found in lists.items()]  # if it has moved, too
    places = [place for place, query in enumerate(plain) if query.hidden != exact[place]]
    shown = [replace(plain[place], hidden=exact[place]) for place in places]
    instead = dict(zip(places, truth.solved(space, shown, [hits[place] for place in places], spare), strict=True))
    with_near_copies = [instead.get(place, query) for place, query in enumerate(plain)]
    return Workload(answerable(plain), answerable(with_near_copies))


def long_queries(space: Space, lists: dict[Query, Shortlist]) -> list[Query]:
    first = list(lists.items())[: max(truth.LEAST_ASKED, truth.QUERIES // 8)]
    asked = [replace(hiding(query, found), k=LONG) for query, found in first]
    return answerable(truth.solved(space, asked, [found.hits for _, found in first], LEAST_SPARE))


def under_filter(
    options: Options, lists: dict[Query, Shortlist], found: dict[Query, Shortlist]
) -> tuple[list[Query], list[Hits]]:
    queries, hits = [], []
    for query, (first, *others) in options.items():
        chosen = others[0] if others and nearest(found[first].hits) == nearest(lists[query].hits) else first
        queries.append(replace(hiding(query, lists[query]), among=chosen.among))
        hits.append(found[chosen].hits)
    return queries, hits


def nearest(hits: Hits) -> int | None:
    return hits[0][0] if hits else None


def answerable(queries: Sequence[Query]) -> list[Query]:
    return [query for query in queries if query.nearest]
