"""Plays a year of daily appends and runs without any cleanup, beside a twin with fresh indexes: make bench-year.

A run that leaves rows unindexed fails it, and so does a table that outgrows its budget without advice. The other
figures are only shown.
"""

from __future__ import annotations

import argparse
import re
import shutil
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import lancedb
import numpy as np
import pyarrow as pa

from robustness import meter, require
from robustness.processes import PYTHON, Master, lancemaster

INDEXES = ("--index", "vector", "--index", "id:btree", "--index", "text:fts")
DIMENSION, TOPICS, WORDS = 384, 200, 5000
QUERIES, TURNS = 20, 3  # of each kind; the fastest turn counts
REPORTS = 4  # in a year
LEAST_BUDGET = 100e6  # bytes
ADVICE = ("SPACE_BUDGET", "--keep-versions")
ADVICE_SLACK = 1.2  # the budget leaves out the manifests of our commits


@dataclass(frozen=True)
class Case:
    name: str
    flags: tuple[str, ...] = ()
    stable_row_ids: bool = False  # so each optimize rewrites the scalar and the full-text index whole


CASES = (Case("default"), Case("stable", stable_row_ids=True), Case("forever", ("--keep-versions", "forever")))


def rows(first: int, count: int) -> pa.Table:
    """Return vectors around some topics, and texts whose words are as unevenly frequent as real ones."""
    topics = np.random.default_rng(0).normal(size=(TOPICS, DIMENSION))
    dice = np.random.default_rng(first)
    vectors = (topics[dice.integers(TOPICS, size=count)] + dice.normal(size=(count, DIMENSION))).astype(np.float32)
    texts = [" ".join(f"w{word}" for word in words) for words in dice.zipf(1.3, (count, 30)) % WORDS]
    columns = {"id": np.arange(first, first + count), "text": texts}
    return pa.table(columns | {"vector": pa.FixedSizeListArray.from_arrays(vectors.ravel(), DIMENSION)})


def queries(count: int) -> dict[str, list[Callable[..., Any]]]:
    vectors = rows(count, QUERIES)["vector"].to_pylist()
    keys = range(0, count, count // QUERIES)
    words = [f"w{50 + 7 * number}" for number in range(QUERIES)]
    return {
        "vector": [lambda t, q=q: t.search(q).limit(10).to_arrow() for q in vectors],
        "text": [lambda t, q=q: t.search(q, query_type="fts").limit(10).to_arrow() for q in words],
        "key": [lambda t, q=q: t.search().where(f"id = {q}").to_arrow() for q in keys],
    }


class Year:
    """The tables of all cases share a folder, and so each day's run."""

    def __init__(self, folder: Path, cases: list[Case], first_rows: int) -> None:
        self.folder = folder
        self.cases = cases
        self.rows = first_rows
        self.advised: set[str] = set()
        for case in cases:
            options = {"new_table_enable_stable_row_ids": "true"} if case.stable_row_ids else {}
            for side in ("ours", "twin"):
                lancedb.connect(folder / side, storage_options=options).create_table(case.name, rows(0, first_rows))
            self.run("ours", "--tables", case.name, *INDEXES, *case.flags)

    def open(self, side: str, case: Case) -> Any:
        return lancedb.connect(self.folder / side).open_table(case.name)

    def run(self, side: str, *flags: str) -> Any:
        return lancemaster("run", self.folder / side, *flags, "--python", PYTHON, patience=3600)

    def day(self, count: int) -> None:
        new = rows(self.rows, count)
        self.rows += count
        for case in self.cases:
            for side in ("ours", "twin"):
                self.open(side, case).add(new)
        notices = self.run("ours").get("notices", [])
        for case in self.cases:
            if any(all(word in str(notice) for word in (f"local/{case.name}", *ADVICE)) for notice in notices):
                self.advised.add(case.name)
            table = self.open("ours", case)
            behind = [index.name for index in table.list_indices() if table.index_stats(index.name).num_unindexed_rows]
            require(not behind, "a run has left rows unindexed", f"{case.name}: {behind}")

    def report(self, day: int) -> None:
        shutil.copytree(self.folder / "twin", self.folder / "fresh")
        self.run("fresh", *INDEXES)
        for case in self.cases:
            tables = [self.open(side, case) for side in ("ours", "fresh")]
            ours, twins = (meter.stored(self.folder / side / f"{case.name}.lance") for side in ("ours", "fresh"))
            cells = [f"size {ours / 1e6:.0f}/{twins / 1e6:.0f} MB = {ours / twins:.2f}x"]
            for kind, some in queries(self.rows).items():
                slow, fast = meter.milliseconds(tables, some, "cpu", TURNS)
                cells.append(f"{kind} {slow:.1f}/{fast:.1f} ms = {slow / fast:.2f}x")
            stats = [tables[0].index_stats(index.name) for index in tables[0].list_indices()]
            cells += [f"{index.index_type} in {index.num_indices}" for index in stats]
            cells.append(f"{tables[0].stats()['fragment_stats']['num_fragments']} fragments")
            cells += ["advised"] * (case.name in self.advised)
            print(f"day {day:3} {case.name:8} {self.rows:,} rows, {', '.join(cells)}", flush=True)
            within = ours - twins <= ADVICE_SLACK * max(twins, LEAST_BUDGET)
            require(within or case.name in self.advised, "a table has outgrown its budget without advice", case.name)
        shutil.rmtree(self.folder / "fresh")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", default="")
    parser.add_argument("--days", type=int, default=365)
    parser.add_argument("--first-rows", type=int, default=20_000)
    parser.add_argument("--daily-rows", type=int, default=200)
    options = parser.parse_args()
    print("Figures are ours/the twin's, in CPU time; then the segments of our indexes.")
    with tempfile.TemporaryDirectory() as folder:
        year = Year(Path(folder), [case for case in CASES if re.search(options.only, case.name)], options.first_rows)
        with Master(Path(folder, "ours"), Path(folder, "up.log")):  # it spares each run the start of a worker
            for day in range(1, options.days + 1):
                year.day(options.daily_rows)
                if day * REPORTS % options.days < REPORTS:
                    year.report(day)


if __name__ == "__main__":
    main()
