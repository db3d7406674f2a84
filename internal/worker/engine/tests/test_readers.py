"""What is refused for the sake of older applications. `make compatibility` measures the table that says so."""

from __future__ import annotations

import dataclasses
import json
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine import operations, pin, selftest
from engine.lancelib import pages
from engine.lancelib.manifest import Flags
from engine.maintenance import tiers
from engine.message import Reason
from engine.outcome import Outcome
from engine.request import SelfTest
from engine.safety import applications, compatibility, flags
from engine.safety.features import Features
from engine.tests.conftest import ROWS, rows, warnings_of
from engine.tests.test_engine import request, run
from engine.tests.test_request import used_by

ROW_ADDRESSES = "writer feature flag 2^18"


@pytest.fixture
def findings(monkeypatch) -> list[dict]:
    """Replace the measured findings by a list that the test fills."""
    table = compatibility.table() | {"findings": []}
    monkeypatch.setattr(compatibility, "table", lambda: table)
    monkeypatch.setattr(compatibility, "findings_since", compatibility.findings_since.__wrapped__)
    return table["findings"]


def finding(job: str, kind: str, *features: str, up_to: str = "lance-9.0") -> dict:
    return {"job": job, "type": kind, "features": list(features), "up_to": up_to, "symptoms": ["filter"]}


def job(uri: str, mutation: str, reader: str | None, **more) -> dict:
    asked = request(uri, mutation, older_than_ms=0, **more)
    return run(asked | ({"oldest_reader": reader} if reader else {}))


def refusal(uri: str, mutation: str, reader: str | None, **more) -> str:
    before = lance.dataset(uri).version
    ended = job(uri, mutation, reader, **more)
    assert (ended["outcome"], lance.dataset(uri).version) == (Outcome.REFUSED, before), ended
    return ended["message"]


def done(uri: str, mutation: str, reader: str | None, **more) -> dict:
    ended = job(uri, mutation, reader, **more)
    assert ended["outcome"] == Outcome.DONE, ended
    return ended


@pytest.fixture
def stable(tmp_path) -> str:
    path = str(tmp_path / "stable")
    lance.write_dataset(rows(ROWS), path, max_rows_per_file=ROWS // 3, enable_stable_row_ids=True)
    return path


def test_a_finding_applies_to_every_reader_that_may_meet_an_affected_release(uri, findings):
    findings.append(finding("build", "BTREE", up_to="lance-4.0"))
    for reader in ("0.19.0", "4.0.0", "5.0.0"):  # no LanceDB has Lance 5, so it is not known to be free of it
        assert "needs Lance 6.0 (lancedb 0.32.0, Node client 0.29.0) or newer" in refusal(uri, "CREATE", reader)
    done(uri, "CREATE", "4.0.0", kind="BITMAP", index_name="other")
    done(uri, "CREATE", "6.0.0")


def test_a_person_gets_a_warning_where_the_applications_own_call_does_no_better(uri, findings):
    findings += [finding(name, "BTREE") | {"shared_from": "lance-1.0"} for name in ("build", "optimize", "compact")]
    refusal(uri, "CREATE", "4.0.0")
    refusal(uri, "CREATE", "0.39.0", by_name=True)
    refusal(uri, "CREATE", "4.0.0", by_name=True, choose=True)  # no rule would optimize it
    assert "own create_index" in warnings_of(done(uri, "CREATE", "4.0.0", by_name=True)["measurements"][0])[0]
    lance.write_dataset(rows(50, ROWS), uri, mode="append")
    for mutation in ("OPTIMIZE", "COMPACT"):
        refusal(uri, mutation, "4.0.0", index_name="")
        assert "own optimize()" in done(uri, mutation, "4.0.0", index_name="", by_name=True)["message"]


@pytest.mark.parametrize("facts", applications.known(), ids=lambda facts: facts["name"])
def test_only_a_recognized_application_is_known_to_send_no_distance_ranges(tmp_path, facts):
    row: dict = {}
    for path in facts["columns"]:
        name, _, child = path.partition(".")
        row[name] = row.get(name, {}) | {child: 1} if child else 1
    ds = lance.write_dataset(pa.Table.from_pylist([row]), tmp_path)
    assert applications.searching(ds, facts["vector"]) == facts
    columns_tell = facts["metric"] != "unknown"
    may_send = facts.get("distance_ranges", False) or not columns_tell
    assert Features(ds, facts["vector"]).has("distance_ranges") == may_send
    assert Features(ds, "other").has("distance_ranges")


def test_a_fault_of_the_newest_release_applies_to_every_table(uri, findings):
    findings.append(finding("build", "BTREE", "nulls", up_to="lance-15.0"))
    assert "not released yet" in refusal(uri, "CREATE", None)
    warnings = warnings_of(done(uri, "CREATE", None, column="meta.source")["measurements"][0])
    assert any("with NULLs in the column, this index would need" in warning for warning in warnings)


def test_a_partial_upsert_keeps_working_while_the_first_column_is_null(tmp_path):
    empty = pa.nulls(ROWS, pa.list_(pa.float32(), 4))
    first, last = (str(tmp_path / name) for name in ("first", "last"))
    lance.write_dataset(pa.table({"vector": empty, "id": range(ROWS)}), first)
    lance.write_dataset(pa.table({"id": range(ROWS), "vector": empty}), last)
    assert "NULLs in a column before it" in refusal(first, "CREATE", "9.0.0")
    assert "NULLs in a column before it" in warnings_of(done(last, "CREATE", "9.0.0")["measurements"][0])[0]
    assert "NULLs in a column before it" in refusal(last, "REPLACE", "9.0.0", choose=True)
    done(first, "CREATE", "12.0.0")


def unsafe(ended: dict) -> list[str]:
    """Return the indexes that a job has found to harm the application."""
    notices = [(notice.subject, notice) for notice in ended.get("notices", [])]
    notices += [(m["index"], notice) for m in ended.get("measurements", []) for notice in m.get("notices", [])]
    return [index for index, notice in notices if notice.code == Reason.INDEX_UNSAFE]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["BTREE", "BITMAP"])
@pytest.mark.parametrize("write", ["append", "update"])
def test_nulls_that_arrive_before_an_indexed_key_are_reported(tmp_path, kind, write):
    path = str(tmp_path)
    ds = lance.write_dataset(pa.table({"title": ["a"] * 100, "id": range(100), "category": [1] * 100}), path)
    ds.create_scalar_index("category", kind)  # no upsert matches by it
    done(path, "CREATE", "9.0.0", kind=kind, index_name="key")
    lance.dataset(path).insert(pa.table({"title": ["b"], "id": [100]}))
    assert unsafe(done(path, "OPTIMIZE", "9.0.0", index_name="")) == []

    if write == "append":
        lance.dataset(path).insert(pa.table({"id": [101]}))
    else:
        lance.dataset(path).update({"title": "NULL"}, "id = 5")
    optimized = done(path, "OPTIMIZE", "9.0.0", index_name="")

    assert unsafe(optimized) == unsafe(done(path, "CHECK", "9.0.0", index_name="")) == ["key"]
    assert "index drop TABLE key" in optimized["message"]
    assert "skipped" not in optimized["message"]
    assert unsafe(done(path, "CHECK", "11.0.0", index_name="")) == []
    assert unsafe(done(path, "REPLACE", "9.0.0", kind=kind, index_name="key", by_name=True)) == ["key"]


@pytest.mark.long
@pytest.mark.parametrize("primary", [False, True])
def test_a_named_index_through_which_upserts_lose_writes_is_refused_or_reported(tmp_path, primary):
    path = str(tmp_path)
    marked = {"lance-schema:unenforced-primary-key": "true"} if primary else None
    schema = pa.schema([pa.field("id", pa.int64(), not primary, marked), pa.field("n", pa.int64())])
    ds = lance.write_dataset(pa.table([range(500), range(500)], schema=schema), path)
    source = pa.table([[1, 600 if primary else None], [700, None]], schema=schema)
    ds.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(source)

    assert ("same primary key" if primary else "key is NULL") in refusal(path, "CREATE", "14.0.0")
    assert unsafe(done(path, "CREATE", "14.0.0", column="n", index_name="other")) == []
    assert unsafe(done(path, "CREATE", "14.0.0", index_name="key", by_name=True)) == ["key"]
    assert unsafe(done(path, "CHECK", "14.0.0", index_name="")) == ["key"]
    assert unsafe(done(path, "CHECK", "15.0.0", index_name="")) == []


@pytest.mark.long
@pytest.mark.parametrize("reader", ["11.0.0", "14.0.0"])
def test_no_recall_of_multivectors_is_promised_to_a_lance_that_searches_otherwise(tmp_path, reader):
    path = str(tmp_path)
    vectors = rows(ROWS)["vector"].drop_null().combine_chunks()
    lance.write_dataset(pa.table({"vector": pa.ListArray.from_arrays(range(0, 201, 4), vectors)}), path)
    asked = {"column": "vector", "kind": "IVF_FLAT", "properties_json": json.dumps({"metric": "cosine"})}

    for how in ({}, {"choose": True}, {"by_name": True, "choose": True}, {"by_name": True, "min_recall": 0.9}):
        assert "column=multivector needs Lance 15.0" in refusal(path, "CREATE", reader, **asked, **how)
    built = done(path, "CREATE", reader, by_name=True, **asked)
    for ended in (built, done(path, "REPLACE", reader, **asked), done(path, "CHECK", reader)):
        assert unsafe(ended)
        assert "recall" not in ended["measurements"][0]
    assert "recall" in done(path, "CHECK", None)["measurements"][0]


@pytest.mark.parametrize("maintenance", ["optimize", "compact"])
def test_a_chosen_type_is_one_that_a_rule_maintains(tmp_path, findings, maintenance):
    path = str(tmp_path / "categories")
    lance.write_dataset(pa.table({"id": [n % 5 for n in range(ROWS)]}), path)
    findings.append(finding(maintenance, "BITMAP") | {"shared_from": "lance-1.0"})
    next_type = done(path, "CREATE", "4.0.0", choose=True, by_name=True)["measurements"][0]["type"]
    findings.append(finding(maintenance, "BTREE"))
    why = refusal(path, "REPLACE", "4.0.0", choose=True)
    named = done(path, "REPLACE", "4.0.0")["measurements"][0]["type"]
    assert (next_type, named) == ("BTREE", "BTREE")
    assert "ing BITMAP needs Lance 10.0" in why


@pytest.mark.parametrize(
    ("metric", "reader", "quantized"), [("cosine", "11.0.0", False), ("cosine", "14.0.0", True), ("l2", "11.0.0", True)]
)
@pytest.mark.long
def test_the_choice_avoids_doubled_cosine_distances(uri, metric, reader, quantized):
    asked = {"column": "vector", "kind": "IVF_PQ", "properties_json": json.dumps({"metric": metric})}
    for _ in range(8):  # so that the full vectors exceed any bound
        lance.write_dataset(rows(ROWS, lance.dataset(uri).count_rows()), uri, mode="append")
    asked |= {"choose": True, "min_recall": 0.8, "max_index_share": 1}
    if quantized:
        assert done(uri, "CREATE", reader, **asked)["measurements"][0]["type"].endswith(("_SQ", "_RQ", "_PQ"))
    else:
        assert "raise --max-size" in run(request(uri, "CREATE", oldest_reader=reader, **asked))["message"]


def test_maintenance_skips_only_the_affected_index(uri, findings):
    findings += [finding(name, "IVF_FLAT", "metric=cosine") for name in ("optimize", "compact")]
    ds = lance.dataset(uri)
    for metric in ("cosine", "l2"):
        ds.create_index("vector", "IVF_FLAT", name=metric, metric=metric, num_partitions=1)
    lance.write_dataset(rows(50, ROWS), uri, mode="append")
    ended = done(uri, "OPTIMIZE", "9.0.0", index_name="")
    assert [(s["index"], s["code"]) for s in ended["skipped"]] == [("cosine", "READER_TOO_OLD")]
    message = ended["message"]
    assert ("rows in l2" in message, "skipped cosine" in message) == (True, True), message
    assert "metric=cosine" in refusal(uri, "COMPACT", "9.0.0", index_name="")
    done(uri, "COMPACT", "10.0.0", index_name="")


def append_small(uri: str) -> None:
    lance.write_dataset(rows(50, ROWS), uri, mode="append", max_rows_per_file=10)


def test_a_compaction_leaves_out_the_fragments_of_an_unsafe_index(uri, findings):
    findings += [finding("compact", "BTREE"), finding("compact_unindexed", "BTREE", up_to="lance-4.0")]
    ds = lance.dataset(uri)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id % 2 = 0")
    indexed = [f.fragment_id for f in ds.get_fragments()]
    append_small(uri)
    refusal(uri, "COMPACT", "4.0.0", index_name="")

    assert "the fragments in id_idx stay" in done(uri, "COMPACT", "9.0.0", index_name="")["message"]
    after = lance.dataset(uri)
    assert [f.fragment_id for f in after.get_fragments()][:-1] == indexed
    assert after.describe_indices()[0].segments[0].uuid == ds.describe_indices()[0].segments[0].uuid
    assert "would rewrite id_idx" in refusal(uri, "COMPACT", "9.0.0", index_name="")


def test_a_compaction_gives_up_fragments_that_get_an_unsafe_index_meanwhile(uri, findings, monkeypatch):
    findings.append(finding("compact", "BTREE"))
    append_small(uri)
    before = len(lance.dataset(uri).get_fragments())
    rewrite = pages.compact

    def while_the_application_indexes(*arguments):
        lance.dataset(uri).create_scalar_index("id", "BTREE")
        return rewrite(*arguments)

    monkeypatch.setattr(pages, "compact", while_the_application_indexes)
    ended = job(uri, "COMPACT", "9.0.0", index_name="")
    assert (ended["outcome"], len(lance.dataset(uri).get_fragments())) == (Outcome.CONFLICT, before)


@pytest.mark.parametrize("compacted", [False, True])
def test_an_optimize_for_an_old_reader_leaves_no_vector_that_a_partial_upsert_replaced(uri, compacted, monkeypatch):
    monkeypatch.setattr(tiers.LIMITS, "overhead", 1e18)  # as in a large index
    ds = lance.dataset(uri)
    ds.create_index("vector", "IVF_FLAT", num_partitions=1)
    ds.create_scalar_index("id", "BTREE")  # so that the upsert rewrites the column in place
    ds.merge_insert("id").when_matched_update_all().execute(rows(5).select(["id", "vector"]))
    if compacted:
        ds.delete("id % 5 = 0")
        ds.optimize.compact_files()
    done(uri, "OPTIMIZE", "6.0.0", index_name="")
    segments = lance.dataset(uri).stats.index_stats("vector_idx")["indices"]
    assert sum(p["size"] for s in segments for p in s["partitions"]) == ds.count_rows("vector IS NOT NULL")


def test_features_are_found_in_the_table(uri):
    ds = lance.dataset(uri)
    assert not Features(ds, "vector").has("rewritten_columns")
    ds.create_scalar_index("id", "BTREE")
    ds.merge_insert("id").when_matched_update_all().execute(rows(5).select(["id", "vector"]))
    ds = lance.dataset(uri)
    assert [name for name in ("text", "vector") if Features(ds, name).has("rewritten_columns")] == ["vector"]
    names = ["nulls", "leading_nulls", "stable_row_ids", "column=list", "metric=l2"]
    assert [name for name in names if Features(ds, "id").has(name)] == ["nulls", "metric=l2"]
    assert [name for name in names if not Features(ds, "TAGS").has(name)] == ["stable_row_ids"]


@pytest.mark.long
@pytest.mark.parametrize(("column", "kind"), [("id", "BTREE"), ("id", "ZONEMAP"), ("tags", "LABEL_LIST")])
def test_no_build_adds_a_flag_that_the_reader_lacks(stable, findings, tmp_path, column, kind):
    assert ROW_ADDRESSES in refusal(stable, "CREATE", "14.0.0", column=column, kind=kind)
    assert not list(tmp_path.glob("stable/_indices/*/*"))
    done(stable, "CREATE", "14.0.0", column="vector", kind="IVF_FLAT", index_name="vectors")
    done(stable, "CREATE", None, column=column, kind=kind)


def recommit(uri: str, **changes) -> None:
    """Commit an index of the first fragment, with other metadata than pylance gives it."""
    ds = lance.dataset(uri)
    segment = ds.create_index_uncommitted("id", "BTREE", name="idx", fragment_ids=[0])
    operation = lance.LanceOperation.CreateIndex([dataclasses.replace(segment, **changes)], [])
    lance.LanceDataset.commit(uri, operation, read_version=ds.version)


@pytest.mark.parametrize("forecast", ["tried", "wrong"])
def test_no_optimize_adds_a_flag_that_the_reader_lacks(stable, findings, monkeypatch, forecast):
    if forecast == "wrong":
        monkeypatch.setattr(flags, "forecast", lambda *_: Flags())
    recommit(stable, index_version=0)  # as Lance 14 writes it; in the first fragment, ids and addresses are equal
    before = set(Path(stable).glob("_indices/*"))
    assert ROW_ADDRESSES in refusal(stable, "OPTIMIZE", "12.0.0")
    assert set(Path(stable).glob("_indices/*")) == before
    done(stable, "COMPACT", "12.0.0", index_name="")
    done(stable, "DROP", "12.0.0")


def test_the_segments_of_a_table_with_the_first_naming_scheme_are_read(tmp_path):
    uri = str(tmp_path)
    lance.write_dataset(rows(ROWS), uri, enable_v2_manifest_paths=False)
    recommit(uri, name="future", index_version=99)
    assert "cannot read all of future" in refusal(uri, "CREATE", None)


@pytest.mark.parametrize("distance", [-1, 1])
def test_another_pylance_only_checks(uri, monkeypatch, distance):
    done(uri, "CREATE", None)
    monkeypatch.setattr(lance, "__version__", f"{pin.major(pin.PYLANCE) + distance}.0.0")
    assert (selftest.run(SelfTest())["does"], selftest.run(SelfTest())["types"]) == (["CHECK"], [])
    for mutation in operations.OPERATIONS.keys() - {"CHECK"}:
        ended = job(uri, mutation, None, undoes_json='{"mutation": "DROP"}', where="true")
        assert f"changes tables only with {pin.PYLANCE}" in ended["message"]
    assert f"changes tables only with {pin.PYLANCE}" in job(uri, "CREATE", None, settle=True)["message"]
    assert (done(uri, "CHECK", None)["outcome"], len(lance.dataset(uri).versions())) == (Outcome.DONE, 2)


@pytest.mark.parametrize(
    ("reader", "retries"), [("0.8.0", False), ("0.33.0", False), ("0.38.2", False), ("0.39.0", True), ("", True)]
)
def test_only_measured_releases_are_trusted_to_retry(reader, retries):
    assert compatibility.retries_after_compaction(used_by(reader)) == retries
