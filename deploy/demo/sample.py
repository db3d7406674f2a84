"""Writes the table of the manual's examples: `python3 sample.py URI`."""

import random
import sys

import lance
import pyarrow as pa

ROWS, DIMENSION = 30_000, 32


def write(uri: str) -> None:
    """Write ids, titles and vectors. The vectors lie in clusters, as embeddings do."""
    dice = random.Random(1)
    topics = [[dice.gauss(0, 1) for _ in range(DIMENSION)] for _ in range(50)]
    numbers = pa.array([dice.gauss(x, 0.4) for _ in range(ROWS) for x in dice.choice(topics)], pa.float32())
    columns = {
        "id": range(ROWS),
        "title": [f"item {n}" for n in range(ROWS)],
        "vector": pa.FixedSizeListArray.from_arrays(numbers, DIMENSION),
    }
    lance.write_dataset(pa.table(columns), uri)


if __name__ == "__main__":
    write(sys.argv[1])
