"""Where a partial upsert would double its hits, a search index gets no more fragments than it had."""

from __future__ import annotations

from pathlib import Path

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine.lancelib import entries
from engine.lancelib.descriptions import type_of
from engine.lancelib.table import Table
from engine.outcome import Outcome
from engine.tests.test_erasure import erase
from engine.tests.test_maintenance import keep

OLD = "4.0.0"
FIXED = "7.0.0"


def rows(keys: range) -> pa.Table:
    points = np.random.default_rng(keys.start).random(4 * len(keys), np.float32)
    vectors = pa.FixedSizeListArray.from_arrays(pa.array(points), 4)
    return pa.table({"id": keys, "text": [f"owl w{key}" for key in keys], "note": keys, "vector": vectors})


def table(folder: Path, column: str = "text", first: int = 1) -> lance.LanceDataset:
    """Index so many fragments, and append two more."""
    ds = lance.write_dataset(rows(range(100)), folder, max_rows_per_file=100 // first, data_storage_version="2.0")
    if column == "text":
        ds.create_scalar_index(column, "INVERTED")
    else:
        ds.create_index(column, "IVF_FLAT", num_partitions=1)
    for start in (100, 110):
        ds.insert(rows(range(start, start + 10)))
    return ds


def patch(ds: lance.LanceDataset, key: int, column: str = "text") -> None:
    """Replace a column in place, as the partial upsert of such a Lance does."""
    fragment = next(f for f in ds.get_fragments() if f.count_rows(f"id = {key}"))
    updated, fields = fragment.update_columns(rows(range(key, key + 1)).select(["id", column]), left_on="id")
    operation = lance.LanceOperation.Update(updated_fragments=[updated], fields_modified=fields)
    lance.LanceDataset.commit(ds.uri, operation, ds.version)


def covered(uri: str) -> int:
    [index] = lance.dataset(uri).describe_indices()
    return sum(len(segment.fragment_ids) for segment in index.segments)


@pytest.mark.long
@pytest.mark.parametrize("column", ["text", "vector"])
@pytest.mark.parametrize(("reader", "first", "fragments"), [(OLD, 1, 1), (OLD, 2, 2), (FIXED, 1, 3)])
def test_an_erasure_does_not_extend_an_index(tmp_path, column, reader, first, fragments):
    ds = table(tmp_path, column, first)
    ds.delete("id = 7")
    assert f"rebuilt {column}_idx" in erase(ds.uri, oldest_reader=reader)
    assert covered(ds.uri) == (first if column == "vector" else fragments)  # more vectors could cost recall


@pytest.mark.long
@pytest.mark.parametrize("first", ["OPTIMIZE", "COMPACT"])
@pytest.mark.parametrize(("key", "column"), [(5, "text"), (115, "text"), (115, "note")])
def test_an_optimize_leaves_an_index_that_has_survived_such_upserts(tmp_path, first, key, column):
    ds = table(tmp_path)
    patch(ds, key, column)
    keep(ds.uri, first, oldest_reader=OLD)
    lance.dataset(ds.uri).optimize.compact_files()  # it removes their traces
    ds.insert(rows(range(120, 130)))
    ended = keep(ds.uri, "OPTIMIZE", oldest_reader=OLD, accepts_client_bugs=True)
    assert (ended["outcome"], ended["reason"]) == (Outcome.REFUSED, "EXPOSES_BUG")
    assert covered(ds.uri) <= 1
    assert keep(ds.uri, "OPTIMIZE", oldest_reader=FIXED)["outcome"] == Outcome.DONE


def test_an_optimize_cures_double_hits(tmp_path):
    ds = table(tmp_path, first=2)
    patch(ds, 5)
    assert keep(ds.uri, "OPTIMIZE", oldest_reader=OLD)["outcome"] == Outcome.DONE


@pytest.mark.parametrize("kind", ["BTREE", "BITMAP"])
@pytest.mark.parametrize(
    ("column", "first", "patched", "reader", "outcome"),
    [
        ("id", 1, False, OLD, Outcome.REFUSED),
        ("id", 1, True, OLD, Outcome.REFUSED),  # without fragments it is not used
        ("id", 1, False, "6.0.0", Outcome.DONE),
        ("id", 2, False, OLD, Outcome.DONE),  # the application's own index has the bug
        ("third", 1, False, OLD, Outcome.REFUSED),  # a key may repeat
        ("half", 1, False, OLD, Outcome.DONE),  # it is no key
    ],
)
def test_the_index_of_a_key_keeps_its_one_fragment(tmp_path, kind, column, first, patched, reader, outcome):
    ds = keyed_table(tmp_path, kind, column, first)
    if patched:
        patch_key(ds)
    ended = keep(ds.uri, "OPTIMIZE", oldest_reader=reader)
    assert ended["outcome"] == outcome, ended
    assert outcome == Outcome.DONE or "can make its later ones fail" in ended["message"]


@pytest.mark.parametrize("is_deleted", [False, True])
def test_an_optimize_cures_upserts_that_match_twice(tmp_path, is_deleted):
    ds = keyed_table(tmp_path, "BTREE", "id", first=2)
    patch_key(ds)
    if is_deleted:
        lance.dataset(ds.uri).delete("id < 50")
    assert keep(ds.uri, "OPTIMIZE", oldest_reader=OLD)["outcome"] == Outcome.DONE


@pytest.mark.long
@pytest.mark.parametrize(("reader", "fragments"), [(OLD, 1), (FIXED, 2)])
def test_a_compaction_does_not_split_the_only_fragment_of_an_index(tmp_path, reader, fragments):
    ds = lance.write_dataset(pa.table({"id": np.arange(2_700_000)}), tmp_path, max_rows_per_file=2_700_000)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id >= 2150000")
    assert keep(ds.uri, "COMPACT", oldest_reader=reader)["outcome"] == Outcome.DONE
    assert (covered(ds.uri), lance.dataset(ds.uri).stats.dataset_stats()["num_deleted_rows"]) == (fragments, 0)


def keyed_table(folder: Path, kind: str, column: str, first: int) -> lance.LanceDataset:
    keys = np.arange(110)
    keyed = pa.table({"id": keys, "half": keys % 2, "third": keys // 3})
    ds = lance.write_dataset(keyed[:100], folder, max_rows_per_file=100 // first, data_storage_version="2.0")
    ds.create_scalar_index(column, kind)
    ds.insert(keyed[100:])
    return ds


def patch_key(ds: lance.LanceDataset) -> None:
    """The partial upsert of such a Lance writes its key again, too."""
    fragment = ds.get_fragments()[0]
    updated, fields = fragment.update_columns(pa.table({"_rowid": pa.array([0], pa.uint64()), "id": [0]}))
    operation = lance.LanceOperation.Update(updated_fragments=[updated], fields_modified=fields)
    lance.LanceDataset.commit(ds.uri, operation, ds.version)


def test_a_column_that_was_added_is_no_partial_upsert(tmp_path):
    ds = lance.write_dataset(pa.table({"id": range(10)}), tmp_path)
    ds.add_columns({"text": "'owl'"})
    ds.create_scalar_index("text", "INVERTED")
    ds.insert(pa.table({"id": [10], "text": ["fox"]}))
    assert keep(ds.uri, "OPTIMIZE", oldest_reader=OLD, accepts_client_bugs=True)["outcome"] == Outcome.DONE


def fragments_in_index(uri: str) -> set[int]:
    ds = lance.dataset(uri)
    [index] = ds.describe_indices()
    batches = (ids for one in index.segments for ids in entries.row_ids(Table(uri, None), ds, type_of(index), one))
    return {address >> 32 for ids in batches for address in ids.to_pylist()}


@pytest.mark.parametrize(
    ("first", "keys", "reader", "said"),
    [
        (2, [5], OLD, "took old values out of text_idx; rewrote 4 fragments into 1"),
        (2, [5, 55], OLD, "rewrote 2 fragments into 1; fragments with partial upserts stay"),
        (1, [5], OLD, "rewrote 2 fragments into 1; fragments with partial upserts stay"),
        (1, [115], OLD, "rewrote 2 fragments into 1"),  # the index never had that row
        (1, [5], FIXED, "rewrote 3 fragments into 2"),
    ],
)
def test_a_compaction_leaves_no_old_words_of_a_fragment_that_is_gone(tmp_path, first, keys, reader, said):
    ds = table(tmp_path, first=first)
    for key in keys:
        patch(lance.dataset(ds.uri), key)
    ended = keep(ds.uri, "COMPACT", oldest_reader=reader)
    assert ended["message"].partition(" until")[0] == said
    existing = {fragment.fragment_id for fragment in lance.dataset(ds.uri).get_fragments()}
    assert (fragments_in_index(ds.uri) <= existing) == (reader == OLD)


@pytest.mark.parametrize("column", ["text", "vector"])
def test_nor_does_it_once_the_upsert_has_left_no_trace(tmp_path, column):
    ds = table(tmp_path, column, first=2)
    ds.drop_columns(["vector" if column == "text" else "text"])
    patch(ds, 5, column)
    lance.dataset(ds.uri).drop_columns(["id", "note"])
    assert len(lance.dataset(ds.uri).get_fragments()[0].data_files()) == 1
    assert keep(ds.uri, "COMPACT", oldest_reader=OLD)["outcome"] == Outcome.DONE
    assert fragments_in_index(ds.uri) <= {fragment.fragment_id for fragment in lance.dataset(ds.uri).get_fragments()}


def test_old_values_in_an_index_block_no_erasure(tmp_path):
    ds = table(tmp_path)
    patch(ds, 5)
    lance.dataset(ds.uri).delete("id = 7")
    assert "took old values out of text_idx; rewrote" in erase(ds.uri, oldest_reader=OLD)
