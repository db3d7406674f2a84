"""A service that keeps its tables open, and searches them as a file of orders says: TABLE[:FILTER] on each line."""

import itertools
import signal
import sys
import time
from pathlib import Path

import lance
import numpy as np
import pyarrow as pa

ROWS = 26_000
folder, orders = map(Path, sys.argv[1:3])
handles = {}
signal.signal(signal.SIGTERM, lambda *_: sys.exit())


def opened(name):
    path = folder / f"{name}.lance"
    if not path.exists():
        vectors = pa.FixedSizeListArray.from_arrays(np.random.default_rng(0).random(ROWS * 8, np.float32), 8)
        lance.write_dataset(pa.table({"kind": [f"secret{i % 50}" for i in range(ROWS)], "vec": vectors}), path)
    return lance.dataset(path)


for count in itertools.count(1):
    for line in orders.read_text().splitlines():
        name, _, condition = line.partition(":")
        if name not in handles:
            handles[name] = opened(name)
        nearest = {"column": "vec", "q": np.ones(8), "k": 10, "metric": "cosine"}
        handles[name].to_table(["_distance"], nearest=nearest, filter=condition or None, prefilter=True)
    print("round", count, flush=True)
    time.sleep(0.25)
