"""Builds on a Ray cluster of this machine: make ray."""

from __future__ import annotations

import json
import os
import random
import subprocess
import sys
import time
from pathlib import Path

import lance
import pyarrow as pa
import pytest

ray = pytest.importorskip("ray")

from engine import operations, selftest  # noqa: E402
from engine.indexes import spread  # noqa: E402
from engine.outcome import Outcome  # noqa: E402
from engine.protocol import Supervisor  # noqa: E402
from engine.tests.test_engine import coverage, request  # noqa: E402

ROWS = spread.ROWS


@pytest.fixture(scope="module", autouse=True)
def cluster():
    ray.init(num_cpus=2, include_dashboard=False, log_to_driver=False)
    yield
    ray.shutdown()


@pytest.fixture(scope="module")
def table() -> pa.Table:
    dice = random.Random(1)
    vectors = pa.array([dice.random() for _ in range(ROWS * 8)], pa.float32())
    return pa.table(
        {
            "id": range(ROWS),
            "text": [f"word{i} lance" for i in range(ROWS)],
            "tags": [[f"t{i % 5}"] for i in range(ROWS)],
            "vector": pa.FixedSizeListArray.from_arrays(vectors, 8),
        }
    )


@pytest.fixture
def large(table, tmp_path) -> str:
    uri = str(tmp_path / "table")
    lance.write_dataset(table, uri, max_rows_per_file=ROWS // 5)
    return uri


def folders(uri: str) -> int:
    """Count the segments that have files."""
    folder = Path(uri, "_indices")
    return len({f.relative_to(folder).parts[0] for f in folder.rglob("*") if f.is_file()})


def parts(asked: dict) -> int:
    """Build an index, of which one whole segment must be left. Return how many parts it had."""
    supervisor, totals = Supervisor(), {}
    supervisor.progress = lambda stage, _done=0, total=0, _unit="": totals.update({stage: total})
    end = operations.run(asked, supervisor, spread.Ray())
    assert end["outcome"] == Outcome.DONE, end
    assert (coverage(asked["dataset_uri"]), folders(asked["dataset_uri"])) == ([ROWS], 1)
    return totals.get("build_parts", 0)


@pytest.mark.parametrize(
    ("column", "kind", "query"),
    [
        ("id", "BTREE", {"filter": "id = 77777"}),
        ("id", "BITMAP", {"filter": "id = 77777"}),
        ("text", "INVERTED", {"full_text_query": "word77777"}),
        ("text", "NGRAM", {"filter": "contains(text, 'word77777 ')"}),
        ("id", "ZONEMAP", {"filter": "id = 77777"}),
        ("id", "BLOOMFILTER", {"filter": "id = 77777"}),
        ("tags", "LABEL_LIST", {"filter": "array_has_any(tags, ['t3'])", "limit": 1}),
    ],
)
def test_parts_become_one_index(large, column, kind, query):
    assert parts(request(large, column=column, kind=kind)) == 2
    assert lance.dataset(large).scanner(**query).to_table().num_rows == 1


@pytest.mark.parametrize(
    ("kind", "metric"),
    [
        ("IVF_PQ", "l2"),
        ("IVF_PQ", "cosine"),
        ("IVF_PQ", "dot"),
        ("IVF_FLAT", "l2"),
        ("IVF_HNSW_FLAT", "l2"),
        ("IVF_HNSW_PQ", "cosine"),
        ("IVF_RQ", "cosine"),
        ("IVF_SQ", "l2"),
    ],
)
def test_joined_vectors_find_their_neighbours(table, large, kind, metric):
    properties = {"metric": metric} | ({"num_sub_vectors": 4} if "PQ" in kind else {})
    asked = request(large, column="vector", kind=kind, properties_json=json.dumps(properties))
    assert parts(asked) == (0 if kind in spread.WHOLE else 2)
    ds = lance.dataset(large)

    def near(row: int, **how) -> set[int]:
        query = {"column": "vector", "q": table["vector"][row].as_py(), "k": 10, "metric": metric} | how
        return set(ds.to_table(nearest=query)["id"].to_pylist())

    found = [near(row, refine_factor=5, nprobes=12) & near(row, use_index=False) for row in range(5, ROWS, ROWS // 20)]
    assert sum(map(len, found)) >= 0.85 * 10 * len(found)


def test_a_chosen_index_is_built_in_parts_and_verified(large):
    asked = request(large, column="vector", kind="IVF_PQ", choose=True, min_recall=0.8)
    assert parts(asked) == 2
    assert lance.dataset(large).describe_indices()[0].index_type == "IVF_RQ"


KILLED = """
import json, os, signal, sys
from engine import operations
from engine.indexes.spread import Ray
from engine.protocol import Supervisor
class Killer(Supervisor):
    def progress(self, stage, done=0, *_):
        if stage == "build_parts" and done:
            os.kill(os.getpid(), signal.SIGKILL)
operations.run(json.loads(sys.argv[1]), Killer(), Ray())
"""


@pytest.mark.parametrize(("column", "kind"), [("text", "INVERTED"), ("vector", "IVF_FLAT")])
def test_a_killed_build_leaves_nothing(large, column, kind):
    command = [sys.executable, "-B", "-c", KILLED, json.dumps(request(large, column=column, kind=kind))]
    env = os.environ | {"RAY_ADDRESS": ray.get_runtime_context().gcs_address}
    assert subprocess.run(command, cwd=Path(__file__).parents[2], env=env, timeout=120, check=False).returncode == -9
    end = time.monotonic() + 60
    while any(a["State"] != "DEAD" for a in ray._private.state.actors().values()):
        assert time.monotonic() < end, "an actor has outlived the build"
        time.sleep(0.1)
    assert (folders(large), ray.available_resources()["CPU"]) == (0, 2)


def test_one_processor_and_faults(large, monkeypatch):
    end = operations.run(request(large, column="tags", kind="BTREE"), Supervisor(), spread.Ray())  # fails in a task
    assert end["outcome"] == Outcome.UNSUPPORTED, end
    assert "Traceback" not in end["message"], end
    monkeypatch.setattr(ray, "cluster_resources", dict)
    assert parts(request(large, column="id", kind="BTREE")) == 0


def test_a_worker_counts_the_memory_of_its_cluster():
    assert selftest.run(spread.Ray())["memory"] == ray.cluster_resources()["memory"] > 0
