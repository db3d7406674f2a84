"""Compares what a search with an empty cache reads: with the index that follows `learn`, and with those of a grid."""

from __future__ import annotations

import shutil
import statistics
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import lancedb

from busy import latency
from learn import calls, choice, grid, report
from learn.choice import OURS, Table
from learn.twin import Twin, send
from learn.workload import Workload, rows_of
from recall import sets
from robustness import Failed, meter
from robustness.processes import s3

COLD_BYTES, WARM_TIME = 1.5, 1.25  # of the best
SAME_RECALL = 0.005
GRADED, TIMED, COLD, DISTANT = 1000, 60, 100, 12  # queries
S3_LATENCY = 0.03  # seconds
# The first replaces an index with one partition, and gets the writes. The others are a table's first index.
BUILDS = (OURS, *(f"{OURS}, build {number}" for number in range(2, 6)))
SAFE = "learn, without --unfiltered"
COMPRESSED = ("--index", "vector", "--max-size", "30%")
PARTITION_ROWS = (250, 500, 1000, 2000, 4000)
CODES: tuple[tuple[str, dict[str, int]], ...] = (("IVF_SQ", {}), *(("IVF_RQ", {"num_bits": n}) for n in (5, 6, 7)))

TABLES = {
    "fashion": Table(sets.fashion, 52_000, 800),
    "patches": Table(sets.patches, 400_000, 5000),
    "glosses": Table(sets.glosses, 34_000, 600),
}


@dataclass(frozen=True)
class Cost:
    recall: float
    cold_bytes: float
    warm_ms: float  # of CPU time


def search(vector: Any, table: Any) -> Any:
    return table.search(vector).distance_type("cosine").limit(10).to_arrow()


def cold_search(database: object, vector: Any, **options: Any) -> None:
    search(vector, lancedb.connect(str(database), session=lancedb.Session(), **options).open_table("items"))


def bytes_read(work: Callable[[], object]) -> int:
    def so_far() -> int:
        return int(Path("/proc/self/io").read_text().split()[1])

    before = so_far()
    work()
    return so_far() - before


def cold_bytes(twin: Twin, workload: Workload) -> float:
    """Return the mean of some searches. The table must not be open: a new session would share its loaded columns."""
    return statistics.fmean(bytes_read(partial(cold_search, twin.database, query)) for query in workload.queries[:COLD])


def costs(twins: list[Twin], workload: Workload) -> dict[str, Cost]:
    queries = workload.queries[:GRADED]
    truth = workload.truth("search", len(queries))
    reads = [cold_bytes(twin, workload) for twin in twins]
    tables = [twin.open() for twin in twins]
    times = meter.milliseconds(tables, [partial(search, vector) for vector in queries[:TIMED]], "cpu", turns=3)
    found = {}
    for twin, read, warm in zip(twins, reads, times, strict=True):
        table = tables.pop(0)  # its cache goes with it
        recalls = [truth.recall(number, rows_of(search(vector, table))) for number, vector in enumerate(queries)]
        found[twin.database.name] = Cost(statistics.fmean(recalls), read, warm)
    return found


def ranking(found: dict[str, Cost], name: str) -> list[str]:
    """Return the other twins that have the recall of this one, the cheapest first."""
    alike = [other for other, cost in found.items() if cost.recall >= found[name].recall - SAME_RECALL]
    return sorted(set(alike) - {name, SAFE}, key=lambda other: found[other].cold_bytes)


def compare(title: str, twins: list[Twin], workload: Workload) -> tuple[list[str], list[str]]:
    """Return the goals that any of our builds has missed, and the twins of the grid with the recall of the first.

    A build has to stand comparison with the grid, and with our other builds.
    """
    found = costs(twins, workload)
    rows = {name: [f"{c.recall:.3f}", f"{c.cold_bytes / 1e6:.2f}", f"{c.warm_ms:.2f}"] for name, c in found.items()}
    report.table(title, ["recall", "cold, MB", "warm, CPU ms"], rows)
    bests = {name: next(iter(ranking(found, name)), name) for name in BUILDS if name in found}
    cold = {name: found[name].cold_bytes / found[best].cold_bytes for name, best in bests.items()}
    warm = {name: found[name].warm_ms / found[best].warm_ms for name, best in bests.items()}
    recall = min(found[name].recall for name in bests)
    rows = {
        name: [f"{found[name].recall:.3f}", f"{cold[name]:.2f}x", f"{warm[name]:.2f}x", bests[name]] for name in bests
    }
    rows["the worst"] = [f"{recall:.3f}", f"{max(cold.values()):.2f}x", f"{max(warm.values()):.2f}x", ""]
    report.table(title, ["recall", "cold, of the best", "warm, of the best", "the best"], rows)
    missed = [f"{title}: the recall is {recall:.3f}"] if recall < calls.RECALL else []
    for name, best in bests.items():
        if cold[name] > COLD_BYTES:
            missed.append(f"{title}, {name}: a cold search reads {cold[name]:.2f}x the bytes of {best}")
        if warm[name] > WARM_TIME:
            missed.append(f"{title}, {name}: a warm search takes {warm[name]:.2f}x the time of {best}")
    of_grid = sorted(found.keys() - {*BUILDS, SAFE}, key=lambda name: found[name].recall)
    return missed, [name for name in ranking(found, OURS) if name in of_grid] or of_grid[-1:]


@contextmanager
def distant_store(folder: Path) -> Iterator[tuple[dict[str, str], latency.Relay]]:
    with s3(folder) as variables, latency.relayed(variables["AWS_ENDPOINT"], S3_LATENCY) as relay:
        yield {name.lower(): value for name, value in variables.items()} | {"aws_endpoint": relay.endpoint}, relay


def from_s3(title: str, twins: list[Twin], workload: Workload) -> None:
    bucket = twins[0].database.parent
    rows = {}
    with distant_store(bucket.parent) as (options, relay):
        for number, twin in enumerate(twins):
            served = twin.copy(f"served-{number}").database  # a URI has no blanks
            ask = partial(cold_search, f"s3://{bucket.name}/{served.name}", storage_options=options)
            relay.traffic = latency.Traffic()
            seconds = statistics.median(meter.timed(ask, vector).seconds for vector in workload.queries[:DISTANT])
            figures = (relay.traffic.bytes / 1e6 / DISTANT, relay.traffic.requests / DISTANT, 1000 * seconds)
            rows[twin.database.name] = list(map(report.number, figures))
    report.table(f"{title}, cold from S3", ["MB", "requests", "ms"], rows)


def grid_of(original: Twin, rows: int) -> Iterator[Twin]:
    for size in PARTITION_ROWS:
        trained = None
        for kind, settings in CODES:
            name = ", ".join([kind, *(f"{bits} bits" for bits in settings.values()), f"{rows // size} partitions"])
            partitions = {"num_partitions": rows // size, "target_partition_size": size, "max_iters": 15}
            trained = grid.with_index(original, name, kind, settings | partitions, trained)
            yield trained


def with_one_partition(ours: Twin) -> list[Twin]:
    """Build the index that holds under filters, and return a copy. On hard vectors, no code of that size does."""
    try:
        calls.run(ours, *COMPRESSED)
    except Failed as error:
        if "INDEX_REJECTED" not in str(error):
            raise
        print(f"{SAFE}: no index reaches the target")
        return []
    return [ours.copy(SAFE)]


def bench(ours: Twin, data: Path, name: str) -> list[str]:
    """Return the goals that were missed."""
    table = TABLES[name]
    workload = Workload(table.load(data), table.rows)
    workload.write(ours.database)
    builds = [ours, *map(ours.copy, BUILDS[1:])]
    for build in builds:
        with build.app(learn=True) as app:
            for call in workload.calls("search", calls.WATCHED):
                send(app, call)
    twins = {twin.database.name: twin for twin in grid_of(ours, table.rows)}
    safe = with_one_partition(ours)
    for build in builds:
        calls.run(build, *COMPRESSED, "--unfiltered")
    missed, ranked = compare(name, [*builds, *safe, *twins.values()], workload)
    from_s3(name, [ours, *safe, twins[ranked[0]]], workload)
    rivals = [twins[entry] for entry in ranked[: choice.RIVALS]]
    choice.write(ours, rivals, workload, table.appended)
    missed += compare(f"{name} after {choice.ROUNDS} rounds", [ours, *rivals], workload)[0]
    shutil.rmtree(ours.database.parent)
    return missed
