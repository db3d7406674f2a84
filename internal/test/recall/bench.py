"""Compares `lancemaster index create` with LanceDB's default create_index, as an application sees both.

bench.py PROGRAM PYTHON FOLDER [--only REGEXP]; PYTHON has pylance, and FOLDER keeps the data sets.
A missed recall fails the run. Times depend on the machine, so they are only shown.
"""

from __future__ import annotations

import argparse
import json
import re
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import lancedb
import numpy as np
import pyarrow as pa
from lancedb.index import IvfPq

sys.path.append(str(Path(__file__).parents[1] / "twins"))
from processes import master
from sets import SETS, Set, Vectors

K, TARGET, ACCURACY = 10, 0.95, 0.02
QUERY_TIME, JOB_TIME, VERIFICATION = 1.5, 1 / 3, 0.15
BATCH = 8192
PATIENCE = 3600
LARGE = 1_000_000

Command = Callable[..., str]


def write(folder: Path, name: str, rows: Vectors) -> Any:
    def batch(start: int) -> pa.RecordBatch:
        part = np.ascontiguousarray(rows[start : start + BATCH])
        vectors = pa.FixedSizeListArray.from_arrays(part.ravel(), part.shape[1])
        return pa.record_batch({"id": np.arange(start, start + len(part)), "vector": vectors})

    return lancedb.connect(folder).create_table(name, map(batch, range(0, len(rows), BATCH)), schema=batch(0).schema)


def distances(metric: str, queries: Vectors, rows: Vectors) -> Any:
    queries, rows = queries.astype(np.float64), rows.astype(np.float64)
    if metric == "cosine":
        return 1 - queries @ rows.T / np.outer(np.linalg.norm(queries, axis=1), np.linalg.norm(rows, axis=1))
    return (queries**2).sum(axis=1)[:, None] - 2 * queries @ rows.T + (rows**2).sum(axis=1)


def radii(metric: str, queries: Vectors, rows: Vectors) -> Any:
    """Return the distance of each query's K-th neighbour."""
    best = np.empty((len(queries), 0))
    for start in range(0, len(rows), BATCH):
        best = np.partition(np.hstack([best, distances(metric, queries, rows[start : start + BATCH])]), K - 1)[:, :K]
    return best.max(axis=1)


def compare(tables: list[Any], metric: str, queries: Vectors, rows: Vectors) -> list[tuple[float, float]]:
    """Return the recall and the median milliseconds of each table. They take turns, so both meet the same machine."""
    hits: list[list[float]] = [[] for _ in tables]
    times: list[list[float]] = [[] for _ in tables]
    for query, radius in zip(queries, radii(metric, queries, rows), strict=True):
        for table, found in zip(tables, hits, strict=True):
            search = table.search(query).distance_type(metric).select(["id", "_distance"]).limit(K)
            ids = search.to_arrow()["id"].to_numpy()
            found.append((distances(metric, query[None], rows[ids]) <= radius + 1e-9 * (1 + radius)).sum() / K)
    for query in queries:
        for table, took in zip(tables, times, strict=True):
            start = time.perf_counter()
            table.search(query).distance_type(metric).select(["id", "_distance"]).limit(K).to_arrow()
            took.append(1000 * (time.perf_counter() - start))
    return [(statistics.fmean(found), statistics.median(took)) for found, took in zip(hits, times, strict=True)]


def create(run: Command, table: Path, *flags: str) -> tuple[dict[str, Any], float]:
    """Return the measurement of a new index, and the seconds from the command to its end."""
    start = time.perf_counter()
    job = json.loads(run("index", "create", str(table), "vector", "--wait", *flags))
    return job.get("job", job)["result"]["measurements"][0], time.perf_counter() - start


def goal(met: bool) -> str:
    return "" if met else " (goal missed)"


def beside_default(run: Command, folder: Path, data: Set, rows: Vectors, queries: Vectors) -> bool:
    theirs = write(folder, f"{data.name}-default", rows)
    write(folder, data.name, rows)
    start = time.perf_counter()
    theirs.create_index("vector", config=IvfPq(distance_type=data.metric))
    default_seconds = time.perf_counter() - start
    found, seconds = create(run, folder / f"{data.name}.lance", "--metric", data.metric)
    ours = lancedb.connect(folder).open_table(data.name)
    (recall, ms), (default_recall, default_ms) = compare([ours, theirs], data.metric, queries, rows)
    share, slower, accurate = seconds / default_seconds, ms / default_ms, abs(found["recall"] - recall) <= ACCURACY
    print(
        f"{data.name}, {len(rows):,} x {rows.shape[1]}, {data.metric}: {found['type']} {' '.join(found['set'])}, "
        f"{found['bytes'] / rows.nbytes:.0%} of the column\n"
        f"  recall    {recall:.3f}, the default's {default_recall:.3f}{goal(recall >= TARGET)}\n"
        f"  reported  {found['recall']:.3f} ± {found['recall_error']:.3f}{goal(accurate)}\n"
        f"  query     {ms:.2f} ms, the default's {default_ms:.2f} ms: {slower:.2f}x{goal(slower <= QUERY_TIME)}\n"
        f"  job       {seconds:.1f} s, the default's {default_seconds:.1f} s: {share:.2f}x"
        f"{goal(share <= JOB_TIME or len(rows) >= LARGE)}",
        flush=True,
    )
    return recall >= TARGET and accurate


def verification(run: Command, folder: Path, rows: Vectors) -> None:
    """Time the verification of builds that take about a minute on two cores."""
    for count, sub_vectors in ((len(rows) // 10, 64), (len(rows), 32)):
        write(folder, f"rows-{count}", rows[:count])
        flags = ("--type", "ivf_pq", "--set", f"num_sub_vectors={sub_vectors}")
        found, _ = create(run, folder / f"rows-{count}.lance", *flags)
        share = found["verify_seconds"] / found["build_seconds"]
        print(
            f"verification, {count:,} rows: {found['verify_seconds']:.1f} s on a build of "
            f"{found['build_seconds']:.0f} s: {share:.0%}{goal(share <= VERIFICATION)}",
            flush=True,
        )


def main() -> int:
    parser = argparse.ArgumentParser()
    for name in ("program", "python", "folder"):
        parser.add_argument(name, type=Path)
    parser.add_argument("--only", default="")
    args, kept = parser.parse_args(), True
    with tempfile.TemporaryDirectory(dir=args.folder) as temporary:
        folder = Path(temporary)
        with master(args.program, folder, args.folder / "up.log", str(args.python), PATIENCE) as run:
            for data in SETS:
                if re.search(args.only, data.name):
                    kept &= beside_default(run, folder, data, *data.load(args.folder / "data"))
            if re.search(args.only, "verification"):
                verification(run, folder, SETS[-1].load(args.folder / "data")[0])
    return 0 if kept else 1


if __name__ == "__main__":
    sys.exit(main())
