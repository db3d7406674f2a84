"""Tests of tables that were compacted with defer_index_remap, beside an untouched twin."""

from __future__ import annotations

import shutil
from dataclasses import replace

import lance
import pyarrow as pa
import pytest
from lance import LanceOperation

from engine.lancelib import reuse
from engine.lancelib.transactions import added, removed
from engine.outcome import Outcome
from engine.tests.conftest import COMMIT, intercept_commits, rows
from engine.tests.test_engine import request, run
from engine.tests.test_maintenance import keep

FINISHED = "finished a compaction that was made with defer_index_remap"


def defer(uri: str) -> None:
    assert lance.dataset(uri).optimize.compact_files(defer_index_remap=True).fragments_removed


def pending(uri: str) -> bool:
    return any(d.name == reuse.NAME for d in lance.dataset(uri).describe_indices())


def answers(uri: str, version: int | None = None) -> list:
    ds = lance.dataset(uri, version)
    queries = [
        {"filter": "id >= 0"},
        {"filter": "meta.source = 's3'"},
        {"full_text_query": "lance"},
        {"full_text_query": '"word404 lance"'},
        {"nearest": {"column": "vector", "q": [0.5] * 8, "k": 40, "nprobes": 3}},
    ]
    return [ds.to_table(["id"], **query)["id"].sort().to_pylist() for query in queries]


def index(uri: str) -> lance.LanceDataset:
    ds = lance.dataset(uri)
    ds.create_scalar_index("id", "BTREE")
    ds.create_scalar_index("meta.source", "BITMAP", name="sources")
    ds.create_scalar_index("text", "INVERTED", with_position=True, stem=False)
    ds.create_index("vector", "IVF_FLAT", num_partitions=3, metric="cosine")
    return ds


@pytest.fixture
def deferred(uri) -> str:
    index(uri)
    for divisor in (5, 7):
        lance.dataset(uri).delete(f"id % {divisor} = 0")
        defer(uri)
    for start in (1000, 2000):
        lance.write_dataset(rows(50, start), uri, mode="append")
    return uri


@pytest.mark.parametrize("before", [(), ("OPTIMIZE", "CREATE", "CLEANUP")], ids=len)
@pytest.mark.long
def test_each_commit_leaves_the_answers_of_the_twin(deferred, tmp_path, before):
    twin = str(shutil.copytree(deferred, tmp_path / "twin"))
    expected = answers(twin)
    for mutation in before:
        ended = run(request(deferred)) if mutation == "CREATE" else keep(deferred, mutation, merge_floor_bytes=0)
        assert (ended["outcome"], answers(deferred)) == (Outcome.DONE, expected), ended
    first = lance.dataset(deferred).version
    message = keep(deferred, "COMPACT", oldest_reader="14.0.0")["message"]
    work = "rebuilt id_idx; rebuilt sources; rebuilt text_idx; remapped vector_idx"
    assert message == f"{work}; {FINISHED}; rewrote 2 fragments into 1"
    ds = lance.dataset(deferred)
    for version in range(first, ds.version):
        assert answers(deferred, version + 1) == expected, version
    details = {d.name: d.details for d in ds.describe_indices() if d.num_rows_indexed == ds.count_rows()}
    assert all(details[d.name] == d.details for d in lance.dataset(twin).describe_indices() if d.name != reuse.NAME)
    assert not pending(deferred)
    assert (keep(deferred, "CLEANUP")["outcome"], answers(deferred)) == (Outcome.DONE, expected)


@pytest.mark.long
@pytest.mark.parametrize("rival", ["build", "compaction"])
def test_the_reuse_index_stays_for_a_commit_that_needs_it(uri, monkeypatch, rival):
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    early, late = lance.dataset(uri), lance.dataset(uri)
    defer(uri)
    rivals = [rival]

    def commit(to, tx, **options):
        if rivals and removed(tx)[0].name == reuse.NAME:
            if rivals.pop() == "build":
                early.create_scalar_index("text", "BTREE")
            else:
                lance.dataset(uri).delete("id % 5 = 0")
                defer(uri)
        return COMMIT(to, tx, **options)

    intercept_commits(monkeypatch, commit)
    for expected in ((Outcome.CONFLICT, True), (Outcome.DONE, False)):
        assert (keep(uri, "COMPACT")["outcome"], pending(uri)) == expected
        assert lance.dataset(uri).to_table(filter="id = 404 and text = 'word404 lance'").num_rows == 1
    with pytest.raises(OSError, match="conflict"):
        late.create_scalar_index("meta.source", "BITMAP")


@pytest.mark.parametrize("kind", ["BTREE", "BITMAP"])
def test_old_addresses_under_a_new_version_are_found(uri, kind):
    lance.dataset(uri).create_scalar_index("id", kind)
    defer(uri)
    ds = lance.dataset(uri)
    (segment,) = added(ds.read_transaction(2))
    dated = replace(segment, dataset_version=ds.version, fragment_ids={3})
    COMMIT(uri, LanceOperation.CreateIndex([dated], [segment]), ds.version)
    assert keep(uri, "COMPACT")["message"] == f"rebuilt id_idx; {FINISHED}"
    assert lance.dataset(uri).count_rows("id = 404") == 1


def test_an_index_that_cannot_be_rebuilt_is_named_before_any_commit(uri):
    ds = lance.dataset(uri)
    ds.create_scalar_index("id", "BTREE")
    ds.create_index("vector", "IVF_PQ", metric="dot", num_partitions=1, num_sub_vectors=1)
    ds.delete("id % 4 > 0")
    defer(uri)
    version = lance.dataset(uri).version
    ended = keep(uri, "COMPACT")
    assert (ended["outcome"], lance.dataset(uri).version) == (Outcome.REFUSED, version)
    assert "vector_idx has to be rebuilt first, but IVF_PQ needs at least" in ended["message"]
    assert "once the application has Lance 10" in keep(uri, "COMPACT", oldest_reader="7.0.0")["message"]


@pytest.mark.long
def test_a_reuse_index_in_a_file_of_its_own(tmp_path):
    uri = str(tmp_path / "table")
    ds = lance.write_dataset(pa.table({"id": range(2_500_000)}), uri, max_rows_per_file=500_000)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id % 3 = 0")
    defer(uri)
    assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE
    assert list(tmp_path.rglob("*.binpb"))
    assert keep(uri, "COMPACT", oldest_reader="14.0.0")["message"].startswith(f"rebuilt id_idx; {FINISHED}")
    assert lance.dataset(uri).count_rows("id = 5") == 1
