"""Tests a scalar index: filters of the kind that it serves must use it, and find the rows that a scan finds."""

from __future__ import annotations

import inspect
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow as pa
from lance import LanceDataset, LanceScanner
from lance.fragment import LanceFragment

from engine import budget
from engine.lancelib import errors, fieldpaths
from engine.lancelib.descriptions import type_of
from engine.lancelib.errors import brief
from engine.protocol import Measurement
from engine.quality import columns, predicates, text, timing
from engine.quality.columns import untested
from engine.quality.query import K
from engine.report import counted

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

SAMPLE = 256  # rows from which the filters take their values
# Of a larger table, fragments with so many rows or a hundredth are compared. A zone map is built in one scan, and
# each query of it may be another.
ROWS, SHARE = 1_000_000, 100
BATCHES = 8  # of the usual size in one, since these scans keep only row ids
CAN_IGNORE = "ignored_scalar_indices" in inspect.signature(LanceDataset.scanner).parameters  # from pylance 15 on
SHOWN = 120  # characters of a filter in a message
MIXER, HALF = np.uint64(0x9E3779B97F4A7C15), np.uint64(32)


@dataclass
class Rows:
    """Stands for a set of rows of any size."""

    count: int = 0
    checksum: int = 0

    def add(self, ids: pa.Array) -> None:
        if len(ids):
            mixed = ids.to_numpy() * MIXER  # a plain sum is the same for many sets
            self.count += len(ids)
            self.checksum = (self.checksum + int((mixed ^ mixed >> HALF).sum())) % 2**64


class Part:
    """Some fragments of a table, and one of its indexes."""

    def __init__(self, ds: LanceDataset, index: IndexDescription, fragments: list[LanceFragment]) -> None:
        self.ds, self.index, self.fragments = ds, index, fragments
        self.batch = BATCHES * budget.current().rows(1)
        others = [other.name for other in ds.describe_indices() if other.name != index.name]
        self.alone: dict[str, Any] = {"ignored_scalar_indices": others} if CAN_IGNORE else {}

    def scanner(self, where: str, indexed: bool = True) -> LanceScanner:
        return self.ds.scanner(
            columns=[],
            with_row_id=True,
            filter=where,
            fragments=self.fragments,
            batch_size=self.batch,
            use_scalar_index=indexed,
            **self.alone,
        )

    def query(self, where: str, indexed: bool = True) -> LanceScanner:
        """Filter as an application does."""
        return self.ds.scanner(filter=where, limit=K, fragments=self.fragments, use_scalar_index=indexed, **self.alone)

    def scan_time(self, where: str) -> float:
        """A scan that has found enough rows ends early, in the whole table too."""
        scan = partial(self.query, where, indexed=False)
        took = timing.settled(scan)
        if scan().to_table().num_rows < K:
            took *= timing.times_larger(self.ds, self.fragments)
        return took

    def found(self, where: str, indexed: bool = True) -> Rows:
        rows = Rows()
        for batch in self.scanner(where, indexed).to_batches():
            rows.add(batch["_rowid"])
        return rows

    def truth(self, filters: list[str]) -> list[Rows]:
        """Evaluate all filters in one pass."""
        matches = [Rows() for _ in filters]
        tests = {f"test{i}": where for i, where in enumerate(filters)}
        scanner = self.ds.scanner(tests, with_row_id=True, fragments=self.fragments, batch_size=self.batch)
        for batch in scanner.to_batches():
            for name, rows in zip(tests, matches, strict=True):
                rows.add(batch["_rowid"].filter(batch[name]))
        return matches

    def understands(self, where: str) -> bool:
        try:
            self.scanner(where, indexed=False).explain_plan()
        except ValueError:
            return False
        return True


def measure(ds: LanceDataset, index: IndexDescription) -> Measurement:
    """Query any index that is not one of vectors. Errors of the store pass as exceptions."""
    kind, indexed = type_of(index), columns.covered(ds, index)
    if not any(fragment.count_rows() for fragment in indexed):
        return untested("it covers no rows")
    if kind in text.SEARCHES:
        return text.SEARCHES[kind](ds, index)
    operands = predicates.operands(kind, fieldpaths.quoted(index.field_names[0]), index.details or {})
    if not operands:
        return untested(f"no filter is known that uses this {kind} index")
    (column, sampled), size = operands, max(ROWS, ds.count_rows() // SHARE)
    indexed = columns.part(indexed, size)
    if sum(fragment.physical_rows for fragment in ds.get_fragments()) <= 2 * size:
        part = Part(ds, index, ds.get_fragments())  # the time of a query includes the unindexed rows
    else:
        part = Part(ds, index, indexed)
    try:
        values = columns.sample(ds, sampled, SAMPLE, indexed)["value"].combine_chunks()
    except (OSError, ValueError) as error:
        if errors.about_storage(error) or not errors.blames_index(error):
            raise
        return untested(f"{sampled} cannot be evaluated: {brief(error)}")
    part.batch = BATCHES * budget.current().rows(BATCHES * values.nbytes / max(1, len(values)))
    filters = list(filter(part.understands, predicates.for_values(kind, column, values)))
    return compare(part, filters) if filters else untested("the column has no values to search for")


def compare(part: Part, filters: list[str]) -> Measurement:
    used: list[str] = []
    for where, expected in zip(filters, part.truth(filters), strict=True):
        shown = where if len(where) <= SHOWN else f"{where[:SHOWN]}..."
        try:
            if f"]@{part.index.name}(" not in part.scanner(where).explain_plan():
                continue
            rows = part.found(where)
        except BaseException as error:  # a panic in Lance is no Exception
            if not errors.blames_index(error):
                raise
            return {"queries": len(used) + 1, "wrong": f"the filter {shown} fails: {brief(error)}"}
        used.append(where)
        # Lance may type a literal differently in a filter and in a projection, so a real scan has the last word.
        if rows != expected and rows != (expected := part.found(where, indexed=False)):
            other = "other " if rows.count == expected.count else ""
            scanned = counted(expected.count, f"{other}row")
            wrong = f"the filter {shown} finds {counted(rows.count, 'row')}, and a scan finds {scanned}"
            return {"queries": len(used), "wrong": wrong}
    if not used and not CAN_IGNORE and sum(d.fields == part.index.fields for d in part.ds.describe_indices()) > 1:
        return untested("filters use another index of the column")
    if not used and all(where.startswith("NOT ") for where in filters):  # Lance need not use an index for those
        return untested("the column has no values to search for")
    if not used:
        return {"queries": len(filters), "wrong": f"no filter uses the index, not even {filters[0][:SHOWN]}"}
    timed = used[: predicates.EACH]  # those for a single value
    return timing.add_times(
        {"queries": len(used)},
        lambda: timing.warm(partial(part.query, where) for where in timed),
        lambda: timing.median(map(part.scan_time, timed)),
    )
