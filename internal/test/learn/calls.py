"""Compares a table that was indexed after `learn` with one that got the right flags, and with two that did not."""

from __future__ import annotations

import math
import statistics

import pyarrow.compute as pc

from learn import report
from learn.twin import SCALAR_INDEXES, VECTOR_INDEX, Twin, apps, cpu_medians, send
from learn.workload import KINDS, SEARCHES, Workload, rows_of
from robustness.client import Handle
from robustness.meter import Usage

COST = 1.25
RECALL = 0.95
WATCHED = 3  # calls of each kind that learn sees
QUERIES = 400

Recall = tuple[float, float]


def watch(learned: Twin, workload: Workload) -> None:
    """Write the table, and run the application under `learn`."""
    workload.write(learned.database)
    with learned.app(learn=True) as app:
        for kind in KINDS:
            for call in workload.calls(kind, WATCHED):
                send(app, call)
    print(app.client.log.read_text())


def run(twin: Twin, *flags: str) -> Usage:
    cost = twin.run(*flags)
    print(f"{twin.database.name}, in {cost.cpu:.0f} s of CPU:")
    for job in cost.value["jobs"]:
        settings = [pair for found in job["result"].get("measurements", []) for pair in found.get("set", [])]
        print(f"  {job['result']['message']}", *settings)
    return cost


def build(learned: Twin, workload: Workload) -> list[Twin]:
    """Copy the table once the application has run, so that all twins have its writes."""
    watch(learned, workload)
    bare = learned.copy("no index")
    unaware = learned.copy("--index vector")
    flagged = learned.copy("flags")
    for twin, flags in ((unaware, ("--index", "vector")), (flagged, VECTOR_INDEX + SCALAR_INDEXES), (learned, ())):
        run(twin, *flags)
    return [bare, unaware, flagged, learned]


def recalls(running: dict[str, Handle], workload: Workload, kind: str, count: int = QUERIES) -> dict[str, Recall]:
    """Return each twin's recall, and half the width of its 95 % confidence interval.

    A hit with an infinite distance is a miss.
    """
    calls = list(workload.calls(kind, count))
    truth = workload.truth(kind, count)
    found = {}
    for name, app in running.items():
        answers = [app.search(**arguments).filter(pc.field("_distance") < math.inf) for _, arguments in calls]
        values = [truth.recall(number, rows_of(answer)) for number, answer in enumerate(answers)]
        found[name] = statistics.fmean(values), 1.96 * statistics.stdev(values) / math.sqrt(count)
    return found


def check_recall(running: dict[str, Handle], workload: Workload) -> list[str]:
    indexed = {name: running[name] for name in ("flags", "learn")}  # the others scan, and so are exact
    found = {kind: recalls(indexed, workload, kind) for kind in SEARCHES}
    rows = {name: ["{:.3f} ± {:.3f}".format(*found[kind][name]) for kind in SEARCHES] for name in indexed}
    report.table("recall@10", SEARCHES, rows)
    return [f"the recall of a {kind} is below {RECALL}" for kind in SEARCHES if sum(found[kind]["learn"]) < RECALL]


def check_cost(running: dict[str, Handle], workload: Workload) -> list[str]:
    medians = cpu_medians(running, workload)
    ratios = {kind: medians["learn"][kind] / medians["flags"][kind] for kind in KINDS}
    rows = {name: [report.number(ms) for ms in kinds.values()] for name, kinds in medians.items()}
    rows["learn / flags"] = [f"{ratio:.2f}x" for ratio in ratios.values()]
    report.table("CPU ms", KINDS, rows)
    return [f"each {kind} costs {ratio:.2f}x that with the flags" for kind, ratio in ratios.items() if ratio > COST]


def check_use(twins: list[Twin], workload: Workload) -> list[str]:
    calls = {kind: workload.call(kind, 0) for kind in KINDS}
    rows = {}
    unused = {}
    for twin in twins:
        name = twin.database.name
        used = twin.indexes_used(calls)
        unused[name] = set(twin.indexes()).difference(*used.values())
        rows[name] = [", ".join(sorted(indexes)) or "none" for indexes in (*used.values(), unused[name])]
    report.table("indexes", [*KINDS, "unused"], rows)
    return [f"no call uses {index}" for index in sorted(unused["learn"])]


def bench(learned: Twin, workload: Workload) -> list[str]:
    """Return the goals that were missed."""
    twins = build(learned, workload)
    with apps(twins) as running:
        missed = check_recall(running, workload)  # this also fills the caches
        missed += check_cost(running, workload)
    return missed + check_use(twins, workload)
