"""Weighs what the three scalar indexes save a table's calls against their maintenance, for rule.ScalarRows."""

from __future__ import annotations

import shutil
import statistics
from pathlib import Path

from learn import report
from learn.twin import SCALAR_INDEXES, VECTOR_INDEX, Twin, apps, cpu_medians
from learn.workload import KINDS, Workload
from recall import sets
from robustness import meter

SIZES = (5_000, 12_000, 25_000, 50_000, 100_000)
GROWTH = 0.08  # enough new rows for a rule to optimize, also after earlier rounds
ROUNDS = 3
FILTERED = KINDS[1:]


def optimize_seconds(twins: list[Twin], workload: Workload) -> list[float]:
    """Return the median CPU time of a whole run that indexes new rows."""
    rows = len(workload.alive)
    added = round(GROWTH * rows)
    seconds: list[list[float]] = [[] for _ in twins]
    for start in range(rows, rows + ROUNDS * added, added):
        batch = workload.batch(range(start, start + added))
        for twin, took in zip(twins, seconds, strict=True):
            twin.open().add(batch)
            cost = twin.run()
            if any(index.num_unindexed_rows for index in twin.indexes().values()):
                raise SystemExit(f"a run has left rows unindexed: {cost.value['jobs']}")
            took.append(cost.cpu)
    return list(map(statistics.median, seconds))


def compare(without: Twin, workload: Workload) -> list[str]:
    workload.write(without.database)
    without.run(*VECTOR_INDEX)
    indexed = without.copy("with")
    indexed.run(*VECTOR_INDEX, *SCALAR_INDEXES)
    size = sum(index.size_bytes for index in indexed.indexes().values() if index.columns != ["vector"])
    share = size / meter.stored(without.table)
    with apps([without, indexed]) as running:
        before, after = cpu_medians(running, workload).values()
    for twin in (without, indexed):
        twin.run()  # compacts what the calls wrote
    seconds = optimize_seconds([without, indexed], workload)
    cells = [f"{report.number(before[kind])} → {report.number(after[kind])}" for kind in FILTERED]
    return [*cells, "{:.2f} → {:.2f} s".format(*seconds), f"{size / 1e6:.1f} MB, {share:.1%}"]


def bench(twin: Twin, data: Path) -> None:
    rows = {}
    for size in SIZES:
        rows[f"{size:,} rows"] = compare(twin, Workload(sets.patches(data), size))
        shutil.rmtree(twin.database.parent)
    report.table("CPU ms without → with", [*FILTERED, "a run that optimizes", "their size"], rows)
