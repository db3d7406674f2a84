"""Estimates the work of a filter in the whole table, from what Lance has read for it in a miniature."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from lance import LanceDataset

from engine.calls.verdict import COMPARED_TEXT, READ, RUN_OF_ROWS, RUN_OF_TEXTS, SCANNED_ROW, SEARCHED_TEXT

FIRST_ROWS = 16_384  # that Lance searches before a limit can stop it


@dataclass(frozen=True)
class Reading:
    ids: set[int]  # of the rows that pass the filter
    of_rows: int  # that the miniature has
    size: int  # in bytes
    reads: int
    rows: int
    runs: int

    @classmethod
    def of(cls, ds: LanceDataset, where: str) -> Reading:
        counts: list[Any] = []
        ids = ds.scanner([], where, with_row_id=True, scan_stats_callback=counts.append).to_table()["_rowid"]
        return cls(
            ids=set(ids.to_pylist()),
            of_rows=ds.count_rows(),
            size=sum(count.bytes_read for count in counts),
            reads=sum(count.iops for count in counts),
            rows=sum(count.all_counts.get("rows_scanned", 0) for count in counts),
            runs=sum(count.all_counts.get("ranges_scanned", 0) for count in counts),
        )


Work = Callable[[Reading, Reading], tuple[float, float]]  # of a scan, and of the same filter through an index


def of_comparisons(rows: int, *, is_number: bool) -> Work:
    """The table has so many rows."""

    def work(scan: Reading, lookup: Reading) -> tuple[float, float]:
        scale = rows / scan.of_rows
        plain, indexed = (scale * (r.size + SCANNED_ROW * r.rows + RUN_OF_ROWS * r.runs) for r in (scan, lookup))
        return plain + (0 if is_number else COMPARED_TEXT * rows), indexed

    return work


def of_substrings(rows: int, limit: int) -> Work:
    """An NGRAM index only proposes rows, so Lance still reads and searches their texts, wherever they lie.

    A limit stops the search, but not the reading, which runs far ahead. A limit of 0 is none.
    """

    def searched(reading: Reading) -> float:
        candidates = rows * reading.rows / reading.of_rows
        if not limit or not reading.ids:
            return candidates
        return min(candidates, max(FIRST_ROWS, limit * reading.rows / len(reading.ids)))

    def work(scan: Reading, lookup: Reading) -> tuple[float, float]:
        scale = rows / scan.of_rows
        reading = lookup.size + RUN_OF_TEXTS * lookup.runs + READ * lookup.reads
        return scale * scan.size + SEARCHED_TEXT * searched(scan), scale * reading + SEARCHED_TEXT * searched(lookup)

    return work
