"""Queries an index for values of its own table. Recall is the subject of a CHECK, not of this."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import pyarrow as pa
from lance import LanceDataset
from lance.query import MatchQuery

from engine.damage import sandbox
from engine.damage.structure import CorruptError, Damage, decoding
from engine.damage.versions import Location, Version
from engine.lancelib import errors, fieldpaths, flat
from engine.lancelib.descriptions import type_of
from engine.quality import columns, filters, predicates, text, vectors
from engine.report import counted

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

SAMPLE, QUERIES = 64, 3
HITS = 100


def probe(version: Version, name: str) -> Damage | None:
    """Say what is wrong with an index. The rows of the table must be readable."""
    try:
        sandbox.call(query, version.history.locate(version.number), name)
    except CorruptError as error:
        return Damage("corrupt", f"a query fails: {error}", decoded=True, proven=error.proven)
    return None


def query(location: Location, name: str) -> None:
    check(location.open(), name)


def check(ds: LanceDataset, name: str) -> None:
    """Raise CorruptError if a query fails or finds wrong rows."""
    with decoding():
        index = next((d for d in ds.describe_indices() if d.name == name and d.fields), None)
    if index and any(fragment.count_rows() for fragment in columns.covered(ds, index)):
        ask(ds, index)
    elif index and type_of(index) == "INVERTED" and any(segment.fragment_ids for segment in index.segments):
        with decoding(), refusal_ignored():  # all of its rows are deleted, but an older Lance still opens its files
            ds.prewarm_index(name)


def ask(ds: LanceDataset, index: IndexDescription) -> None:
    kind, column = type_of(index), fieldpaths.quoted(index.field_names[0])
    operands = predicates.operands(kind, column, index.details or {})
    try:
        values = columns.sample(ds, operands[1] if operands else column, SAMPLE, columns.covered(ds, index))["value"]
    except (OSError, ValueError) as error:
        if errors.may_pass(error):
            raise
        return  # that is not the index's fault
    if not len(values):
        return
    with decoding():
        if operands:
            compare(ds, index, predicates.for_values(kind, operands[0], values.combine_chunks()))
        elif vectors.is_vector(index) and not flat.is_too_large(index):
            for vector in values[:QUERIES].to_pylist():
                search(ds, nearest={"column": index.field_names[0], "q": vector, "k": HITS})
        elif kind == "INVERTED" and pa.types.is_string(values.type) and not text.by_element(index):
            for words in values[:QUERIES].to_pylist():
                search(ds, full_text_query=MatchQuery(words[: text.SHOWN], index.field_names[0]), limit=HITS)


@contextlib.contextmanager
def refusal_ignored() -> Iterator[None]:
    """An index may refuse a query for what it is, or lack its dictionary here. That does not count."""
    try:
        yield
    except (TypeError, ValueError, OSError) as error:
        if not isinstance(error, TypeError) and not errors.says(error, errors.BAD_QUERY, errors.NO_DICTIONARY):
            raise


def search(ds: LanceDataset, **asked: Any) -> None:
    hits = None
    with refusal_ignored():
        hits = ds.scanner(columns=[], with_row_id=True, disable_scoring_autoprojection=True, **asked).to_table()
    if hits is not None and (distinct := len(hits["_rowid"].unique())) < len(hits):
        raise CorruptError(f"a search finds {distinct} distinct rows among {len(hits)} hits")


def compare(ds: LanceDataset, index: IndexDescription, candidates: list[str]) -> None:
    part = filters.Part(ds, index, columns.part(columns.covered(ds, index), filters.ROWS))
    wheres = list(filter(part.understands, candidates))
    for where, expected in zip(wheres, part.truth(wheres) if wheres else [], strict=True):
        rows = part.found(where)
        # Lance may type a literal differently in a filter and in a projection, so a real scan has the last word.
        if rows != expected and rows != (expected := part.found(where, indexed=False)):
            shown = where[: filters.SHOWN]
            raise CorruptError(
                f"the filter {shown} finds {counted(rows.count, 'row')}, and a scan finds {expected.count:,}"
            )
