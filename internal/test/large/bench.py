"""Times jobs within a memory budget, beside the same without one, bare pylance and LanceDB: make bench-large."""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import lance
import tables
from meter import Usage, measure

WIDE_SHARE = 1000  # times fewer rows of 1 MB
START = 300  # seconds

BARE = """
import json, sys, lance
path, column, kind, settings = sys.argv[1:]
ds = lance.dataset(path)
(ds.create_index if kind.startswith("IVF") else ds.create_scalar_index)(column, kind, **json.loads(settings))
"""
OPTIMIZE = "import sys, lancedb; lancedb.connect(sys.argv[1]).open_table(sys.argv[2]).optimize()"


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
        """A build either fits the budget, or says beforehand what would."""
        tables.blends(self.table, rows, self.options.tokens)
        with self.master(*self.budget) as client:
            create = (*client, "index", "create", self.table, "vector", "--metric", "cosine")
            estimate = json.loads(measure(*create, "--dry-run").output)["estimate"]
            ours = measure(*create, "--wait", check=False)
        show("build hard vectors", {}, ours)
        answer = json.loads(ours.output)
        job = answer.get("job", answer)
        print(f"  {job['result']['message']}")
        if job["state"] == "COMMITTED":
            show_index("built", index_of(ours))
            show_estimate(estimate, ours)
        elif "or ask for --recall" not in job["result"]["message"]:
            raise SystemExit("the build has neither fitted its budget, nor named a recall that would")

    def later(self, rows: int) -> None:
        if self.wanted("verify"):
            verify = (self.options.program, "verify", self.table, "--read-data", "--python", sys.executable)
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
            with self.twin() as twin:
                others["LanceDB optimize()"] = measure(self.options.lancedb, "-c", OPTIMIZE, self.folder, twin.stem)
            with self.twin() as twin, self.master() as client:
                others["without a limit"] = measure(*client, "table", command, twin, "--wait")
        with self.master(*self.budget) as client:
            show(work, others, measure(*client, "table", command, self.table, "--wait"))
        lance.dataset(self.table).cleanup_old_versions(retain_versions=1)

    def build(self, column: str, *flags: str) -> None:
        if not self.wanted(f"build {column}"):
            return
        others = {}
        indexes = {}
        if self.options.baselines:
            with self.twin() as twin, self.master() as client:
                others["without a limit"] = measure(*client, "index", "create", twin, column, *flags, "--wait")
            indexes["without a limit"] = index_of(others["without a limit"])
        with self.twin() as twin:
            with self.master(*self.budget) as client:
                create = (*client, "index", "create", self.table, column, *flags)
                estimate = json.loads(measure(*create, "--dry-run").output)["estimate"]
                ours = measure(*create, "--wait")
            built = index_of(ours)
            if self.options.baselines:
                settings = json.dumps(settings_of(built))
                others["bare pylance"] = measure(sys.executable, "-c", BARE, twin, column, built["type"], settings)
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
    def master(self, *flags: str) -> Iterator[list[str]]:
        """Run a master with a worker, and yield the start of a client's command."""
        with socket.create_server(("127.0.0.1", 0)) as free:
            address = f"127.0.0.1:{free.getsockname()[1]}"
        client = [self.options.program, "--addr", address, "-o", "json"]
        up = [self.options.program, "up", self.folder, "--listen", address, "--python", sys.executable, *flags]
        with (
            tempfile.TemporaryDirectory() as data,
            subprocess.Popen(
                [*up, "--data", data, "--stop-with-stdin"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL
            ) as process,
        ):
            deadline = time.monotonic() + START
            while (
                b"pylance" not in subprocess.run([*client, "worker", "list"], capture_output=True, check=False).stdout
            ):
                if process.poll() is not None or time.monotonic() > deadline:
                    raise SystemExit("lancemaster up has not started")
                time.sleep(0.2)
            yield client


def index_of(build: Usage) -> Any:
    answer = json.loads(build.output)
    return answer.get("job", answer)["result"]["measurements"][0]


def settings_of(index: dict[str, Any]) -> dict[str, int]:
    """Return the parameters of a chosen index that are not Lance's defaults."""
    pairs = (setting.split("=") for setting in index.get("set", []))
    return {name: int(value) for name, value in pairs if name.startswith("num_")}


def show(work: str, others: dict[str, Usage], ours: Usage) -> None:
    for name, usage in {"within the budget": ours, **others}.items():
        ratio = "" if usage is ours else f"  ours takes {ours.seconds / usage.seconds:.2f}x"
        print(
            f"{work:20}{name:20}{usage.seconds:8.1f} s{usage.cpu:8.1f} s CPU{usage.memory / 1e6:8,.0f} MB peak"
            f"{usage.written / 1e6:8,.0f} MB written{ratio}"
        )


def show_index(name: str, index: dict[str, Any]) -> None:
    recall = f", recall {index['recall']:.3f}" if "recall" in index else ""
    print(f"  {name}: {index['type']} {settings_of(index)}{recall}, tested in {index['verify_seconds']:.0f} s")


def show_estimate(estimate: dict[str, Any], build: Usage) -> None:
    size = index_of(build)["bytes"]
    print(
        f"  --dry-run said {estimate['cpu_seconds'] / build.cpu:.2f}x the CPU time, "
        f"{estimate['memory_bytes'] / build.memory:.2f}x the memory, and "
        f"{estimate['bytes'] / size:.2f}x the size of {size / 1e6:,.0f} MB"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("lancedb", help="a Python that has it")
    parser.add_argument("--rows", type=int, default=10_000_000, help="of the larger table")
    parser.add_argument("--memory", type=int, default=1430, help="for --job-memory; the default is 1.5 GB")
    parser.add_argument("--only", default="", help="a regular expression for the work")
    parser.add_argument("--tokens", type=Path, help="a .npy file of token embeddings, for the work hard vectors")
    parser.add_argument("--no-baselines", dest="baselines", action="store_false")
    options = parser.parse_args()
    for name in [name for name in os.environ if name.startswith("LANCEMASTER_")]:
        del os.environ[name]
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
