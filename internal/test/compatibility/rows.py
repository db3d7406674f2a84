"""The rows of the probed tables, and the filters on them, each as SQL and as Python."""

from __future__ import annotations

import functools
import json
import random
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any

import numpy as np
import pyarrow as pa

from compatibility.cases import LEADING, NULLS, VECTORS, Case

Row = dict[str, Any]
GROUPS, DIMENSION = 40, 64  # vectors lie in tight groups, so that even coarse codes find the right one
COLOURS = ("red", "green", "blue", "amber", "white")
ANIMALS = ("fox", "owl", "Zebra", "ox", "crab", "môle", "the yak")
EPOCH = datetime(2024, 1, 1)
TYPES = {
    "integer": pa.int64(),
    "float": pa.float64(),
    "timestamp": pa.timestamp("us"),
    "labels": pa.list_(pa.string()),
    "list": pa.list_(pa.string()),
}


@functools.cache
def direction(seed: int) -> np.ndarray:
    group = np.random.default_rng(seed % GROUPS).normal(size=DIMENSION)
    point = group + 0.1 * np.random.default_rng(GROUPS + seed).normal(size=DIMENSION)
    return np.asarray(point / np.linalg.norm(point))


@functools.cache
def point(seed: int) -> np.ndarray:
    """Return the vector of a row. Lengths vary by group, so that the metrics differ."""
    return np.asarray(direction(seed) * (0.9 + seed % GROUPS % 5 / 20), "float32")


def vector(case: Case, seed: int) -> Any:
    if case.column == "uint8":
        return np.packbits(point(seed) > 0)
    if case.column == "multivector":
        return np.stack([point(seed), point(seed + GROUPS)])
    return point(seed).astype(case.column) if case.column in ("float16", "float64") else point(seed)


def text(seed: int) -> str:
    words = [COLOURS[seed % 5], ANIMALS[seed % 7]]
    return " ".join([*(words[::-1] if seed % 2 else words), f"no{seed}"])


def value(column: str, seed: int) -> Any:
    number = seed % 50
    makers: dict[str, Callable[[], Any]] = {
        "float": lambda: number / 4,
        "timestamp": lambda: EPOCH + timedelta(hours=number),
        "labels": lambda: [COLOURS[seed % 5], ANIMALS[seed % 7]][: seed % 3],
        "list": lambda: [text(seed), "more"],
        "text": lambda: text(seed),
        "json": lambda: json.dumps({"number": number, "colour": COLOURS[seed % 5]}),
        "geometry": lambda: f"POINT({number} 1)",
    }
    return makers.get(column, lambda: number)()


def is_null(case: Case, seed: int) -> bool:
    return NULLS in case.features and seed % 11 == 3


def row(case: Case, key: int, seed: int) -> Row:
    """All values follow from the seed, but `note`, which no case indexes, follows the fragments."""
    found = value(case.column, seed)
    if "with_position" in case.named:  # many frequent words, whose positions fill several blocks
        found += " " + " ".join(f"tick{n}" for n in random.Random(seed).choices(range(100), k=120))
    return {
        "id": key,
        "value": None if is_null(case, seed) else found,
        "kind": None if is_null(case, seed // 2) else COLOURS[seed % 3],
        "note": key // 100,
        "seed": seed,
    }


def made(case: Case, keys: Iterable[int], shift: int = 0) -> list[Row]:
    return [row(case, key, key + shift) for key in keys]


def schema(case: Case) -> pa.Schema:
    column = pa.field("value", TYPES.get(case.column, pa.int64() if case.type in VECTORS else pa.string()))
    if case.column == "json":
        column = column.with_type(pa.json_())
    if case.column == "geometry":
        column = column.with_metadata({"ARROW:extension:name": "geoarrow.wkt"})
    one = vector(case, 0)
    vectors = pa.list_(pa.from_numpy_dtype(one.dtype), one.shape[-1])
    leading = [("first", pa.list_(pa.float32(), 4))] if LEADING in case.features else []
    rest = [("kind", pa.string()), ("note", pa.int64()), ("seed", pa.int64())]
    return pa.schema(
        [*leading, ("id", pa.int64()), column, *rest, ("vector", pa.list_(vectors) if one.ndim > 1 else vectors)]
    )


def arrow(case: Case, rows: list[Row], columns: Iterable[str] = ()) -> pa.Table:
    whole = schema(case)
    fields = [whole.field(name) for name in columns or whole.names if name in whole.names]

    def cell(r: Row, name: str) -> Any:
        if name != "vector":
            return r.get(name)
        return None if lacks_vector(case, r) else vector(case, r["seed"]).tolist()

    arrays = [pa.array([cell(r, field.name) for r in rows], field.type) for field in fields]
    return pa.Table.from_arrays(arrays, schema=pa.schema(fields))


def lacks_vector(case: Case, r: Row) -> bool:
    return case.type in VECTORS and is_null(case, r["seed"])


@dataclass(frozen=True)
class Filter:
    """A predicate with SQL's three values: None is unknown."""

    sql: str
    test: Callable[[Row], bool | None]

    def __invert__(self) -> Filter:
        return Filter(f"NOT ({self.sql})", lambda r: None if (found := self.test(r)) is None else not found)

    def __and__(self, other: Filter) -> Filter:
        return Filter(f"({self.sql}) AND ({other.sql})", lambda r: decided(False, self.test(r), other.test(r)))

    def __or__(self, other: Filter) -> Filter:
        return Filter(f"({self.sql}) OR ({other.sql})", lambda r: decided(True, self.test(r), other.test(r)))


def decided(winner: bool, *sides: bool | None) -> bool | None:
    if winner in sides:
        return winner
    return None if None in sides else not winner


def on(column: str, sql: str, test: Callable[[Any], bool]) -> Filter:
    return Filter(sql.replace("$", column), lambda r: None if r[column] is None else test(r[column]))


def literal(found: Any) -> str:
    return f"timestamp '{found}'" if isinstance(found, datetime) else repr(found)


def atoms(column: str) -> list[Filter]:
    """Return simple filters on `value`. The first two match rows of every fragment, and are also combined."""
    of = functools.partial(on, "value")
    if column in ("labels", "list"):
        return [
            of("array_has_any($, ['red', 'owl'])", lambda v: "red" in v or "owl" in v),
            of("array_has($, 'blue')", lambda v: "blue" in v),
            of("array_has_all($, ['green', 'fox'])", lambda v: "green" in v and "fox" in v),
        ]
    if column == "text":
        needles = ("red", "fox", "ox", "Zebra", "zebra", "môle", "d f", "the", "no12", " ")
        return [
            *(of(f"contains($, '{needle}')", lambda v, n=needle: n in v) for needle in needles),  # type: ignore[misc]
            of("$ LIKE '%een o%'", lambda v: "een o" in v),
            of("$ LIKE 'blue%'", lambda v: v.startswith("blue")),
            of("regexp_like($, 'crab|ow+l')", lambda v: "crab" in v or "owl" in v),
            of(f"$ = '{text(301)}'", lambda v: v == text(301)),
        ]
    if column == "json":
        return [
            of("json_get_int($, 'number') < 9", lambda v: json.loads(v)["number"] < 9),
            of("json_get_int($, 'number') = 20", lambda v: json.loads(v)["number"] == 20),
            of("json_get_string($, 'colour') = 'red'", lambda v: json.loads(v)["colour"] == "red"),
        ]
    if column == "geometry":
        box = "st_intersects($, st_geomfromtext('POLYGON((-1 0, 8.5 0, 8.5 2, -1 2, -1 0))'))"
        return [
            of(box, lambda v: int(v[6:-3]) < 9),
            of("st_intersects($, st_geomfromtext('POINT(20 1)'))", lambda v: v == "POINT(20 1)"),
        ]
    low, middle, high = (value(column, seed) for seed in (9, 20, 44))
    a, b, c = map(literal, (low, middle, high))
    return [
        of(f"$ IN ({a}, {b}, {c})", lambda v: v in (low, middle, high)),
        of(f"$ < {b}", lambda v: v < middle),
        of(f"$ = {b}", lambda v: v == middle),
        of(f"$ != {b}", lambda v: v != middle),
        of(f"$ BETWEEN {a} AND {b}", lambda v: low <= v <= middle),
        of(f"$ <= {c} AND $ > {b}", lambda v: middle < v <= high),
        of(f"$ < {c} AND $ >= {b}", lambda v: middle <= v < high),
        of(f"$ > {c} AND $ < {a}", lambda _: False),
    ]
