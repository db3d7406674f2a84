"""Plays filters, as lookups, counts, deletes and the prefilter of a search evaluate them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any

import pyarrow as pa
from lance import LanceDataset

from engine.calls import miniature
from engine.calls.verdict import COMPARED_TEXT, RUN_OF_ROWS, SCANNED_ROW, Verdict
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


def play(
    plain: LanceDataset, indexed: LanceDataset, column: str, filters: dict[str, str], rows: int
) -> Iterator[Verdict]:
    """`filters` have the name of each call. The table has so many rows."""
    scale = rows / plain.count_rows()
    is_number = pa.types.is_primitive(plain.scanner({"value": column}).projected_schema.field(0).type)
    comparing = 0 if is_number else COMPARED_TEXT * rows
    for where, call in filters.items():
        try:
            expected, scan = found(plain, where)
        except ValueError:  # as a delete by a column that is gone
            continue
        if f"]@{miniature.INDEX}" in indexed.scanner([], where, with_row_id=True).explain_plan():
            found(indexed, where)  # an application has the index in its cache
            ids, lookup = found(indexed, where)
            if ids != expected:
                yield Verdict(True, f"{call} would find other rows")
            wide = f"{call} that matches {100 * len(ids) // plain.count_rows()} % of the rows"
            yield Verdict.of_work(wide, scale * scan + comparing, scale * lookup)


def found(ds: LanceDataset, where: str) -> tuple[set[int], int]:
    """Return the rows that pass a filter, and its work."""
    counts: list[Any] = []
    ids = ds.scanner([], where, with_row_id=True, scan_stats_callback=counts.append).to_table()["_rowid"]
    work = 0
    for count in counts:
        work += count.bytes_read + SCANNED_ROW * count.all_counts.get("rows_scanned", 0)
        work += RUN_OF_ROWS * count.all_counts.get("ranges_scanned", 0)
    return set(ids.to_pylist()), work
