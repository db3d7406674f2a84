"""A cleanup removes versions, reads the roots again, and only then deletes files."""

from __future__ import annotations

import contextlib
import errno
import os
import shutil
from datetime import timedelta
from pathlib import Path

import lance
import pytest

from engine import operations
from engine.lancelib import protobuf
from engine.lancelib.files import LocalStore
from engine.lancelib.transactions import Operation
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.tests.conftest import ROWS, rows
from engine.tests.opinion import files
from engine.tests.test_engine import request
from engine.tests.test_maintenance import keep, versions
from engine.tests.test_managed import blob_rows, blob_table

ROOTS = {
    "tag": (lambda ds: ds.tags.create("late", 1), "late"),
    "branch": (lambda ds: ds.create_branch("late", 1), ("late", None)),
    "restore": (lambda ds: ds.checkout_version(1).restore(), 4),
}


@pytest.fixture
def uri(uri) -> str:
    """Each of three versions has files of its own."""
    for count in (20, 10):
        lance.write_dataset(rows(count), uri, mode="overwrite")
    return uri


@contextlib.contextmanager
def before_removals(act):
    """Call a function with the path of each file of a table that is about to be deleted or renamed."""

    def intercepted(call):
        def remove(path, *more, **options):
            if Path(path).parent.name in ("_versions", "data", "_transactions") and ".tmp" not in str(path):
                act(str(path))
            return call(path, *more, **options)

        return remove

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "unlink", intercepted(os.unlink))
        patch.setattr(os, "rename", intercepted(os.rename))
        yield


def once(act, at=""):
    left = [act]
    return lambda path: left.pop()() if left and at in path else None


def counts(uri: str) -> dict[int, int]:
    return {version: lance.dataset(uri, version).to_table().num_rows for version in versions(uri)}


def is_clean(uri: str) -> bool:
    named = {path for batch in lance.dataset(uri).tracked_files() for path in batch["path"].to_pylist()}
    return files(Path(uri)) - named <= {"_versions/latest_version_hint.json"}


@pytest.mark.parametrize("root", ROOTS)
def test_a_root_that_lands_just_before_the_first_delete_is_whole(uri, root):
    add, name = ROOTS[root]
    with before_removals(once(lambda: add(lance.dataset(uri)))):
        assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE
    assert lance.dataset(uri).checkout_version(name).to_table().num_rows == ROWS
    assert 2 not in counts(uri)


def test_a_restore_in_flight_keeps_its_version(uri):
    restore = protobuf.delimited(Operation.RESTORE, protobuf.numeric(1, 1))
    with before_removals(once(lambda: Path(uri, "_transactions/3-late.txn").write_bytes(restore))):
        keep(uri, "CLEANUP")
    assert counts(uri) == {1: ROWS, 3: 10}


def test_a_tag_that_was_under_way_all_the_time_is_reported(uri, tmp_path):
    lance.dataset(uri).tags.create("late", 1)
    moved = Path(uri, "_refs").rename(tmp_path / "refs")
    with before_removals(once(lambda: moved.rename(Path(uri, "_refs")), at="/data/")):
        ended = keep(uri, "CLEANUP")
    keep(uri, "CLEANUP")
    assert (ended["outcome"], counts(uri)) == (Outcome.DAMAGED, {3: 10})


@pytest.mark.parametrize(("folder", "left"), [("/data/", [3]), ("/_transactions/", [3]), ("/_versions/", [1, 3])])
def test_after_one_denied_delete_each_version_is_whole_or_gone(uri, folder, left):
    def deny():
        raise PermissionError(errno.EPERM, "Operation not permitted")

    with before_removals(once(deny, at=folder)):
        ended = keep(uri, "CLEANUP")
    assert (ended["outcome"], ended["retry"], list(counts(uri))) == (Outcome.DENIED, False, left)
    assert "1 file could not be deleted" in ended["message"]
    assert (keep(uri, "CLEANUP")["outcome"], versions(uri), is_clean(uri)) == (Outcome.DONE, [3], True)


@pytest.mark.long
@pytest.mark.parametrize("tagged", [False, True])
def test_the_next_cleanup_finishes_after_a_kill_at_any_step(uri, tmp_path, tagged):
    copies = []

    def snapshot(_):
        if tagged and not copies:
            lance.dataset(uri).tags.create("late", 1)
        copies.append(str(shutil.copytree(uri, tmp_path / str(len(copies)), ignore=shutil.ignore_patterns("*.commit"))))

    with before_removals(snapshot):
        keep(uri, "CLEANUP")
    assert len(copies) > 5
    for copy in copies:
        assert counts(copy).items() <= {1: ROWS, 2: 20, 3: 10}.items()
        keep(copy, "CLEANUP")
        assert (counts(copy), files(Path(copy))) == (counts(uri), files(Path(uri)))


def test_a_store_without_room_for_a_retired_manifest_is_freed(uri, monkeypatch):
    tag = once(lambda: lance.dataset(uri).tags.create("late", 1))

    def full(_, path, *__):
        tag(path)
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(LocalStore, "move", full)
    assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE
    assert (counts(uri), len(list(Path(uri, "data").iterdir()))) == ({1: ROWS, 3: 10}, 4)


class Leader(Supervisor):
    """Gives some answers to the question for clones, and notes which versions were there at the time."""

    def __init__(self, uri, *answers):
        self.uri = uri
        self.answers = iter(answers)
        self.saw = []

    def lent_versions(self, question):
        self.saw.append((versions(self.uri), question["retired"], question["just_retired"]))
        return next(self.answers)

    def clean_up(self, **more):
        asked = request(self.uri, "CLEANUP", "", "", index_name="", older_than_ms=0, rechecks_clones=True)
        return operations.run(asked | more, self)


def test_files_wait_for_a_search_for_clones_that_begins_without_their_versions(uri):
    clone = lance.dataset(uri).shallow_clone(f"{uri}-clone", 1)
    leader = Leader(uri, {"later": True}, {"versions": [1]})
    data = files(Path(uri, "data"))
    assert leader.clean_up()["figures"]["versions_retired"] == 2
    assert files(Path(uri, "data")) == data
    assert "versions_retired" not in leader.clean_up(files_only=True)["figures"]
    digest = leader.saw[0][1]
    assert leader.saw == [([3], digest, True), ([3], digest, False)]
    assert (counts(uri), clone.to_table().num_rows, is_clean(uri)) == ({1: ROWS, 3: 10}, ROWS, True)


def test_the_versions_come_back_if_the_search_for_clones_fails(uri):
    before = files(Path(uri))
    ended = Leader(uri, {"error": "a catalog cannot be read"}).clean_up()
    assert ("a catalog cannot be read" in ended["message"], files(Path(uri))) == (True, before)


def test_a_longer_retention_brings_back_the_versions_that_wait(uri):
    before = files(Path(uri))
    leader = Leader(uri, {"later": True})
    leader.clean_up()
    leader.clean_up(files_only=True, older_than_ms=3_600_000)
    assert files(Path(uri)) == before


@pytest.mark.parametrize("need", [{"older_than_ms": 3_600_000}, {"keep_versions": [1, 2]}])
def test_no_version_comes_back_whose_file_another_cleanup_has_deleted(uri, need):
    (file,) = lance.dataset(uri, 2).get_fragments()[0].data_files()
    Leader(uri, {"later": True}).clean_up()
    Path(uri, "data", file.path).unlink()
    keep(uri, "CLEANUP", **need)
    assert counts(uri) == {1: ROWS, 3: 10}


LONGER = {"older_than_ms": 3_600_000}


@pytest.fixture
def first_names(tmp_path) -> str:
    uri = str(tmp_path / "old")
    for count in (30, 20, 10):
        lance.write_dataset(rows(count), uri, mode="overwrite", enable_v2_manifest_paths=False)
    return uri


@pytest.mark.parametrize("need", [LONGER, {"keep_versions": [1, 2]}])
def test_versions_come_back_under_the_names_that_the_table_has_migrated_to(first_names, need):
    Leader(first_names, {"later": True}).clean_up()
    lance.dataset(first_names).migrate_manifest_paths_v2()
    keep(first_names, "CLEANUP", **need)
    assert (counts(first_names), is_clean(first_names)) == ({1: 30, 2: 20, 3: 10}, True)


def test_versions_follow_a_migration_while_they_come_back(first_names):
    Leader(first_names, {"later": True}).clean_up()
    with before_removals(once(lance.dataset(first_names).migrate_manifest_paths_v2, at="retired.1")):
        keep(first_names, "CLEANUP", **LONGER)
    assert (counts(first_names), is_clean(first_names)) == ({1: 30, 2: 20, 3: 10}, True)


def with_replaced_index(uri: str) -> None:
    for _ in range(2):
        lance.dataset(uri).create_scalar_index("id", "BTREE")


def clean_as_application(uri: str) -> None:
    lance.dataset(uri).cleanup_old_versions(timedelta(0), delete_unverified=True)


@pytest.mark.parametrize("cloned", [False, True])
def test_no_version_comes_back_whose_index_another_cleanup_has_deleted(uri, cloned):
    if cloned:
        uri = lance.dataset(uri).shallow_clone(f"{uri}-clone", 3).uri
    with_replaced_index(uri)
    Leader(uri, {"later": True}).clean_up()
    clean_as_application(uri)
    keep(uri, "CLEANUP", **LONGER)
    assert 4 not in versions(uri)
    assert keep(uri, "VERIFY")["message"].startswith("found no damage")


def test_a_cleanup_undoes_only_what_another_has_left_whole_meanwhile(uri):
    def answers():
        clean_as_application(uri)
        yield {"error": "a catalog cannot be read"}

    with_replaced_index(uri)
    leader = Leader(uri)
    leader.answers = answers()
    leader.clean_up()
    assert 4 not in versions(uri)


@pytest.mark.parametrize("layout", ["plain", "adopted", "unmanaged"])
def test_no_version_comes_back_without_its_blobs(tmp_path, layout):
    if layout == "unmanaged":
        ds = lance.write_dataset(blob_rows(0, layout="adopted"), tmp_path)
        ds.insert(blob_rows(1, layout="adopted"))
    else:
        ds = blob_table(tmp_path, layout)
    ds.delete("id = 0")
    Leader(ds.uri, {"later": True}).clean_up()
    next(file for file in Path(ds.uri).rglob("*.blob") if not any(file.read_bytes())).unlink()
    keep(ds.uri, "CLEANUP", **LONGER)
    assert min(versions(ds.uri)) == ds.version


@pytest.mark.long
@pytest.mark.parametrize("layout", ["plain", "adopted"])
def test_versions_with_their_blobs_come_back(tmp_path, layout):
    ds = blob_table(tmp_path, layout)
    ds.delete("id = 0")
    before = versions(ds.uri)
    Leader(ds.uri, {"later": True}).clean_up()
    keep(ds.uri, "CLEANUP", **LONGER)
    assert versions(ds.uri)[: len(before)] == before
