"""A table whose vectors drift or stay alike: drift.py add|recall PATH TOPIC [ROWS]."""

import random
import sys

import lance
import pyarrow as pa

from robustness import meter

DIMENSION, DIRECTIONS, QUERIES = 32, 8, 100


def vectors(topic: int, count: int) -> list[list[float]]:
    """Return new points of a topic. Each topic lies in its own few directions, and further out than the one before.

    All have the same spread. A wider one would make the quantization of the others coarse, also after a rebuild.
    """
    fixed = random.Random(topic)
    basis = [[fixed.gauss() for _ in range(DIRECTIONS)] for _ in range(DIMENSION)]
    points = ([random.gauss() for _ in range(DIRECTIONS)] for _ in range(count))
    return [[5 * topic + sum(a * b for a, b in zip(row, p, strict=True)) for row in basis] for p in points]


def add(path: str, topic: str, rows: str) -> None:
    column = pa.array(vectors(int(topic), int(rows)), pa.list_(pa.float32(), DIMENSION))
    lance.write_dataset(pa.table({"vec": column}), path, mode="append")


def recall(path: str, topic: str) -> None:
    """Print the recall of queries that are not in the table."""
    print(meter.index_recall(lance.dataset(path), "vec", vectors(int(topic), QUERIES)))


if __name__ == "__main__":
    {"add": add, "recall": recall}[sys.argv[1]](*sys.argv[2:])
