"""With stable row ids, no compaction leaves deleted rows in a search index that an older Lance reads."""

from __future__ import annotations

import lance
import pytest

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
