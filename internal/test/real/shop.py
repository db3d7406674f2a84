"""A LanceDB service that searches a table without indexes at a steady pace, until it is stopped: shop.py FOLDER."""

import os
import signal
import sys
import time
from datetime import timedelta

import lancedb
import numpy as np
import pyarrow as pa

ROWS, DIMENSION = 26_000, 16
PACE = 0.5  # seconds from one round of calls to the next
WORDS = ["lamp", "chair", "table", "shelf", "mirror", "rug", "oak", "steel", "linen", "red", "green", "small", "large"]

signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
dice = np.random.default_rng(0)
vectors = dice.random((ROWS, DIMENSION), np.float32)
rows = {
    "id": np.arange(ROWS),
    "title": [" ".join(words) + f" model{n % 5000}" for n, words in enumerate(dice.choice(WORDS, (ROWS, 3)))],
    "vector": pa.FixedSizeListArray.from_arrays(vectors.ravel(), DIMENSION),
}
db = lancedb.connect(sys.argv[1], read_consistency_interval=timedelta(seconds=1))
products = db.create_table("products", pa.table(rows))
print("ready", flush=True)

while True:
    began = time.monotonic()
    row = dice.integers(ROWS)
    products.search(vectors[row]).limit(10).to_arrow()
    products.search(f"model{row % 5000}", query_type="fts", fts_columns="title").limit(10).to_arrow()
    products.search().where(f"id = {row}").to_arrow()
    time.sleep(max(0, began + PACE - time.monotonic()))
