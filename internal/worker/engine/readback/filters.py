"""Compares the rows that filters find through a changed index with those of a scan."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset, LanceFragment

from engine.lancelib import errors, fieldpaths, private
from engine.lancelib.descriptions import type_of
from engine.quality import columns, filters, predicates
from engine.quality.filters import Part
from engine.readback.sample import IndexChange, ids_of
from engine.report import counted

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

ROWS = 100_000  # of the gained fragments that are compared, and as many of the others


def wrong(change: IndexChange) -> str:
    """Describe a filter that finds wrong rows which it did not find before, or nothing."""
    kind = type_of(change.new)
    operands = predicates.operands(kind, fieldpaths.quoted(change.new.field_names[0]), change.new.details or {})
    if not operands:
        return ""
    column, sampled = operands
    values: list[pa.Array] = []
    matching: set[int] = set()
    with contextlib.suppress(UnevaluableError):
        values, matching = probes(change, sampled)
    compared = ids_of(columns.part(change.gained, ROWS)) | ids_of(columns.part(change.others, ROWS)) | matching
    if not change.moves_rows:
        compared |= with_null(change.after, column, [f for f in change.gained if f.fragment_id not in compared])
    part = Part(change.after, change.new, [f for f in change.covered if f.fragment_id in compared])
    if kind == "RTREE":
        values += outermost(part, column)
    candidates = (where for some in values or [pa.nulls(0)] for where in predicates.for_values(kind, column, some))
    wheres = list(dict.fromkeys(candidates))
    try:
        return first_fault(change, part, wheres)
    except ValueError:  # Lance may not understand one of them; asking it about each costs as much as the queries
        return first_fault(change, part, list(filter(part.understands, wheres)))


def first_fault(change: IndexChange, part: Part, wheres: list[str]) -> str:
    for where, expected in zip(wheres, part.truth(wheres) if wheres else [], strict=True):
        if part.found(where) != expected and (fault := new_fault(change, where)):
            return fault
    return ""


class UnevaluableError(Exception):
    """The expression of an index fails on some row, as a JSON getter does on a value of another type."""


def probes(change: IndexChange, expression: str) -> tuple[list[pa.Array], set[int]]:
    """Return the sets of values to search for, and the fragments of the rows whose values have changed."""
    try:
        values = [change.sample(expression)["value"].combine_chunks()]
    except (OSError, ValueError) as error:
        if errors.about_storage(error) or not errors.blames_index(error):
            raise
        raise UnevaluableError from error
    changed = change.changed(expression)
    if changed is None:
        return values, set()
    values.append(pa.chunked_array(changed["old"].chunks + changed["value"].chunks).drop_null().combine_chunks())
    ids = ", ".join(map(str, changed["id"].to_pylist()))
    addresses = change.after.to_table([], f"_rowid IN ({ids})", with_row_address=True)["_rowaddr"]
    return values, {address >> 32 for address in addresses.to_pylist()}


def outermost(part: Part, column: str) -> list[pa.Array]:
    """Return the shapes at the edges of a part, which a bound that is rounded inwards would lose."""
    edges = {edge: f"st_{edge}({column})" for edge in ("xmin", "xmax", "ymin", "ymax")}
    bounds = part.ds.scanner(edges, with_row_id=True, fragments=part.fragments).to_table()
    orders = [(edge, "ascending" if edge.endswith("min") else "descending") for edge in edges]
    ids = [
        bounds["_rowid"][place].as_py()
        for order in orders
        for place in pc.select_k_unstable(bounds, 1, [order]).to_pylist()
    ]
    shapes = private.take_rows(part.ds, sorted(set(ids)), {"value": f"st_astext({column})"})
    return [shapes["value"].drop_null().combine_chunks()]


def with_null(ds: LanceDataset, column: str, fragments: list[LanceFragment]) -> set[int]:
    """Return the first of some fragments that has a NULL, if any has."""
    if not fragments:
        return set()
    scanner = ds.scanner([], f"{column} IS NULL", 1, fragments=fragments, with_row_address=True, use_scalar_index=False)
    return {address >> 32 for address in scanner.to_table()["_rowaddr"].to_pylist()}


def new_fault(change: IndexChange, where: str) -> str:
    """Count the wrong rows in the whole table. Those that the index had before are not the fault of this change."""
    missing, extra = mistakes(change.after, change.new, where)
    missing_before, extra_before = mistakes(change.before, change.old, where) if missing or extra else (0, 0)
    shown = where if len(where) <= filters.SHOWN else f"{where[: filters.SHOWN]}..."
    if missing > missing_before:
        return f"the filter {shown} would miss {counted(missing - missing_before, 'row')}"
    if extra > extra_before:
        return f"the filter {shown} would find {counted(extra - extra_before, 'row')} that a scan does not find"
    return ""


def mistakes(ds: LanceDataset, index: IndexDescription, where: str) -> tuple[int, int]:
    """Return how many rows a filter misses, and how many it finds wrongly or twice."""
    part = Part(ds, index, ds.get_fragments())
    found, matching = (part.scanner(where, indexed).to_table()["_rowid"] for indexed in (True, False))
    right = len(matching.filter(pc.is_in(matching, found.combine_chunks())))
    return len(matching) - right, len(found) - right
