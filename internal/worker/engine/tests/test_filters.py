"""Good scalar and full-text indexes pass their test, and bad ones do not."""

from __future__ import annotations

import decimal
import random
import shutil
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import lance
import pyarrow as pa
import pytest
from lance.query import DocumentGranularity

from engine.indexes import scalars
from engine.job import Job
from engine.protocol import Supervisor
from engine.quality import columns, filters, timing
from engine.request import decode
from engine.tests.conftest import warnings_of
from engine.tests.test_engine import request, run

N = 300
CHINESE = ["我们在北京大学学习数据库", "今天上海的天气非常好", "向量搜索需要建立索引"]
ODD = [f"it's \\{i}\n\"` %_\\" for i in range(N)]
PROSE = [f"The {i}th runner, number{i}, wasn't running to Café{i % 7}" for i in range(N)]
VALUES = {
    "int8": pa.array([i % 256 - 128 for i in range(N)], pa.int8()),
    "int64": pa.array([-(2**63) + i for i in range(N)]),
    "uint64": pa.array([2**64 - 1 - i for i in range(N)], pa.uint64()),
    "float32": pa.array([float("nan"), float("inf"), -0.0, 0.0, -1e-30, 1 / 7] * (N // 6), pa.float32()),
    "float64": pa.array([(i - 100) / 7e20 for i in range(N)]),
    "string": pa.array(ODD),
    "large_string": pa.array(ODD, pa.large_string()),
    "binary": pa.array([b"\0\xff'%d" % i for i in range(N)]),
    "date": pa.array(range(-5, N - 5), pa.date32()),
    "timestamp": pa.array(range(N), pa.timestamp("ns", "Europe/Berlin")),
    "time": pa.array(range(N), pa.time32("s")),
}
ORDERED = {
    "bool": pa.array([i % 3 == 0 for i in range(N)]),
    "float16": pa.array([i / 7 for i in range(N)], pa.float32()).cast(pa.float16()),
    "decimal": pa.array([decimal.Decimal(i - 9) / 8 for i in range(N)], pa.decimal256(50, 3)),
    "duration": pa.array(range(N), pa.duration("ms")),
}
TEXTS = {"odd": pa.array(ODD), "prose": pa.array(PROSE), "chinese": pa.array(CHINESE * (N // 3))}
LABELS = {
    f"labels of {kind}": pa.array([[i % 100, 7] for i in range(N)], pa.list_(pa.int64())).cast(pa.list_(kind))
    for kind in (pa.int8(), pa.int64(), pa.uint8(), pa.uint64(), pa.float16(), pa.float32(), pa.float64())
}
LISTS = {"words": pa.array([[text, None, "all of them"] for text in PROSE])}
TOKENIZERS = [
    {},
    {"format_version": 1, "with_position": True, "custom_stop_words": ["runner"]},
    *({"base_tokenizer": name} for name in ("whitespace", "icu", "icu/split", "ngram", "code")),
    {"base_tokenizer": "raw", "max_token_length": None},
    {"base_tokenizer": "ngram", "min_ngram_length": 1, "max_ngram_length": 2, "prefix_only": True},
]
GOOD = [
    *((kind, name, {}) for kind in ("BTREE", "BITMAP", "ZONEMAP") for name in VALUES | ORDERED),
    *(("BLOOMFILTER", name, {}) for name in VALUES),
    *((kind, name, {}) for kind in ("NGRAM", "FM") for name in TEXTS),
    *(("INVERTED", "prose", options) for options in TOKENIZERS),
    *(
        pytest.param("INVERTED", name, options, marks=pytest.mark.long)
        for options in TOKENIZERS
        for name in ("odd", "chinese", "words")
    ),
    ("INVERTED", "words", {"document_granularity": DocumentGranularity.LIST_ELEMENT}),
    ("MINHASHLSH", "prose", {}),
    *(("LABEL_LIST", name, {}) for name in LISTS | LABELS),
]
COLUMNS = VALUES | ORDERED | TEXTS | LISTS | LABELS


def indexed(path, values, kind, stable=False, **options):
    ds = lance.write_dataset(pa.table({"My column": values}), path, max_rows_per_file=100, enable_stable_row_ids=stable)
    ds.create_scalar_index("My column", kind, name="idx", **options)
    return ds


def measure(path):
    ds = lance.dataset(path)
    return filters.measure(ds, next(index for index in ds.describe_indices() if index.name == "idx"))


def files(path):
    return next(Path(path, "_indices").iterdir())


def plant(tmp_path):
    """Give one table the index of the other."""
    ds, other = lance.dataset(tmp_path / "table"), lance.dataset(tmp_path / "other")
    (planted,) = other.read_transaction(other.version).operation.new_indices
    shutil.copytree(files(tmp_path / "other"), tmp_path / "table" / "_indices" / planted.uuid)
    old = ds.read_transaction(ds.version).operation.new_indices
    lance.LanceDataset.commit(ds, lance.LanceOperation.CreateIndex([planted], old), read_version=ds.version)


@pytest.mark.parametrize(("kind", "name", "options"), GOOD)
@pytest.mark.long
def test_a_good_index_passes(tmp_path, kind, name, options):
    nulls = 0 if kind == "FM" else 20  # through it, a negated filter finds them
    values = pa.concat_arrays([COLUMNS[name], pa.nulls(nulls, COLUMNS[name].type)])
    ds = indexed(tmp_path, values, kind, stable=len(name) % 2 == 0, **options)
    ds.delete("_rowid % 7 = 0")
    ds.insert(pa.table({"My column": values[:50]}))
    found = measure(tmp_path)
    assert "wrong" not in found, found
    assert found["queries"] and found["query_ms"] and found["scan_ms"], found


@pytest.mark.long
@pytest.mark.parametrize("name", TEXTS)
def test_an_fm_index_with_nulls_is_wrong(tmp_path, name):
    indexed(tmp_path, pa.concat_arrays([COLUMNS[name], pa.nulls(20, COLUMNS[name].type)]), "FM")
    assert "the filter NOT" in measure(tmp_path)["wrong"]


def test_a_negation_that_uses_no_index_is_no_fault(tmp_path):
    ds = lance.write_dataset(pa.table({"meta": [{"source": f"s{i % 5}"} for i in range(600)]}), tmp_path)
    ds.create_scalar_index("meta.source", "FM", name="idx")
    assert "wrong" not in measure(tmp_path)


BAD = [
    *((kind, "float64") for kind in ("BTREE", "BITMAP", "ZONEMAP", "BLOOMFILTER")),
    *((kind, "prose") for kind in ("NGRAM", "FM", "INVERTED", "MINHASHLSH")),
    ("BITMAP", "bool"),
    ("LABEL_LIST", "words"),
]


@pytest.mark.sampled
@pytest.mark.parametrize(("kind", "name"), BAD)
def test_an_index_of_other_rows_is_wrong(tmp_path, kind, name):
    indexed(tmp_path / "table", COLUMNS[name], kind)
    indexed(tmp_path / "other", COLUMNS[name][::-1], kind)
    plant(tmp_path)
    assert " find" in measure(tmp_path / "table")["wrong"]


@pytest.mark.parametrize(("kind", "name"), BAD)
def test_an_index_with_truncated_files_is_wrong(tmp_path, kind, name):
    indexed(tmp_path, COLUMNS[name], kind)
    for file in files(tmp_path).iterdir():
        file.write_bytes(file.read_bytes()[: file.stat().st_size // 2])
    assert "fails" in measure(tmp_path)["wrong"]


@pytest.mark.parametrize(("stored", "wrong"), [(None, True), ("The runner, wasn't running", False)])
def test_lost_rows_are_wrong_and_a_few_other_words_are_not(tmp_path, stored, wrong):
    indexed(tmp_path / "table", COLUMNS["prose"], "INVERTED")
    indexed(tmp_path / "other", pa.array(PROSE[:-20] + [stored] * 20), "INVERTED")
    plant(tmp_path)
    found = measure(tmp_path / "table")
    assert ("wrong" in found, bool(warnings_of(found))) == (wrong, not wrong), found


def test_missing_data_is_not_the_fault_of_the_index(tmp_path):
    indexed(tmp_path, COLUMNS["int8"], "BTREE")
    shutil.rmtree(tmp_path / "data")
    with pytest.raises((OSError, ValueError), match=r"Not found"):
        measure(tmp_path)


@pytest.mark.parametrize("kind", ["BTREE", "BITMAP", "NGRAM", "INVERTED"])
@pytest.mark.parametrize("values", [[], [None] * 5, [""] * 5, [None] * 2000 + ["a needle"]])
def test_a_column_without_values_raises_no_alarm(tmp_path, kind, values):
    indexed(tmp_path, pa.array(values, pa.string()), kind)
    found = measure(tmp_path)
    assert "wrong" not in found
    assert found["queries"] or (warnings_of(found) and not any(values))


@pytest.mark.skipif(not filters.CAN_IGNORE, reason="this pylance chooses among the indexes itself")
def test_the_named_index_is_tested_among_others(uri):
    ds = lance.dataset(uri)
    for name, kind in {"a": "BTREE", "idx": "BITMAP", "z": "ZONEMAP"}.items():
        ds.create_scalar_index("meta.source", kind, name=name)
    for index in ds.describe_indices():
        found = filters.measure(ds, index)
        assert found["queries"] > 3 and "wrong" not in found


def test_a_large_table_is_compared_in_part(tmp_path, monkeypatch):
    monkeypatch.setattr(filters, "ROWS", 100)
    ds = indexed(tmp_path, pa.array(range(1000)), "BTREE")
    (tmp_path / "data" / ds.get_fragments()[3].data_files()[0].path).unlink()
    assert "wrong" not in measure(tmp_path)


@pytest.mark.parametrize("sizes", [[100] * 10, [1000, 3], [1000, 1, 1, 1], [1000, 2] * 3, [3], []])
def test_a_part_is_more_than_the_last_small_append(sizes):
    part = columns.part([mock.Mock(physical_rows=size) for size in sizes], 200)
    assert min(100, sum(sizes)) <= sum(fragment.physical_rows for fragment in part) <= 200 + max(sizes, default=0)


@pytest.mark.long
@pytest.mark.parametrize(("tokenizer", "warns"), [("simple", True), ("ngram", True), ("icu", False)])
def test_words_that_find_nothing_are_reported(tmp_path, tokenizer, warns):
    indexed(tmp_path, COLUMNS["chinese"], "INVERTED", base_tokenizer=tokenizer)
    assert ("base_tokenizer=icu" in str(warnings_of(measure(tmp_path)))) == warns


@pytest.mark.parametrize(
    ("values", "kind", "hint"),
    [
        ([i % 5 for i in range(5000)], "BITMAP", False),
        ([f"user{i}" for i in range(5000)], "BTREE", False),
        ([i if i % 20 == 0 else 0 for i in range(5000)], "BTREE", False),
        ([random.Random(i).choice([0.5, 1.5]) for i in range(5000)], "BTREE", False),
        ([True, False], "BITMAP", False),
        (pa.nulls(5, pa.int8()), "BTREE", False),
        ([["a"], ["b"]], "LABEL_LIST", False),
        (PROSE, "BTREE", True),
    ],
)
def test_a_scalar_column_gets_its_type_by_its_values(tmp_path, values, kind, hint):
    ds = lance.write_dataset(pa.table({"Meta": pa.StructArray.from_arrays([pa.array(values)], ["Value"])}), tmp_path)
    guess = kind if kind == "LABEL_LIST" else "BTREE"
    chosen, hints = scalars.choose(Job(decode(request(str(tmp_path), "CREATE", "meta.value", guess)), Supervisor()), ds)
    assert (chosen, bool(hints)) == (kind, hint)


def test_long_texts_under_an_index_of_whole_values_are_marked(tmp_path):
    uri = lance.write_dataset(pa.table({"text": PROSE}), tmp_path).uri
    (found,) = run(request(uri, "CREATE", "text", "BTREE", choose=True))["measurements"]
    assert (found["long_texts"], found["fetches_rows"]) == (True, True)


@pytest.mark.parametrize(("seconds", "runs"), [(0.001, 18), (0.3, 4), (5, 2)])
def test_slow_queries_are_timed_less_often(monkeypatch, seconds, runs):
    clock = []
    monkeypatch.setattr(timing, "time", SimpleNamespace(monotonic=lambda: sum(clock)))
    monkeypatch.setattr(timing, "run", lambda _: clock.append(seconds) or 1000 * seconds)
    assert (timing.warm([None] * 9), len(clock)) == (1000 * seconds, runs)
