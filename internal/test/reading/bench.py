"""Times large jobs with and without the reading before their commit, on twins of one table: make bench-reading."""

from __future__ import annotations

import argparse
import contextlib
import os
import re
import shutil
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from unittest import mock

from engine import budget

budget.apply()  # as in a worker, and before Lance is loaded

import lance  # noqa: E402
import numpy as np  # noqa: E402
import pyarrow as pa  # noqa: E402

from engine import operations  # noqa: E402
from engine.outcome import Outcome  # noqa: E402
from engine.protocol import Supervisor  # noqa: E402
from engine.tests import planner  # noqa: E402

planner.install()

DIMENSION, CLUSTERS, LATENT = 256, 1000, 24
VOCABULARY, WORDS = 50_000, 20
FRAGMENTS = 10
TURNS = 2  # each contender gets its best one
READINGS = ("engine.readback.indexes.check", "engine.readback.rewrites.check_rows")
INDEXES: dict[str, tuple[str, dict[str, Any]]] = {
    "BTREE": ("id", {}),
    "INVERTED": ("text", {}),
    "IVF_SQ": ("vector", {}),
    "IVF_PQ": ("vector", {"num_sub_vectors": DIMENSION // 8}),
}


@dataclass(frozen=True)
class Workload:
    name: str
    mutation: str
    indexes: tuple[str, ...]
    new_share: float = 0  # of the rows, which come after the indexes
    deletes: bool = False  # so that the pages cannot be copied


SEARCHED = ("BTREE", "INVERTED", "IVF_SQ")
WORKLOADS = [
    Workload("compaction with three indexes, encoded again", "COMPACT", SEARCHED, deletes=True),
    Workload("compaction with three indexes, pages copied", "COMPACT", SEARCHED),
    Workload("compaction without an index, encoded again", "COMPACT", (), deletes=True),
    Workload("compaction without an index, pages copied", "COMPACT", ()),
    Workload("optimize of three indexes, half of the rows", "OPTIMIZE", SEARCHED, 0.5),
    *(Workload(f"optimize of {kind}, a fifth of the rows", "OPTIMIZE", (kind,), 0.2) for kind in INDEXES),
]


def rows(start: int, count: int) -> pa.Table:
    """Make clustered vectors of a low intrinsic dimension, as embeddings have, and texts of words in a Zipf law."""
    model, dice = np.random.default_rng(0), np.random.default_rng(start + 1)
    centres, projection = model.normal(size=(CLUSTERS, LATENT)), model.normal(size=(LATENT, DIMENSION))
    latent = centres[dice.integers(CLUSTERS, size=count)] + dice.normal(size=(count, LATENT)) / 2
    vectors = pa.FixedSizeListArray.from_arrays((latent @ projection).astype("float32").ravel(), DIMENSION)
    words = dice.zipf(1.2, size=(count, WORDS)) % VOCABULARY
    texts = [" ".join(f"w{word}" for word in text) for text in words.tolist()]
    return pa.table({"id": dice.permutation(count) + start, "text": texts, "vector": vectors})


def write(uri: Path, workload: Workload, count: int) -> None:
    each = count // FRAGMENTS
    indexed = FRAGMENTS - round(workload.new_share * FRAGMENTS)
    for number in range(FRAGMENTS):
        ds = lance.write_dataset(rows(number * each, each), uri, mode="append" if number else "create")
        for kind in workload.indexes if number + 1 == indexed else ():
            column, parameters = INDEXES[kind]
            build: Callable[..., object] = ds.create_index if column == "vector" else ds.create_scalar_index
            build(column, kind, **parameters)
    if workload.deletes:
        ds.delete("id % 5 = 0")


@contextlib.contextmanager
def unread() -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for reading in READINGS:
            stack.enter_context(mock.patch(reading))
        yield


def timed(table: Path, mutation: str) -> tuple[float, float]:
    """Run a job on a twin, and return its seconds by the clock and of CPU time."""
    twin = table.with_name(f"{uuid.uuid4()}.lance")
    shutil.copytree(table, twin)
    os.sync()  # or the job would pay for the copy
    began, used = time.perf_counter(), time.process_time()
    ended = operations.run(request(twin, mutation), Supervisor())
    took = time.perf_counter() - began, time.process_time() - used
    shutil.rmtree(twin)
    if ended["outcome"] != Outcome.DONE or "warning" in ended["message"] or "again" in ended["message"]:
        raise RuntimeError(ended["message"])
    return took


def request(table: Path, mutation: str) -> dict[str, object]:
    asked = {"mutation_type": mutation, "dataset_uri": str(table), "index_name": "", "invocation_id": "bench"}
    return asked | {"admitted_dataset_version": lance.dataset(table).version, "job_uuid": str(uuid.uuid4())}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--only", default="")
    arguments = parser.parse_args()
    print("| job | seconds | the reading's share | CPU seconds | the reading's share |\n|---|---|---|---|---|")
    for workload in WORKLOADS:
        if not re.search(arguments.only, workload.name):
            continue
        with tempfile.TemporaryDirectory() as folder:
            table = Path(folder, "table.lance")
            write(table, workload, arguments.rows)
            read, blind = [], []
            for _ in range(TURNS):
                read.append(timed(table, workload.mutation))
                with unread():
                    blind.append(timed(table, workload.mutation))
        best = zip(np.min(read, axis=0), np.min(blind, axis=0), strict=True)
        cells = [f"{whole:.1f} | {100 * (1 - rest / whole):.0f} %" for whole, rest in best]
        print(f"| {workload.name} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
