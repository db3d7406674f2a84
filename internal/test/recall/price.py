"""Measures what exact distances cost: the chosen index beside other exact ones, a compressed one, and a scan.

A rival counts if it holds the target under each filter, for the newest LanceDB and for an old one that nobody named.
The run fails if the chosen index misses that, changes a distance, or costs clearly more than the best rival.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import statistics
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import numpy as np

from recall import sets
from recall.searches import PATIENCE, Application, Search
from robustness import meter
from robustness.client import Client, Handle
from robustness.processes import PYTHON, Master, run

TARGET, COST, ROUNDING = 0.95, 1.25, 1e-3
MEMORY = "1430"  # MiB for a job, which is 1.5 GB
QUERIES, TIMED, SCANS = 40, 15, 3
OURS, COMPRESSED, SCAN = "chosen", "--max-size 30%", "no index"
SEARCHES = ("plain", "other category", "6 rows")
RIVALS: dict[str, dict[str, Any]] = {
    "1 partition": {"index_type": "IVF_FLAT", "num_partitions": 1},
    "4 partitions": {"index_type": "IVF_FLAT", "num_partitions": 4},
    "64 partitions": {"index_type": "IVF_FLAT", "num_partitions": 64, "max_iters": 15},
    "graph": {"index_type": "IVF_HNSW_FLAT", "num_partitions": 1, "m": 20, "ef_construction": 50},
}
BUILD = "import json, sys, lance; lance.dataset(sys.argv[1]).create_index('vector', **json.loads(sys.argv[2]))"


@dataclass(frozen=True)
class Table:
    metric: str
    load: Callable[[Path], sets.Data]
    rivals: tuple[str, ...] = tuple(RIVALS)  # the others take too long or too much space


TABLES = {
    "fashion": Table("l2", sets.fashion),
    "tokens": Table("cosine", sets.tokens, tuple(RIVALS)[:3]),
    "patches": Table("l2", lambda folder: first(sets.patches(folder), 400_000), tuple(RIVALS)[:3]),
    "two-million": Table("l2", lambda folder: first(sets.mirrored_patches(folder), 2_000_000), tuple(RIVALS)[:1]),
}


@dataclass
class Contender:
    path: Path
    built: str = ""
    recalls: list[float] = field(default_factory=list)  # the lowest of any search, for each reader
    is_exact: bool = True
    times: list[float] = field(default_factory=list)  # CPU milliseconds without a filter and with one

    @property
    def holds(self) -> bool:
        return self.is_exact and min(self.recalls) >= TARGET


def first(data: sets.Data, count: int) -> sets.Data:
    return replace(data, rows=data.rows[:count], categories=data.categories[:count])


def twin(path: Path, name: str) -> Path:
    """Copy a table by hard links, since Lance never changes a file."""
    return Path(shutil.copytree(path, path.with_name(f"{name}.lance"), copy_function=os.link))


def described(path: Path, cost: meter.Usage) -> str:
    size = meter.stored(path / "_indices")
    return f"{size / 1e6:,.0f} MB, built in {cost.cpu:.0f} s of CPU and {cost.memory / 1e6:,.0f} MB"


def chosen(path: Path, metric: str, *flags: str) -> Contender | None:
    with Master(path.parent, path.parent / "up.log", "--job-memory", MEMORY) as master:
        words = ("index", "create", path, "vector", "--metric", metric, "--wait", *flags)
        cost = meter.measure(master, *words, patience=PATIENCE, statuses=(0, 3))
    job = cost.value.get("job", cost.value)
    print(f"  {path.stem}: {job['result']['message']}", flush=True)
    return Contender(path, described(path, cost)) if job["state"] == "COMMITTED" else None


def rival(path: Path, metric: str) -> Contender:
    settings = json.dumps(RIVALS[path.stem.replace("-", " ")] | {"metric": metric})
    return Contender(path, described(path, meter.measure(run, PYTHON, "-c", BUILD, path, settings, patience=PATIENCE)))


def arguments(app: Application, search: Search, number: int) -> dict[str, Any]:
    where = {"where": search.where(number)[0]} if search.where else {}
    near = app.data.queries[number].tolist()
    return {"column": "vector", "near": near, "distance_type": app.metric, "limit": search.limit, **where}


def grade(app: Application, truths: dict[Search, meter.Truth], table: Handle, contender: Contender) -> None:
    means = []
    for search, truth in truths.items():
        recalls = []
        for number in range(QUERIES):
            found = table.search(**arguments(app, search, number), select=["id", "_distance"])
            rows = found["id"].to_pylist()
            recalls.append(truth.recall(number, rows))
            exact = truth.distances([number], rows)[0]
            contender.is_exact &= np.allclose(found["_distance"].to_numpy(), exact, rtol=ROUNDING, atol=1e-5)
        means.append(statistics.fmean(recalls))
    contender.recalls.append(min(means))


def add_times(app: Application, search: Search, tables: dict[str, Handle], contenders: dict[str, Contender]) -> None:
    """The tables take turns, and the faster of two runs counts."""
    times: dict[str, list[float]] = {name: [] for name in tables}
    for number in range(TIMED):
        for name, table in tables.items():
            if name != SCAN or number < SCANS:
                runs = (table.timed(function="search", **arguments(app, search, number))["cpu"] for _ in range(2))
                times[name].append(1000 * min(runs))
    for name, each in times.items():
        contenders[name].times.append(statistics.median(each))


def search_all(app: Application, contenders: dict[str, Contender], readers: list[Path]) -> None:
    searches = [search for search in app.searches() if search.name in SEARCHES]
    truths = {}
    for search in searches:
        passing = [search.where(number)[1] for number in range(QUERIES)] if search.where else []
        truths[search] = meter.Truth(app.data.rows, app.data.queries[:QUERIES], app.metric, passing=passing)
    for reader in readers:
        with Client.of(reader, patience=PATIENCE) as client:
            tables = {name: Handle(client, contender.path, "open") for name, contender in contenders.items()}
            for name in tables.keys() - {SCAN} - (set() if reader == readers[0] else {COMPRESSED}):
                grade(app, truths, tables[name], contenders[name])
            for search in searches[:2] if reader == readers[0] else ():
                add_times(app, search, tables, contenders)


def bench(folder: Path, table: Table, data: sets.Data, readers: list[Path]) -> bool:
    app = Application(folder, data, table.metric)
    app.write("bare")
    bare = folder / "bare.lance"
    contenders = {SCAN: Contender(bare)}
    for name, flags in {OURS: (), COMPRESSED: tuple(COMPRESSED.split())}.items():
        if built := chosen(twin(bare, "compressed" if flags else OURS), table.metric, *flags):
            contenders[name] = built
    if OURS not in contenders:
        return False
    contenders |= {name: rival(twin(bare, name.replace(" ", "-")), table.metric) for name in table.rivals}
    search_all(app, contenders, readers)
    for name, its in contenders.items():
        times = " and ".join(f"{ms:.1f}" for ms in its.times)
        recalls = " and ".join(f"{recall:.3f}" for recall in its.recalls)
        print(f"  {name:<16}{times:>18} ms  {recalls:<17}{'' if its.is_exact else 'other distances; '}{its.built}")
    ours = contenders[OURS]
    best = min((sum(contenders[name].times) for name in table.rivals if contenders[name].holds), default=np.inf)
    print(f"  the chosen index costs {sum(ours.times) / best:.2f}x the best rival", flush=True)
    return ours.holds and sum(ours.times) <= COST * best


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="it keeps the data sets")
    parser.add_argument("readers", type=Path, nargs=2, help="where the newest and an old LanceDB are installed")
    parser.add_argument("--only", default="")
    args, kept = parser.parse_args(), True
    (args.folder / "data").mkdir(parents=True, exist_ok=True)
    print("CPU time without and with a filter; the lowest recall of the newest and the old reader")
    for name, table in TABLES.items():
        if re.search(args.only, name):
            data = table.load(args.folder / "data")
            print(f"{name}, {len(data.rows):,} x {data.rows.shape[1]}", flush=True)
            with tempfile.TemporaryDirectory(dir=args.folder) as folder:
                kept &= bench(Path(folder), table, data, args.readers)
    return 0 if kept else 1


if __name__ == "__main__":
    sys.exit(main())
