"""With stable row ids, no compaction leaves deleted rows in a search index that an older Lance reads."""

from __future__ import annotations

import shutil
import uuid
from dataclasses import replace
from datetime import timedelta

import lance
import pyarrow as pa
import pytest

from engine.lancelib import entries, transactions
from engine.maintenance import purge
from engine.outcome import Outcome
from engine.tests.damages import append, job, plain, run


@pytest.fixture
def uri(tmp_path) -> str:
    path = str(tmp_path / "table")
    plain(path, enable_stable_row_ids=True)
    return path


def compact(uri: str, reader: str) -> dict:
    return run(job(uri, "COMPACT", admitted_dataset_version=lance.dataset(uri).version, oldest_reader=reader))


def stored_vectors(uri: str) -> int:
    segments = lance.dataset(uri).stats.index_stats("vector_idx")["indices"]
    return sum(partition["size"] for segment in segments for partition in segment["partitions"])


@pytest.mark.parametrize(("reader", "stored"), [("14.0.0", 230), (lance.__version__, 300)])
def test_a_vector_index_is_merged_first(uri, reader, stored):
    lance.dataset(uri).create_index("vector", "IVF_FLAT", num_partitions=1)
    lance.dataset(uri).delete("id < 70")
    assert compact(uri, reader)["outcome"] == Outcome.DONE
    assert (lance.dataset(uri).stats.dataset_stats()["num_deleted_rows"], stored_vectors(uri)) == (0, stored)


def test_deleted_rows_stay_until_a_text_index_can_be_merged(uri):
    lance.dataset(uri).create_scalar_index("text", "INVERTED")
    lance.dataset(uri).delete("id < 70")
    assert "stay until the next optimize or rebuild of text_idx" in compact(uri, "14.0.0")["message"]
    assert lance.dataset(uri).stats.dataset_stats()["num_deleted_rows"] == 70
    append(uri, 1000)
    assert compact(uri, "14.0.0")["message"].startswith("took deleted rows out of text_idx; rewrote")
    assert lance.dataset(uri).stats.dataset_stats()["num_deleted_rows"] == 0


def deleted_rows(uri: str) -> int:
    return lance.dataset(uri).stats.dataset_stats()["num_deleted_rows"]


@pytest.mark.parametrize("column", ["text", "vector"])
def test_a_new_version_does_not_prove_that_a_merge_dropped_deleted_rows(uri, column):
    ds = lance.dataset(uri)
    if column == "text":
        ds.create_scalar_index("text", "INVERTED")
    else:
        ds.create_index("vector", "IVF_FLAT", num_partitions=1)
    [old] = transactions.added(ds.read_transaction(ds.version))
    ds.delete("id < 70")
    # The merge of lancedb 0.33 commits a segment that has them all, under the version that it has read.
    new = replace(old, uuid=str(uuid.uuid4()), dataset_version=ds.version)
    shutil.copytree(f"{uri}/_indices/{old.uuid}", f"{uri}/_indices/{new.uuid}")
    lance.LanceDataset.commit(uri, lance.LanceOperation.CreateIndex([new], [old]), read_version=ds.version)
    message = compact(uri, "14.0.0")["message"]
    if column == "text":
        assert "stay until the next optimize or rebuild of text_idx" in message
        assert deleted_rows(uri) == 70
    else:
        assert (deleted_rows(uri), stored_vectors(uri)) == (0, 230)


@pytest.mark.parametrize("change", ["delete", "update"])
def test_a_merged_index_blocks_nothing_after_a_cleanup(uri, change):
    ds = lance.dataset(uri)
    ds.create_scalar_index("text", "INVERTED")
    if change == "delete":
        ds.delete("id < 70")
    else:
        ds.update({"text": "'new'"}, "id < 70")
    append(uri, 1000).optimize.optimize_indices(num_indices_to_merge=1)
    ds = lance.dataset(uri)
    ds.update_metadata({"newer": "version"})
    ds.cleanup_old_versions(timedelta(0))
    assert compact(uri, "14.0.0")["message"].startswith("rewrote")
    assert deleted_rows(uri) == 0


def test_only_fragments_with_indexed_deleted_rows_stay(uri):
    ds = lance.dataset(uri)
    ds.delete("id < 70")
    ds.create_scalar_index("text", "INVERTED")
    ds.delete("id >= 240")
    compact(uri, "14.0.0")
    assert deleted_rows(uri) == 60


@pytest.mark.parametrize(("indexed_first", "left"), [(True, 70), (False, 0)])
def test_row_ids_in_data_files_are_judged_by_their_count(uri, indexed_first, left):
    ds = lance.dataset(uri)
    ds.update_config({"lance.row_lineage.spill": "true", "lance.row_lineage.inline_max_bytes": "0"})
    ds.optimize.compact_files()
    with pytest.raises(entries.UnknownFormatError):
        purge.physical_ids(ds.get_fragments()[0])
    if indexed_first:
        ds.create_scalar_index("text", "INVERTED")
    ds.delete("id < 70")
    if not indexed_first:
        ds.create_scalar_index("text", "INVERTED")
    compact(uri, "14.0.0")
    assert deleted_rows(uri) == left


@pytest.mark.sampled
@pytest.mark.parametrize("kind", ["IVF_PQ", "IVF_SQ", "IVF_RQ", "IVF_HNSW_FLAT", "IVF_HNSW_SQ"])
def test_our_merge_frees_the_fragments_of_each_vector_index(tmp_path, kind):
    uri = str(tmp_path / "table")
    vectors = pa.array([[i % n for n in range(7, 15)] for i in range(300)], pa.list_(pa.float32(), 8))
    ds = lance.write_dataset(pa.table({"id": range(300), "vector": vectors}), uri, enable_stable_row_ids=True)
    ds.create_index("vector", kind, num_partitions=1, **({"num_sub_vectors": 2} if kind == "IVF_PQ" else {}))
    ds.delete("id < 150")
    assert compact(uri, "14.0.0")["message"].startswith("took deleted rows out of vector_idx; rewrote")
    assert (deleted_rows(uri), stored_vectors(uri)) == (0, 150)
