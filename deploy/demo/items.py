"""Writes the demo's table and its application's queries into the current folder."""

import lancedb
import numpy as np
import pyarrow as pa

ROWS = 100_000
DIMENSION = 128
TOPICS = 24
SHOPS = 100
QUERIES = 20


def main() -> None:
    """Write the items. As in an embedding, their vectors are mixtures of far fewer topics than they have numbers."""
    dice = np.random.default_rng(7)
    topics = dice.standard_normal((TOPICS, DIMENSION), np.float32)
    vectors = dice.standard_normal((ROWS + QUERIES, TOPICS), np.float32) @ topics
    columns = {
        "id": np.arange(ROWS),
        "shop": dice.integers(SHOPS, size=ROWS),
        "vector": pa.FixedSizeListArray.from_arrays(vectors[:ROWS].ravel(), DIMENSION),
    }
    lancedb.connect("tables").create_table("items", pa.table(columns))
    np.save("queries.npy", vectors[ROWS:])


if __name__ == "__main__":
    main()
