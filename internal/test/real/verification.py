"""Times verify beside its baselines: verification.py make|read PATH [ROWS], or time COMMAND..."""

import os
import subprocess
import sys
import time
from pathlib import Path

import lance
import numpy as np
import pyarrow as pa

DIMENSION, BATCH = 768, 10_000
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


def read(path: str) -> None:
    for _ in lance.dataset(path).to_batches():
        pass


def resident(pid: int) -> int:
    """Return the bytes in the memory of a process and its descendants."""
    try:
        own = int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
        children = [
            child for file in Path(f"/proc/{pid}/task").glob("*/children") for child in file.read_text().split()
        ]
    except OSError:
        return 0
    return own + sum(resident(int(child)) for child in children)


def timed(*command: str) -> None:
    """Print the seconds and the peak megabytes of a command."""
    began, peak = time.monotonic(), 0
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        while process.poll() is None:
            peak = max(peak, resident(process.pid))
            time.sleep(0.02)
    if process.returncode not in (0, NEEDS_ATTENTION if "scan" in command else 0):
        sys.exit(f"{command} ended with status {process.returncode}")
    print(time.monotonic() - began, peak / 1e6)


{"make": make, "read": read, "time": timed}[sys.argv[1]](*sys.argv[2:])
