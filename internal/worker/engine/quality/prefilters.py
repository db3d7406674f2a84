"""Makes the filters under which a vector index is tested.

Lance probes the partitions near a query, and further ones only until enough rows have passed the filter. So recall
falls where a filter keeps few rows, and most where it keeps those of another part of the space. A graph is the
opposite: Lance searches it exactly below a tenth of its rows, so only wide filters show what it misses.
"""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset

from engine.lancelib import errors, fieldpaths
from engine.lancelib.descriptions import type_of
from engine.lancelib.pages import STREAMED
from engine.outcome import Failure, Outcome
from engine.quality import columns, predicates
from engine.quality.query import K
from engine.quality.selection import Selection, in_share
from engine.quality.space import Space

SHARES = (0.4, 0.1, 0.01, 0.001)
HANDFUL = 6  # rows: fewer than a query asks for
COLUMNS, VALUES, SAMPLE = 4, 8, 256
HALVED = 2  # columns, which also get wide filters
GUESSED, SAMPLED = 2, 32  # columns without an index: so many are tested, of so many that are looked at
MOST_ROWS = 2_000_000  # of a larger table, the filters choose from a random share
FILTERING = ("BTREE", "BITMAP", "ZONEMAP", "BLOOMFILTER", "LABEL_LIST")
BATCH = 65_536
HALVES = ("<", ">=")

Conditions = Callable[[str, pa.Array], list[str]]  # writes filters on a column, from a sample of its values


@dataclass(frozen=True)
class Prefilter:
    """A kind of filter. Where it has several selections, each query gets one without its nearest row."""

    name: str
    selections: list[Selection]
    column: str = ""


def choose(space: Space, named: Sequence[str]) -> list[Prefilter]:
    """Return random filters, and those of the named columns, or else of the columns that an application may use."""
    share = min(1, MOST_ROWS / space.ds.count_rows())
    found = random_filters(space.ds, share)
    for place, column in enumerate([spelled(space.ds, name) for name in named] or likely_columns(space.ds)):
        if selections := by_value(space.ds, column, share, conditions):
            found.append(Prefilter(f"a value of {column} unlike the query's", selections, column))
        if place < HALVED and len(selections) > len(HALVES) and (wide := by_value(space.ds, column, share, halves)):
            found.append(Prefilter(f"half of the values of {column}, without the query's", wide, column))
    return found


def random_filters(ds: LanceDataset, most: float) -> list[Prefilter]:
    batches = ds.scanner([], with_row_id=True, batch_size=BATCH, **STREAMED).to_batches()
    kept = Selection(batch["_rowid"].filter(in_share(batch["_rowid"], most)) for batch in batches).ids
    found = []
    for share in SHARES:
        ids = kept.filter(in_share(kept, share))
        if share <= most and len(ids) > K:
            found.append(Prefilter(f"a random {100 * share:g} % of the rows", [Selection([ids])]))
    if len(kept) > HANDFUL:
        handful = predicates.spaced(list(range(len(kept))), HANDFUL)
        found.append(Prefilter(f"only {HANDFUL} rows", [Selection([kept.take(handful)])]))
    return found


def spelled(ds: LanceDataset, name: str) -> str:
    if ds.lance_schema.field_case_insensitive(name) is None:
        why = f"the table has no column {name!r} to filter on"
        raise Failure(Outcome.STALE, why).then("give another --filter")
    return fieldpaths.spelled(ds, name)


def likely_columns(ds: LanceDataset) -> list[str]:
    """An application filters on the columns that have a scalar index, and on categories."""
    indexed = {index.field_names[0] for index in ds.describe_indices() if index.fields and type_of(index) in FILTERING}
    categories = (column for column in sampled_columns(ds) if column not in indexed and is_category(ds, column))
    return [*sorted(indexed), *itertools.islice(categories, GUESSED)][:COLUMNS]


def sampled_columns(ds: LanceDataset) -> list[str]:
    return [fieldpaths.spelled(ds, f"`{name}`") for name in comparable(ds.schema) if "`" not in name][:SAMPLED]


def comparable(schema: pa.Schema) -> Iterator[str]:
    kinds = (pa.types.is_integer, pa.types.is_boolean, pa.types.is_string, pa.types.is_large_string)
    for field in schema:
        kind = field.type.value_type if pa.types.is_dictionary(field.type) else field.type
        if any(is_kind(kind) for is_kind in kinds):
            yield field.name


def is_category(ds: LanceDataset, column: str) -> bool:
    """Say whether a column has several values, which repeat in a sample."""
    values = sample(ds, column)
    return 1 < len(values.unique()) <= len(values) // 2


def sample(ds: LanceDataset, column: str) -> pa.ChunkedArray:
    """Return values of a column, or none if it cannot be read."""
    try:
        return columns.sample(ds, fieldpaths.quoted(column), SAMPLE)["value"]
    except BaseException as error:  # a panic in Lance is no Exception
        if errors.may_pass(error):
            raise
        return pa.chunked_array([], pa.string())


def by_value(ds: LanceDataset, column: str, share: float, written: Conditions) -> list[Selection]:
    """Select rows by sampled values of a column. One that cannot be read or compared gives no selection."""
    try:
        values = columns.sample(ds, fieldpaths.quoted(column), SAMPLE)["value"].combine_chunks()
        tests = {f"test{i}": where for i, where in enumerate(written(fieldpaths.quoted(column), values))}
        selections = {name: Selection() for name in tests}
        for batch in ds.scanner(tests, with_row_id=True, batch_size=BATCH, **STREAMED).to_batches() if tests else []:
            kept = in_share(batch["_rowid"], share)
            for name, selection in selections.items():
                selection.add(batch["_rowid"].filter(pc.and_(batch[name], kept)))
    except BaseException as error:  # a panic in Lance is no Exception
        if errors.may_pass(error):
            raise
        return []
    return [selection for selection in selections.values() if len(selection.ids)]


def conditions(column: str, values: pa.Array) -> list[str]:
    """Write filters for common and rare values, or for ranges where hardly a value repeats, as of times."""
    if pa.types.is_list(values.type) or pa.types.is_large_list(values.type):
        labels = by_frequency(pc.list_flatten(values))
        return [f"array_has_any({column}, [{label}])" for label in predicates.spaced(labels, VALUES)]
    ranked = by_frequency(values)
    ordered = pa.types.is_temporal(values.type) or pa.types.is_integer(values.type) or pa.types.is_floating(values.type)
    if ordered and len(ranked) > max(VALUES, len(values) // 2):
        bounds = predicates.spaced(predicates.literals(values), VALUES + 1)
        return [f"{column} >= {low} AND {column} < {high}" for low, high in itertools.pairwise(bounds)]
    return [f"{column} = {value}" for value in predicates.spaced(ranked, VALUES)]


def halves(column: str, values: pa.Array) -> list[str]:
    """Write two filters that share the values between them."""
    if pa.types.is_list(values.type) or pa.types.is_large_list(values.type):
        labels = by_frequency(pc.list_flatten(values))
        return [f"array_has_any({column}, [{', '.join(labels[start::2])}])" for start in (0, 1)]
    known = predicates.literals(values)
    return [f"{column} {operator} {known[len(known) // 2]}" for operator in HALVES]


def by_frequency(values: pa.Array) -> list[str]:
    counts = Counter(
        literal for i in range(min(len(values), SAMPLE)) for literal in predicates.literals(values[i : i + 1])
    )
    return [literal for literal, _ in counts.most_common()]
