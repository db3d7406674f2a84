"""A compaction waits for those who prepare a long commit, and not for the files of the dead."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
import time
import uuid
from datetime import timedelta
from pathlib import Path

import lance
import pytest
from lance.fragment import write_fragments
from lance.optimize import CompactionTask

from engine.lancelib import manifest
from engine.lancelib.files import birth_time
from engine.lancelib.references import References
from engine.maintenance.landing import Landing
from engine.outcome import Outcome
from engine.safety import holds, uncommitted, writers
from engine.tests.conftest import ROWS, rows
from engine.tests.test_engine import append
from engine.tests.test_erasure_busy import compact_while
from engine.tests.test_maintenance import keep

# It stops before the batch that begins with a row, until it gets a line.
BACKFILL = """
import sys, lance, pyarrow as pa
seen = 0
@lance.batch_udf(output_schema=pa.schema({"twice": pa.int64()}))
def twice(batch):
    global seen
    if seen == int(sys.argv[2]):
        print(flush=True)
        input()
    seen += len(batch)
    return pa.record_batch({"twice": pa.array([2] * len(batch))})
lance.dataset(sys.argv[1]).add_columns(twice, batch_size=100)
"""
WITHIN_A_FRAGMENT, BETWEEN_FRAGMENTS = 100, 200


@pytest.fixture(autouse=True)
def impatient(monkeypatch):
    monkeypatch.setattr(writers, "PATIENCE", 0.01)


@contextlib.contextmanager
def backfill(uri: str, until: int):
    command = [sys.executable, "-c", BACKFILL, uri, str(until)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline()
        yield process


def files(uri: str) -> set[str]:
    return {path.name for path in Path(uri, "data").iterdir()}


def postponed(ended: dict) -> bool:
    return ended["outcome"] == Outcome.CONFLICT and ended["message"].startswith("postponed")


@pytest.mark.long
@pytest.mark.parametrize("until", [WITHIN_A_FRAGMENT, BETWEEN_FRAGMENTS])
def test_a_backfill_ends_well_and_then_the_table_is_compacted(uri, until):
    with backfill(uri, until) as process:
        lance.dataset(uri).create_scalar_index("id", "BTREE")  # commits that do not end the backfill
        lance.dataset(uri).update_config({"owner": "search"})
        assert postponed(keep(uri, "COMPACT"))
        process.communicate(b"\n")
    assert process.returncode == 0
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE
    assert lance.dataset(uri).count_rows("twice = 2") == ROWS


@pytest.mark.long
def test_a_backfill_that_begins_during_the_compaction_ends_well(uri, monkeypatch):
    execute, started = CompactionTask.execute, []
    with contextlib.ExitStack() as stack:

        def then_backfill(task, ds):
            result = execute(task, ds)
            started.append((stack.enter_context(backfill(uri, BETWEEN_FRAGMENTS)), result))
            return result

        monkeypatch.setattr(CompactionTask, "execute", then_backfill)
        assert postponed(keep(uri, "COMPACT"))
        ((process, result),) = started
        assert result.new_fragments[0].files[0].path not in files(uri)
        process.communicate(b"\n")
    assert process.returncode == 0


@pytest.mark.long
@pytest.mark.parametrize("end", ["silence", "a write"])
def test_a_dead_backfill_blocks_it_only_for_a_while(uri, monkeypatch, end):
    with backfill(uri, BETWEEN_FRAGMENTS) as process:
        process.kill()
    assert postponed(keep(uri, "COMPACT"))
    if end == "silence":
        later = time.time() + uncommitted.SILENCE
        monkeypatch.setattr(time, "time", lambda: later)
        monkeypatch.setattr(holds.CommitLock, "skew", lambda *_: 0)
    else:
        append(uri)
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE


def test_the_unfinished_file_of_a_killed_writer_is_ignored(uri):
    Path(uri, "data", ".tmpAbc123").write_bytes(b"half")
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE


def deletion(uri: str, read: lance.LanceDataset | None = None):
    changed = (read or lance.dataset(uri)).get_fragments()[0].delete("id < 5")
    return lance.LanceOperation.Delete([changed], [], "id < 5")


def index(uri: str):
    ds = lance.dataset(uri)
    segment = ds.create_index_uncommitted("id", "BTREE", fragment_ids=[f.fragment_id for f in ds.get_fragments()])
    return lance.LanceOperation.CreateIndex([segment], [])


def column(uri: str):
    changed, fields = lance.dataset(uri).get_fragments()[0].update_columns(rows(5).select(["id", "text"]), "id")
    return lance.LanceOperation.Update(
        updated_fragments=[changed], fields_modified=fields, update_mode="rewrite_columns"
    )


PREPARED = {
    "deletion file": deletion,
    "data file": lambda uri: lance.LanceOperation.Append(write_fragments(rows(10), uri)),
    "column": column,
    "index": index,
}
BESIDE = {
    "nobody": lambda uri: None,
    "an append": append,
    "another index": lambda uri: lance.dataset(uri).create_scalar_index("tags", "LABEL_LIST"),
    "a delete elsewhere": lambda uri: lance.dataset(uri).delete("id = 599"),
}


@pytest.mark.parametrize("beside", BESIDE)
@pytest.mark.parametrize("kind", PREPARED)
def test_an_uncommitted_file_blocks_it_until_its_commit(uri, kind, beside):
    read = lance.dataset(uri).version
    operation = PREPARED[kind](uri)
    time.sleep(0.02)  # a file's time is that of the last tick
    BESIDE[beside](uri)
    ended = keep(uri, "COMPACT")
    assert (postponed(ended), ended["reason"]) == (True, "TABLE_BUSY")
    lance.LanceDataset.commit(uri, operation, read_version=read)
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE


@pytest.mark.parametrize("kind", PREPARED)
def test_it_does_so_for_an_hour_at_most(uri, kind, monkeypatch):
    PREPARED[kind](uri)
    later = time.time() + uncommitted.SILENCE + 1
    monkeypatch.setattr(time, "time", lambda: later)
    monkeypatch.setattr(holds.CommitLock, "skew", lambda *_: 0)
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE


@pytest.mark.parametrize("stage", ["compacting", "updating indexes", "committing"])
def test_a_deletion_file_is_seen_up_to_the_commit(uri, stage, monkeypatch):
    monkeypatch.setattr(writers, "FRESH", 0)
    monkeypatch.setattr(writers, "REST", 0)
    before = files(uri)
    assert postponed(compact_while(uri, stage, lambda: deletion(uri)))
    assert (files(uri), len(lance.dataset(uri).get_fragments())) == (before, 3)


@pytest.mark.parametrize("write", [lambda ds: ds.delete("id = 1"), lambda ds: ds.insert(ds.head(1))])
def test_a_backfill_right_after_a_write_is_not_taken_for_the_next_one(uri, write, monkeypatch):
    monkeypatch.setattr(writers, "PATIENCE", 3600)
    monkeypatch.setattr(writers, "LONG_WAIT", 0)
    write(lance.dataset(uri))
    time.sleep(0.02)
    lance.dataset(uri).get_fragments()[0].merge_columns({"next": "id + 1"})
    assert postponed(keep(uri, "COMPACT"))


def test_the_listing_for_a_commit_follows_its_guards(uri, monkeypatch):
    guard = Landing._guard

    def guard_beside_a_writer(*arguments):
        guard(*arguments)
        deletion(uri)

    monkeypatch.setattr(Landing, "_guard", guard_beside_a_writer)
    monkeypatch.setattr(writers, "FRESH", 3600)
    assert postponed(keep(uri, "COMPACT"))


def test_the_guards_run_again_after_a_long_wait_for_a_writer(uri, monkeypatch):
    wait = writers.Writers.wait

    def wait_while_an_index_is_made(self, *, committing):
        wait(self, committing=committing)
        foreign = Path(uri, "_indices/fts/meta.json")
        if not committing or foreign.exists():
            return False
        foreign.parent.mkdir(parents=True)
        foreign.touch()
        return True

    monkeypatch.setattr(writers.Writers, "wait", wait_while_an_index_is_made)
    assert keep(uri, "COMPACT").get("reason") == "FOREIGN_FILES"
    assert len(lance.dataset(uri).get_fragments()) == 3


@pytest.mark.parametrize("kind", PREPARED)
def test_a_cleanup_keeps_the_version_that_its_writer_has_read(uri, kind):
    read = lance.dataset(uri).version
    operation = PREPARED[kind](uri)
    for value in "12":
        lance.dataset(uri).update_config({"owner": value})
    assert "is not committed yet" in keep(uri, "CLEANUP")["message"]
    lance.LanceDataset.commit(uri, operation, read_version=read)
    keep(uri, "CLEANUP")
    assert len(lance.dataset(uri).versions()) == 1


def test_another_programs_cleanup_hides_no_file(uri):
    PREPARED["data file"](uri)
    time.sleep(0.02)
    lance.dataset(uri).update_config({"owner": "search"})
    lance.dataset(uri).cleanup_old_versions(timedelta(0))
    assert postponed(keep(uri, "COMPACT"))


def test_a_young_deletion_file_counts_right_after_another_writers_delete(uri, monkeypatch):
    lance.dataset(uri).delete("id = 599")
    deletion(uri)
    now = time.time()
    monkeypatch.setattr(time, "time", lambda: now)
    monkeypatch.setattr(holds.CommitLock, "skew", lambda *_: 0)
    monkeypatch.setattr(writers, "PATIENCE", 0.5)
    assert postponed(keep(uri, "COMPACT"))


def test_the_files_of_a_retried_write_block_nothing(uri):
    for turn in range(3):
        stale = lance.dataset(uri)
        append(uri)
        lance.dataset(uri).delete(f"id % 3 = {turn} AND id > 3")
        ended = keep(uri, "COMPACT")
        assert ended["outcome"] == Outcome.DONE, ended
        stale.update({"text": "'new'"}, "id = 3")


def test_nor_do_they_once_the_transaction_of_the_retry_is_gone(uri):
    stale = lance.dataset(uri)
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE
    time.sleep(0.05)  # for the clock of the file system
    stale.update({"text": "'new'"}, "id = 3")
    time.sleep(0.05)
    lance.dataset(uri).delete("id % 2 = 0")
    lance.dataset(uri).update_config({"owner": "search"})
    lance.dataset(uri).cleanup_old_versions(timedelta(0))
    ended = keep(uri, "COMPACT")
    assert ended["outcome"] == Outcome.DONE, ended


@pytest.mark.parametrize(("kind", "data", "outcome"), [
    ("index", False, Outcome.DONE), ("data file", True, Outcome.DONE),
    ("data file", False, Outcome.CONFLICT), ("deletion file", True, Outcome.CONFLICT),
])  # fmt: skip
def test_what_an_interrupted_job_of_ours_has_left_is_ignored(uri, kind, data, outcome):
    began = time.time()
    PREPARED[kind](uri)
    span = {"from_ms": int(1000 * began), "until_ms": int(1000 * time.time()), "data": data}
    assert keep(uri, "COMPACT", interrupted=[span])["outcome"] == outcome


@pytest.mark.parametrize("path", ["data/.tmpAbc123", "data/part.lance#1", f"_indices/{uuid.UUID(int=1)}/index.idx"])
def test_a_growing_file_postpones_it(uri, monkeypatch, path):
    file = Path(uri, path)
    file.parent.mkdir(parents=True, exist_ok=True)

    def grow(*_):
        file.write_bytes(os.urandom(file.stat().st_size + 1 if file.exists() else 1))
        os.utime(file, (time.time(), time.time()))  # the kernel's own stamp can be a tick older than the last commit

    grow()
    monkeypatch.setattr(time, "sleep", grow)
    assert postponed(keep(uri, "COMPACT"))


def test_an_index_build_postpones_it_beside_appends(uri, monkeypatch):
    file = Path(uri, "_indices", str(uuid.UUID(int=1)), ".tmpAbc123")
    file.parent.mkdir(parents=True)
    file.touch()
    append(uri)

    def grow_and_append(_):
        file.write_bytes(file.read_bytes() + b"more")
        append(uri)

    monkeypatch.setattr(time, "sleep", grow_and_append)
    assert postponed(keep(uri, "COMPACT"))


def test_an_ordinary_write_is_waited_for(uri, monkeypatch):
    monkeypatch.setattr(writers, "PATIENCE", 600)
    ds = lance.dataset(uri)
    pending = [lance.LanceOperation.Append(write_fragments(rows(10), uri))]

    def commit_and_begin_the_next(_):
        ds.commit(uri, pending.pop(), read_version=ds.version)
        pending.append(lance.LanceOperation.Append(write_fragments(rows(10), uri)))

    monkeypatch.setattr(time, "sleep", commit_and_begin_the_next)
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE


def copy_with_times(uri: str, to: Path) -> str:
    shutil.copytree(uri, to)
    if not birth_time(to):
        pytest.skip("the file system keeps no creation times")
    for file in to.glob("data/*"):
        os.utime(file, (0, 0))
    return str(to)


def test_a_sync_that_has_brought_a_file_without_its_manifest_postpones_it(uri, tmp_path):
    append(uri)
    copy = copy_with_times(uri, tmp_path / "copy")
    Path(copy, manifest.paths_for(2)[0]).unlink()
    Path(copy, manifest.HINT).unlink(missing_ok=True)
    assert postponed(keep(copy, "COMPACT"))


@pytest.mark.parametrize("shrinks", [True, False])
def test_the_copied_files_of_old_versions_do_not(uri, tmp_path, monkeypatch, shrinks):
    for _ in range(5):
        append(uri)
    lance.write_dataset(rows(ROWS), uri, mode="overwrite", max_rows_per_file=ROWS // (2 if shrinks else 20))
    copy = copy_with_times(uri, tmp_path / "copy")
    read = []
    read_versions = References.read_versions
    monkeypatch.setattr(References, "read_versions", lambda self, some: read.extend(some) or read_versions(self, some))
    assert keep(copy, "COMPACT")["outcome"] == Outcome.DONE
    assert (3 in read) != shrinks


def test_nor_does_the_copied_index_of_an_old_version_whose_commit_is_cleaned_up(uri):
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    append(uri)
    lance.dataset(uri).cleanup_old_versions(timedelta(0))
    lance.write_dataset(rows(ROWS), uri, mode="overwrite", max_rows_per_file=ROWS // 2)
    for file in [*Path(uri).glob("_versions/*"), *Path(uri).glob("_indices/*/*")]:
        os.utime(file, (time.time() + 1,) * 2)
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE


def test_nor_does_the_copied_deletion_file_that_a_restore_has_taken_back(uri):
    append(uri)
    lance.dataset(uri).delete("id = 1")
    lance.dataset(uri, version=2).restore()
    for later, folder in enumerate(["_transactions", "_versions", "_deletions"], 1):
        for file in Path(uri, folder).iterdir():
            os.utime(file, (time.time() + later,) * 2)
    assert keep(uri, "COMPACT")["outcome"] == Outcome.DONE


@pytest.mark.parametrize("is_copy", [False, True])
def test_a_running_build_postpones_it_despite_a_damaged_old_manifest(uri, monkeypatch, is_copy):
    for _ in range(3):
        append(uri)
    Path(uri, manifest.paths_for(3)[0]).write_bytes(b"")
    if is_copy:
        Path(uri, manifest.paths_for(1)[0]).touch()
    else:
        monkeypatch.delattr(References, "read_versions")  # and no manifest is read for that
    time.sleep(0.02)
    lance.dataset(uri).create_index_uncommitted("id", "BTREE", name="new", fragment_ids=[0])
    assert postponed(keep(uri, "COMPACT"))
