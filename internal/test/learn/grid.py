"""The exact vector indexes with which a choice is compared. Bare pylance builds and updates them."""

from __future__ import annotations

import json
from typing import Any

from learn.twin import Twin
from robustness.processes import PYTHON, run

ONE = {"num_partitions": 1}
MANY = {"num_partitions": 64}
GRID: dict[str, dict[str, Any]] = {
    "IVF_FLAT": ONE,
    "IVF_FLAT, 4 partitions": {"num_partitions": 4},
    "IVF_FLAT, 64 partitions": MANY,
}

BUILD = """
import json, sys, lance
settings = {"metric": "cosine", "target_partition_size": 1 << 20} | json.loads(sys.argv[3])
if len(sys.argv) > 4:
    settings["ivf_centroids"] = lance.dataset(sys.argv[4]).centroids(index_name="vector_idx")
lance.dataset(sys.argv[1]).create_index("vector", sys.argv[2], name="vector_idx", replace=True, **settings)
"""

UPDATE = """
import sys, lance
ds = lance.dataset(sys.argv[1])
ds.optimize.compact_files(target_rows_per_fragment=ds.count_rows() // 3)
for index in ds.describe_indices():
    ds.optimize.optimize_indices(index_names=[index.name], num_indices_to_merge=1)
"""


def build(original: Twin, chosen: dict[str, Any], name: str) -> Twin:
    """Return a copy with an index of the grid. One that the original has is not built again."""
    kind = name.partition(",")[0]
    if kind == chosen["type"] and all(f"{key}={value}" in chosen["set"] for key, value in GRID[name].items()):
        return original.copy(name)
    return with_index(original, name, kind, GRID[name])


def with_index(original: Twin, name: str, kind: str, settings: dict[str, Any], trained: Twin | None = None) -> Twin:
    """Return a copy with this index. It takes the centroids of the trained twin, if there is one."""
    twin = original.copy(name)
    cost = twin.execute(
        run, PYTHON, "-c", BUILD, twin.table, kind, json.dumps(settings), *([trained.table] if trained else [])
    )
    print(f"{name}, in {cost.cpu:.0f} s of CPU")
    return twin


def update(twin: Twin) -> None:
    """Compact small and worn fragments, and merge new rows into each index."""
    twin.execute(run, PYTHON, "-c", UPDATE, twin.table)
