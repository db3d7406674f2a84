"""Before lancedb 0.42, no index that the worker chooses may be one through which upserts match their rows."""

import json

import lance
import pyarrow as pa
import pytest

from engine.keys import possible
from engine.outcome import Outcome
from engine.tests.test_engine import request, run

ROWS = 2000
EQUALS = {"operators": ["equals"]}


@pytest.fixture
def uri(tmp_path) -> str:
    numbers = range(ROWS)
    columns = {
        "id": numbers,
        "name": [f"n{i}" for i in numbers],
        "doc": [i // 20 for i in numbers],
        "chunk": [i % 20 for i in numbers],
        "price": [i / 7 for i in numbers],
    }
    table = pa.table(columns)
    schema = table.schema.set(0, pa.field("id", pa.int64(), nullable=False))
    return lance.write_dataset(table.cast(schema), tmp_path).uri


def built(uri, column, calls=None, **more) -> str:
    """Return the type of the index that a rule gets for a column, or nothing."""
    learned = {} if calls is None else {"calls_json": json.dumps(calls), "guards_keys": True}
    asked = {"index_name": f"{column}_idx", "oldest_reader": "14.0.0", "choose": True} | learned | more
    ended = run(request(uri, "CREATE", column, "BTREE", **asked))
    assert ended["outcome"] in (Outcome.DONE, Outcome.NOTHING_TO_DO), ended
    return ended["measurements"][0]["type"] if ended["outcome"] == Outcome.DONE else ""


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("column", "calls", "more", "expected"),
    [
        ("id", {"key": ["id"]}, {}, "BLOOMFILTER"),
        ("name", EQUALS, {}, "BLOOMFILTER"),
        ("name", {"operators": ["equals", "prefix"]}, {"choose": False}, "BLOOMFILTER"),
        ("name", EQUALS, {"oldest_reader": "15.0.0"}, "BLOOMFILTER"),  # the master does not know the application
        ("name", EQUALS, {"unreadable_index_types": {"BLOOMFILTER": "Lance 13"}}, ""),
        ("id", {"operators": ["range"]}, {}, ""),
        ("price", {"operators": ["range"]}, {}, "BTREE"),
        ("doc", EQUALS, {}, "BITMAP"),
        ("id", {"key": ["id"]}, {"oldest_reader": "15.0.0", "guards_keys": False}, "BTREE"),
    ],
)
def test_a_column_that_can_be_a_key_gets_a_bloom_filter_or_none(uri, column, calls, more, expected):
    assert built(uri, column, calls, **more) == expected


@pytest.mark.long
@pytest.mark.parametrize("key", [[], ["doc", "chunk"]])
def test_one_column_of_a_composite_key_stays_out_of_the_reach_of_upserts(uri, key):
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    assert built(uri, "doc", EQUALS | {"key": key}) == "BITMAP"
    assert built(uri, "chunk", EQUALS | {"key": key}) in ("BLOOMFILTER", "")


def test_a_named_column_gets_a_bloom_filter_only_if_upserts_match_by_it(uri):
    ds = lance.dataset(uri)
    source = ds.to_table(limit=3).set_column(1, "name", pa.array(["a", "b", "c"]))
    source = source.set_column(4, "price", pa.array([-1.0, -2.0, -3.0]))
    ds.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(source)
    assert [built(uri, "id"), built(uri, "name")] == ["BLOOMFILTER", "BTREE"]


@pytest.mark.parametrize(("column", "unsafe"), [("name", True), ("doc", False)])
def test_a_check_finds_an_earlier_index_on_a_possible_key(uri, column, unsafe):
    lance.dataset(uri).create_scalar_index(column, "BTREE", name="found")
    ended = run(request(uri, "CHECK", index_name="found", oldest_reader="14.0.0", guards_keys=True))
    assert ("key is NULL" in str(ended["measurements"][0].get("notices"))) == unsafe


@pytest.mark.parametrize(
    ("values", "can_be_key"),
    [([n // 3 for n in range(900)], True), ([None] * 900, True), ([n % 20 for n in range(900)], False)],
)
def test_a_key_may_repeat_or_be_yet_to_come(tmp_path, values, can_be_key):
    ds = lance.write_dataset(pa.table({"id": pa.array(values, pa.int64())}), tmp_path)
    assert possible.completes_key(ds, "id", []) == can_be_key
