"""An erasure ends beside a writer, and claims no more than what was removed before it began."""

from __future__ import annotations

import os
import shutil
import time
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance.fragment import write_fragments

from engine import operations
from engine.erasure import ledger
from engine.erasure.remnants import Remnants
from engine.lancelib.table import Table
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.tests import test_erasure, test_orphans
from engine.tests.conftest import rows
from engine.tests.test_engine import append, request
from engine.tests.test_erasure import DAY, HIDING, SECRET, clean, forget, having, remnants, rewrite, segments
from engine.tests.test_maintenance import keep, versions

indexed, no_waiting = test_erasure.indexed, test_erasure.no_waiting
ERASE = {"erasure_json": "{}"}


def compact_while(uri: str, at: str, work, **more) -> dict:
    class Busy(Supervisor):
        def progress(self, stage: str, *_: object) -> None:
            if stage == at and pending:
                pending.pop()()

    pending = [work]
    ended = operations.run(request(uri, "COMPACT", index_name="", **more), Busy())
    assert not pending
    return ended


def retried_update(uri: str, overtake, where: str = "id = 124") -> None:
    stale = lance.dataset(uri)
    overtake()
    before = set(Path(uri, "data").iterdir())
    stale.update({"id": "id"}, where)
    assert len(set(Path(uri, "data").iterdir()) - before) == 2


@pytest.mark.long
@pytest.mark.parametrize("stage", ["looking for removed values", "compacting", "updating indexes", "committing"])
def test_a_delete_that_is_carried_over_is_for_the_next_erasure(indexed, stage):
    forget(indexed)
    ended = compact_while(indexed, stage, lambda: lance.dataset(indexed).delete("id = 124"), **ERASE)
    assert ended["message"].count("rebuilt") == 3
    cleaned = clean(indexed)
    assert (remnants(cleaned), having(indexed)) == ([], [])
    assert cleaned["figures"]["unerased_since_ms"] > ended["figures"]["unwritten_since_ms"]
    rewrite(indexed)
    assert ("unerased_since_ms" in clean(indexed)["figures"], having(indexed, "word124")) == (False, [])


def test_an_older_compaction_brings_back_the_rows_of_a_fragment_that_was_erased(uri):
    def erase_a_whole_fragment() -> None:
        lance.dataset(uri).delete(f"_rowaddr < {1 << 32}")
        covered.append(rewrite(uri)["figures"]["unwritten_since_ms"])

    covered: list[int] = []
    assert compact_while(uri, "committing", erase_a_whole_fragment)["outcome"] == Outcome.DONE
    assert lance.dataset(uri).get_fragments()[0].num_deletions
    assert [clean(uri)["figures"]["unwritten_since_ms"]] == covered
    assert ledger.Ledger.saved(Table(uri, None)).floor > versions(uri)[-1]
    rewrite(uri)
    assert (remnants(clean(uri)), having(uri)) == ([], [])


def test_no_index_is_rebuilt_for_a_rewrite_that_has_not_landed(indexed):
    forget(indexed)
    before = segments(indexed)
    ended = compact_while(indexed, "compacting", lambda: lance.dataset(indexed).add_columns({"n": "id"}), **ERASE)
    assert (ended["outcome"], segments(indexed)) == (Outcome.CONFLICT, before)


def test_a_later_delete_does_not_put_a_clean_index_in_doubt(indexed):
    every = lance.dataset(indexed).to_table(["id"], filter="id IS NOT NULL")
    changed = every.append_column("text", pa.array(["new"] * len(every)))
    lance.dataset(indexed).merge_insert("id").when_matched_update_all().execute(changed)
    ended = test_erasure.during_the_rebuilds(indexed, lambda: lance.dataset(indexed).delete("id = 5"))
    assert (ended["outcome"], ended["message"].count("rebuilt")) == (Outcome.DONE, 1)


def test_a_fragment_with_hidden_values_that_is_deleted_meanwhile(tmp_path):
    uri = str(tmp_path)
    lance.write_dataset(pa.table({"id": range(300), "value": HIDING["text"]}), uri, max_rows_per_file=100)
    lance.dataset(uri).delete("id = 299")
    ended = compact_while(uri, "looking for removed values", lambda: lance.dataset(uri).delete("id < 200"), **ERASE)
    assert (ended["outcome"], remnants(clean(uri)), having(uri)) == (Outcome.DONE, [], [])


def test_the_first_attempt_of_a_retried_write_blocks_only_later_removals(uri):
    forget(uri)
    retried_update(uri, lambda: rewrite(uri))
    lance.dataset(uri).delete("id = 124")  # so the committed copy goes with the next cleanup
    assert (remnants(clean(uri)), having(uri)) == ([], [])
    rewrite(uri)
    assert "1 uncommitted file" in remnants(clean(uri))[0]
    assert having(uri, "word124")


def test_an_earlier_retry_blocks_nothing_while_the_table_has_its_rows(uri):
    retried_update(uri, lambda: keep(uri, "COMPACT"))
    forget(uri)
    rewrite(uri)
    assert (remnants(clean(uri)), having(uri)) == ([], [])


def test_a_file_of_the_same_size_is_no_copy(uri):
    forget(uri)
    rewrite(uri)
    other = Path(uri, "data/other.lance")
    began = time.time() - 1
    lance.dataset(uri).update({"id": "id"}, "id = 124")
    committed = Path(uri, "data", lance.dataset(uri).get_fragments()[-1].data_files()[0].path)
    other.write_bytes(committed.read_bytes().replace(b"word124", SECRET.encode()))
    os.utime(other, (began, began))
    assert "data/other.lance" in remnants(clean(uri))[0]


@pytest.mark.parametrize(("earlier", "blocks"), [(0, False), (1, True)])
def test_a_lost_transaction_counts_by_the_version_that_it_has_read(uri, earlier, blocks):
    forget(uri)
    began = versions(uri)[-1]
    shutil.copy(max(Path(uri, "_transactions").iterdir()), f"{uri}/_transactions/{began - earlier}-lost.txn")
    rewrite(uri)
    assert bool(remnants(clean(uri))) == blocks


@pytest.mark.parametrize("long_write", [False, True])
def test_retries_do_not_keep_old_orphans(uri, monkeypatch, long_write):
    (old,) = test_orphans.orphan(uri, days=0)
    forget(uri)
    retried_update(uri, lambda: rewrite(uri))
    if long_write:
        write_fragments(rows(10), uri)
    now, two_days = time.time, 2 * DAY / 1000
    for file in test_orphans.files(uri) - {old}:  # no call moves an arrival into the past, so all else comes later
        os.utime(file, (file.stat().st_mtime + two_days,) * 2)
    monkeypatch.setattr(time, "time", lambda: now() + two_days)
    assert (bool(remnants(clean(uri, orphan_age_ms=DAY))), old.exists()) == (long_write, long_write)


def test_a_cleanup_keeps_the_work_of_an_erasure_beside_it(uri, monkeypatch):
    forget(uri)
    append(uri)
    with monkeypatch.context() as patch:
        patch.setattr(Remnants, "_read_branches", lambda _: rewrite(uri) and {})
        figures = clean(uri)["figures"]
    assert ("unerased_since_ms" in figures, "unwritten_since_ms" in figures) == (True, False)
    assert ("unerased_since_ms" in clean(uri)["figures"], having(uri)) == (False, [])


def test_an_erasure_keeps_the_work_of_a_cleanup_beside_it(uri):
    forget(uri)
    rewrite(uri)
    lance.dataset(uri).delete("id = 500")
    compact_while(uri, "looking for removed values", lambda: clean(uri), **ERASE)
    assert len(ledger.Ledger.saved(Table(uri, None)).removals) == 1


def test_scattered_new_fragments_share_one_commit(tmp_path):
    uri = str(tmp_path)
    lance.write_dataset(pa.table({"id": range(100)}), uri, max_rows_per_file=10).delete("id IN (15, 45, 75)")
    assert rewrite(uri)["message"] == "rewrote 7 fragments into 1"


def test_an_update_during_the_erasure_takes_no_removed_value_along(tmp_path):
    names = pa.array([SECRET, "b", "c", "d"]).dictionary_encode()
    uri = lance.write_dataset(pa.table({"id": range(4), "name": names}), tmp_path).uri
    lance.dataset(uri).delete("id = 0")

    def write() -> None:
        lance.dataset(uri).update({"id": "11"}, "id = 1")
        new = pa.table({"id": [2], "name": pa.array(["new"]).dictionary_encode()})
        lance.dataset(uri).merge_insert("id").when_matched_update_all().execute(new)

    assert compact_while(uri, "committing", write, **ERASE)["outcome"] == Outcome.DONE
    assert (remnants(clean(uri)), having(uri)) == ([], [])
    assert lance.dataset(uri).to_table().sort_by("id")["name"].to_pylist() == ["new", "d", "b"]
