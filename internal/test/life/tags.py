"""Plays weeks of training runs, each with a tag and corrected labels, beside a twin and a cron job: make bench-tags.

A table that outgrows the goal fails it, and so does a tag that reads other rows than that of the twin.
"""

from __future__ import annotations

import argparse
import re
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import lance
import numpy as np
import pyarrow as pa

from robustness import meter, require
from robustness.processes import PYTHON, lancemaster, run

GOAL = 1.5  # times the twin's size
DIMENSION, PAYLOAD = 128, 1000
CORRECTED = 0.125  # of the labels, each week
RETENTION = 1  # second; it stands for a week
SIDES = ("twin", "ours", "cron")

CRON = """
import sys, lancedb
from datetime import timedelta
lancedb.connect(sys.argv[1]).open_table("train").optimize(cleanup_older_than=timedelta(seconds=int(sys.argv[2])))
"""


def rows(count: int) -> pa.Table:
    dice = np.random.default_rng(0)
    vectors = pa.FixedSizeListArray.from_arrays(dice.normal(size=count * DIMENSION).astype(np.float32), DIMENSION)
    payloads = [dice.bytes(PAYLOAD) for _ in range(count)]
    return pa.table({"id": np.arange(count), "label": np.zeros(count, np.int64), "vector": vectors, "image": payloads})


def move_rows(ds: lance.LanceDataset, ids: list[int], label: int) -> None:
    ds.update({"label": str(label)}, f"id IN ({', '.join(map(str, ids))})")


def rewrite_column(ds: lance.LanceDataset, ids: list[int], label: int) -> None:
    """With a BTREE on the key, Lance writes only this column again."""
    ds.merge_insert("id").when_matched_update_all().execute(pa.table({"id": ids, "label": [label] * len(ids)}))


@dataclass(frozen=True)
class Case:
    name: str
    correct: Callable[[lance.LanceDataset, list[int], int], None]
    key_index: bool = False
    vector_index: bool = False


CASES = (
    Case("rows", move_rows),
    Case("column", rewrite_column, key_index=True),
    Case("indexed", move_rows, key_index=True, vector_index=True),
)


def create(uri: Path, case: Case, count: int) -> None:
    ds = lance.write_dataset(rows(count), uri, max_rows_per_file=count // 4)
    if case.key_index:
        ds.create_scalar_index("id", "BTREE")
    if case.vector_index:
        ds.create_index("vector", "IVF_FLAT", num_partitions=1)


def maintain(folder: Path, cron_python: Path) -> None:
    time.sleep(RETENTION)
    lancemaster("run", folder / "ours", "--keep-versions", f"{RETENTION}s", "--python", PYTHON, patience=3600)
    run(cron_python, "-c", CRON, folder / "cron", RETENTION, patience=3600)


def play(folder: Path, case: Case, options: argparse.Namespace) -> None:
    tables = {side: folder / side / "train.lance" for side in SIDES}
    for uri in tables.values():
        create(uri, case, options.rows)
    first = meter.stored(tables["twin"])
    dice = np.random.default_rng(1)
    for week in range(1, options.weeks + 1):
        ids = sorted(dice.choice(options.rows, int(CORRECTED * options.rows), replace=False).tolist())
        for uri in tables.values():
            ds = lance.dataset(uri)
            ds.tags.create(f"week-{week}", ds.version)
            case.correct(ds, ids, week)
        maintain(folder, options.lancedb / "bin/python3")
    maintain(folder, options.lancedb / "bin/python3")  # for what the last week has replaced
    twin, ours, cron = (meter.stored(tables[side]) for side in SIDES)
    sizes = f"twin {twin / 1e6:.0f} MB, ours {ours / 1e6:.0f} MB = {ours / twin:.2f}x"
    print(
        f"{case.name:8} from {first / 1e6:.0f} MB: {sizes}, cron {cron / 1e6:.0f} MB = {cron / twin:.2f}x", flush=True
    )
    for week in range(1, options.weeks + 1):
        wanted, found = (labels(tables[side], f"week-{week}") for side in ("twin", "ours"))
        require(found == wanted, "a tag reads other rows than the twin's", f"{case.name}, week {week}")
    require(ours <= GOAL * twin, f"a table has outgrown {GOAL}x its twin", case.name)


def labels(uri: Path, tag: str) -> pa.Table:
    return lance.dataset(uri, version=tag).to_table(["id", "label"]).sort_by("id")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lancedb", type=Path, help="the environment of the cron job")
    parser.add_argument("--only", default="")
    parser.add_argument("--weeks", type=int, default=10)
    parser.add_argument("--rows", type=int, default=64_000)
    options = parser.parse_args()
    for case in CASES:
        if re.search(options.only, case.name):
            with tempfile.TemporaryDirectory() as folder:
                play(Path(folder), case, options)


if __name__ == "__main__":
    main()
