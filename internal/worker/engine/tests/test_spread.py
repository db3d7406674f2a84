"""Builds on a Ray cluster of this machine: make ray."""

from __future__ import annotations

import json
import os
import random
import resource
import shutil
import subprocess
import sys
import time
from pathlib import Path
from unittest import mock

import lance
import numpy as np
import pyarrow as pa
import pytest

raycluster = pytest.importorskip("engine.tests.raycluster")  # before Ray, which it configures

import ray  # noqa: E402

from engine import operations  # noqa: E402
from engine.indexes import definition, parts, spread  # noqa: E402
from engine.job import Job  # noqa: E402
from engine.outcome import Outcome  # noqa: E402
from engine.protocol import Supervisor  # noqa: E402
from engine.request import decode  # noqa: E402
from engine.tests.conftest import warnings_of  # noqa: E402
from engine.tests.test_engine import coverage, request  # noqa: E402

ROWS = parts.ROWS
SPREAD = {"max_index_share": 1, "unfiltered": "stated"}  # an index that takes computing


@pytest.fixture(scope="module", autouse=True)
def cluster():
    with subprocess.Popen([sys.executable, raycluster.__file__], stdout=subprocess.PIPE, text=True) as head:
        try:
            client = next(line for line in head.stdout if "RAY_ADDRESS=" in line)
            os.environ.update(pair.split("=") for pair in client.split())
            spread.Ray().connect()
            with mock.patch.object(spread, "PATIENCE", 180):
                yield
        finally:
            ray.shutdown()
            head.terminate()


@pytest.fixture
def few_queries():
    """Switch off the fixture of conftest.py: these tests compare the measured recall with the true one."""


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


def build(asked: dict, cluster: spread.Ray | None) -> tuple[int, dict]:
    """Build an index, of which one whole segment must be left. Return how many tasks it had, and its measurement."""
    counts, collect = [0], spread.collect

    def counted(assembly, sweeper, running):
        counts.append(len(running))
        collect(assembly, sweeper, running)

    with mock.patch.object(spread, "collect", counted):
        end = operations.run(asked, Supervisor(), cluster)
    assert end["outcome"] == Outcome.DONE, end
    assert coverage(asked["dataset_uri"]) == [lance.dataset(asked["dataset_uri"]).count_rows()]
    until(lambda: folders(asked["dataset_uri"]) == 1)
    return counts[-1], end["measurements"][0]


def count_parts(asked: dict) -> int:
    return build(asked, spread.Ray())[0]


def until(condition) -> None:
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.1)


def twin_of(uri: str) -> str:
    return shutil.copytree(uri, f"{uri}-twin")


def clustered(rows: int, dimension: int, seed: int = 1) -> np.ndarray:
    """Make vectors that, like embeddings, vary in fewer directions than they have dimensions."""
    fixed, dice = np.random.default_rng(0), np.random.default_rng(seed)
    centres, directions = (
        fixed.standard_normal((200, 16), np.float32),
        fixed.standard_normal((16, dimension), np.float32),
    )
    return (2 * centres[dice.integers(0, 200, rows)] + dice.standard_normal((rows, 16), np.float32)) @ directions


def write_vectors(folder: Path, vectors: np.ndarray, fragments: int) -> str:
    column = pa.FixedSizeListArray.from_arrays(vectors.ravel(), vectors.shape[1])
    table = pa.table({"id": np.arange(len(vectors)), "vector": column})
    return lance.write_dataset(table, folder / "table", max_rows_per_file=len(vectors) // fragments).uri


def recall(uri: str, vectors: np.ndarray) -> float:
    """Query as an application does: without options, and with vectors that are not in the table."""
    ds, squares, hits = lance.dataset(uri), np.einsum("ij,ij->i", vectors, vectors), 0
    for query in clustered(100, vectors.shape[1], seed=2):
        found = ds.to_table(columns=["id", "_distance"], nearest={"column": "vector", "q": query, "k": 10})["id"]
        hits += len(set(found.to_pylist()) & set(np.argpartition(squares - 2 * (vectors @ query), 10)[:10].tolist()))
    return hits / 1000


@pytest.fixture
def tasks(monkeypatch, tmp_path):
    """Have each task note what it was granted, and what it used. Return the function that reads the notes."""
    build_part = spread.build_part

    def observed(sweeper, access, fragments, settings):
        ds = access.open(sweeper)
        with mock.patch.object(lance, "dataset", return_value=ds):
            part = build_part(sweeper, access, fragments, settings)
        assert "engine" not in sys.modules, "other machines do not have it"
        context = ray.get_runtime_context()
        note = context.get_assigned_resources() | {
            "node": context.get_node_id(),
            "fragments": fragments,
            "threads": int(os.environ["LANCE_CPU_THREADS"]),
            "read": ds.io_stats_incremental().read_bytes,
            "peak": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024),
        }
        (tmp_path / f"{fragments[0]}.task").write_text(json.dumps(note))
        return part

    monkeypatch.setattr(spread, "build_part", observed)
    return lambda: [json.loads(note.read_text()) for note in tmp_path.glob("*.task")]


def test_a_cluster_grows_from_nothing_and_no_task_keeps_more_than_its_part(tmp_path, tasks, capsys):
    """This is the first test, so no node has been started yet. The type is chosen, and the table is 1 GB."""
    assert spread.largest_node() is None
    vectors = clustered(12 * 40_000, 512)
    uri = write_vectors(tmp_path, vectors, fragments=12)
    twin = twin_of(uri)
    count, found = build(request(uri, column="vector", kind="IVF_PQ", choose=True, **SPREAD), spread.Ray())
    notes = tasks()
    assert len(notes) == count == 4
    assert len({note["node"] for note in notes}) == 2
    assert sorted(fragment for note in notes for fragment in note["fragments"]) == list(range(12))
    for note in notes:
        assert note["threads"] == note["CPU"] == 1
        assert 0.9 < note["read"] / (vectors.nbytes / count) < 1.1
        assert note["peak"] < min(note["memory"], vectors.nbytes)

    build(request(twin, column="vector", kind="IVF_PQ", choose=True, **SPREAD), None)
    measured = recall(uri, vectors)
    whole = recall(twin, vectors)
    with capsys.disabled():
        print(f"\n{found['type']}: recall {measured}, in one piece {whole}; a task: {notes[0]}")
    assert found["recall"] >= 0.95
    assert measured >= whole - 0.03
    assert abs(found["recall"] - measured) < 0.03


@pytest.mark.parametrize(
    ("dimension", "more"), [(20, {}), (32, {"unreadable_index_types": {"IVF_RQ": "an old reader"}})]
)
def test_a_chosen_index_is_spread_unless_only_a_code_fits_that_cannot_be_joined(tmp_path, dimension, more):
    vectors = clustered(ROWS, dimension)
    uri = write_vectors(tmp_path, vectors, fragments=2)
    asked = {"column": "vector", "kind": "IVF_PQ", "choose": True, "min_recall": 0.9} | more
    count, found = build(request(twin_of(uri), **asked, **SPREAD), spread.Ray())
    assert (count, found["type"] in parts.NOT_SPREAD) == (0, True)
    assert count_parts(request(uri, **asked)) == 2
    assert recall(uri, vectors) >= 0.99


@pytest.mark.parametrize(
    ("column", "kind", "query"),
    [
        ("id", "BTREE", {"filter": "id % 2 = 0 AND id > 19990 AND id < 60010"}),
        ("id", "BITMAP", {"filter": "id IN (7, 27777, 77777)"}),
        ("text", "INVERTED", {"full_text_query": "word7 word27777 word77777"}),
        ("text", "NGRAM", {"filter": "contains(text, '7777 ')"}),
        ("id", "ZONEMAP", {"filter": "id > 19990 AND id < 60010"}),
        ("id", "BLOOMFILTER", {"filter": "id IN (7, 27777, 77777)"}),
        ("tags", "LABEL_LIST", {"filter": "array_has_any(tags, ['t3'])"}),
    ],
)
def test_parts_answer_as_one_piece_does(large, column, kind, query):
    twin = twin_of(large)
    assert count_parts(request(large, column=column, kind=kind)) == 2
    build(request(twin, column=column, kind=kind), None)
    got, want = (lance.dataset(uri).to_table(**query).sort_by("id") for uri in (large, twin))
    assert got.num_rows > 1
    assert got == want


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
    properties = {"metric": metric, "target_partition_size": 8192}
    properties |= {"num_sub_vectors": 4} if "PQ" in kind else {}
    properties |= {"m": 12, "ef_construction": 30} if "HNSW" in kind else {}  # quicker to build
    asked = request(large, column="vector", kind=kind, properties_json=json.dumps(properties))
    twin = twin_of(large)
    assert count_parts(asked) == (0 if kind in parts.NOT_SPREAD else 2)
    build(asked | {"dataset_uri": twin}, None)

    def near(uri: str, row: int, **how) -> set[int]:
        query = {"column": "vector", "q": table["vector"][row].as_py(), "k": 10, "metric": metric} | how
        return set(lance.dataset(uri).to_table(nearest=query)["id"].to_pylist())

    def found(uri: str) -> float:
        rows = range(5, ROWS, ROWS // 20)
        hits = [near(uri, row, refine_factor=5, nprobes=12) & near(uri, row, use_index=False) for row in rows]
        return sum(map(len, hits)) / (10 * len(rows))

    assert found(large) >= max(0.85, found(twin) - 0.1)
    spread_out, whole = (
        definition.replaced(Job(decode(asked), Supervisor()), lance.dataset(uri)) for uri in (large, twin)
    )
    assert spread_out == whole


@pytest.mark.parametrize(("column", "kind"), [("vector", "IVF_RQ"), ("vector", "IVF_PQ"), ("text", "INVERTED")])
def test_a_part_may_have_no_values(table, tmp_path, column, kind):
    uri = lance.write_dataset(table, tmp_path / "table").uri
    lance.write_dataset(pa.table({"id": range(10)}), uri, mode="append")
    assert count_parts(request(uri, column=column.upper(), kind=kind)) == 2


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
def test_a_killed_build_keeps_only_its_finished_part(large, column, kind):
    command = [sys.executable, "-B", "-c", KILLED, json.dumps(request(large, column=column, kind=kind))]
    assert subprocess.run(command, cwd=Path(__file__).parents[2], timeout=300, check=False).returncode == -9
    until(lambda: all(actor["State"] == "DEAD" for actor in ray._private.state.actors().values()))
    assert folders(large) == 2  # with the checkpoint
    until(lambda: ray.available_resources().get("CPU") == ray.cluster_resources()["CPU"])
    end = operations.run(request(large, column=column, kind=kind), Supervisor(), spread.Ray())
    assert "resumed at" in end["message"]
    assert (coverage(large), folders(large)) == ([ROWS], 1)


def test_a_task_fails_as_the_worker_would(large):
    end = operations.run(request(large, column="tags", kind="BTREE"), Supervisor(), spread.Ray())
    assert end["outcome"] == Outcome.UNSUPPORTED, end
    assert "Traceback" not in end["message"], end


def test_tasks_with_another_umask_write_nothing(large):
    versions = Path(large, "_versions")
    versions.chmod(versions.stat().st_mode ^ 0o005)  # the job takes its umask from here
    _, found = build(request(large, column="id", kind="BTREE"), spread.Ray())
    assert "another user, group or umask" in warnings_of(found)[0]


def test_the_wait_for_a_node_ends(large, monkeypatch):
    # Only the wait for the parts is cut short, since the first task may take longer on a busy machine.
    monkeypatch.setattr(spread, "collect", mock.patch.object(spread, "PATIENCE", 1)(spread.collect))
    monkeypatch.setattr(spread, "largest_node", lambda: None)
    monkeypatch.setattr(parts, "OVERHEAD", raycluster.NODE["memory"])
    with monkeypatch.context() as too_large_for_the_worker:
        too_large_for_the_worker.setattr(parts, "PART", parts.MB)
        end = operations.run(request(large, column="id", kind="BTREE"), Supervisor(), spread.Ray())
    assert (end["outcome"], end["retry"], folders(large)) == (Outcome.FAILED, True, 1)  # the checkpoint
    assert "needs a node with 1 CPU and 2.33 GB" in end["message"]
    _, found = build(request(large, column="id", kind="BTREE"), spread.Ray())
    assert "not spread" in warnings_of(found)[0]
