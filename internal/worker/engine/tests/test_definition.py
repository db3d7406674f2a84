"""A rebuild is the same index, and one that the table's readers can use."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import lance
import pytest
from lance.indices import IndexConfig

from engine.indexes import definition
from engine.outcome import Outcome
from engine.tests.conftest import ROWS, rows
from engine.tests.test_engine import append, request, run
from engine.tests.test_maintenance import keep

TUNED = [
    ("text", "INVERTED", {"base_tokenizer": "icu", "with_position": True, "max_token_length": None}),
    ("text", "INVERTED", {"custom_stop_words": ["lance"], "language": "German", "format_version": 1}),
    ("text", "INVERTED", {"base_tokenizer": "ngram", "min_ngram_length": 2, "prefix_only": True}),
    ("text", "INVERTED", {"analyzer": "code", "split_identifiers": True, "block_size": 256}),
    ("id", "BTREE", {"zone_size": 100}),
    ("id", "ZONEMAP", {"rows_per_zone": 100}),
    ("id", "BLOOMFILTER", {"number_of_items": 100, "probability": 0.01}),
    ("vector", "IVF_HNSW_SQ", {"m": 48, "ef_construction": 400, "max_level": 5, "metric": "cosine"}),
    ("vector", "IVF_PQ", {"num_bits": 4, "num_sub_vectors": 4, "num_partitions": 3, "max_iters": 7}),
    ("vector", "IVF_FLAT", {"metric": "dot", "target_partition_size": 100, "sample_rate": 50}),
    ("vector", "IVF_RQ", {"num_bits": 3}),
]


def create(uri, column, kind, parameters):
    ds = lance.dataset(uri)
    if column == "vector":
        ds.create_index(column, kind, name="idx", **parameters)
    elif column == "id":
        ds.create_scalar_index(column, IndexConfig(kind.lower(), parameters), name="idx")
    else:
        ds.create_scalar_index(column, kind, name="idx", **parameters)


def described(uri):
    """All that Lance itself says of the index, but for what training draws at random."""
    ds = lance.dataset(uri)
    (index,) = ds.describe_indices()
    stats = ds.stats.index_stats("idx")["indices"][0]
    stats = {k: v for k, v in stats.items() if k not in ("uuid", "uri", "sub_index", "partitions", "loss", "centroids")}
    details = dict(index.details)
    if stats.get("num_partitions") == 1:
        details.pop("target_partition_size", None)
    return {"type": index.index_type, "format": index.segments[0].index_version} | details | stats


def replace(uri, column, kind, named=None, **more):
    return run(request(uri, "REPLACE", column, kind, properties_json=json.dumps(named or {}), **more))


@pytest.mark.parametrize(("column", "kind", "parameters"), TUNED)
@pytest.mark.long
def test_a_rebuild_keeps_every_parameter(uri, column, kind, parameters):
    create(uri, column, kind, parameters)
    before = described(uri)
    lance.dataset(uri).shallow_clone(f"{uri}-clone", 2)
    for table in (f"{uri}-clone", uri):
        ended = replace(table, column, "IVF_PQ" if column == "vector" else kind)  # the master's guess
        assert ended["outcome"] == Outcome.DONE, ended
        assert described(table) == before


@pytest.mark.long
def test_only_what_is_named_changes(uri):
    create(uri, "vector", "IVF_HNSW_SQ", {"m": 48, "ef_construction": 400, "metric": "cosine"})
    assert (
        replace(uri, "vector", "IVF_HNSW_FLAT", {"index_type": "IVF_HNSW_FLAT", "m": "30"})["outcome"] == Outcome.DONE
    )
    now = described(uri)
    assert (now["type"], now["metric_type"]) == ("IVF_HNSW_FLAT", "cosine")
    assert (now["hnsw"]["max_connections"], now["hnsw"]["construction_ef"]) == (30, 400)


@pytest.mark.parametrize(
    ("parameters", "partitions"), [({"target_partition_size": 200}, 9), ({"num_partitions": 1}, 1)]
)
@pytest.mark.sampled
def test_partitions_follow_the_size_of_the_table(uri, parameters, partitions):
    create(uri, "vector", "IVF_FLAT", parameters)
    lance.write_dataset(rows(2 * ROWS), uri, mode="append")
    assert replace(uri, "vector", "IVF_FLAT")["outcome"] == Outcome.DONE
    assert described(uri)["num_partitions"] == partitions


@pytest.mark.parametrize("case", [TUNED[0], TUNED[7]])
@pytest.mark.long
def test_an_index_that_lost_its_files_is_rebuilt_from_the_manifest(uri, case):
    create(uri, *case)
    before = described(uri)
    shutil.rmtree(Path(uri, "_indices"))
    ended = replace(uri, *case[:2])
    assert ended["outcome"] == Outcome.DONE, ended
    assert described(uri) == before


def test_a_vector_parameter_that_cannot_be_set_stops_the_rebuild(uri, monkeypatch):
    create(uri, "vector", "IVF_RQ", {})
    monkeypatch.setattr(definition, "FIXED_DETAILS", {})
    ended = replace(uri, "vector", "IVF_RQ")
    assert (ended["outcome"], ended["retry"], lance.dataset(uri).version) == (Outcome.REFUSED, False, 2)
    assert "rotation_type=fast" in ended["message"]


def test_a_text_parameter_that_pylance_ignores_stops_the_commit(uri, monkeypatch):
    create(uri, *TUNED[0])
    monkeypatch.setattr(definition, "arguments", lambda kind, _: {"index_type": kind})
    ended = replace(uri, "text", "INVERTED")
    assert (ended["outcome"], lance.dataset(uri).version) == (Outcome.REFUSED, 2)
    assert "base_tokenizer=icu" in ended["message"]


def test_old_readers_get_the_old_text_format(uri):
    create(uri, "text", "INVERTED", {"with_position": True})
    assert replace(uri, "text", "INVERTED", text_format_version=1)["outcome"] == Outcome.DONE
    assert (described(uri)["format"], described(uri)["with_position"]) == (1, True)


def test_no_job_writes_an_index_that_readers_cannot_use(uri):
    create(uri, "vector", "IVF_RQ", {})
    append(uri)
    old = {"oldest_reader": "7.0.0", "unreadable_index_types": {"IVF_RQ": "Lance 8.0"}}
    for ended in (replace(uri, "vector", "IVF_PQ", **old), keep(uri, "OPTIMIZE", **old), keep(uri, "COMPACT", **old)):
        assert (ended["outcome"], "needs Lance 8.0" in ended["message"]) == (Outcome.REFUSED, True), ended
    assert lance.dataset(uri).version == 3


@pytest.mark.long
def test_the_largest_segment_says_what_the_graph_is(uri):
    ds = lance.dataset(uri)
    parts = [
        ds.create_index_uncommitted("vector", "IVF_HNSW_FLAT", name="idx", num_partitions=1, fragment_ids=ids, m=m)
        for ids, m in (([0], 20), ([1, 2], 48))
    ]
    lance.LanceDataset.commit(uri, lance.LanceOperation.CreateIndex(parts, []), read_version=1)
    assert replace(uri, "vector", "IVF_PQ")["outcome"] == Outcome.DONE
    assert described(uri)["hnsw"]["max_connections"] == 48


def test_a_tantivy_index_stops_a_compaction_and_outlasts_a_cleanup(uri):
    index = Path(uri, "_indices", "fts", "meta.json")
    index.parent.mkdir(parents=True)
    index.write_text("{}")
    ended = keep(uri, "COMPACT")
    assert (ended["outcome"], "Tantivy" in ended["message"], lance.dataset(uri).version) == (Outcome.REFUSED, True, 1)
    lance.dataset(uri).update_config({"some": "change"})
    assert (keep(uri, "CLEANUP", orphan_age_ms=0)["outcome"], index.exists()) == (Outcome.DONE, True)
