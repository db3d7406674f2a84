"""An index on a key is judged by the bytes that the application's upserts write with it and without."""

from __future__ import annotations

import re
from pathlib import Path

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine.calls import history
from engine.message import Reason
from engine.outcome import Outcome
from engine.tests.test_calls import objection
from engine.tests.test_engine import request, run

ROWS, DIMENSION = 6000, 64
THIRD, FEW = range(0, ROWS, 3), range(7, ROWS, 300)


def rows(ids, edition=0, blobs=False) -> pa.Table:
    dice = np.random.default_rng(edition)
    vectors = pa.FixedSizeListArray.from_arrays(pa.array(dice.random(DIMENSION * len(ids), np.float32)), DIMENSION)
    table = pa.table({"id": ids, "label": dice.integers(1 << 60, size=len(ids)), "vector": vectors})
    images = [dice.bytes(1000) for _ in ids]
    if blobs:
        return table.append_column(lance.blob_field("image"), lance.blob_array(images))
    return table.append_column("image", pa.array(images))


@pytest.fixture
def uri(tmp_path) -> str:
    return lance.write_dataset(rows(range(ROWS)), tmp_path, max_rows_per_file=ROWS // 2).uri


def upsert(uri, ids, column) -> int:
    """Return the bytes that it has written."""

    def stored() -> int:
        return sum(path.stat().st_size for path in Path(uri).glob("data/**/*") if path.is_file())

    ds, before = lance.dataset(uri), stored()
    ds.merge_insert("id").when_matched_update_all().execute(rows(ids, ds.version).select(["id", column]))
    return stored() - before


def slowed(uri) -> str:
    ended = run(request(uri, "CHECK", index_name="id_idx"))
    assert ended["outcome"] == Outcome.DONE, ended
    notices = ended["measurements"][0].get("notices", [])
    return "".join(notice.detail for notice in notices if notice.code == Reason.INDEX_SLOWS_WRITES)


def figures(harm: str) -> list[float]:
    return [float(number) * {"k": 1e3, "M": 1e6}[unit] for number, unit in re.findall(r"([\d.]+) ([kM])B", harm)]


@pytest.mark.parametrize("logged", [False, True])
def test_a_backfill_of_labels_gets_its_btree_and_keeps_it(uri, logged):
    moved = upsert(uri, THIRD, "label")

    assert objection(uri, key=["id"], partial_upserts=[{"key": ["id"]}] * logged) == ""

    assert upsert(uri, THIRD, "label") < moved / 20
    assert slowed(uri) == ""


@pytest.mark.parametrize("logged", [False, True])
def test_a_few_vectors_get_none_and_the_figures_are_right(uri, logged):
    moved = upsert(uri, FEW, "vector")

    said = objection(uri, key=["id"], partial_upserts=[{"key": ["id"]}] * logged)

    lance.dataset(uri).create_scalar_index("id", "BTREE")
    rewritten = upsert(uri, range(8, ROWS, 300), "vector")
    assert "seem to send only id, vector" in said
    assert figures(said) == [pytest.approx(rewritten, rel=0.1), pytest.approx(moved, abs=15_000)]


@pytest.mark.parametrize(
    ("upserts", "is_slowed"),
    [
        ([(THIRD, "label")], False),
        ([(FEW, "vector")], True),
        ([(range(ROWS), "vector")], False),
        ([([5], "label")], False),
        ([(THIRD, "label"), (FEW, "vector")], False),
        ([(THIRD, "label"), *[(FEW, "vector")] * 3], True),
    ],
    ids=["labels", "a few vectors", "all vectors", "too little to notice", "mostly labels", "mostly vectors"],
)
def test_a_check_weighs_the_upserts_through_an_index(uri, upserts, is_slowed):
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    for ids, column in upserts:
        upsert(uri, ids, column)

    said = slowed(uri)

    assert ("some upserts send only id, vector" in said, bool(said)) == (is_slowed, is_slowed), said


def test_the_blobs_of_a_moved_row_count(tmp_path):
    uri = lance.write_dataset(rows(range(ROWS), blobs=True), tmp_path).uri
    upsert(uri, THIRD, "vector")

    assert objection(uri, key=["id"]) == ""


def test_upserts_that_were_rolled_back_do_not_count_until_they_are_restored(uri):
    ds = lance.dataset(uri)
    ds.create_scalar_index("id", "BTREE")
    before = ds.version
    upsert(uri, FEW, "vector")

    lance.dataset(uri, before).restore()
    rolled_back = slowed(uri)
    lance.dataset(uri, before + 1).restore()

    assert (rolled_back, "send only id, vector" in slowed(uri)) == ("", True)


def test_changed_rows_are_told_from_nans_and_nulls():
    were = pa.table({"a": [float("nan"), None, 1.0, None] * 8, "b": [[1], None, [2], [3]] * 8})
    are = pa.table({"a": [float("nan"), None, 1.0, 2.0] * 8, "b": [[1], None, [2, 2], [3]] * 8})

    assert history.changed_share(were, are) == 0.5


@pytest.mark.parametrize(("count", "length"), [(0, 32), (64, 64), (1000, 96)])
def test_a_spread_stays_within_its_spans(count, length):
    spans = [range(10, 60), range(100, 100), range(200, 250)]

    positions = history.spread(spans, count)

    assert (len(set(positions)), set(positions) <= {*spans[0], *spans[2]}) == (length, True)
