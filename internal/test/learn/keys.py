"""Compares the lookups and upserts of three applications after `learn`: with no index, and with a BTREE on the key."""

from __future__ import annotations

import shutil
import statistics
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import lancedb
import numpy as np
import pyarrow as pa

from learn import calls, report
from learn.twin import Twin, apps, send
from learn.workload import UPSERTED, Call, key
from robustness.client import Handle

OURS, BARE, BTREE = "learn", "no index", "BTREE"
DIMENSION = 64
PARTS = 20  # of a document
USUAL, RARE = 10, 2  # calls of each kind that learn sees
TIMED = 30  # calls of each kind

RANDOM = np.random.default_rng(1)


def rows(numbers: np.ndarray, edition: int = 0) -> pa.Table:
    """Each call gives other vectors."""
    vectors = RANDOM.random(DIMENSION * len(numbers), np.float32)
    return pa.table(
        {
            "key": [key(number) for number in numbers],
            "doc": [f"doc-{number // PARTS}" for number in numbers],
            "part": numbers % PARTS,
            "text": [f"row {number}, edition {edition}" for number in numbers],
            "vector": pa.FixedSizeListArray.from_arrays(vectors, DIMENSION),
        }
    )


def scattered(total: int, count: int) -> np.ndarray:
    return RANDOM.choice(total, count, replace=False)


def lookup(total: int) -> Call:
    return "search", {"where": f"key = '{key(scattered(total, 1)[0])}'"}


def embedding(*columns: str) -> Callable[[int], Call]:
    def call(total: int) -> Call:
        batch = rows(scattered(total, UPSERTED))
        return "upsert", {"rows": batch.select(columns or batch.column_names), "key": "key"}

    return call


def document(total: int) -> Call:
    return "search", {"where": f"doc = 'doc-{scattered(total // PARTS, 1)[0]}'"}


def edit(numbers: np.ndarray) -> Call:
    batch = rows(numbers, int(RANDOM.integers(1, 1 << 30)))
    return "upsert", {"rows": batch, "key": ["doc", "part"]}


@dataclass(frozen=True)
class Application:
    rows: int
    calls: dict[str, Callable[[int], Call]]
    key: tuple[str, ...] = ("key",)


APPLICATIONS = {
    "whole rows": Application(500_000, {"lookup": lookup, "upsert": embedding()}),
    "some columns": Application(500_000, {"lookup": lookup, "upsert": embedding("key", "vector")}),
    "two shapes": Application(
        26_000,
        {
            "lookup": document,
            "60 adjacent rows": lambda total: edit(PARTS * scattered(total // PARTS - 3, 1) + np.arange(60)),
            "250 scattered rows": lambda total: edit(scattered(total, 250)),
            "1,000 scattered rows": lambda total: edit(scattered(total, 1000)),
        },
        ("doc", "part"),
    ),
}


def medians(running: dict[str, Handle], application: Application) -> dict[str, dict[str, float]]:
    """Return the CPU milliseconds of each kind of call for each twin."""
    found: dict[str, dict[str, float]] = {name: {} for name in running}
    for kind, make in application.calls.items():
        used: dict[str, list[float]] = {name: [] for name in running}
        for _ in range(TIMED):
            call = make(application.rows)
            for name in RANDOM.permutation(list(running)):
                used[name].append(send(running[name], call).cpu)
        for name in running:
            found[name][kind] = 1000 * statistics.median(used[name])
    return found


def bench(folder: Path, title: str) -> list[str]:
    """Return the goals that were missed. No call may be worse than without an index."""
    application = APPLICATIONS[title]
    ours = Twin(folder / OURS)
    lancedb.connect(ours.database).create_table("items", rows(np.arange(application.rows)))
    with ours.app(learn=True) as app:
        for kind, make in application.calls.items():
            for _ in range(RARE if "scattered" in kind else USUAL):
                send(app, make(application.rows))
    bare, expert = ours.copy(BARE), ours.copy(BTREE)
    calls.run(ours)
    calls.run(bare)
    calls.run(expert, *(word for column in application.key for word in ("--index", f"{column}:btree")))
    with apps([bare, expert, ours]) as running:
        found = medians(running, application)
    cells = {name: list(map(report.number, kinds.values())) for name, kinds in found.items()}
    report.table(f"{title}, CPU ms", list(application.calls), cells)
    shutil.rmtree(folder)
    # Where the BTREE harms no call, ours must be as good.
    limits = found[BARE]
    if all(found[BTREE][kind] <= calls.COST * ms for kind, ms in limits.items()):
        limits = found[BTREE]
    ratios = {kind: found[OURS][kind] / ms for kind, ms in limits.items()}
    return [f"{title}: {kind} costs {ratio:.2f}x" for kind, ratio in ratios.items() if ratio > calls.COST]
