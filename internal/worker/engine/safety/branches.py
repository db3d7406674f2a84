"""Some releases of pylance delete the files of a branch in a cleanup."""

from __future__ import annotations

import tempfile
from collections.abc import Callable

import lance
import pyarrow as pa
from lance import LanceDataset

from engine.outcome import Reason, Refusal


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


def forks(ds: LanceDataset) -> set[int]:
    return {b["parent_version"] for b in ds.branches.list().values() if not b["parent_branch"]}


def check_cleanup(ds: LanceDataset, cleanup: Callable[[LanceDataset], object]) -> None:
    if ds.branches.list() and not spares_branches(cleanup):
        raise Refusal(
            Reason.WORKER_OUTDATED,
            f"the table has branches, and pylance {lance.__version__} deleted the files of one in the self-test; "
            "no version was removed; install pylance 15.0.0 on this worker",
        )
