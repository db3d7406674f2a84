"""If the file of an update is lost, that one write is taken back."""

from __future__ import annotations

from pathlib import Path

import lance
import pytest

from engine.outcome import Outcome
from engine.tests.damages import (
    actions,
    append,
    content,
    data_file,
    deletion_file,
    harm,
    lose,
    manifests,
    plain,
    repair,
    rows,
    undo,
    verify,
)
from engine.tests.test_repair import loss, unasked, upsert

WRITES = {
    "upsert": lambda ds: upsert(ds.uri, 90, 220),
    "update": lambda ds: ds.update({"text": "'new'"}, "id >= 90 AND id < 250"),
    "partial upsert": lambda ds: (
        ds.merge_insert("id").when_matched_update_all().execute(rows(90, 20, "new").select(["id", "text"]))
    ),
}
LATER = {
    "append": lambda ds: append(ds.uri, 1000),
    "delete of its rows": lambda ds: ds.delete("id IN (3, 95, 105, 305)"),
    "upsert of other rows": lambda ds: upsert(ds.uri, 0, 10, "later"),
    "index": lambda ds: (append(ds.uri, 1000), lance.dataset(ds.uri).optimize.optimize_indices()),
}


def written(uri: str, write: str, pattern: str = "data/*") -> list[Path]:
    before = set(Path(uri).glob(pattern))
    WRITES[write](lance.dataset(uri))
    return sorted(set(Path(uri).glob(pattern)) - before)


@pytest.mark.long
@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("later", LATER)
@pytest.mark.parametrize("write", WRITES)
def test_the_table_is_as_if_that_write_had_not_happened(tmp_path, write, later, stable):
    uri, twin = str(tmp_path / "table"), str(tmp_path / "twin")
    for path in (uri, twin):
        plain(path, enable_stable_row_ids=stable).create_scalar_index("id", "BTREE")
    files = written(uri, write)
    for path in (uri, twin):
        LATER[later](lance.dataset(path))
    count, handle = len(content(uri)), lance.dataset(uri)
    harm(files[0], "missing")
    report = verify(uri)
    assert (actions(report), unasked(uri)) == (["rollback"], Outcome.DAMAGED)
    assert {other["strategy"] for other in report["plan"]["alternatives"]} == {"rollback", "drop-fragments"}
    repair(uri)
    lost, returned = loss(report)
    assert (content(uri), count - lost + returned) == (content(twin), len(content(twin)))
    assert lance.dataset(uri).count_rows("id >= 0") == len(content(twin))
    handle.insert(rows(2000, 1))


def test_a_crash_may_have_destroyed_its_deletion_files_too(tmp_path):
    uri = str(tmp_path)
    plain(uri)
    files = written(uri, "upsert", "[d_][ad][te]*/*")
    append(uri, 1000)
    for file in files:
        harm(file, "empty")
    assert loss(repair(uri)["integrity"]) == (220, 210)
    assert content(uri) == content(uri, 1) + [(i, f"w{i} ") for i in range(1000, 1010)]


def test_it_is_not_taken_back_if_a_later_upsert_has_replaced_its_rows(tmp_path):
    uri = str(tmp_path)
    plain(uri)
    files = written(uri, "upsert")
    upsert(uri, 95, 5, "later")
    harm(files[0], "missing")
    assert "take back" not in str(repair(uri)["integrity"]["plan"])
    assert len(dict(content(uri))) == len(content(uri))


def test_a_strategy_keeps_its_meaning_and_the_repair_can_be_undone(tmp_path):
    uri = str(tmp_path)
    plain(uri)
    (file,) = written(uri, "upsert")
    append(uri, 1000)
    whole, stored = content(uri), file.read_bytes()
    harm(file)
    assert loss(verify(uri, strategy="drop-fragments")) == (220, 0)
    assert loss(verify(uri, strategy="rollback")) == (230, 210)
    assert undo(repair(uri))["outcome"] == Outcome.DONE
    file.write_bytes(stored)
    assert content(uri) == whole


def test_a_rollback_comes_first_if_a_large_fragment_would_go_too(tmp_path):
    uri = str(tmp_path)
    plain(uri)
    whole = content(uri)
    upsert(uri, 295, 10)
    upserted = data_file(uri)
    append(uri, 1000)
    lance.dataset(uri).delete("id < 5")
    append(uri, 2000)
    for file in (upserted, deletion_file(uri, 0)):
        harm(file, "empty")
    lose(manifests(uri)[1])
    repair(uri)
    assert content(uri) == whole
