"""A segment that updates have overtaken covers what it would if it had been committed before them."""

from __future__ import annotations

import shutil

import lance
import pyarrow as pa
import pytest

from engine import operations
from engine.indexes import overtaken
from engine.lancelib import manifest, recommit, transactions
from engine.lancelib.table import Table
from engine.maintenance import overwritten
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.safety import permit
from engine.tests.test_engine import request


def rows(ids, word: str = "old") -> pa.Table:
    return pa.table({"id": ids, "note": [0] * len(ids), "text": [f"{word} w{n}" for n in ids]})


def upsert(ds: lance.LanceDataset, source: pa.Table) -> None:
    ds.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(source)


WRITES = {
    "move": lambda ds: ds.update({"note": "note + 1"}, "id IN (1, 2, 500)"),
    "move another": lambda ds: ds.update({"note": "1"}, "id = 110"),
    "move a fragment": lambda ds: ds.update({"note": "1"}, "id < 100"),
    "change": lambda ds: ds.update({"text": "'new'"}, "id = 1"),
    "change a column": lambda ds: upsert(ds, rows([1], "new").select(["id", "text"])),
    "upsert": lambda ds: upsert(ds, rows([1], "new")),
    "insert": lambda ds: upsert(ds, rows([1, 600]).select(["id", "note"])),
    "append": lambda ds: ds.insert(rows([500])),
    "delete": lambda ds: ds.delete("id IN (1, 2)"),
}


@pytest.fixture
def uri(tmp_path, monkeypatch) -> str:
    monkeypatch.setattr(permit, "LIFETIME", 3600)  # the writes come while the job waits for one
    monkeypatch.setattr(overwritten, "TRIES", 0)  # a merge would hide a wrong coverage
    ds = lance.write_dataset(rows(range(100)), tmp_path / "table", enable_stable_row_ids=True)
    ds.create_scalar_index("text", "INVERTED", name="idx", format_version=1)
    ds.insert(rows(range(100, 120)))
    return ds.uri


def write(uri: str, names: list[str]) -> None:
    for name in names:
        WRITES[name](lance.dataset(uri))


class Writer(Supervisor):
    """Writes before each commit of the job."""

    def __init__(self, uri: str, *turns: list[str]) -> None:
        self.uri, self.turns = uri, list(turns)

    def permit(self) -> None:
        write(self.uri, self.turns.pop(0) if self.turns else [])


def index(uri: str, *turns: list[str], mutation: str = "OPTIMIZE", reader: str = "9.0.0") -> None:
    asked = request(uri, mutation, "text", "INVERTED", oldest_reader=reader, accepts_client_bugs=True)
    ended = operations.run(asked, Writer(uri, *turns))
    assert ended["outcome"] == Outcome.DONE, ended


def unindexed(uri: str) -> set[int]:
    ds = lance.dataset(uri)
    (description,) = ds.describe_indices()
    return {f.fragment_id for f in ds.get_fragments()}.difference(*(s.fragment_ids for s in description.segments))


@pytest.mark.sampled
@pytest.mark.parametrize("between", WRITES)
def test_the_coverage_is_that_of_the_other_order(uri, between):
    writes = ["move", between, "move", "move another"]
    twin = shutil.copytree(uri, f"{uri}-twin")
    index(twin)
    write(twin, writes)
    index(uri, writes)
    assert unindexed(uri) == unindexed(twin)


@pytest.mark.parametrize("mutation", ["OPTIMIZE", "REPLACE"])
def test_updates_that_never_pause(uri, mutation):
    index(uri, *[["move"]] * 50, mutation=mutation)
    assert unindexed(uri) == set()


def test_overwritten_rows_are_merged_once(uri, monkeypatch):
    monkeypatch.setattr(overwritten, "TRIES", 1)
    index(uri, ["upsert"], ["move another"])
    assert unindexed(uri) == set()


def test_a_newer_lance_needs_no_commit(uri):
    index(uri, ["move"], reader="10.0.0")
    assert unindexed(uri) == {2}


def test_nothing_is_proven_after_a_restore(uri, monkeypatch):
    monkeypatch.setitem(WRITES, "restore", lambda ds: ds.restore())
    index(uri, ["move"], ["restore"])
    assert unindexed(uri) == {2}


def test_lance_can_commit_it(uri, monkeypatch):
    monkeypatch.setattr(overtaken.Extension, "commit", overtaken.Extension.commit_through_lance)
    index(uri, ["move"], ["move"])
    assert unindexed(uri) == set()


def test_a_repair_can_replay_it(uri):
    index(uri, ["move"])
    table, version = Table(uri, None), lance.dataset(uri).version
    _, before = manifest.stored(table, version - 1)
    _, after = manifest.stored(table, version)
    replayed = recommit.recommitted(before, after.inline_transaction(), None, after.writer_major, True)
    assert replayed.segments() == after.segments()
    assert transactions.is_ours(after.transaction_file)
