"""The queries that test the indexes of a vector column: as hard as new ones, without and with filters."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from engine.protocol import Request
from engine.quality import copies, prefilters, sampling, shortlist, truth
from engine.quality.prefilters import Prefilter
from engine.quality.query import Hits, K, Query
from engine.quality.shortlist import Progress, Shortlist
from engine.quality.space import Space

LONG = 100  # the limit of a query for many rows
# Neighbours that are kept beyond the limit: for the trials of plain queries, for other trials, and against rounding.
SPARE, FEW_SPARE, LEAST_SPARE = 22, 10, 4
DEPTH = copies.MOST + LONG + FEW_SPARE
FILTERED_DEPTH = copies.MOST + K + FEW_SPARE
REPEATED = 0.25  # of the queries have many copies in a table of duplicates
MORE = 4  # times as many queries there, since each gets all of its rows or none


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

    @property
    def plain_lists(self) -> list[list[Query]]:
        return [self.plain, self.with_near_copies]


def draw(space: Space, request: Request, progress: Progress = lambda _: None, few: bool = False) -> Workload:
    """Read the column once, or twice if it is full of duplicates. Few queries are enough for an exact index."""
    own = request.get("queries")
    drawn = truth.given(space, own) if own else truth.stored(space)
    if few and not own:
        drawn = drawn[: sampling.LEAST_IF_EXACT]
    if not drawn:
        return Workload()
    filters = prefilters.choose(space, request.get("filter_columns", []))
    probes = {query: replace(query, k=DEPTH) for query in drawn}
    tries = [{query: filtered(query, n, kind) for n, query in enumerate(share(drawn, kind))} for kind in filters]
    asked = [*probes.values(), *(option for kind in tries for options in kind.values() for option in options)]
    found = dict(zip(asked, shortlist.find(space, asked, progress), strict=True))
    lists = {query: found[probe] for query, probe in probes.items()}
    repeated = sum(len(found.copies) > K // 2 for found in lists.values())
    if repeated > REPEATED * len(drawn) and shortlist.possible(space) and not few:
        rows = {query.own for query in drawn}
        more = [query for query in truth.stored(space, MORE) if query.own not in rows]
        lists |= zip(more, shortlist.find(space, [replace(query, k=DEPTH) for query in more]), strict=True)
    spare, few_spare = (SPARE, FEW_SPARE) if request.get("choose") else (LEAST_SPARE, LEAST_SPARE)
    cases = [
        Case(kind.name, kind.column, answerable(truth.solved(space, *under_filter(options, lists, found), few_spare)))
        for kind, options in zip(filters, tries, strict=True)
    ]
    return replace(unfiltered(space, lists, spare), filtered=[case for case in cases if case.queries])


def share(queries: Sequence[Query], kind: Prefilter) -> Sequence[Query]:
    """Recall varies most under filters that depend on the query, so those get more queries."""
    return queries[: max(truth.LEAST_ASKED, len(queries) // (2 if len(kind.selections) > 1 else 5))]


def filtered(query: Query, number: int, kind: Prefilter) -> list[Query]:
    """Return a query with two selections, since it is not known yet which one holds its neighbourhood."""
    selections = [kind.selections[(number + step) % len(kind.selections)] for step in (0, 1)]
    return [replace(query, k=FILTERED_DEPTH, among=among) for among in dict.fromkeys(selections)]


def hiding(query: Query, found: Shortlist) -> Query:
    return replace(query, hidden=found.copies | copies.near(query, found.hits))


def unfiltered(space: Space, lists: dict[Query, Shortlist], spare: int) -> Workload:
    hits = [found.hits for found in lists.values()]
    plain = truth.solved(space, [hiding(query, found) for query, found in lists.items()], hits, spare)
    exact = [found.copies for found in lists.values()]
    places = [place for place, query in enumerate(plain) if query.hidden != exact[place]]
    shown = [replace(plain[place], hidden=exact[place]) for place in places]
    instead = dict(zip(places, truth.solved(space, shown, [hits[place] for place in places], spare), strict=True))
    with_near_copies = [instead.get(place, query) for place, query in enumerate(plain)]
    count = max(truth.LEAST_ASKED, truth.QUERIES // 8)
    long = truth.solved(space, [replace(query, k=LONG) for query in plain[:count]], hits[:count], LEAST_SPARE)
    return Workload(answerable(plain), answerable(with_near_copies), answerable(long))


def under_filter(
    options: dict[Query, list[Query]], lists: dict[Query, Shortlist], found: dict[Query, Shortlist]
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
