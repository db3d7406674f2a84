"""The tables of the tests."""

from __future__ import annotations

import random

import lance
import pyarrow as pa
import pytest

ROWS = 600
PYLANCE = int(lance.__version__.split(".")[0])
COMMIT = lance.LanceDataset.commit


def rows(count: int, start: int = 0) -> pa.Table:
    """Make rows as people have them: each column has nulls, and one is nested."""
    numbers = range(start, start + count)
    dice = random.Random(start)
    vectors = [None if i % 50 == 7 else [dice.random() for _ in range(8)] for i in numbers]
    return pa.table(
        {
            "id": pa.array([None if i % 50 == 8 else i for i in numbers], pa.int64()),
            "text": pa.array([None if i % 50 == 9 else f"word{i} lance" for i in numbers]),
            "tags": pa.array([None if i % 50 == 6 else [f"t{i % 5}", "all"] for i in numbers]),
            "vector": pa.array(vectors, pa.list_(pa.float32(), 8)),
            "meta": pa.array([{"source": f"s{i % 5}"} for i in numbers], pa.struct([("source", pa.string())])),
        }
    )


@pytest.fixture
def uri(tmp_path) -> str:
    path = str(tmp_path / "table")
    lance.write_dataset(rows(ROWS), path, max_rows_per_file=ROWS // 3)
    return path


def intercept_commits(monkeypatch, instead) -> None:
    """Replace the commits to a table. Those to a preview name no address."""

    def commit(to, *args, **kwargs):
        return (instead if isinstance(to, str) else COMMIT)(to, *args, **kwargs)

    monkeypatch.setattr(lance.LanceDataset, "commit", commit)
