"""A compaction that has carried deletes over is repaired as well as any other, and no deleted row returns."""

from __future__ import annotations

import functools
from pathlib import Path

import lance
import pyarrow.compute as pc
import pytest
from lance.file import LanceFileReader

from engine import operations
from engine.maintenance import compaction
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.tests.damages import (
    actions,
    append,
    content,
    data_file,
    deletion_file,
    found,
    harm,
    job,
    lose,
    manifests,
    plain,
    repair,
    undo,
    verify,
)
from engine.tests.test_repair import loss, unasked, upsert
from engine.tests.test_replay import check_restored

DELETES = {
    "some rows": "id IN (1, 2, 150, 299)",
    "the first fragment": "id < 100 OR id = 150",
    "the middle fragment": "id >= 90 AND id < 200",
    "both outer fragments": "id < 100 OR id >= 200",
}
FILES = {"data": [data_file], "deletion": [deletion_file], "both": [data_file, deletion_file]}


class Racing(Supervisor):
    """Writes once the compaction has reserved its fragment ids."""

    def __init__(self, write) -> None:
        super().__init__()
        self.write = functools.cache(write)

    def progress(self, stage: str, *_) -> None:
        if stage == "updating indexes":
            self.write()


def create(folder: Path, stable: bool = False) -> str:
    ds = plain(str(folder / "table"), enable_stable_row_ids=stable)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id % 7 = 0")
    return ds.uri


def compact_beside(uri: str, write) -> None:
    asked = job(uri, "COMPACT", admitted_dataset_version=lance.dataset(uri).version)
    ended = operations.run(asked, Racing(write))
    assert ended["outcome"] == Outcome.DONE, ended


def carry(uri: str, predicate: str = DELETES["some rows"]) -> str:
    compact_beside(uri, lambda: lance.dataset(uri).delete(predicate))
    assert all(f.num_deletions and f.fragment_id > 2 for f in lance.dataset(uri).get_fragments())
    return uri


def check_recovered(uri: str, files: list[Path]) -> None:
    whole = lance.dataset(uri).to_table(with_row_id=True)
    for file in files:
        harm(file)
    assert ({*actions(verify(uri))}, unasked(uri)) == ({"recover_rows"}, Outcome.DONE)
    ds = lance.dataset(uri)
    assert ds.to_table(with_row_id=True) == whole
    assert ds.to_table(filter="id > 160", with_row_id=True).sort_by("id") == whole.filter(pc.field("id") > 160)
    assert not found(verify(uri, read_share=1))


@pytest.mark.long
@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("files", FILES)
@pytest.mark.parametrize("deleted", DELETES)
def test_its_files_are_written_again(tmp_path, deleted, files, stable):
    uri = carry(create(tmp_path, stable), DELETES[deleted])
    check_recovered(uri, [file(uri, 0) for file in FILES[files]])


def test_each_of_several_new_fragments_gets_its_own_rows(tmp_path, monkeypatch):
    options = compaction.Run.options
    monkeypatch.setattr(compaction.Run, "options", lambda *args: options(*args) | {"target_rows_per_fragment": 120})
    uri = carry(create(tmp_path), "id % 5 = 0")
    assert len(lance.dataset(uri).get_fragments()) > 1
    check_recovered(uri, [data_file(uri, -1), deletion_file(uri, -1)])


def test_a_data_file_needs_only_the_version_before_and_gets_no_deleted_value(tmp_path):
    uri = carry(create(tmp_path))
    for file in manifests(uri)[2:]:
        file.unlink()
    check_recovered(uri, [data_file(uri)])
    stored = LanceFileReader(str(data_file(uri))).read_all().to_table()
    assert set(stored["id"].to_pylist()) == {number for number, _ in content(uri)}


def test_appends_after_the_reservation_raise_no_doubt(tmp_path):
    uri = create(tmp_path)
    compact_beside(uri, lambda: append(uri, 1000))
    check_recovered(uri, [data_file(uri, 0)])


def test_the_old_rows_of_an_upsert_stay_deleted(tmp_path):
    uri = create(tmp_path)
    compact_beside(uri, lambda: upsert(uri, 90, 20))
    check_recovered(uri, [deletion_file(uri)])


@pytest.mark.sampled
@pytest.mark.parametrize("damaged", [("data",), ("later",), ("first", "later"), ("data", "first", "later")])
def test_later_deletes_stay(tmp_path, damaged):
    uri = carry(create(tmp_path))
    files = {"data": data_file(uri), "first": deletion_file(uri)}
    lance.dataset(uri).delete("id % 5 = 0")
    files["later"] = deletion_file(uri)
    check_recovered(uri, [files[name] for name in damaged])


def test_a_branch_gets_its_own_files(tmp_path):
    uri = carry(create(tmp_path))
    whole = lance.dataset(uri).create_branch("side").to_table()
    check_recovered(uri, [data_file(uri), deletion_file(uri)])
    assert lance.dataset(uri).checkout_version(("side", None)).to_table() == whole


@pytest.mark.sampled
@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("deleted", ["some rows", "the first fragment"])
def test_its_manifest_is_made_again(tmp_path, deleted, stable):
    uri = carry(create(tmp_path, stable), DELETES[deleted])
    check_restored(uri, manifests(uri)[0])


def test_without_its_transaction_only_the_compaction_is_lost(tmp_path):
    uri = carry(create(tmp_path))
    whole = content(uri)
    lose(manifests(uri)[0])
    repair(uri)
    assert content(uri) == whole


def test_without_the_version_that_it_has_read_a_rollback_loses_nothing(tmp_path):
    uri = carry(create(tmp_path))
    whole = content(uri)
    for file in manifests(uri)[2:]:
        file.unlink()
    harm(deletion_file(uri))
    assert (actions(verify(uri)), loss(verify(uri))) == (["rollback"], (0, 0))
    repair(uri)
    assert content(uri) == whole


def test_a_rollback_across_it_counts_exactly(tmp_path):
    uri = str(tmp_path / "table")
    plain(uri)
    append(uri, 1000, 100)
    appended = data_file(uri)
    carry(uri, "id < 50 OR id = 1000")
    lance.dataset(uri).delete("id >= 280 AND id < 1005")
    for file in (appended, data_file(uri)):
        harm(file)
    assert loss(verify(uri, strategy="rollback")) == (95, 70)


def test_an_undo_brings_the_damaged_files_back_into_use(tmp_path):
    uri = carry(create(tmp_path))
    whole = content(uri)
    files = {file: file.read_bytes() for file in (data_file(uri), deletion_file(uri))}
    for file in files:
        harm(file)
    assert undo(repair(uri))["outcome"] == Outcome.DONE
    for file, original in files.items():
        file.write_bytes(original)
    assert (content(uri), [data_file(uri), deletion_file(uri)]) == (whole, list(files))
