"""Times verify beside its baselines: verification.py make PATH ROWS, or time COMMAND..."""

import sys

import lance
import numpy as np
import pyarrow as pa

from robustness import meter
from robustness.processes import run

DIMENSION, BATCH = 768, 10_000
PATIENCE = 3600  # seconds
NEEDS_ATTENTION = 3  # the exit status of a scan, since the vectors have no index


def make(path: str, rows: str) -> None:
    dice = np.random.default_rng(0)
    for first in range(0, int(rows), BATCH):
        vectors = pa.FixedSizeListArray.from_arrays(pa.array(dice.random(BATCH * DIMENSION, np.float32)), DIMENSION)
        ids = range(first, first + BATCH)
        table = pa.table({"id": ids, "text": [f"row {i} " * 20 for i in ids], "vector": vectors})
        ds = lance.write_dataset(table, path, mode="append" if first else "create")
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id % 1000 = 0")


def timed(*command: str) -> None:
    """Print the seconds and the peak megabytes of a command."""
    statuses = (0, NEEDS_ATTENTION) if "scan" in command else (0,)
    usage = meter.measure(run, *command, statuses=statuses, patience=PATIENCE, interval=0.02)
    print(usage.seconds, usage.memory / 1e6)


{"make": make, "time": timed}[sys.argv[1]](*sys.argv[2:])
