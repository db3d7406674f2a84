"""Writes the benchmark's tables. The same size gives the same rows."""

from __future__ import annotations

import itertools
import os
import shutil
from pathlib import Path

import lance
import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

DIMENSION = 384
LATENT = 32  # embeddings vary in far fewer directions than they have dimensions
TOPICS = 1000
VOCABULARY = 100_000
WORDS = 20  # in a text
APPEND = 25_000  # rows
WIDE = 1_000_000  # bytes of a wide row


class Rows:
    """Clustered vectors, with a unique key in random order and a text whose words follow Zipf's law."""

    def __init__(self, dimension: int = DIMENSION) -> None:
        self.dimension = dimension
        dice = np.random.default_rng(0)
        self.topics = dice.standard_normal((TOPICS, LATENT), np.float32)
        self.directions = dice.standard_normal((LATENT, dimension), np.float32)
        letters = dice.integers(ord("a"), ord("z") + 1, (VOCABULARY, 6), np.uint8)
        self.words = pa.array([word.tobytes().decode() for word in letters])

    def table(self, first: int, count: int) -> pa.Table:
        dice = np.random.default_rng(first + 1)
        latent = self.topics[dice.integers(TOPICS, size=count)] + dice.standard_normal((count, LATENT), np.float32) / 2
        vectors = latent @ self.directions + dice.random((count, self.dimension), np.float32)
        ranks = (VOCABULARY ** dice.random(count * WORDS)).astype(np.int64) - 1
        texts = pa.ListArray.from_arrays(np.arange(count + 1, dtype=np.int32) * WORDS, self.words.take(ranks))
        return pa.table(
            {
                "id": np.arange(first, first + count),
                "key": pa.array(dice.integers(1 << 62, size=count)).cast(pa.string()),
                "text": pc.binary_join(texts, " "),
                "vector": pa.FixedSizeListArray.from_arrays(vectors.ravel(), self.dimension),
            }
        )


def append(path: Path, first: int, count: int) -> None:
    rows = Rows()
    for start in range(first, first + count, APPEND):
        some = rows.table(start, min(APPEND, first + count - start))
        lance.write_dataset(some, path, mode="append" if path.exists() else "create")


def wide(path: Path, count: int) -> None:
    """Write fragments of 1 GB, whose rows have an image beside the vector."""
    rows = Rows()
    dice = np.random.default_rng(0)

    def batch(first: int) -> pa.Table:
        some = rows.table(first, min(50, count - first))
        return some.append_column("image", pa.array([dice.bytes(WIDE) for _ in range(len(some))]))

    batches = (part for first in range(0, count, 50) for part in batch(first).to_batches())
    lance.write_dataset(batches, path, schema=batch(0).schema, max_rows_per_file=1000)


def blends(path: Path, count: int, tokens: Path) -> None:
    """Write token embeddings, which have hardly any clusters, and then blends of two. They come in ten appends."""
    vectors = np.load(tokens)
    dice = np.random.default_rng(0)

    def batch(first: int, last: int) -> pa.RecordBatch:
        numbers = np.arange(first, last)
        weight = np.where(numbers < len(vectors), 0, dice.uniform(0.2, 0.5, len(numbers))).astype(np.float32)[:, None]
        some = (1 - weight) * vectors[numbers % len(vectors)] + weight * vectors[
            dice.integers(len(vectors), size=len(numbers))
        ]
        return pa.record_batch(
            {"id": numbers, "vector": pa.FixedSizeListArray.from_arrays(some.ravel(), some.shape[1])}
        )

    for first, last in itertools.pairwise(np.linspace(0, count, 11, dtype=int)):
        batches = (batch(start, min(start + APPEND // 5, last)) for start in range(first, last, APPEND // 5))
        lance.write_dataset(batches, path, schema=batch(0, 1).schema, mode="append" if path.exists() else "create")


def twin(path: Path, name: str) -> Path:
    """Copy a table by hard links, since Lance never changes a file."""
    return Path(shutil.copytree(path, path.with_name(f"{name}.lance"), copy_function=os.link))
