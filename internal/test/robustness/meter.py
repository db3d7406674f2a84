"""Measures time, memory, writes, stored size and recall. What concerns other processes comes from Linux's /proc."""

import contextlib
import os
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent import futures
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

BATCH = 8192  # rows whose distances are computed at once
TIE = 1e-9


@dataclass(frozen=True)
class Usage:
    value: Any  # that the work has returned
    seconds: float
    cpu: float  # seconds
    memory: int = 0  # bytes at the peak
    written: int = 0  # bytes, with temporary files


def timed(work: Callable[..., object], *arguments: object, **options: object) -> Usage:
    """Time a call within this process. The CPU time is that of all its threads."""
    began, used = time.perf_counter(), time.process_time()
    value = work(*arguments, **options)
    return Usage(value, time.perf_counter() - began, time.process_time() - used)


def measure(work: Callable[..., object], *arguments: object, interval: float = 0.1, **options: object) -> Usage:
    """Measure what all descendants of this process use during a call. Their memory is sampled at the interval."""
    os.sync()  # or they would wait for what was written before
    used, wrote = cpu(), written()
    peak = 0
    with futures.ThreadPoolExecutor(1) as thread:
        call = thread.submit(timed, work, *arguments, **options)
        while futures.wait([call], interval).not_done:
            peak = max(peak, resident())
    return Usage(call.result().value, call.result().seconds, cpu() - used, peak, written() - wrote)


def descendants(pid: int) -> Iterator[int]:
    with contextlib.suppress(OSError):  # it has ended
        for file in Path(f"/proc/{pid}").glob("task/*/children"):
            for child in map(int, file.read_text().split()):
                yield child
                yield from descendants(child)


def counters(file: str, *pids: int) -> Iterator[list[str]]:
    """Yield the words of a file in /proc, for some processes or else for all descendants."""
    for pid in pids or descendants(os.getpid()):
        with contextlib.suppress(OSError):
            yield Path(f"/proc/{pid}/{file}").read_text().rpartition(")")[2].split()


def resident() -> int:
    return sum(int(words[1]) for words in counters("statm")) * os.sysconf("SC_PAGE_SIZE")


def cpu(*pids: int) -> float:
    """Return the seconds of some processes, or else of all descendants. Each counts its children that have ended."""
    running = sum(sum(map(int, words[11:15])) for words in counters("stat", *pids)) / os.sysconf("SC_CLK_TCK")
    return running if pids else running + os.times().children_user + os.times().children_system


def written() -> int:
    return sum(int(words[words.index("write_bytes:") + 1]) for words in [*counters("io", os.getpid()), *counters("io")])


def sizes(folder: Path) -> dict[str, int]:
    """Return the size of each file below a folder, in which a cleanup may be at work."""
    found = {}
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                found[f"{parent}/{name}"] = os.lstat(f"{parent}/{name}").st_size  # a Path costs more than this call
    return found


def stored(folder: Path) -> int:
    return sum(sizes(folder).values())


def milliseconds(tables: Sequence[Any], queries: Iterable[Callable], clock: str = "seconds", turns: int = 1) -> list:
    """Return each table's median time for a warm query, by a field of Usage. Of its turns, the fastest counts.

    The tables alternate, so that all meet the same machine.
    """
    best = []
    for query in queries:
        for table in tables:
            query(table)  # fills the caches
        times = [[getattr(timed(query, table), clock) for table in tables] for _ in range(turns)]
        best.append(np.min(times, axis=0))
    return (1000 * np.median(best, axis=0)).tolist()


class Truth:
    """The exact answers to vector queries. `passing` has a mask of the rows for each query with a filter."""

    def __init__(self, rows: np.ndarray, queries: np.ndarray, metric: str, limit: int = 10, passing: Sequence = ()):
        self.rows = rows
        self.queries = queries.astype(np.float64)
        self.metric = metric
        self.passing = passing
        self.best = np.full((len(queries), limit), np.inf)  # infinity stays where too few rows pass
        for start in range(0, len(rows), BATCH):
            found = self.distances(slice(None), slice(start, start + BATCH))
            if passing:
                found[~np.array([mask[start : start + BATCH] for mask in passing])] = np.inf
            self.best = np.partition(np.hstack([self.best, found]), limit - 1)[:, :limit]

    def distances(self, queries: Sequence[int] | slice, rows: Sequence[int] | slice) -> np.ndarray:
        left, right = self.queries[queries], self.rows[rows].astype(np.float64)
        if self.metric == "cosine":
            return 1 - left @ right.T / np.outer(np.linalg.norm(left, axis=1), np.linalg.norm(right, axis=1))
        return (left**2).sum(axis=1)[:, None] - 2 * left @ right.T + (right**2).sum(axis=1)

    def recall(self, query: int, found: Iterable[int]) -> float:
        """Grade the rows that a query has found. A row as near as the last of the exact answer is a hit."""
        rows = [row for row in set(found) if not self.passing or self.passing[query][row]]
        wanted = self.best[query][np.isfinite(self.best[query])]
        return float((self.distances([query], rows) <= wanted.max() + TIE * (1 + wanted.max())).sum() / len(wanted))


def index_recall(dataset: Any, column: str, queries: list[list[float]], limit: int = 10) -> float:
    """Return the mean recall of pylance's queries on a table, by l2."""
    rows = dataset.to_table([column], with_row_id=True)
    truth = Truth(np.stack(rows[column].to_numpy()), np.array(queries), "l2", limit)
    recalls = []
    for number, query in enumerate(queries):
        found = dataset.to_table(["_distance"], nearest={"column": column, "q": query, "k": limit}, with_row_id=True)
        recalls.append(truth.recall(number, np.flatnonzero(np.isin(rows["_rowid"], found["_rowid"]))))
    return float(np.mean(recalls))
