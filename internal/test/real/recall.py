"""Clustered vectors for the tests of recall: recall.py make PATH ROWS, and recall.py judge PATH."""

import random
import sys

import lance
import pyarrow as pa
import pyarrow.parquet as pq

from robustness import meter

DIMENSION, CLUSTERS, QUERIES = 32, 50, 100


def make(path: str, rows: str) -> None:
    """Write the table, and beside it queries that are not in it."""
    dice = random.Random(1)
    centres = [[dice.gauss(0, 1) for _ in range(DIMENSION)] for _ in range(CLUSTERS)]
    vectors = pa.array(
        [[x + dice.gauss(0, 0.4) for x in dice.choice(centres)] for _ in range(int(rows) + QUERIES)],
        pa.list_(pa.float32(), DIMENSION),
    )
    lance.write_dataset(pa.table({"id": range(int(rows)), "vec": vectors[QUERIES:]}), path)
    pq.write_table(pa.table({"vec": vectors[:QUERIES]}), path + ".parquet")


def judge(path: str) -> None:
    """Print the recall@10 that an application gets for those queries."""
    print(meter.index_recall(lance.dataset(path), "vec", pq.read_table(path + ".parquet")["vec"].to_pylist()))


if __name__ == "__main__":
    commands = {"make": make, "judge": judge}
    commands[sys.argv[1]](*sys.argv[2:])
