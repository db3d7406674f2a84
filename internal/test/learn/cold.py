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
from robustness import meter
from robustness.processes import s3

COLD_BYTES, WARM_TIME = 1.5, 1.25  # of the best
SAME_RECALL = 0.005
GRADED, TIMED, COLD, DISTANT = 1000, 60, 100, 12  # queries
S3_LATENCY = 0.03  # seconds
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


def costs(twins: list[Twin], workload: Workload) -> dict[str, Cost]:
    queries = workload.queries[:GRADED]
    truth = workload.truth("search", len(queries))
    tables = [twin.open() for twin in twins]
    times = meter.milliseconds(tables, [partial(search, vector) for vector in queries[:TIMED]], "cpu", turns=3)
    found = {}
    for twin, warm in zip(twins, times, strict=True):
        table = tables.pop(0)  # its cache goes with it
        recalls = [truth.recall(number, rows_of(search(vector, table))) for number, vector in enumerate(queries)]
        reads = [bytes_read(partial(cold_search, twin.database, vector)) for vector in queries[:COLD]]
        found[twin.database.name] = Cost(statistics.fmean(recalls), statistics.fmean(reads), warm)
    return found


def compare(title: str, twins: list[Twin], workload: Workload) -> tuple[list[str], list[str]]:
    """Return the goals that were missed, and the twins of the grid with our recall, the cheapest first."""
    found = costs(twins, workload)
    ours = found[OURS]
    rivals = sorted(found.keys() - {OURS, SAFE}, key=lambda name: found[name].cold_bytes)
    ranked = [name for name in rivals if found[name].recall >= ours.recall - SAME_RECALL]
    best = ranked[0] if ranked else OURS
    ratios = {
        name: (c.cold_bytes / found[best].cold_bytes, c.warm_ms / found[best].warm_ms) for name, c in found.items()
    }
    rows = {
        name: [f"{c.recall:.3f}", f"{c.cold_bytes / 1e6:.2f}", f"{c.warm_ms:.2f}", *map("{:.2f}x".format, ratios[name])]
        for name, c in found.items()
    }
    report.table(title, ["recall", "cold, MB", "warm, CPU ms", "cold, of the best", "warm, of the best"], rows)
    goals = {
        f"the recall is {ours.recall:.3f}": ours.recall < calls.RECALL,
        f"a cold search reads {ratios[OURS][0]:.2f}x the bytes of {best}": ratios[OURS][0] > COLD_BYTES,
        f"a warm search takes {ratios[OURS][1]:.2f}x the time of {best}": ratios[OURS][1] > WARM_TIME,
    }
    return [f"{title}: {goal}" for goal, is_missed in goals.items() if is_missed], ranked or rivals[-1:]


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
        for kind, settings in CODES:
            name = ", ".join([kind, *(f"{bits} bits" for bits in settings.values()), f"{rows // size} partitions"])
            partitions = {"num_partitions": rows // size, "target_partition_size": size, "max_iters": 15}
            yield grid.with_index(original, name, kind, settings | partitions)


def bench(ours: Twin, data: Path, name: str) -> list[str]:
    """Return the goals that were missed."""
    table = TABLES[name]
    workload = Workload(table.load(data), table.rows)
    workload.write(ours.database)
    with ours.app(learn=True) as app:
        for call in workload.calls("search", calls.WATCHED):
            send(app, call)
    twins = {twin.database.name: twin for twin in grid_of(ours, table.rows)}
    calls.run(ours, *COMPRESSED)
    safe = ours.copy(SAFE)
    calls.run(ours, *COMPRESSED, "--unfiltered")
    missed, ranked = compare(name, [ours, safe, *twins.values()], workload)
    from_s3(name, [ours, safe, twins[ranked[0]]], workload)
    rivals = [twins[entry] for entry in ranked[: choice.RIVALS]]
    choice.write(ours, rivals, workload, table.appended)
    missed += compare(f"{name} after {choice.ROUNDS} rounds", [ours, *rivals], workload)[0]
    shutil.rmtree(ours.database.parent)
    return missed
