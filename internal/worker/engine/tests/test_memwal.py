"""No job locks out the writers of a MemWAL."""

from __future__ import annotations

import uuid
from pathlib import Path

import lance
import pyarrow as pa
import pyarrow.compute as pc
import pytest

from engine.outcome import Outcome
from engine.tests.test_engine import request, run

COUNT = 300


def vectors() -> pa.Array:
    return pa.FixedSizeListArray.from_arrays(pc.random(8 * COUNT, initializer=1).cast("float32"), 8)


def table(tmp_path: Path, column: str, kind: str, **memwal) -> str:
    """Make a table with the index idx and a MemWAL."""
    uri = str(tmp_path / "table")
    data = pa.table({"text": [f"word{i} lance" for i in range(COUNT)], "vector": vectors()})
    key = pa.field("id", pa.int64(), False, {"lance-schema:unenforced-primary-key": "true"})
    lance.write_dataset(data.append_column(key, [range(COUNT)]), uri)
    assert run(request(uri, column=column, kind=kind))["outcome"] == Outcome.DONE
    lance.dataset(uri).initialize_mem_wal(**memwal)
    return uri


def check(uri: str, ended: dict, outcome: Outcome) -> None:
    assert ended["outcome"] == outcome, ended
    assert outcome == Outcome.DONE or "MemWAL maintains idx" in ended["message"]
    assert not list(Path(uri).glob("*mem_wal"))  # the trial has left nothing
    ds = lance.dataset(uri)
    with ds.mem_wal_writer(str(uuid.uuid4())) as writer:
        writer.put(ds.head(1))


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("old", "new", "outcome"),
    [
        (("id", "BTREE"), ("id", "BTREE"), Outcome.DONE),
        (("id", "BTREE"), ("id", "BITMAP"), Outcome.REFUSED),
        (("text", "INVERTED"), ("text", "NGRAM"), Outcome.REFUSED),
        (("vector", "IVF_FLAT"), ("vector", "IVF_SQ"), Outcome.DONE),
    ],
)
def test_a_maintained_index_keeps_a_type_that_writers_can_maintain(tmp_path, old, new, outcome):
    uri = table(tmp_path, *old, maintained_indexes=["idx"], bucket_column="id", num_buckets=4)
    check(uri, run(request(uri, "REPLACE", *new)), outcome)


def test_a_maintained_index_is_not_dropped(tmp_path):
    uri = table(tmp_path, "id", "BTREE", maintained_indexes=["idx"])
    check(uri, run(request(uri, "DROP")), Outcome.REFUSED)


def test_a_maintained_name_is_protected_after_its_index_is_gone(tmp_path):
    uri = table(tmp_path, "id", "BTREE", maintained_indexes=["idx"])
    lance.dataset(uri).drop_index("idx")
    check(uri, run(request(uri, column="id", kind="BITMAP")), Outcome.REFUSED)
    assert len(list(Path(uri, "_indices").iterdir())) == 1


@pytest.mark.long
@pytest.mark.parametrize("maintained", [None, []])
def test_other_indexes_are_free(tmp_path, maintained):
    uri = table(tmp_path, "id", "BTREE", maintained_indexes=maintained)
    assert run(request(uri, "REPLACE", "id", "BITMAP"))["outcome"] == Outcome.DONE
    check(uri, run(request(uri, "DROP")), Outcome.DONE)
