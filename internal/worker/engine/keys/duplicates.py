"""Counts duplicate keys by sorting their hashes. If those do not fit the budget, each pass takes a share of them."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from lance import LanceDataset

from engine import budget
from engine.job import Job
from engine.keys import hashes
from engine.keys.hashes import Hashes

PER_KEY = 20  # bytes: its hash, a copy, a mask, and room for uneven shares
MOST_READ = 2_000_000_000  # keys, in all passes together
CHANCE = 3  # so few duplicates could be collisions: 100 million hashes have one in 4,000 tables


class Duplicates(NamedTuple):
    keys: int
    extra_rows: int


def count(job: Job, ds: LanceDataset, key: Sequence[str]) -> Duplicates | None:
    """Return None if that takes too many passes."""
    passes = max(math.ceil(ds.count_rows() * PER_KEY / (budget.current().room // 2)), 1)
    if passes * ds.count_rows() > MOST_READ:
        return None
    found = count_hashes(job, ds, key, passes, seed=1)
    if 0 < found.keys <= CHANCE:
        found = min(found, count_hashes(job, ds, key, passes, seed=2))
    return found


def count_hashes(job: Job, ds: LanceDataset, key: Sequence[str], passes: int, seed: int) -> Duplicates:
    rows = ds.count_rows()
    keys = extra_rows = read = 0
    for share in range(passes):
        tally = Tally(rows // passes)
        for batch in hashes.of_table(ds, key, seed):
            tally.add(batch[(batch != hashes.NULL) & (batch % np.uint64(passes) == share)])
            read += len(batch)
            job.supervisor.progress("counting keys", read // passes, rows, "rows")
        found = tally.result()
        keys += found.keys
        extra_rows += found.extra_rows
    return Duplicates(keys, extra_rows)


class Tally:
    """Holds hashes in a buffer of a fixed size. Only frequent keys can overfill it, and two of each are enough."""

    def __init__(self, expected: int) -> None:
        self._buffer = np.empty(expected + expected // 8 + 2 * budget.MOST_ROWS, np.uint64)
        self._size = 0
        self._rows = 0

    def add(self, more: Hashes) -> None:
        if self._size + len(more) > len(self._buffer):
            self._keep_two()
        self._buffer[self._size : self._size + len(more)] = more
        self._size += len(more)
        self._rows += len(more)

    def result(self) -> Duplicates:
        hashes = self._keep_two()
        repeated = int(np.count_nonzero(hashes[1:] == hashes[:-1]))
        return Duplicates(repeated, self._rows - (len(hashes) - repeated))

    def _keep_two(self) -> Hashes:
        hashes = self._buffer[: self._size]
        hashes.sort()
        later = hashes[2:][hashes[2:] != hashes[:-2]]
        self._size = min(self._size, 2) + len(later)
        self._buffer[2 : self._size] = later
        return self._buffer[: self._size]
