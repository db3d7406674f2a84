"""The histories of writes that the benchmark plays. Each is a list of rounds, and maintenance follows each round."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from recall import sets
from recall.sets import Data, Labels

NONE: Labels = np.empty(0, np.int64)


@dataclass(frozen=True)
class Write:
    """One commit: it gives some keys the vectors and texts of some source rows, or deletes them."""

    kind: str  # add, upsert or delete
    keys: Labels
    sources: Labels = field(default_factory=lambda: NONE)


Round = list[Write]


class Model:
    """The rows that a table has, as the source row of each key."""

    def __init__(self, data: Data, texts: list[str]) -> None:
        self.data = data
        self.texts = texts
        self.sources: dict[int, int] = {}

    def rows(self, keys: Labels, sources: Labels) -> pa.Table:
        vectors = pa.FixedSizeListArray.from_arrays(self.data.rows[sources].ravel(), self.data.rows.shape[1])
        texts = pa.array([self.texts[source % len(self.texts)] for source in sources], pa.string())
        return pa.table({"id": keys, "text": texts, "vector": vectors})

    def contents(self) -> tuple[Labels, Labels]:
        return np.fromiter(self.sources, np.int64), np.fromiter(self.sources.values(), np.int64)

    def play(self, write: Write, tables: list[Any]) -> None:
        if write.kind == "delete":
            for table in tables:
                table.delete(f"id IN ({', '.join(map(str, write.keys))})")
            for key in write.keys.tolist():
                del self.sources[key]
            return
        rows = self.rows(write.keys, write.sources)
        for table in tables:
            if write.kind == "add":
                table.add(rows)
            else:
                table.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(rows)
        self.sources.update(zip(write.keys.tolist(), write.sources.tolist(), strict=True))


def added(start: int, count: int) -> Write:
    keys = np.arange(start, start + count)
    return Write("add", keys, keys)


def appends(_: Model) -> Iterator[Round]:
    yield [added(0, 20_000)]
    for first in range(20_000, 20_000 + 14 * 120, 120):
        yield [added(start, 3) for start in range(first, first + 120, 3)]


def churn(model: Model) -> Iterator[Round]:
    dice = np.random.default_rng(1)
    yield [added(0, 30_000)]
    for _ in range(14):
        keys, used = model.contents()
        changed = dice.choice(keys, 1100, replace=False)
        unused = np.setdiff1d(np.arange(len(model.data.rows)), used)
        sources = dice.choice(unused, 1000, replace=False)
        yield [Write("upsert", changed[:1000], sources), Write("delete", changed[1000:])]


def growth(_: Model, batch: int = 30_000) -> Iterator[Round]:
    yield [added(0, 10_000)]
    for first in range(10_000, 250_000, 30_000):
        yield [added(start, batch) for start in range(first, first + 30_000, batch)]


def empty(_: Model) -> Iterator[Round]:
    yield []
    rows = 0
    for count in (50, 150, 400, 800, 1600, 2000, *[4000] * 8):
        yield [added(start, count // 10) for start in range(rows, rows + count, count // 10)]
        rows += count


def by_topic(folder: Path) -> Data:
    data = sets.pairs(folder)
    order = np.argsort(data.categories, kind="stable")
    return replace(data, rows=data.rows[order], categories=data.categories[order])


@dataclass(frozen=True)
class Life:
    name: str
    title: str
    load: Callable[[Path], Data]
    rounds: Callable[[Model], Iterator[Round]]  # the first one makes the table
    most_cpu: float  # as a multiple of the cron job's


LIVES = (
    Life("appends", "20,000 x 384, tiny appends", sets.glosses, appends, 1),
    Life("churn", "30,000 x 384, upserts and deletes", sets.glosses, churn, 1),
    Life("empty", "0 to 37,000 x 384", sets.glosses, empty, 3),
    Life("growth", "10,000 to 250,000 x 768", by_topic, growth, 3),
    Life("batches", "to 250,000 x 768, in batches", by_topic, partial(growth, batch=7500), 3),
)
