"""Uses a table as an application does, and judges each answer by the rows that a plain scan returns."""

from __future__ import annotations

import functools
import json
import statistics
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np

from compatibility import rows
from compatibility.cases import FIRST, LEADING, NULLS, OPTIMIZED, RANGE, TEXT_SEARCH, VECTOR_SEARCH, VECTORS, Case
from compatibility.rows import GROUPS, Filter, Row, on
from robustness.client import Crashed, Handle

ALL = 10_000  # as a limit
FEW = 5
COLUMNS = ["id", "value", "kind", "note", "seed"]
LATE = on("note", "$ >= 3", lambda note: note >= 3)  # unindexed, and false in the first fragment
RED = on("kind", "$ = 'red'", lambda kind: kind == "red")
KEYS = on("id", "$ >= 150", lambda key: key >= 150)
NULL = Filter("value IS NULL", lambda r: r["value"] is None)
# A distance may be so many times too large or too small. Quantization stays well within that.
TOLERANCE = 1.4


class Probes:
    """`wrong` gets each probe that fails, as "symptom: probe @ stage", with the error if there was one."""

    def __init__(self, case: Case, table: Handle) -> None:
        self.case, self.table = case, table
        self.metric = case.parameters.get("metric", "l2")
        self.wrong: dict[str, str] = {}
        self.options = {"on_bad_vectors": "null"} if case.type in VECTORS and NULLS in case.features else {}
        self.stage = FIRST
        self.rows: dict[int, Row] = {}

    def run(self) -> dict[str, str]:
        self.check("scan", "all rows", lambda: bool(self.scan()))
        self.check("index list", "list_indices", lambda: self.table.indexes() is not None)
        self.read(thoroughly=True)
        self.stage = "in writes"
        self.write()
        self.stage = "after writes"
        self.read()
        self.stage = OPTIMIZED
        self.change("optimize", "optimize()", self.table.optimize, {})
        self.read()
        self.upsert(range(200, 212), 4000)
        return self.wrong

    def check(self, symptom: str, probe: str, right: Callable[[], object]) -> None:
        key = f"{symptom}: {probe} @ {self.stage}"
        try:
            if not right():
                self.wrong[key] = ""
        except Crashed:
            raise
        except Exception as error:  # a wrong answer may also break the code that judges it
            self.wrong[key] = repr(error)[:400]

    def scan(self) -> dict[int, Row]:
        found = self.table.search(select=COLUMNS, limit=ALL).select(COLUMNS).to_pylist()
        self.rows = {r["id"]: r for r in found}
        if len(self.rows) < len(found):
            raise ValueError("a key is there twice")
        return self.rows

    def matching(self, where: Filter) -> list[int]:
        return sorted(key for key, r in self.rows.items() if where.test(r))

    def read(self, thoroughly: bool = False) -> None:
        if self.case.type in VECTORS:
            self.vectors()
        else:
            self.filters(thoroughly)
        if self.case.type == "INVERTED":
            self.texts()

    def filters(self, thoroughly: bool) -> None:
        a, b, *others = rows.atoms(self.case.column)
        combined = [a & LATE, a | ~RED, ~a, b & RED & KEYS]
        simple = [NULL, a]
        if thoroughly:
            combined += [a | LATE, a | b, ~(b & RED), ~(a | RED), b]
            simple += [~NULL, *others]
        for where in simple + combined:
            self.check("filter", where.sql, functools.partial(self.selects, where))
        for where in combined if thoroughly else combined[:2]:
            self.check("filter with limit", where.sql, functools.partial(self.pages, where))
        for where in combined[:2]:
            self.check("filter with offset", where.sql, functools.partial(self.pages, where, offset=3))
        for where in (a, ~b):
            self.check("count_rows", where.sql, functools.partial(self.counts, where))
            self.check("prefilter", where.sql, functools.partial(self.selects, where, **self.nearest(7)))

    def keys(self, limit: int, **query: object) -> list[int]:
        return self.table.search(**query, select=["id"], limit=limit)["id"].to_pylist()

    def selects(self, where: Filter, **query: object) -> bool:
        return sorted(self.keys(ALL, **query, where=where.sql)) == self.matching(where)

    def counts(self, where: Filter) -> bool:
        return self.table.count(where=where.sql) == len(self.matching(where))

    def pages(self, where: Filter, **skip: int) -> bool:
        return is_page(self.keys(FEW, where=where.sql, **skip), self.matching(where), **skip)

    def nearest(self, seed: int) -> dict[str, Any]:
        """Return a vector query. The default beam would be a matter of recall."""
        near = rows.vector(self.case, seed).tolist()
        return {"column": "vector", "near": near, "distance_type": self.metric, "ef": 200}

    def vectors(self) -> None:
        # The groups of rows that the writes add, move, delete, and leave alone.
        for seed in (1, 6, 22, 35):
            self.check(VECTOR_SEARCH, f"group {seed}", functools.partial(self.finds, seed, None))
        self.check("prefilter", LATE.sql, functools.partial(self.finds, 6, ~LATE))
        self.check(VECTOR_SEARCH, "changed rows", self.finds_once)
        if self.case.column not in ("uint8", "multivector"):
            self.check("_distance", "far rows", self.measures)
            self.check(RANGE, "one group", self.bounds)

    def group(self, seed: int) -> set[int]:
        members = (r for r in self.rows.values() if r["seed"] % GROUPS == seed % GROUPS)
        return {r["id"] for r in members if not rows.lacks_vector(self.case, r)}

    def finds(self, seed: int, where: Filter | None) -> bool:
        query, group = self.nearest(seed), self.group(seed)
        if where:
            query["where"] = where.sql
            group.intersection_update(self.matching(where))
        found = self.keys(len(group), **query)
        return len(set(found)) == len(group) and len(group.intersection(found)) >= 0.7 * len(group)

    def finds_once(self) -> bool:
        """An index that keeps the old vector of an upserted row returns the row twice."""
        found = self.keys(20, **self.nearest(1), where="id BETWEEN 5 AND 11 OR id BETWEEN 100 AND 102")
        return len(set(found)) == len(found)

    def distance(self, seed: int, key: int) -> float:
        a, b = rows.point(seed), rows.point(self.rows[key]["seed"])
        if self.metric == "l2":
            return float(np.sum((a - b) ** 2))
        return float(1 - a @ b / (np.linalg.norm(a) * np.linalg.norm(b) if self.metric == "cosine" else 1))

    def measures(self) -> bool:
        """Compare the distances of far rows, where the error of quantization is small beside them."""
        found = self.table.search(**self.nearest(35), select=["id"], limit=120).to_pylist()
        group = self.group(35)
        ratios = [r["_distance"] / self.distance(35, r["id"]) for r in found if r["id"] not in group]
        return all(1 / TOLERANCE < ratio < TOLERANCE for ratio in statistics.quantiles(ratios, n=4))

    def bounds(self) -> bool:
        """A threshold a little beyond the next group must keep its rows, and one before it must drop them."""
        group = self.group(35)
        others = (r for r in self.rows.values() if r["id"] not in group and not rows.lacks_vector(self.case, r))
        gap = min(self.distance(35, r["id"]) for r in others)
        wide = set(self.keys(120, **self.nearest(35), distance_range={"upper_bound": gap * TOLERANCE}))
        narrow = set(self.keys(120, **self.nearest(35), distance_range={"upper_bound": gap * 0.6}))
        outer = set(self.keys(120, **self.nearest(35), distance_range={"lower_bound": gap * 0.6}))
        near = len(narrow & group) >= 0.7 * len(group) and len(narrow - group) <= FEW
        return near and len(wide - group) >= FEW and len(outer & group) <= FEW < len(outer)

    def texts(self, suffix: str = "") -> None:
        """A suffix makes them probes of their own, which the twin's faults at other stages do not excuse."""
        for probe, right in self.text_probes():
            self.check(TEXT_SEARCH, probe + suffix, right)

    def text_probes(self) -> Iterator[tuple[str, Callable[[], bool]]]:
        def has(words: str) -> Filter:
            return Filter(words, lambda r: r["value"] is not None and words in str(r["value"]))

        if self.case.column == "json":
            yield "a key", functools.partial(self.hits, "colour,str,green", has("green"))
            return
        if self.case.named.get("base_tokenizer") == "ngram":
            yield "a trigram", functools.partial(self.hits, "cra", has("crab"))
            return
        yield "a word", functools.partial(self.hits, "crab", has("crab"))
        yield "two words", functools.partial(self.hits, "owl green", has("owl") | has("green"))
        yield "a prefilter", functools.partial(self.hits, "crab", has("crab") & LATE, where=LATE.sql)
        yield "the best hits", functools.partial(self.ranks, "owl green", has("owl") & has("green"))
        if "with_position" in self.case.named:
            yield "a phrase", functools.partial(self.hits, '"red fox"', has("red fox"))

    def hits(self, words: str, expected: Filter, **clauses: str) -> bool:
        return sorted(self.keys(ALL, column="value", near=words, **clauses)) == self.matching(expected)

    def ranks(self, words: str, best: Filter) -> bool:
        return is_page(self.keys(FEW, column="value", near=words), self.matching(best))

    def write(self) -> None:
        new = rows.made(self.case, range(2000, 2040))
        self.change("append", "add", lambda: self.add(new), by_key(new))
        a, b, *_ = rows.atoms("integer" if self.case.type in VECTORS else self.case.column)
        for where in (~b & RED & on("seed", "$ % 4 = 2", lambda seed: seed % 4 == 2), a & LATE):
            gone = dict.fromkeys(self.matching(where))
            self.change("delete", where.sql, functools.partial(self.table.delete, where=where.sql), gone)
        where = a & RED
        noted = {key: self.rows[key] | {"note": 9} for key in self.matching(where)}
        self.change("update", where.sql, lambda: self.table.update(where=where.sql, values={"note": 9}), noted)
        self.upsert([*range(0, 12), *range(2035, 2045)], 3001)
        self.upsert(range(5, 20), 5003)  # some of the same rows again
        self.partial_upsert("id", ["first", "id", "note"], [r | {"note": 8} for r in self.some(160)])
        if LEADING in self.case.features:  # with the key first, as people write it
            self.partial_upsert("id", ["id", "first", "note"], [r | {"note": 6} for r in self.some(240)])
        if self.case.type == "INVERTED":
            self.texts(", before the column is rewritten")
        if self.case.rewrites:
            self.rewrite(330)
        # Lance 3 and 4 now panic, on the twin too. The next write hides that if it leaves no fragment indexed.
        if self.case.type == "INVERTED":
            self.texts()
        if self.case.column == "text":
            named = [r | {"note": 7} for r in self.some(60) if r["value"]]
            self.partial_upsert("value", ["value", "first", "note"], named)

    def rewrite(self, start: int) -> None:
        """Change the indexed columns with a partial upsert, which leaves the rows where they are."""
        moved = [rows.row(self.case, r["id"], r["seed"] + 6005) | {"note": r["note"]} for r in self.some(start)]
        self.partial_upsert("id", ["id", "value", "kind", "seed", "vector"], moved)

    def add(self, new: list[Row]) -> None:
        self.table.append(rows=rows.arrow(self.case, new), **self.options)

    def some(self, start: int) -> list[Row]:
        return [self.rows[key] for key in range(start, start + 20) if key in self.rows]

    def upsert(self, ids: Any, shift: int) -> None:
        new = rows.made(self.case, ids, shift)
        source = rows.arrow(self.case, new)
        self.change("upsert", str(shift), lambda: self.table.upsert(rows=source, key="id", **self.options), by_key(new))

    def partial_upsert(self, key: str, columns: list[str], new: list[Row]) -> None:
        source = rows.arrow(self.case, new, columns)
        write = functools.partial(self.table.upsert, rows=source, key=key, inserts=False, **self.options)
        self.change("partial upsert", ", ".join(columns), write, by_key(new))

    def change(self, symptom: str, probe: str, write: Callable[[], object], changes: dict[int, Any]) -> None:
        """Write, and compare all rows. The next probe goes by what is there, so that one fault counts once."""
        expected = {key: comparable(r) for key, r in (self.rows | changes).items() if r}

        def right() -> bool:
            try:
                write()
            finally:
                self.scan()
            return {key: comparable(r) for key, r in self.rows.items()} == expected

        self.check(symptom, probe, right)


def is_page(found: list[int], matching: list[int], offset: int = 0) -> bool:
    return len(found) == len(set(found).intersection(matching)) == min(FEW, max(0, len(matching) - offset))


def by_key(new: list[Row]) -> dict[int, Row]:
    return {r["id"]: r for r in new}


def comparable(r: Row) -> Row:
    """Lance stores JSON in a binary form, and spells it in its own way."""
    is_json = isinstance(r["value"], str) and r["value"].startswith("{")
    return r | {"value": json.loads(r["value"])} if is_json else r
