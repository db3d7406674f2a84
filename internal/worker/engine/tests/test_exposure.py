"""New rows that expose an older application to a bug are indexed only for an owner who accepts that."""

from __future__ import annotations

import lance
import pyarrow as pa
import pytest

from engine.job import Job
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.request import decode
from engine.safety import exposure, partial_upserts
from engine.tests import test_own_optimize
from engine.tests.test_engine import request
from engine.tests.test_maintenance import keep
from engine.tests.test_partial_upserts import FIXED, OLD, covered, patch, rows, table


@pytest.mark.long
@pytest.mark.parametrize(
    ("column", "stable", "exposed", "fixed"),
    [
        ("text", False, "4.0.0", "6.0.0"),
        ("vector", False, "6.0.0", "7.0.0"),
        ("text", True, "14.0.0", "15.0.0"),
        ("vector", True, "14.0.0", "15.0.0"),
    ],
)
def test_an_index_is_left_alone_whoever_has_asked(tmp_path, column, stable, exposed, fixed):
    ds = test_own_optimize.table(tmp_path, column, stable)
    ds.insert(rows(range(40, 50)))
    ended = keep(ds.uri, "OPTIMIZE", oldest_reader=exposed, by_name=stable)
    assert (ended["outcome"], ended["reason"]) == (Outcome.REFUSED, "EXPOSES_BUG")
    assert "--accept-client-bugs" in ended["message"]
    assert lance.dataset(ds.uri).version == ds.version
    ended = keep(ds.uri, "OPTIMIZE", oldest_reader=fixed)
    assert ended["outcome"] == Outcome.DONE
    assert "once more rows" not in ended["message"]


@pytest.mark.parametrize(("marked", "fragments"), [(True, 2), (False, 1)])
def test_spark_sends_no_partial_upserts(tmp_path, marked, fragments):
    schema = rows(range(1)).schema
    if marked:
        schema = schema.set(3, schema.field(3).with_metadata({"arrow.fixed-size-list.size": "4"}))
    ds = lance.write_dataset(rows(range(40)).cast(schema), tmp_path, data_storage_version="2.0")
    ds.create_index("vector", "IVF_FLAT", num_partitions=1)
    ds.insert(rows(range(40, 50)).cast(schema))
    ended = keep(ds.uri, "OPTIMIZE", oldest_reader=OLD)
    assert (covered(ds.uri), "rows twice" in ended["message"]) == (fragments, not marked)


@pytest.mark.parametrize(
    ("asked", "fragments"),
    [({}, 1), ({"accepts_client_bugs": True}, 3), ({"by_name": True}, 3), ({"oldest_reader": FIXED}, 3)],
)
def test_the_new_index_of_a_rule_has_only_the_largest_fragment(tmp_path, asked, fragments):
    ds = table(tmp_path)
    ds.drop_index("text_idx")
    index = {"index_name": "text_idx", "column_name": "text", "index_type": "INVERTED"}
    assert keep(ds.uri, "CREATE", **index, **{"oldest_reader": OLD} | asked)["outcome"] == Outcome.DONE
    assert covered(ds.uri) == fragments
    assert lance.dataset(ds.uri).describe_indices()[0].num_rows_indexed >= 100


def test_whoever_accepts_the_bug_is_told_of_it(tmp_path):
    ds = table(tmp_path)
    ended = keep(ds.uri, "OPTIMIZE", oldest_reader=OLD, accepts_client_bugs=True)
    assert ended["outcome"] == Outcome.DONE
    assert "can make searches return rows twice" in ended["message"]
    assert covered(ds.uri) == 3


def test_each_index_that_is_left_alone_has_its_own_reason(tmp_path):
    ds = table(tmp_path)
    ds.create_index("vector", "IVF_FLAT", num_partitions=1)
    ds.insert(rows(range(120, 130)))
    ended = keep(ds.uri, "OPTIMIZE", oldest_reader=OLD)
    assert ended["outcome"] == Outcome.NOTHING_TO_DO
    assert {x["index"]: x["code"] for x in ended["skipped"]} == {"text_idx": "EXPOSES_BUG", "vector_idx": "EXPOSES_BUG"}


@pytest.mark.long
def test_segments_of_one_fragment_are_not_merged(tmp_path):
    ds = test_own_optimize.table(tmp_path, "vector")
    ds.insert(rows(range(40, 50)))
    ds.optimize.optimize_indices(num_indices_to_merge=0)
    assert keep(ds.uri, "OPTIMIZE", oldest_reader=OLD)["reason"] == "EXPOSES_BUG"


@pytest.mark.long
@pytest.mark.parametrize("updated", [range(7, 8), range(39, 40), range(20)], ids=["inner", "last", "a fragment"])
@pytest.mark.parametrize(("column", "stale", "right"), [("text", "7.0.0", "8.0.0"), ("vector", "9.0.0", "10.0.0")])
def test_updated_rows_that_are_found_twice_are_indexed(tmp_path, column, stale, right, updated):
    ds = test_own_optimize.table(tmp_path, column, stable=True)
    ds.merge_insert("id").when_matched_update_all().execute(rows(updated))
    assert keep(ds.uri, "OPTIMIZE", oldest_reader=right)["reason"] == "EXPOSES_BUG"
    assert keep(ds.uri, "OPTIMIZE", oldest_reader=stale)["outcome"] == Outcome.DONE


@pytest.mark.long
@pytest.mark.parametrize("asked", [{"by_name": True}, {"erasure_json": "{}"}], ids=["compaction", "erasure"])
def test_a_compaction_keeps_updated_rows_in_a_text_index_and_adds_no_others(tmp_path, asked):
    ds = test_own_optimize.table(tmp_path, "text", stable=True)
    ds.merge_insert("id").when_matched_update_all().execute(rows(range(10, 16)))
    ds.insert(rows(range(40, 50)))
    assert keep(ds.uri, "COMPACT", oldest_reader="7.0.0", **asked)["outcome"] == Outcome.DONE
    ds = lance.dataset(ds.uri)
    (segment,) = ds.describe_indices()[0].segments
    indexed = ds.scanner(["id"], fragments=[f for f in ds.get_fragments() if f.fragment_id in segment.fragment_ids])
    assert sorted(indexed.to_table()["id"].to_pylist()) == list(range(40))

    assert keep(ds.uri, "OPTIMIZE", oldest_reader="7.0.0")["reason"] == "EXPOSES_BUG"
    ds.merge_insert("id").when_matched_update_all().execute(rows(range(20, 21)))
    assert keep(ds.uri, "OPTIMIZE", oldest_reader="7.0.0")["outcome"] == Outcome.DONE


@pytest.mark.long
def test_updated_rows_do_not_narrow_the_rebuild_of_a_scalar_index(tmp_path):
    ds = lance.write_dataset(rows(range(40)), tmp_path, enable_stable_row_ids=True)
    ds.create_scalar_index("id", "BTREE")
    ds.merge_insert("id").when_matched_update_all().execute(rows(range(10, 16)))
    ds.insert(rows(range(40, 50)))
    job = Job(decode(request(ds.uri, "COMPACT", oldest_reader="7.0.0")), Supervisor())
    assert exposure.with_updated_rows(job, ds, ds.describe_indices()[0]) == set()


@pytest.mark.long
@pytest.mark.parametrize(
    ("asked", "was_patched", "outcome", "fragments"),
    [
        ({}, False, Outcome.REFUSED, 1),
        ({"accepts_client_bugs": True}, False, Outcome.DONE, 3),
        ({"accepts_client_bugs": True}, True, Outcome.REFUSED, 1),
        ({"by_name": True}, True, Outcome.DONE, 3),
    ],
)
def test_a_rebuild_covers_all_rows_or_is_refused(tmp_path, asked, was_patched, outcome, fragments):
    """A rule would repeat one that leaves the new rows out, since they still outnumber the indexed ones."""
    ds = table(tmp_path)
    if was_patched:
        patch(ds, 115, "note")
    index = {"index_name": "text_idx", "column_name": "text", "index_type": "INVERTED"}
    assert keep(ds.uri, "REPLACE", oldest_reader=OLD, **index, **asked)["outcome"] == outcome
    assert covered(ds.uri) == fragments


@pytest.mark.long
@pytest.mark.parametrize(("reader", "outcome"), [("2.0.0", Outcome.DONE), ("3.0.0", Outcome.REFUSED)])
def test_an_application_may_be_known_to_send_no_partial_upserts(tmp_path, reader, outcome):
    ds = lance.write_dataset(rows(range(40)), tmp_path, data_storage_version="2.0")
    ds.create_scalar_index("text", "INVERTED", remove_stop_words=False, format_version=1)
    ds.insert(rows(range(40, 50)))
    ds.add_columns(dict.fromkeys(["category", "scope", "importance", "timestamp", "metadata"], "'x'"))
    assert keep(ds.uri, "OPTIMIZE", oldest_reader=reader)["outcome"] == outcome


@pytest.mark.long
@pytest.mark.parametrize(
    ("column", "by_name", "rebuilt"), [("text", False, 1), ("vector", True, 1), ("vector", False, 0)]
)
def test_the_compaction_of_a_rule_retrains_no_vector_index(tmp_path, column, by_name, rebuilt):
    ds = test_own_optimize.table(tmp_path, column, stable=True)
    ds.delete("id < 10")
    ds.insert(rows(range(40, 50)))
    ended = keep(ds.uri, "COMPACT", oldest_reader="14.0.0", by_name=by_name)
    assert ended.get("figures", {}).get("indexes_rebuilt", 0) == rebuilt, ended
    assert ("fragments with deleted rows stay" in ended["message"]) != rebuilt
    assert lance.dataset(ds.uri).describe_indices()[0].num_rows_indexed == 30


@pytest.mark.long
def test_the_many_entries_of_a_multivector_are_not_stale(tmp_path):
    points = pa.array([[[n, 1.0], [1.0, n]] for n in range(300)], pa.list_(pa.list_(pa.float32(), 2)))
    ds = lance.write_dataset(pa.table({"points": points}), tmp_path)
    ds.create_index("points", "IVF_FLAT", metric="cosine", num_partitions=1)
    assert not partial_upserts.is_stale(ds, ds.describe_indices()[0])
