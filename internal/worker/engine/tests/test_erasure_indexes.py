"""The removed values that an index has outside of its entries: in bounds, centroids and codebooks."""

from __future__ import annotations

import json
import struct
from pathlib import Path

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine.erasure import ledger
from engine.indexes import shelf, verified
from engine.lancelib.table import Table
from engine.maintenance.erase import Erasure
from engine.outcome import Outcome
from engine.tests.test_erasure import HIDING, SECRET, clean, erase, forget, having, rewrite

OUTLIER = 1234.5625
CENTROIDS = np.array([[0.5] * 8, [OUTLIER] * 8], np.float32)


def assert_settled(uri: str) -> None:
    assert rewrite(uri)["outcome"] == Outcome.NOTHING_TO_DO
    assert "unerased_since_ms" not in clean(uri)["figures"]


def with_deleted_maximum(folder: Path, stable: bool = False) -> lance.LanceDataset:
    """Under a ZONEMAP, Lance stores the bounds of new rows in their data file, for later builds."""
    ds = lance.write_dataset(pa.table({"id": [0, 1], "text": ["a", "b"]}), folder, enable_stable_row_ids=stable)
    ds.create_scalar_index("text", "ZONEMAP")
    ds.insert(pa.table({"id": [2, 3], "text": ["c", SECRET]}))
    ds.delete("id = 3")
    return ds


@pytest.mark.sampled
@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("between", ["nothing", "append", "cleanup"])
def test_a_zonemap_that_was_built_over_deleted_rows(tmp_path, stable, between):
    ds = with_deleted_maximum(tmp_path, stable)
    ds.drop_index("text_idx")
    if between == "append":
        ds.insert(pa.table({"id": [4], "text": ["d"]}))
    elif between == "cleanup":
        clean(ds.uri)
    lance.dataset(ds.uri).create_scalar_index("text", "ZONEMAP")
    lance.dataset(ds.uri).optimize.compact_files()
    erase(ds.uri)
    assert having(ds.uri) == []
    assert_settled(ds.uri)


def test_an_index_from_files_without_removed_values_stays(tmp_path):
    ds = with_deleted_maximum(tmp_path)
    ds.drop_index("text_idx")
    ds.optimize.compact_files()
    ds.create_scalar_index("text", "ZONEMAP")
    assert_settled(ds.uri)
    assert having(ds.uri) == []


def test_no_index_is_proven_while_a_fragment_is_left(tmp_path, monkeypatch):
    uri = with_deleted_maximum(tmp_path, stable=True).uri
    with monkeypatch.context() as busy:
        busy.setattr(Erasure, "choose", lambda *_: [])
        assert "removed values stay in 1 fragment" in rewrite(uri)["message"]
    erase(uri)
    assert having(uri) == []


def test_a_zonemap_over_values_under_nulls(tmp_path):
    table = pa.table({"id": range(300), "value": HIDING["text"]})
    ds = lance.write_dataset(table[:100], tmp_path)
    ds.create_scalar_index("value", "ZONEMAP")
    ds.insert(table[100:124])
    ds.delete("id = -1")
    assert erase(ds.uri).endswith("rebuilt value_idx")
    assert (having(ds.uri), lance.dataset(ds.uri).count_rows("value = 'word122 '")) == ([], 1)


def as_release_060(uri: str, **proofs) -> None:
    file = Path(uri, ledger.PATH)
    stored = json.loads(file.read_text()) | {"overwritten": [], "removals": []} | proofs
    stored.pop("format", None)
    file.write_text(json.dumps(stored))


def test_an_erasure_of_release_060_is_repeated_once(tmp_path):
    ds = with_deleted_maximum(tmp_path, stable=True)
    ds.create_scalar_index("text", "ZONEMAP")
    ds.optimize.compact_files()
    clean(ds.uri)
    as_release_060(ds.uri, clean={"text_idx": 1})
    assert having(ds.uri)
    assert "unwritten_since_ms" in clean(ds.uri)["figures"]
    assert (erase(ds.uri).startswith("rebuilt text_idx"), having(ds.uri)) == (True, [])
    assert_settled(ds.uri)


def test_a_ledger_of_release_060_without_any_removal_stands(uri):
    lance.dataset(uri).create_scalar_index("text", "ZONEMAP")
    clean(uri)
    as_release_060(uri)
    assert_settled(uri)


def with_outlier(folder: Path, stable: bool = False) -> lance.LanceDataset:
    points = np.random.default_rng(0).random((300, 8), np.float32)
    points[123] = OUTLIER
    table = pa.table({"id": range(300), "vector": pa.FixedSizeListArray.from_arrays(points.ravel(), 8)})
    return lance.write_dataset(table, folder, enable_stable_row_ids=stable)


def has_outlier(uri: str) -> bool:
    """The bounds of a scalar quantizer are stored as text."""
    forms = (2 * struct.pack("<f", OUTLIER), str(OUTLIER).encode())
    return any(form in file.read_bytes() for file in Path(uri).glob("_indices/*/*") for form in forms)


def definition(uri: str) -> tuple:
    ds = lance.dataset(uri)
    (index,) = ds.describe_indices()
    (segment,) = ds.stats.index_stats(index.name)["indices"]
    return index.index_type, index.details["metric_type"], index.details.get("compression"), segment["num_partitions"]


CODEBOOK = np.random.default_rng(0).random((2, 256, 4), np.float32)
CODEBOOK[:, 0] = OUTLIER
MODELS = {
    "IVF_FLAT": {"ivf_centroids": CENTROIDS},
    "IVF_HNSW_SQ": {"ivf_centroids": CENTROIDS},
    "IVF_SQ": {"ivf_centroids": CENTROIDS[:1]},
    "IVF_PQ": {"ivf_centroids": np.zeros((1, 8), np.float32), "pq_codebook": CODEBOOK, "num_sub_vectors": 2},
}


@pytest.mark.long
@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("kind", MODELS)
def test_a_vector_index_is_trained_again(tmp_path, kind, stable):
    ds = with_outlier(tmp_path, stable)
    ds.create_index("vector", kind, **MODELS[kind])
    before = definition(ds.uri)
    ds.delete("id = 123")
    assert has_outlier(ds.uri)
    erase(ds.uri)
    assert (has_outlier(ds.uri), definition(ds.uri)) == (False, before)
    assert_settled(ds.uri)


@pytest.mark.long
def test_a_named_partition_size_stays(tmp_path):
    ds = with_outlier(tmp_path)
    ds.create_index("vector", "IVF_FLAT", target_partition_size=70)
    ds.delete("id >= 200")
    erase(ds.uri)
    assert lance.dataset(ds.uri).describe_indices()[0].details["target_partition_size"] == 70


@pytest.mark.parametrize("unusable", [1, 200])
def test_an_index_with_too_few_vectors_loses_its_training(tmp_path, unusable):
    ds = with_outlier(tmp_path)
    ds.create_index("vector", "IVF_PQ", **MODELS["IVF_PQ"])
    ds.insert(pa.table([[-1] * unusable, [[np.inf] * 8] * unusable], schema=ds.schema))
    ds.delete("id > 100")
    erase(ds.uri)
    assert not has_outlier(ds.uri)
    assert_settled(ds.uri)


@pytest.mark.long
@pytest.mark.parametrize("resumed", [False, True])
def test_a_new_index_with_centroids_from_before_the_removal(tmp_path, resumed):
    ds = with_outlier(tmp_path)
    ds.delete("id = 123")
    ds.optimize.compact_files(materialize_deletions_threshold=0)
    if resumed:
        checkpoint = shelf.Shelf(Table(ds.uri, None), shelf.folder_of("vector_idx"))
        checkpoint.write(shelf.PLAN, shelf.folder_of("plan"), {})
        rewrite(ds.uri)
        checkpoint.remove()
    ds.create_index("vector", "IVF_FLAT", ivf_centroids=CENTROIDS)
    assert (erase(ds.uri), has_outlier(ds.uri)) == ("rebuilt vector_idx", False)
    assert_settled(ds.uri)


def test_an_index_that_is_created_after_the_rewrite_stays(uri):
    forget(uri)
    rewrite(uri)
    lance.dataset(uri).create_index("vector", "IVF_FLAT", num_partitions=2)
    assert_settled(uri)


@pytest.mark.long
@pytest.mark.parametrize(("poor", "outcome"), [(2, Outcome.DONE), (3, Outcome.REFUSED)])
def test_a_training_that_loses_recall_is_repeated(uri, monkeypatch, poor, outcome):
    lance.dataset(uri).create_index("vector", "IVF_FLAT", num_partitions=2)
    forget(uri)
    bars = iter([{"recall": 2}] * poor)
    monkeypatch.setattr(verified.Verifier, "old", lambda *_: next(bars, {}))
    assert rewrite(uri)["outcome"] == outcome
    assert ("unwritten_since_ms" in clean(uri)["figures"]) == (outcome == Outcome.REFUSED)
