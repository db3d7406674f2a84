"""Times jobs within a memory budget, beside the same without one, bare pylance and LanceDB: make bench-large."""

from __future__ import annotations

import argparse
import contextlib
import re
import shutil
import tempfile
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import lance

from large import bare, tables
from robustness import meter
from robustness.client import Client
from robustness.meter import Usage
from robustness.processes import PYTHON, Master, lancemaster, wait

WIDE_SHARE = 1000  # times fewer rows of 1 MB
PATIENCE = 6 * 3600  # seconds for one command

measure = partial(meter.measure, patience=PATIENCE)


class Bench:
    """Each contender gets a twin of the table. The job within the budget then changes the table itself."""

    def __init__(self, options: argparse.Namespace, folder: Path) -> None:
        self.options = options
        self.folder = folder
        self.table = folder / "table.lance"
        self.budget = ("--job-memory", str(options.memory))

    def vectors(self, rows: int) -> None:
        tables.append(self.table, 0, rows)
        self.maintain("compact appends", "compact")
        self.build("vector")
        self.build("key", "--type", "btree")
        self.build("text", "--type", "fts")
        self.later(rows)

    def wide(self, rows: int) -> None:
        tables.wide(self.table, rows)
        self.build("vector")
        self.later(rows)

    def hard(self, rows: int) -> None:
        """Vectors without clusters get an index within the budget, too."""
        tables.blends(self.table, rows, self.options.tokens)
        with self.master(*self.budget) as master:
            create = (master, "index", "create", self.table, "vector", "--metric", "cosine")
            estimate = measure(*create, "--dry-run").value["estimate"]
            ours = measure(*create, "--wait", statuses=range(256))
        show("build hard vectors", {}, ours)
        job = ours.value.get("job", ours.value)
        print(f"  {job['result']['message']}")
        if job["state"] != "COMMITTED":
            raise SystemExit("the table has got no index")
        show_index("built", index_of(ours))
        show_estimate(estimate, ours)

    def later(self, rows: int) -> None:
        if self.wanted("verify"):
            verify = (lancemaster, "verify", self.table, "--read-data", "--python", PYTHON)
            others = {"without a limit": measure(*verify)} if self.options.baselines else {}
            show("verify", others, measure(*verify, *self.budget))
        tables.append(self.table, rows, rows // 20)
        self.maintain("index 5 % new rows", "optimize")
        lance.dataset(self.table).delete("id % 8 = 0")
        self.maintain("compact deletes", "compact")

    def wanted(self, work: str) -> bool:
        return bool(re.search(self.options.only, work))

    def maintain(self, work: str, command: str) -> None:
        if not self.wanted(work):
            return
        others = {}
        if self.options.baselines:
            with self.twin() as twin, Client.of(self.options.lancedb, patience=PATIENCE) as client:
                others["LanceDB optimize()"] = meter.measure(client.call, "optimize", twin)
            with self.twin() as twin, self.master() as master:
                others["without a limit"] = measure(master, "table", command, twin, "--wait")
        with self.master(*self.budget) as master:
            show(work, others, measure(master, "table", command, self.table, "--wait"))
        lance.dataset(self.table).cleanup_old_versions(retain_versions=1)

    def build(self, column: str, *flags: str) -> None:
        if not self.wanted(f"build {column}"):
            return
        others = {}
        indexes = {}
        if self.options.baselines:
            with self.twin() as twin, self.master() as master:
                others["without a limit"] = measure(master, "index", "create", twin, column, *flags, "--wait")
            indexes["without a limit"] = index_of(others["without a limit"])
        with self.twin() as twin:
            with self.master(*self.budget) as master:
                create = (master, "index", "create", self.table, column, *flags)
                estimate = measure(*create, "--dry-run").value["estimate"]
                ours = measure(*create, "--wait")
            built = index_of(ours)
            if self.options.baselines:
                others["bare pylance"] = measure(bare.build, twin, {column: built})
        show(f"build {column}", others, ours)
        for name, index in {"built": built, **indexes}.items():
            show_index(name, index)
        show_estimate(estimate, ours)

    @contextlib.contextmanager
    def twin(self) -> Iterator[Path]:
        twin = tables.twin(self.table, "twin")
        yield twin
        shutil.rmtree(twin)

    @contextlib.contextmanager
    def master(self, *flags: str) -> Iterator[Master]:
        """Run a master with an empty journal, and wait for its worker."""
        log = self.folder / "up.log"
        with tempfile.TemporaryDirectory() as data, Master(self.folder, log, "--data", data, *flags) as master:
            wait(lambda: "" if "pylance" in str(master("worker", "list")) else "no worker has joined", 0.2)
            yield master


def index_of(build: Usage) -> Any:
    return build.value.get("job", build.value)["result"]["measurements"][0]


def show(work: str, others: dict[str, Usage], ours: Usage) -> None:
    for name, usage in {"within the budget": ours, **others}.items():
        ratio = "" if usage is ours else f"  ours takes {ours.seconds / usage.seconds:.2f}x"
        print(
            f"{work:20}{name:20}{usage.seconds:8.1f} s{usage.cpu:8.1f} s CPU{usage.memory / 1e6:8,.0f} MB peak"
            f"{usage.written / 1e6:8,.0f} MB written{ratio}"
        )


def show_index(name: str, index: dict[str, Any]) -> None:
    recall = f", recall {index['recall']:.3f}" if "recall" in index else ""
    print(f"  {name}: {index['type']} {bare.settings_of(index)}{recall}, tested in {index['verify_seconds']:.0f} s")


def show_estimate(estimate: dict[str, Any], build: Usage) -> None:
    size = index_of(build)["bytes"]
    print(
        f"  --dry-run said {estimate['cpu_seconds'] / build.cpu:.2f}x the CPU time, "
        f"{estimate['memory_bytes'] / build.memory:.2f}x the memory, and "
        f"{estimate['bytes'] / size:.2f}x the size of {size / 1e6:,.0f} MB"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lancedb", type=Path, help="the folder in which it is installed")
    parser.add_argument("--rows", type=int, default=10_000_000, help="of the larger table")
    parser.add_argument("--memory", type=int, default=1430, help="for --job-memory; the default is 1.5 GB")
    parser.add_argument("--only", default="", help="a regular expression for the work")
    parser.add_argument("--tokens", type=Path, help="a .npy file of token embeddings, for the work hard vectors")
    parser.add_argument("--no-baselines", dest="baselines", action="store_false")
    options = parser.parse_args()
    if options.tokens:
        print(f"\n{options.rows // 4:,} hard vectors, --job-memory {options.memory}")
        with tempfile.TemporaryDirectory() as folder:
            Bench(options, Path(folder)).hard(options.rows // 4)
    if options.only == "hard":
        return
    for rows in (options.rows // 10, options.rows):
        for story, count, what in (
            (Bench.vectors, rows, f"vectors of {tables.DIMENSION}"),
            (Bench.wide, max(rows // WIDE_SHARE, 40), "rows of 1 MB"),
        ):
            print(f"\n{count:,} {what}, --job-memory {options.memory}")
            with tempfile.TemporaryDirectory() as folder:
                story(Bench(options, Path(folder)), count)


if __name__ == "__main__":
    main()
