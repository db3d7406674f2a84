"""Some releases of pylance delete the files of a branch in a cleanup."""

from __future__ import annotations

import tempfile
from collections.abc import Callable

import lance
import pyarrow as pa
from lance import LanceDataset


def spares_branches(cleanup: Callable[[LanceDataset], object]) -> bool:
    """Try on a small table whether a branch survives a compaction and a cleanup with this pylance."""
    rows = pa.table({"id": range(4)})
    with tempfile.TemporaryDirectory() as folder:
        branch = lance.write_dataset(rows, folder, max_rows_per_file=1).create_branch("tried")
        lance.write_dataset(rows, branch, mode="append")
        ds = lance.dataset(f"file://{folder}")
        ds.optimize.compact_files()
        cleanup(ds)
        try:
            return bool(lance.dataset(folder).checkout_version(("tried", None)).to_table().num_rows == 2 * len(rows))
        except (OSError, ValueError):
            return False
