"""The tables of the tests, and the options --short and --long, which divide them between the gate and the verdict."""

from __future__ import annotations

import contextlib
import itertools
import os
import random

import lance
import pyarrow as pa
import pytest

from engine.damage import sandbox
from engine.integrity import survey
from engine.lancelib import rehearsal
from engine.message import Message, Severity
from engine.quality import options, timing, truth, vectors
from engine.quality.vectors import FEW
from engine.tests import planner, training

ROWS = 600
COMMIT = lance.LanceDataset.commit


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--short", action="store_true", help="leave out the tests marked long, and seed all training")
    parser.addoption("--long", action="store_true", help="run only the tests that --short leaves out, seeded too")


def is_seeded(config: pytest.Config) -> bool:
    return config.getoption("short") or config.getoption("long")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "long: it is slow, or its subject is Lance's own random training")
    config.addinivalue_line("markers", "sampled: its cases are slow and alike, so most of them count as long")
    config.addinivalue_line("markers", "sandboxed: it decodes in a process of its own, as a worker does")
    planner.install()
    os.environ["OPENBLAS_NUM_THREADS"] = "1"  # as in a worker; the processes of pytest-xdist inherit it
    if is_seeded(config):
        # Several threads insert into a graph in a random order. The tests themselves fill the processors.
        os.environ.update(RAYON_NUM_THREADS="1", LANCE_CPU_THREADS="1", TOKIO_WORKER_THREADS="1")


def sample(items) -> None:
    """Mark all but every fifth case of a sampled test as long. Few matrices have a side of five."""
    for _, cases in itertools.groupby(items, key=lambda item: item.function):
        for number, case in enumerate(c for c in cases if not c.get_closest_marker("long")):
            if number % 5 and case.get_closest_marker("sampled"):
                case.add_marker("long")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if not is_seeded(config):
        return
    sample(items)
    long = [item for item in items if item.get_closest_marker("long")]
    short = [item for item in items if not item.get_closest_marker("long")]
    chosen, others = (short, long) if config.getoption("short") else (long, short)
    config.hook.pytest_deselected(items=others)
    items[:] = chosen


@pytest.fixture(autouse=True)
def seeded_training(pytestconfig, monkeypatch) -> None:
    if is_seeded(pytestconfig):
        training.seed(monkeypatch)


@pytest.fixture(autouse=True)
def few_queries(pytestconfig, monkeypatch) -> None:
    """Queries take most of the time of a small build, and only so many decide whether an index is wrong."""
    if pytestconfig.getoption("short"):
        monkeypatch.setattr(truth, "QUERIES", FEW)
        monkeypatch.setattr(timing, "SETTLING", 1)
        monkeypatch.setattr(vectors, "TIMED", 1)
        monkeypatch.setattr(options, "TIMED", 1)
        monkeypatch.setattr(options, "FEW", FEW // 2)


@pytest.fixture(autouse=True)
def quick_surveys(request, monkeypatch) -> None:
    """Wait for no writer, and start no process to decode."""
    monkeypatch.setattr(survey, "QUIET", 0)
    if not request.node.get_closest_marker("sandboxed"):
        monkeypatch.setattr(sandbox, "used", contextlib.nullcontext)


@pytest.fixture
def through_lance(monkeypatch) -> None:
    """Have Lance itself commit each compaction, as it does through DynamoDB."""
    monkeypatch.setattr(rehearsal, "obstacle", lambda *_: "Lance commits")


def warnings_of(measurement) -> list[str]:
    return [str(notice) for notice in measurement.get("notices", [])]


def notes_of(report) -> list[str]:
    """Return the lines of a report that has been through JSON."""
    return [str(Message(**notice)) for notice in report["notices"] if notice["severity"] == Severity.NOTE]


def rows(count: int, start: int = 0) -> pa.Table:
    """Make rows as people have them: each column has nulls, and one is nested."""
    numbers = range(start, start + count)
    dice = random.Random(start)
    points = [None if i % 50 == 7 else [dice.random() for _ in range(8)] for i in numbers]
    return pa.table(
        {
            "id": pa.array([None if i % 50 == 8 else i for i in numbers], pa.int64()),
            "text": pa.array([None if i % 50 == 9 else f"word{i} lance" for i in numbers]),
            "tags": pa.array([None if i % 50 == 6 else [f"t{i % 5}", "all"] for i in numbers]),
            "vector": pa.array(points, pa.list_(pa.float32(), 8)),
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
