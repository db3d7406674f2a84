"""The chosen index returns what a scan returns, under any filter, at any size of the table and its fragments."""

from __future__ import annotations

from pathlib import Path

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine.indexes import parts
from engine.lancelib import flat
from engine.outcome import Outcome
from engine.tests.conftest import warnings_of
from engine.tests.test_engine import request, run
from engine.tests.test_recall import DIMENSION, checked, chosen, column, embeddings, measured, named

SEGMENT = 1000  # rows that fit the memory
FILTERS = (None, "id % 100 = 7", "id IN (3, 500, 900, 1500, 2500)")


def rows(start: int, count: int, kind: type = np.float32) -> pa.Table:
    """Some rows have no vector, or one without a distance."""
    vectors = embeddings(count, start).astype(kind)
    vectors[11::200], vectors[12::200] = np.nan, 0
    ids = np.arange(start, start + count)
    values = pa.FixedSizeListArray.from_arrays(vectors.ravel(), DIMENSION, mask=pa.array(ids % 200 == 13))
    return pa.table({"id": ids, "vector": values})


def write(uri: Path | str, *fragments: int, kind: type = np.float32, **options: object) -> str:
    start = lance.dataset(uri).count_rows() if Path(uri).exists() else 0
    for count in fragments:
        lance.write_dataset(rows(start, count, kind), uri, mode="append" if start else "create", **options)
        start += count
    return str(uri)


def assert_like_a_scan(uri: str, metric: str = "l2", tolerance: float = 1e-5) -> None:
    ds = lance.dataset(uri)
    (index,) = ds.describe_indices()
    assert index.num_rows_indexed == ds.count_rows()
    for query in embeddings(5, 77):
        for where in FILTERS:
            nearest = {"column": "vector", "q": query, "k": 10, "metric": metric}
            found, exact = (
                ds.to_table(["id", "_distance"], where, nearest=nearest | {"use_index": use}, prefilter=True)
                for use in (True, False)
            )
            assert found["_distance"].to_pylist() == pytest.approx(exact["_distance"].to_pylist(), tolerance, 1e-5)
            assert tolerance > 1e-5 or found["id"] == exact["id"]


def segments(uri: str) -> list[list[int]]:
    return [sorted(segment.fragment_ids) for segment in lance.dataset(uri).describe_indices()[0].segments]


def maintain(uri: str, job: str = "OPTIMIZE", **more: object) -> None:
    ended = run(request(uri, job, "", "", **more))
    assert ended["outcome"] == Outcome.DONE, ended["message"]


@pytest.fixture
def little_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(flat, "segment_bytes", lambda: SEGMENT * (4 * DIMENSION + 8))


def test_it_stays_one_partition_as_the_table_grows_and_is_rebuilt(tmp_path: Path) -> None:
    uri = write(tmp_path / "t", 300)
    found = measured(chosen(uri))
    assert (found["type"], found["distance_error"], found["filtered_recall"]) == ("IVF_FLAT", 0, 1)
    write(uri, 20_000)
    maintain(uri)
    lance.dataset(uri).optimize.optimize_indices()
    measured(named(uri, "IVF_FLAT", "REPLACE"))
    write(uri, 100)
    maintain(uri)
    assert {segment["num_partitions"] for segment in lance.dataset(uri).stats.index_stats("idx")["indices"]} == {1}
    assert_like_a_scan(uri)


def test_no_optimize_splits_it_after_an_old_writer_has_dropped_its_details(tmp_path: Path) -> None:
    uri = write(tmp_path / "t", 300)
    lance.dataset(uri).create_index("vector", "IVF_FLAT", name="idx", num_partitions=1)
    write(uri, 20_000)
    maintain(uri, recalls_json='{"indexes": {"idx": {"target": 0.95, "unsplit": true}}}')
    assert {segment["num_partitions"] for segment in lance.dataset(uri).stats.index_stats("idx")["indices"]} == {1}


@pytest.mark.parametrize(
    ("bound", "kind"),
    [
        ({"max_index_bytes": 10_000_000}, "IVF_FLAT"),
        pytest.param({"max_index_share": 0.5}, "IVF_RQ", marks=pytest.mark.long),
    ],
)
def test_only_a_bound_that_it_exceeds_compresses_it(tmp_path: Path, bound: dict[str, float], kind: str) -> None:
    uri = write(tmp_path / "t", 6000)
    found = measured(chosen(uri, min_recall=0.8, **bound))
    assert (found["type"], found["filtered_recall"] >= 0.8) == (kind, True)
    assert found["bytes"] <= bound.get("max_index_bytes", 0.5 * 6000 * 4 * DIMENSION)


def test_a_share_leaves_a_tiny_table_an_index(tmp_path: Path) -> None:
    assert measured(chosen(write(tmp_path / "t", 20), max_index_share=0.1))["type"] == "IVF_FLAT"


def test_without_a_bound_a_reader_that_needs_codes_gets_no_index(tmp_path: Path) -> None:
    uri = write(tmp_path / "t", 300, kind=np.float16, data_storage_version="2.0")
    ended = chosen(uri, oldest_reader="4.0.0")
    assert (ended["outcome"], lance.dataset(uri).describe_indices()) == (Outcome.REFUSED, [])


@pytest.mark.parametrize("kind", [np.float16, np.float64])
@pytest.mark.parametrize("consent", [{"knows_readers": True}, {"by_name": True}])
def test_a_rule_builds_no_index_that_an_unnamed_reader_cannot_search(
    tmp_path: Path, kind: type, consent: dict[str, bool]
) -> None:
    uri = write(tmp_path / "t", 300, kind=kind)
    for generous in ({}, {"max_index_bytes": 10**9}):
        ended = chosen(uri, **generous)
        assert (ended["outcome"], lance.dataset(uri).describe_indices()) == (Outcome.REFUSED, [])
        assert ("--oldest-reader" in ended["message"], "--max-size" in ended["message"]) == (True, False)
    assert measured(chosen(uri, **consent))["type"] == "IVF_FLAT"
    assert measured(chosen(uri, "REPLACE"))["type"] == "IVF_FLAT"  # its readers cope with it


@pytest.mark.usefixtures("little_memory")
@pytest.mark.parametrize(
    ("metric", "kind", "options"),
    [
        ("cosine", np.float32, {}),
        ("l2", np.float32, {"enable_stable_row_ids": True}),
        pytest.param("dot", np.float32, {"data_storage_version": "2.0"}, marks=pytest.mark.long),
        pytest.param("cosine", np.float16, {"data_storage_version": "2.1"}, marks=pytest.mark.long),
    ],
)
def test_no_segment_exceeds_the_memory_unless_its_fragment_does(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, metric: str, kind: type, options: dict[str, object]
) -> None:
    monkeypatch.setattr(parts, "PART", 1)
    size = 4 // np.dtype(kind).itemsize
    uri = write(tmp_path / "t", 400 * size, 400 * size, 2500 * size, 900 * size, kind=kind, **options)
    lance.dataset(uri).delete("id % 50 = 1")
    found = measured(chosen(uri, metric=metric, by_name=True))
    assert (found["recall"], "compared with the table" in warnings_of(found)[-1]) == (1, True)
    assert segments(uri) == [[0, 1], [2], [3]]
    assert len(list(Path(uri).glob("_indices/*"))) == 3

    write(uri, 3000 * size, 600 * size, 600 * size, kind=kind)
    maintain(uri)
    assert segments(uri) == [[0, 1], [2], [3], [4], [5], [6]]
    assert_like_a_scan(uri, metric, 1e-5 if kind == np.float32 else 1e-2)
    assert measured(checked(uri))["recall"] == 1


@pytest.mark.usefixtures("little_memory")
def test_beyond_the_limit_on_segments_a_small_write_rewrites_no_large_one(tmp_path: Path) -> None:
    uri = write(tmp_path / "t", *[900] * 11, 500)
    measured(chosen(uri))
    built = segments(uri)
    for _ in range(4):
        maintain(write(uri, 20))
    after = segments(uri)
    assert (len(built), after[:12], len(after) <= 14) == (12, built, True)


@pytest.mark.usefixtures("little_memory")
def test_a_divided_index_follows_updates_and_a_compaction(tmp_path: Path) -> None:
    uri = write(tmp_path / "t", 900, 2500, 900)
    measured(chosen(uri))
    changed = pa.table({"id": [3, 1500], "vector": column(embeddings(2, 77))})
    lance.dataset(uri).merge_insert("id").when_matched_update_all().execute(changed)
    lance.dataset(uri).delete("id % 4 = 1")
    maintain(uri)
    maintain(uri, "COMPACT")
    assert_like_a_scan(uri)


@pytest.mark.usefixtures("little_memory")
@pytest.mark.parametrize(("fragments", "reader"), [((3000,), ""), ((900, 900, 900), "2.0.0")])
def test_what_cannot_be_divided_is_one_segment(tmp_path: Path, fragments: tuple[int, ...], reader: str) -> None:
    uri = write(tmp_path / "t", *fragments, data_storage_version="2.0")
    measured(chosen(uri, oldest_reader=reader, accepts_client_bugs=True))
    assert len(segments(uri)) == 1
    assert_like_a_scan(uri)


@pytest.mark.usefixtures("little_memory")
@pytest.mark.parametrize("fault", ["miss rows", "a row twice", "does not have"])
def test_wrong_entries_never_go_live(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, fault: str) -> None:
    uri, rows_of = write(tmp_path / "t", 3000), flat.rows_of

    def spoiled(*arguments: object) -> list[pa.Table]:
        right = pa.concat_tables(rows_of(*arguments))
        shifted = right.set_column(1, flat.VECTOR, right[flat.VECTOR].take(np.roll(range(len(right)), 1)))
        return {"miss rows": [right[:1500]], "a row twice": [right, right], "does not have": [shifted]}[fault]

    monkeypatch.setattr(flat, "rows_of", spoiled)
    assert fault in measured(chosen(uri), Outcome.REJECTED)["wrong"]
    assert not list(Path(uri).glob("_indices/*"))
