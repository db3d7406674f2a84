"""Compares the vector index that follows `learn` with the best of a grid, when it is new and after rounds of writes."""

from __future__ import annotations

import shutil
import statistics
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from learn import calls, grid, report
from learn.calls import COST, RECALL, Recall
from learn.twin import Twin, apps, cpu_medians
from learn.workload import KINDS, NEW_TENANTS, SEARCHES, Workload
from recall import sets
from robustness.client import Handle

OURS, BARE = "learn", "no index"
ROUNDS = 10
QUERIES = dict.fromkeys(NEW_TENANTS, 20) | {"filtered search": 50, "search": 200}
RIVALS = 2  # the cheapest of the grid, which also get the writes


@dataclass(frozen=True)
class Table:
    load: Callable[[Path], sets.Data]
    rows: int
    appended: int  # in each round


TABLES = {
    "patches": Table(sets.small_patches, 1_000_000, 5000),
    "fashion": Table(sets.fashion, 50_000, 800),
    "tokens": Table(sets.tokens, 42_000, 700),
}


def recalls(running: dict[str, Handle], workload: Workload) -> dict[str, dict[str, Recall]]:
    """Measure each kind of search. A twin of the grid drops out at its first miss."""
    found: dict[str, dict[str, Recall]] = {name: {} for name in running}
    for kind, count in QUERIES.items():
        left = {name: app for name, app in running.items() if name == OURS or holds(found[name])}
        for name, recall in calls.recalls(left, workload, kind, count).items():
            found[name][kind] = recall
    return found


def holds(found: dict[str, Recall]) -> bool:
    return all(value >= RECALL for value, _ in found.values())


def compare(title: str, twins: list[Twin], workload: Workload) -> tuple[list[str], list[str]]:
    """Return the goals that were missed, and the twins of the grid that hold the recall, the cheapest first."""
    with apps(twins) as running:
        found = recalls(running, workload)
        medians = cpu_medians(running, workload, SEARCHES)
    costs = {name: statistics.fmean(kinds.values()) for name, kinds in medians.items()}  # learn saw as many of each
    ranked = sorted((name for name in found if name != OURS and holds(found[name])), key=costs.__getitem__)
    best = costs[ranked[0] if ranked else OURS]
    rows = {}
    for name, kinds in found.items():
        cells = [f"{kinds[kind][0]:.3f}" if kind in kinds else "" for kind in QUERIES]
        rows[name] = [*cells, *map(report.number, medians[name].values()), f"{costs[name] / best:.2f}x"]
    report.table(title, [*QUERIES, *(f"{kind}, CPU ms" for kind in SEARCHES), "of the best"], rows)
    missed = [f"{title}: the recall of {kind!r} is low" for kind, recall in found[OURS].items() if sum(recall) < RECALL]
    if costs[OURS] > COST * best:
        missed.append(f"{title}: searches cost {costs[OURS] / best:.2f}x those with {ranked[0]}")
    return missed, ranked


def write(ours: Twin, others: list[Twin], workload: Workload, count: int) -> None:
    """Give all twins the same writes. Ours gets a run after each round, and the others one update at the end."""
    seconds = 0.0
    with apps([ours, *others]) as running:
        for _ in range(ROUNDS):
            for function, arguments in workload.round(count):
                for app in running.values():
                    getattr(app, function)(**arguments)
            seconds += calls.run(ours).cpu
            running[OURS].refresh()
    print(f"{ROUNDS} runs took {seconds:.0f} s of CPU")
    segments = {name: ours.open().index_stats(name).num_indices for name in ours.indexes()}
    print(f"they leave {ours.open().stats()['fragment_stats']['num_fragments']} fragments, and the segments {segments}")
    for twin in others:
        grid.update(twin)


def beside_no_index(title: str, twins: list[Twin], workload: Workload) -> list[str]:
    with apps(twins) as running:
        medians = cpu_medians(running, workload)
    ratios = {kind: medians[OURS][kind] / medians[BARE][kind] for kind in KINDS}
    rows = {name: list(map(report.number, kinds.values())) for name, kinds in medians.items()}
    report.table(f"{title}, CPU ms", KINDS, rows | {"ratio": [f"{ratio:.2f}x" for ratio in ratios.values()]})
    return [f"{title}: each {kind} costs {r:.2f}x that without indexes" for kind, r in ratios.items() if r > COST]


def bench(ours: Twin, data: Path, name: str) -> list[str]:
    """Return the goals that were missed."""
    table = TABLES[name]
    workload = Workload(table.load(data), table.rows)
    calls.watch(ours, workload)
    bare = ours.copy(BARE)
    built = [found for job in calls.run(ours).value["jobs"] for found in job["result"].get("measurements", [])]
    chosen = next(found for found in built if "recall" in found)
    print(f"  chosen: {chosen['type']}, {', '.join(chosen['set'])}")
    twins = {entry: grid.build(ours, chosen, entry) for entry in grid.GRID}
    missed, ranked = compare(name, [ours, *twins.values()], workload)
    rivals = [twins[entry] for entry in ranked[:RIVALS]]
    write(ours, [bare, *rivals], workload, table.appended)
    title = f"{name} after {ROUNDS} rounds"
    missed += compare(title, [ours, *rivals], workload)[0]
    missed += beside_no_index(title, [bare, ours], workload)
    shutil.rmtree(ours.database.parent)
    return missed
