"""Writes the filters that a type of index serves, from sampled values."""

from __future__ import annotations

import math
import re
from collections.abc import Callable
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

UNITS = {"s": "Second", "ms": "Millisecond", "us": "Microsecond", "ns": "Nanosecond"}
LONGEST = 4096  # characters of a literal
EACH = 3  # filters of one form
LISTED = 64  # values of an IN: they find a loss of a tenth of the rows 999 times in 1,000
PIECE = 6  # characters that a search for a substring has


def string(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def literal(value: pa.Scalar) -> str | None:
    """Spell a value in SQL, with its exact type. Return None for one that makes no good query."""
    kind, spelled = value.type, None
    if not value.is_valid:
        return None
    if pa.types.is_boolean(kind) or pa.types.is_integer(kind):
        spelled = str(value.as_py())
    elif pa.types.is_floating(kind):
        number = value.cast(pa.float64()).as_py()
        spelled = repr(number) if number and math.isfinite(number) else None  # 0 has two signs, NaN has no literal
    elif pa.types.is_decimal(kind):
        spelled = f"arrow_cast('{value.as_py():f}', 'Decimal{kind.bit_width}({kind.precision}, {kind.scale})')"
    elif pa.types.is_temporal(kind):
        spelled = moment(value)
    elif isinstance(plain := value.as_py(), str):
        spelled = string(plain)
    elif isinstance(plain, bytes):
        spelled = f"X'{plain.hex()}'"
    return spelled if spelled and len(spelled) <= LONGEST else None


def moment(value: pa.Scalar) -> str | None:
    kind = value.type
    if pa.types.is_date(kind):
        name = f"Date{kind.bit_width}"
    elif pa.types.is_time(kind):
        name = f"Time{kind.bit_width}({UNITS[kind.unit]})"
    elif pa.types.is_duration(kind):
        name = f"Duration({UNITS[kind.unit]})"
    elif pa.types.is_timestamp(kind):
        zone = f'Some("{kind.tz}")' if kind.tz else "None"
        name = f"Timestamp({UNITS[kind.unit]}, {zone})"
    else:
        return None
    return f"arrow_cast(arrow_cast({value.value}, 'Int{kind.bit_width}'), {string(name)})"


def literals(values: pa.Array) -> list[str]:
    """Spell the different values, in their order."""
    if isinstance(values, pa.ExtensionArray):
        values = values.storage
    if pa.types.is_dictionary(values.type):
        values = values.dictionary_decode()
    keys = values.cast(pa.float32()) if pa.types.is_float16(values.type) else values
    return list(dict.fromkeys(filter(None, map(literal, values.take(pc.sort_indices(keys))))))


def spaced(items: list[Any], count: int) -> list[Any]:
    """Pick items evenly, with the first and the last."""
    return items if len(items) <= count else [items[i * (len(items) - 1) // (count - 1)] for i in range(count)]


def equalities(column: str, values: pa.Array) -> list[str]:
    known = literals(values)
    filters = [f"{column} = {value}" for value in spaced(known, EACH)]
    if len(known) > EACH:
        filters.append(f"{column} IN ({', '.join(spaced(known[1::2], LISTED))})")
    return filters


def ranges(column: str, values: pa.Array) -> list[str]:
    """Add narrow ranges: a wide one would read most of the index."""
    known = literals(values)
    filters = equalities(column, values)
    if len(known) > EACH:
        low, high = known[len(known) // 2 - 1], known[len(known) // 2 + 1]
        filters += [f"{column} < {known[1]}", f"{column} > {low} AND {column} <= {high}", f"{column} >= {known[-2]}"]
    return filters


def labels(column: str, values: pa.Array) -> list[str]:
    kind = values.type.value_type

    def typed(items: pa.Array) -> list[str]:
        """Lance would cast the column to the type of a plain number, and then not use the index."""
        if not pa.types.is_integer(kind) and not pa.types.is_floating(kind):
            return literals(items)
        family = "Float" if pa.types.is_floating(kind) else "Int" if pa.types.is_signed_integer(kind) else "UInt"
        return [f"arrow_cast({number}, '{family}{kind.bit_width}')" for number in literals(items)]

    known = typed(pc.list_flatten(values)[: LISTED * LISTED])
    filters = [f"array_has_any({column}, [{label}])" for label in spaced(known, EACH)]
    if len(known) > EACH:
        filters.append(f"array_has_any({column}, [{', '.join(spaced(known[1::2], LISTED))}])")
    rows = (typed(row.values[:2]) for row in values)
    if together := next((pair for pair in rows if len(pair) > 1), None):
        filters.append(f"array_has_all({column}, [{', '.join(together)}])")
    return filters


def substrings(column: str, values: pa.Array) -> list[str]:
    texts = [text for text in values.to_pylist() if isinstance(text, str) and len(text) >= PIECE // 2]
    starts = [(text, max(0, len(text) - PIECE) * (i % 3) // 2) for i, text in enumerate(spaced(texts, 2 * EACH))]
    return list(dict.fromkeys(f"contains({column}, {string(text[at : at + PIECE])})" for text, at in starts))


def places(column: str, values: pa.Array) -> list[str]:
    """The values are geometries as well-known text. Each meets at least itself."""
    shapes = [shape for shape in values.to_pylist() if len(shape) <= LONGEST and "EMPTY" not in shape]
    return [f"st_intersects({column}, st_geomfromtext({string(shape)}))" for shape in spaced(shapes, 2 * EACH)]


def for_values(kind: str, column: str, values: pa.Array) -> list[str]:
    """Return the filters that a type of index serves. A negation shows whether it tells a NULL from another value."""
    filters = FILTERS[kind](column, values) if len(values) else []
    if kind == "FM":  # Lance negates only some of its searches through the index
        filters.append(f"NOT (contains({column}, 'word'))")
    else:
        filters += [f"NOT ({where})" for where in filters[:1]]
    return [*filters, f"{column} IS NULL"] if kind in KNOW_NULLS else filters


def operands(kind: str, column: str, details: dict[str, Any]) -> tuple[str, str] | None:
    """Return what filters compare, and what to sample for it. Return None if Lance uses the index for no filter."""
    if kind == "RTREE":
        return column, f"st_astext({column})"
    if kind != "JSON":
        return (column, column) if kind in FILTERS else None
    getter, path = GETTERS.get(details.get("target_data_type", "")), details.get("path", "")
    if not getter or re.search(r"[$.\[]", path):
        return None
    return (f"{getter}({column}, {string(path)})",) * 2


GETTERS = {"int64": "json_get_int", "float64": "json_get_float", "utf8": "json_get_string"}
FILTERS: dict[str, Callable[[str, pa.Array], list[str]]] = {
    "BTREE": ranges,
    "BITMAP": equalities,
    "ZONEMAP": ranges,
    "BLOOMFILTER": equalities,
    "LABEL_LIST": labels,
    "NGRAM": substrings,
    "FM": substrings,
    "JSON": equalities,
    "RTREE": places,
}
KNOW_NULLS = ("BTREE", "BITMAP", "ZONEMAP", "BLOOMFILTER")
