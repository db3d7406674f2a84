"""Plays filters, as lookups, counts, deletes and the prefilter of a search evaluate them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

import pyarrow as pa
from lance import LanceDataset

from engine.calls import miniature
from engine.calls.readings import Reading, Work
from engine.calls.verdict import Verdict
from engine.quality import columns, predicates

SAMPLE = 256  # rows from which the filters take their values, since no log keeps the application's


def equalities(column: str, values: pa.Array) -> list[str]:
    return predicates.equalities(column, values)[: predicates.EACH] or [f"{column} IS NULL"]


def ranges(column: str, values: pa.Array) -> list[str]:
    """One is narrow, and one keeps half of the values."""
    known = predicates.literals(values)
    return [f"{column} >= {value}" for value in [*known[-1:], *known[len(known) // 2 :][:1]]]


def prefixes(column: str, values: pa.Array) -> list[str]:
    texts = [text for text in values.to_pylist() if isinstance(text, str) and text]
    starts = [text[: min(len(text) // 2 + 1, predicates.LONGEST)] for text in predicates.spaced(texts, predicates.EACH)]
    return [f"starts_with({column}, {predicates.string(start)})" for start in starts]


# By the operators of internal/job/predicate.
FILTERS: dict[str, Callable[[str, pa.Array], list[str]]] = {
    "equals": equalities,
    "range": ranges,
    "prefix": prefixes,
    "contains": predicates.substrings,
    "labels": predicates.labels,
}


def drawn(ds: LanceDataset, column: str, operators: Sequence[str]) -> list[str]:
    values = columns.sample(ds, column, SAMPLE)["value"].combine_chunks()
    is_list = hasattr(values, "value_lengths")
    fitting = [name for name in operators if name in FILTERS and is_list == (name == "labels")]
    return list(dict.fromkeys(where for name in fitting for where in FILTERS[name](column, values)))


def play(plain: LanceDataset, indexed: LanceDataset, filters: dict[str, str], work: Work) -> Iterator[Verdict]:
    """`filters` have the name of each call."""
    for where, call in filters.items():
        try:
            scan = Reading.of(plain, where)
        except ValueError:  # as a delete by a column that is gone
            continue
        if f"]@{miniature.INDEX}" in indexed.scanner([], where, with_row_id=True).explain_plan():
            Reading.of(indexed, where)  # an application has the index in its cache
            lookup = Reading.of(indexed, where)
            if lookup.ids != scan.ids:
                yield Verdict(True, f"{call} would find other rows")
            wide = f"{call} that matches {share(len(scan.ids), scan.of_rows)} of the rows"
            yield Verdict.of_work(wide, *work(scan, lookup))


def share(some: int, total: int) -> str:
    percent = 100 * some // total
    return f"{percent} %" if percent else "under 1 %"
