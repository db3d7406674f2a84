"""Narrows a column down to the rows near some queries. A matrix product does that several times faster than Lance."""

from __future__ import annotations

import importlib.util
import os
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pyarrow as pa

from engine.quality import columns
from engine.quality.space import STREAMED, Space, Vector

VALUES = 1 << 20  # in a batch
THREADS = min(os.cpu_count() or 1, 16)


def possible(space: Space) -> bool:
    """NumPy is optional, since pylance does not bring it along."""
    floats = not space.multivector and pa.types.is_floating(space.type.value_type)
    return floats and space.metric in ("l2", "cosine", "dot") and importlib.util.find_spec("numpy") is not None


def rows_near(space: Space, queries: Sequence[Vector], k: int) -> set[int]:
    """Return about the k nearest rows of each query, from one pass. Rounding may swap those near the k-th place."""
    size = max(256, min(VALUES // space.dimension, 4096))
    read = {"vector": columns.quoted(space.column)}
    batches = space.ds.scanner(read, with_row_id=True, batch_size=size, **STREAMED).to_batches()
    best = Best(space, queries, k)
    with ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(best.take_from, [batches] * THREADS))
    return best.rows()


class Best:
    """The best rows of each query so far. A lower score is a smaller distance."""

    def __init__(self, space: Space, queries: Sequence[Vector], k: int) -> None:
        import numpy as np  # noqa: PLC0415

        self.np: Any = np
        self.metric, self.k = space.metric, k
        points = self.np.array(queries, "float64" if pa.types.is_float64(space.type.value_type) else "float32")
        # Far from the origin, the product would lose the small differences.
        self.center = np.median(points, axis=0) if space.metric == "l2" else 0
        self.points = self.center - points
        self.scores = np.full((len(points), k), np.inf, points.dtype)
        self.ids = np.zeros(self.scores.shape, np.uint64)
        self.reading, self.merging = threading.Lock(), threading.Lock()

    def take_from(self, batches: Iterator[pa.RecordBatch]) -> None:
        while True:
            with self.reading:
                batch = next(batches, None)
            if batch is None:
                return
            present = batch.filter(batch["vector"].is_valid()) if batch["vector"].null_count else batch
            with self.np.errstate(all="ignore"):  # a row with NaN is near nothing
                self.merge(self.score(present["vector"]), present["_rowid"].to_numpy())

    def score(self, column: pa.Array) -> Any:
        values = getattr(column, "storage", column).flatten().to_numpy(zero_copy_only=False)
        vectors = values.astype(self.points.dtype, copy=False).reshape(-1, self.points.shape[1])
        if self.metric == "l2":
            vectors = vectors - self.center
        scores = self.points @ vectors.T
        if self.metric == "l2":
            scores += self.np.einsum("ij,ij->i", vectors, vectors) / 2
        elif self.metric == "cosine":
            scores /= self.np.sqrt(self.np.einsum("ij,ij->i", vectors, vectors))
        return scores

    def merge(self, scores: Any, ids: Any) -> None:
        np = self.np
        nearer = np.flatnonzero((scores < self.scores.max(axis=1, keepdims=True)).any(axis=0))
        with self.merging:
            scores = np.hstack([self.scores, scores[:, nearer]])
            ids = np.hstack([self.ids, np.broadcast_to(ids[nearer], (len(scores), len(nearer)))])
            kept = np.argpartition(scores, self.k - 1, axis=1)[:, : self.k]
            self.scores, self.ids = np.take_along_axis(scores, kept, axis=1), np.take_along_axis(ids, kept, axis=1)

    def rows(self) -> set[int]:
        return set(self.ids[self.np.isfinite(self.scores)].tolist())
