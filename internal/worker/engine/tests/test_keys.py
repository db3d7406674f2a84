"""A VERIFY finds the key of a table, and counts its duplicates. It calls no column the key without proof."""

from __future__ import annotations

import json
import random
import uuid
from collections import Counter
from datetime import timedelta

import lance
import pyarrow as pa
import pytest

from engine import budget
from engine.keys import duplicates, hashes, upserts
from engine.tests.conftest import notes_of
from engine.tests.damages import data_file, verify


def rows(numbers, edition: int = 0, **more) -> pa.Table:
    """Each column but `name` fails as a key in another way."""
    columns = {
        "name": [f"secret-{i}" for i in numbers],
        "path": [f"file-{i // 10}" for i in numbers],
        "stamp": [1_000_000 * edition + i for i in numbers],
        "vector": pa.array([[float(i), edition] for i in numbers], pa.list_(pa.float32(), 2)),
    }
    return pa.table(columns | {name: [value(i) for i in numbers] for name, value in more.items()})


def upsert(uri: str, source: pa.Table, on="name", deleting: str = "") -> None:
    merge = lance.dataset(uri).merge_insert(on).when_matched_update_all().when_not_matched_insert_all()
    if deleting:
        merge = merge.when_not_matched_by_source_delete(deleting)
    merge.execute(source)


def key_of(uri: str, **options) -> dict | None:
    report = verify(uri, count_keys=True, **options)
    assert "secret" not in json.dumps(report)
    assert len(notes_of(report)) == 1, notes_of(report)
    return report.get("key")


def counted(columns: list[str], keys: int = 0, extra_rows: int = 0, source: str = "upserts") -> dict:
    return {"columns": columns, "source": source, "duplicates": keys, "extra_rows": extra_rows}


@pytest.fixture
def uri(tmp_path) -> str:
    return str(tmp_path / "table")


@pytest.mark.parametrize("stable", [False, True])
def test_upserts_show_a_key_that_has_duplicates(uri, stable):
    lance.write_dataset(rows([*range(200), 5, 5, 150]), uri, max_rows_per_file=100, enable_stable_row_ids=stable)
    lance.dataset(uri).delete("stamp < 3")
    upsert(uri, rows([5, 6, 30, 500], 1))
    upsert(uri, rows([150, 151], 2).select(["name", "stamp"]))

    assert key_of(uri) == counted(["name"], keys=2, extra_rows=3)


@pytest.mark.sampled
@pytest.mark.parametrize("sample", [20, upserts.SAMPLE])
@pytest.mark.parametrize(
    ("turns", "keys", "extra_rows"),
    [
        ([("a", [1, 500]), ("b", [2, 500])], 1, 1),
        ([("a", [1, 500]), ("b", [150, 500]), ("c", [500])], 1, 2),
        ([("a", [1, *range(500, 900)]), ("b", [2, *range(500, 900)])], 400, 400),
        ([("a", [1, 500]), ("b", [2, 500]), ("a", [500])], 1, 1),
    ],
    ids=["one new key", "three handles", "a whole batch", "one of the two again"],
)
def test_the_duplicates_of_concurrent_upserts_do_not_hide_the_key(uri, monkeypatch, sample, turns, keys, extra_rows):
    monkeypatch.setattr(upserts, "SAMPLE", sample)
    lance.write_dataset(rows(range(200)), uri, max_rows_per_file=100)
    handles = {name: lance.dataset(uri) for name, _ in turns}
    for edition, (name, numbers) in enumerate(turns, 1):
        merge = handles[name].merge_insert("name").when_matched_update_all().when_not_matched_insert_all()
        merge.execute(rows(numbers, edition))

    assert key_of(uri) == counted(["name"], keys, extra_rows)


def test_a_new_key_that_a_source_has_twice_does_not_hide_the_key(uri):
    lance.write_dataset(rows(range(100)), uri)
    upsert(uri, pa.concat_tables([rows([1, 500], 1), rows([500], 2)]))

    assert key_of(uri) == counted(["name"], keys=1, extra_rows=1)


def test_a_clash_that_a_wider_key_explains_leaves_both_as_candidates(uri):
    lance.write_dataset(rows(range(100), tenant=lambda _: 1), uri)
    upsert(uri, rows([1, 500], 1, tenant=lambda _: 1), on=["name", "tenant"])
    upsert(uri, rows([500], 2, tenant=lambda _: 2), on=["name", "tenant"])

    assert key_of(uri) == {"source": "upserts", "candidates": [["name"], ["name", "tenant"]]}


def test_a_plain_update_shows_no_key(uri):
    lance.write_dataset(rows(range(100)), uri).update({"stamp": "-1"}, "stamp = 7")

    assert key_of(uri) is None


def test_columns_that_fit_equally_stay_candidates_until_an_upsert_changes_one(uri):
    lance.write_dataset(rows(range(100), id=int), uri)
    upsert(uri, rows([1, 2], 1, id=int))
    ambiguous = key_of(uri)
    upsert(uri, rows([3], 2, id=lambda i: -i))

    assert ambiguous == {"source": "upserts", "candidates": [["name"], ["id"]], "columns": ["id"], "guessed": True}
    assert key_of(uri) == counted(["name"])


def test_an_upsert_that_also_deletes_gives_only_a_guess(uri):
    lance.write_dataset(rows(range(100)), uri)
    upsert(uri, rows(range(10, 15), 1), deleting="path = 'file-1'")

    assert key_of(uri) == {"source": "upserts", "columns": ["name"], "guessed": True}


@pytest.mark.parametrize("numbers", [[110, 111], [80, 81]])
def test_a_column_that_is_unique_only_in_the_sample_is_not_the_key(uri, monkeypatch, numbers):
    monkeypatch.setattr(upserts, "SAMPLE", 50)
    parts = {"tenant": lambda i: i // 100, "number": lambda i: i % 100}
    lance.write_dataset(rows(range(300), **parts).drop_columns(["name", "path"]), uri, max_rows_per_file=100)
    upsert(uri, rows(numbers, 1, **parts).drop_columns(["name", "path"]), on=["tenant", "number"])

    assert key_of(uri) == counted(["tenant", "number"])


def test_only_upserts_whose_versions_are_left_count(uri):
    lance.write_dataset(rows(range(100)), uri)
    upsert(uri, rows([1], 1))
    lance.dataset(uri).cleanup_old_versions(timedelta(0))
    cleaned = key_of(uri)
    upsert(uri, rows([2, 3], 2))
    lance.dataset(uri).optimize.compact_files()

    assert cleaned is None
    assert key_of(uri) == counted(["name"])


def test_upserts_before_an_overwrite_with_other_columns_do_not_count(uri):
    lance.write_dataset(rows(range(100)), uri)
    upsert(uri, rows([1, 2], 1))
    lance.write_dataset(rows([1, 1], chunk=int), uri, mode="overwrite")

    assert key_of(uri) is None


def test_the_rule_comes_before_the_primary_key_where_the_table_has_its_columns(uri):
    table = rows(range(20))
    primary = pa.field("name", pa.string(), False, {"lance-schema:unenforced-primary-key": "true"})
    lance.write_dataset(table.cast(table.schema.set(0, primary)), uri)

    assert key_of(uri, key=["PATH"]) == counted(["path"], keys=2, extra_rows=18, source="rule")
    assert key_of(uri, key=["other"]) == counted(["name"], source="primary_key")


def test_keys_are_read_only_on_request_and_key_only_checks_no_file(uri):
    lance.write_dataset(rows(range(20)), uri)
    unasked = verify(uri, key=["name"])
    data_file(uri).unlink()

    assert "key" not in unasked
    assert "key" not in verify(uri, key=["name"], count_keys=True)
    assert verify(uri, key=["name"], key_only=True)["key"] == {"columns": ["name"], "source": "rule"}


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (pa.int64(), lambda n: n - 2),
        (pa.string(), lambda n: "x" * (n % 20) + "\0" * (n // 20 % 3) + str(n // 60 or "")),
        (pa.uuid(), lambda n: uuid.UUID(int=n).bytes),
        (pa.timestamp("ns"), int),
    ],
)
def test_counts_are_exact_in_several_passes_with_nulls_and_a_frequent_key(uri, monkeypatch, kind, value):
    dice = random.Random(1)
    numbers = [dice.choice([None, 7, 7, dice.randrange(20_000)]) for _ in range(100_000)]
    lance.write_dataset(pa.table({"k": pa.array([n if n is None else value(n) for n in numbers], kind)}), uri)
    monkeypatch.setattr(duplicates, "PER_KEY", budget.current().room // 40_000)

    found = key_of(uri, key=["k"])

    repeated = [n for key, n in Counter(numbers).items() if key is not None and n > 1]
    assert found == counted(["k"], len(repeated), sum(repeated) - len(repeated), "rule")


def test_a_hash_does_not_depend_on_the_neighbours_of_a_value():
    texts = pa.array(["a", "", "abcdefgh", "abcdefghi", "a"], pa.large_binary())

    alone = [hashes.of_column(texts.slice(i, 1))[0] for i in range(len(texts))]

    assert list(hashes.of_column(texts)) == alone
    assert len(set(alone)) == 4
