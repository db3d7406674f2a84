"""With stable row ids, no compaction lets the optimize() of a Lance before 9 put updated rows out of sight."""

from __future__ import annotations

import json
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance.fragment import FragmentMetadata

from engine.lancelib import rowids
from engine.maintenance import tiers
from engine.outcome import Outcome
from engine.tests.test_maintenance import keep
from engine.tests.test_rowids import hidden

OLD = "7.0.0"
MERGE = {"merge_only": True, "merge_floor_bytes": tiers.LIMITS.floor}


def upserted(folder: Path, keys: range = range(1, 90, 6), indexed: bool = True) -> str:
    """Upsert each key by itself, into a table with the first hundred."""
    ds = lance.write_dataset(pa.table({"id": range(100), "text": ["old"] * 100}), folder, enable_stable_row_ids=True)
    if indexed:
        ds.create_scalar_index("text", "INVERTED")
    for key in keys:
        row = pa.table({"id": [key], "text": ["new"]})
        ds.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(row)
    return str(folder)


def sizes(uri: str) -> list[int]:
    return [f.count_rows() for f in lance.dataset(uri).get_fragments()]


def sequences(uri: str) -> list[bytes]:
    return [bytes(f.metadata.row_id_meta.asdict()["Inline"]) for f in lance.dataset(uri).get_fragments()]


def optimize_twice(uri: str) -> None:
    """Lance still chooses the fragments as the older releases do. The pinned histories use one of those."""
    for _ in range(2):
        lance.dataset(uri).optimize.compact_files(num_threads=1)
        lance.dataset(uri).optimize.optimize_indices(num_indices_to_merge=1)


@pytest.mark.parametrize(("reader", "first"), [(OLD, "old"), ("9.0.0", "new")])
def test_the_applications_optimize_keeps_merged_rows_behind_their_old_fragment(tmp_path, reader, first):
    uri = upserted(tmp_path)
    before = lance.dataset(uri).to_table(with_row_id=True)
    assert keep(uri, "COMPACT", oldest_reader=reader, **MERGE)["outcome"] == Outcome.DONE
    assert lance.dataset(uri).to_table(with_row_id=True) == before
    optimize_twice(uri)
    assert lance.dataset(uri).to_table()["text"][0].as_py() == first


def test_the_halves_are_not_merged_again(tmp_path):
    uri = upserted(tmp_path, range(1, 90, 10))
    keep(uri, "COMPACT", oldest_reader=OLD, **MERGE)
    assert sizes(uri) == [91, 5, 4]
    assert keep(uri, "COMPACT", oldest_reader=OLD, merge_floor_bytes=0)["outcome"] == Outcome.NOTHING_TO_DO


@pytest.mark.parametrize(("keys", "indexed"), [(range(100, 110), True), (range(1, 90, 9), False)])
def test_new_rows_and_tables_without_an_index_get_one_fragment(tmp_path, keys, indexed):
    uri = upserted(tmp_path, keys, indexed)
    keep(uri, "COMPACT", oldest_reader=OLD, **MERGE)
    assert sizes(uri)[-1] >= 10


@pytest.mark.long
@pytest.mark.parametrize(("reader", "outcome"), [(OLD, Outcome.DONE), ("9.0.0", Outcome.NOTHING_TO_DO)])
@pytest.mark.parametrize("kind", [{}, MERGE])
def test_a_compaction_brings_hidden_rows_back(tmp_path, kind, reader, outcome):
    uri = upserted(tmp_path)
    keep(uri, "COMPACT", **MERGE)
    optimize_twice(uri)
    before = lance.dataset(uri).to_table(with_row_id=True)
    assert keep(uri, "COMPACT", oldest_reader=reader, **kind)["outcome"] == outcome
    assert any(map(hidden, sequences(uri))) == (outcome != Outcome.DONE)
    assert lance.dataset(uri).to_table(with_row_id=True) == before
    assert keep(uri, "COMPACT", oldest_reader=reader)["outcome"] == Outcome.NOTHING_TO_DO


GAPPED = [n for n in range(100) if n != 50]


@pytest.mark.parametrize(
    ("parts", "hides"),
    [([GAPPED], False), ([GAPPED, [50]], False), ([[50], GAPPED], True), ([[200], GAPPED], False)],
)
def test_only_a_later_gap_hides_a_row(parts, hides):
    sequence = b"".join(rowids.encoded(pa.array(ids, pa.uint64())) for ids in parts)
    stored = {"id": 0, "files": [], "physical_rows": 100, "row_id_meta": {"Inline": list(sequence)}}
    assert rowids.hides_rows(FragmentMetadata.from_json(json.dumps(stored))) == hides
