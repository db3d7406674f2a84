"""Whatever a version refers to is synced before it, and before the job is reported. `make powercut` tries real cuts."""

from __future__ import annotations

import contextlib
import errno
import os
import shutil
import threading
import time
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance.optimize import Compaction, OptimizeIndices

from engine.lancelib import durability
from engine.lancelib.files import LocalStore
from engine.lancelib.optimizing import Optimized
from engine.lancelib.table import Table
from engine.outcome import Outcome
from engine.tests.conftest import COMMIT, intercept_commits, rows
from engine.tests.test_engine import append, request, run
from engine.tests.test_maintenance import keep, versions

JOBS = {
    "create": lambda uri, **more: run(request(uri, column="text", kind="INVERTED", index_name="new", **more)),
    "drop": lambda uri, **more: run(request(uri, "DROP", **more)),
    "seal": lambda uri, **more: run(request(uri, settle=True, **more)),
    "optimize": lambda uri, **more: keep(uri, "OPTIMIZE", **more),
    "compact": lambda uri, **more: keep(uri, "COMPACT", **more),
    "cleanup": lambda uri, **more: keep(uri, "CLEANUP", **more),
}
SUCCESS = (Outcome.DONE, Outcome.SEALED)


class Disk:
    """Records the engine's own calls of fsync. Lance's do not pass through Python."""

    def __init__(self, monkeypatch, root: Path):
        self.root, self.order = root, []
        monkeypatch.setattr(os, "fsync", lambda fd: self.order.append(os.fstat(fd).st_ino))

    def unsynced(self) -> list[Path]:
        """Leave out the locks of commits, which stand for a running process."""
        paths = [path for path in (self.root, *self.root.rglob("*")) if durability.TRANSIENT not in str(path)]
        return [path for path in paths if path.stat().st_ino not in self.order]


@pytest.fixture
def disk(uri, monkeypatch, tmp_path) -> Disk:
    """Give the table files of each kind that nobody has synced."""
    lance.dataset(uri).create_scalar_index("id", "BTREE", name="idx")
    append(uri)
    ds = lance.dataset(uri)
    ds.delete("id < 100")
    ds.tags.create("first", 1)
    lance.write_dataset(rows(10), ds.create_branch("dev"), mode="append")
    return Disk(monkeypatch, tmp_path)


def around_changes(monkeypatch, before) -> None:
    """Call a function, with the storage options, before each call in which Lance commits or deletes."""

    def preceded(call):
        def both(*args, **kwargs):
            if "/_indices/" not in getattr(args[0], "uri", ""):  # that is a preview
                before(kwargs.get("storage_options") or args[0].initial_storage_options)
            return call(*args, **kwargs)

        return both

    intercept_commits(monkeypatch, preceded(COMMIT))
    monkeypatch.setattr(Compaction, "commit", preceded(Compaction.commit))
    optimize = preceded(lambda ds, made: OptimizeIndices.commit(ds, made.results))
    monkeypatch.setattr(Optimized, "commit", lambda made, ds: optimize(ds, made))
    remove_all = LocalStore.remove_all

    def delete(store, paths):
        before(store.options)
        return remove_all(store, paths)

    monkeypatch.setattr(LocalStore, "remove_all", delete)


@pytest.mark.sampled
@pytest.mark.parametrize("job", JOBS)
@pytest.mark.usefixtures("through_lance")
def test_the_table_is_synced_before_each_change_and_before_the_report(uri, disk, monkeypatch, job):
    monkeypatch.setattr(durability, "POLL", 3600)
    opens, found = Table.open, []

    def open_after_a_write(table, *args):
        if not found:
            lance.dataset(uri).update_config({"written": str(len(versions(uri)))})
        return opens(table, *args)

    def check_and_overtake(options):
        assert options["local_fsync"] == "true"
        found.append(disk.unsynced())
        append(uri)  # Lance rebases the job's commit on this one

    monkeypatch.setattr(Table, "open", open_after_a_write)
    around_changes(monkeypatch, check_and_overtake)
    ended = JOBS[job](uri)
    assert ended["outcome"] in SUCCESS, ended
    assert found
    assert not any(found)
    assert not disk.unsynced()


def test_each_race_of_a_compaction_syncs_what_its_manifest_names(uri, disk, monkeypatch):
    monkeypatch.setattr(durability, "POLL", 3600)
    create, found = LocalStore.create, []

    def overtaken(*arguments):
        found.append(disk.unsynced())
        if len(found) % 2:
            lance.dataset(uri).delete(f"id = {150 + len(found)}")
        create(*arguments)

    monkeypatch.setattr(LocalStore, "create", overtaken)
    assert "carried over 2 deleted rows" in JOBS["compact"](uri)["message"]
    assert (found, disk.unsynced()) == ([[]] * 4, [])


def test_manifests_are_synced_last_and_nothing_twice(uri, disk):
    syncer = durability.Syncer(Path(uri))
    syncer.sync()
    at = {path: disk.order.index(path.stat().st_ino) for path in Path(uri).rglob("*")}
    manifests = {path for path in at if "_versions" in path.parts}
    assert max(at[path] for path in at.keys() - manifests) < min(at[path] for path in manifests)
    syncer.sync()
    assert len(disk.order) == len(set(disk.order))


def age(monkeypatch) -> None:
    """Let the files be older than a tick of the file system's clock."""
    monkeypatch.setattr(durability, "tick_of", lambda _: 0)


def synced_files(uri: str, disk: Disk) -> set[Path]:
    """Sync as a new job does."""
    disk.order.clear()
    durability.Syncer(Path(uri)).sync()
    return {path for path in Path(uri).rglob("*") if path.is_file() and path.stat().st_ino in disk.order}


def test_a_later_job_syncs_only_the_files_that_were_written_since(uri, disk, monkeypatch):
    age(monkeypatch)
    assert synced_files(uri, disk)
    assert not synced_files(uri, disk)
    assert Path(uri, "data").stat().st_ino not in disk.order
    rewritten, replaced = sorted(Path(uri, "data").iterdir())[:2]
    before = rewritten.stat().st_ctime_ns
    while rewritten.stat().st_ctime_ns == before:
        rewritten.write_bytes(rewritten.read_bytes())
    Path(shutil.copy2(replaced, Path(uri, "copy"))).replace(replaced)
    assert synced_files(uri, disk) == {rewritten, replaced}
    assert Path(uri, "data").stat().st_ino in disk.order


@pytest.mark.parametrize("write", [LocalStore.write, LocalStore.create])
def test_a_file_that_a_job_has_written_is_synced_once_unless_another_replaces_it(uri, disk, monkeypatch, write):
    monkeypatch.setattr(durability, "tick_of", lambda _: 3600)
    own, other = Path(uri, "new/folder/own.json"), Path(uri, "other")
    write(Table(uri, None).files, "new/folder/own.json", b"1")
    assert {own, own.parents[1], Path(uri)}.isdisjoint(disk.unsynced())
    assert own not in synced_files(uri, disk)
    other.write_bytes(b"2")
    other.replace(own)
    assert own in synced_files(uri, disk)


def test_a_file_that_could_change_unnoticed_is_synced_again(uri, disk, monkeypatch):
    monkeypatch.setattr(durability, "tick_of", lambda _: 3600)
    assert synced_files(uri, disk) == synced_files(uri, disk) != set()


@pytest.mark.parametrize("code", [errno.EIO, errno.EINVAL])
def test_a_file_whose_sync_has_failed_is_synced_again(uri, disk, monkeypatch, code):
    age(monkeypatch)
    with monkeypatch.context() as patch, contextlib.suppress(OSError):
        patch.setattr(os, "fsync", failing(code))
        durability.Syncer(Path(uri)).sync()
    synced_files(uri, disk)
    assert not [path for path in disk.unsynced() if path.is_relative_to(uri)]


def test_a_commit_before_the_background_sync_begins_is_synced(uri, disk, monkeypatch):
    age(monkeypatch)
    syncer = durability.Syncer(Path(uri))
    syncer.sync()
    before = Path(uri, "_versions").stat().st_ctime_ns
    while Path(uri, "_versions").stat().st_ctime_ns == before:
        append(uri)
    with syncer.following():
        deadline = time.monotonic() + 120
        while disk.unsynced():
            assert time.monotonic() < deadline
            threading.Event().wait(0.01)


def test_files_that_the_kernel_wrote_long_ago_are_skipped(uri, disk, monkeypatch):
    monkeypatch.setattr(durability, "longest_delay", lambda: 600)
    tomorrow = time.time() + 86_400
    monkeypatch.setattr(time, "time", lambda: tomorrow)
    durability.Syncer(Path(uri)).sync()
    assert not disk.order


def test_commits_during_a_job_are_synced_in_the_background(uri, disk):
    with Table(uri, None).durable():
        append(uri)
        deadline = time.monotonic() + 120
        while disk.unsynced():
            assert time.monotonic() < deadline
            threading.Event().wait(0.01)


def test_blobs_and_the_source_of_a_clone_are_synced(tmp_path, monkeypatch):
    blobs = pa.table({"id": [1, 2], "blob": lance.blob_array([b"x" * 100_000] * 2)})
    source = lance.write_dataset(blobs, tmp_path / "source", data_storage_version="2.2")
    source.shallow_clone(str(tmp_path / "clone"), 1)
    disk = Disk(monkeypatch, tmp_path)
    assert run(request(str(tmp_path / "clone")))["outcome"] == Outcome.DONE
    assert list(tmp_path.rglob("*.blob"))
    assert not disk.unsynced()


def failing(code: int):
    def fsync(_):
        raise OSError(code, os.strerror(code))

    return fsync


@pytest.mark.parametrize("job", JOBS)
def test_a_failed_sync_changes_nothing(uri, disk, monkeypatch, job):
    before = versions(uri)
    monkeypatch.setattr(os, "fsync", failing(errno.EIO))
    ended = JOBS[job](uri)
    assert (ended["outcome"], "cannot sync" in ended["message"], versions(uri)) == (Outcome.FAILED, True, before)


def test_lance_is_not_asked_to_sync_where_it_cannot(uri, monkeypatch):
    monkeypatch.setattr(os, "fsync", failing(errno.EINVAL))
    table = Table(uri, None)
    with table.durable():
        assert not table.options


def test_the_catalog_can_switch_syncing_off(uri, disk):
    assert JOBS["optimize"](uri, storage_options={"local_fsync": "false"})["outcome"] == Outcome.DONE
    assert not disk.order
