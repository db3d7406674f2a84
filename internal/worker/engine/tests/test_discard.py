"""A commit can land and still report an error. Its files then stay, and the job says that it has landed."""

from __future__ import annotations

import errno
import os
import shutil
from datetime import timedelta
from pathlib import Path

import lance
import pytest
from lance.commit import CommitConflictError
from lance.optimize import Compaction, CompactionTask

from engine import commit, operations
from engine.job import Job
from engine.lancelib import durability, files
from engine.lancelib.files import LocalStore, Store
from engine.lancelib.optimizing import Optimized
from engine.outcome import Failure, Outcome
from engine.protocol import Supervisor
from engine.request import decode
from engine.safety import discard, drafts
from engine.tests import commits
from engine.tests.test_engine import request
from engine.tests.test_landing import Others, check_indexes, delete, rows
from engine.tests.test_maintenance import keep

RESERVATION, REWRITE = 1, 2  # the commits of a compaction
LINK = os.link


@pytest.fixture
def uri(tmp_path, monkeypatch) -> str:
    monkeypatch.setattr(commit, "LULL", 0)
    monkeypatch.setattr(files, "UNDER_WAY", 0.05)
    ds = commits.create(str(tmp_path / "t"))
    commits.index(ds)
    ds.delete("id % 3 = 0")
    return ds.uri


def fail_link(monkeypatch, which: int, code: int, *, made: bool = True, then=lambda: None) -> None:
    """Have the link of one of our manifests report an error."""
    links = []

    def link(source, target):
        links.append(target)
        if made or len(links) != which:
            LINK(source, target)
        if len(links) == which:
            then()
            raise OSError(code, os.strerror(code))

    monkeypatch.setattr(os, "link", link)


def compacted(uri: str) -> dict:
    """Compact beside a delete, so that the commit has a deletion file too."""
    others = Others(uri, {"compacting": [delete("id = 5")]})
    ended = others.compact()
    assert rows(uri) == others.rows
    check_indexes(uri)
    assert keep(uri, "VERIFY")["message"].startswith("found no damage")
    return ended


@pytest.mark.parametrize("which", [RESERVATION, REWRITE])
@pytest.mark.parametrize("code", [errno.EEXIST, errno.EIO, errno.ESTALE])
@pytest.mark.sampled
def test_a_link_that_is_made_and_reports_an_error_is_the_commit(uri, monkeypatch, which, code):
    version = lance.dataset(uri).version
    fail_link(monkeypatch, which, code)
    assert compacted(uri)["message"] == "rewrote 3 fragments into 1, and carried over 1 deleted row"
    assert lance.dataset(uri).version == version + 3


@pytest.mark.parametrize("code", [errno.EEXIST, errno.EIO])
@pytest.mark.long
def test_a_commit_is_recognized_after_others_have_built_on_it_and_removed_it(uri, monkeypatch, code):
    def move_on():
        ds = lance.dataset(uri)
        ds.update_config({"a": "1"})
        ds.cleanup_old_versions(timedelta(0))

    fail_link(monkeypatch, REWRITE, code, then=move_on)
    ended = compacted(uri)
    assert (ended["outcome"], ended["figures"]["fragments_rewritten"]) == (Outcome.DONE, 3)


@pytest.mark.parametrize("failures", [1, 1000])
@pytest.mark.long
def test_a_commit_that_cannot_be_read_back_keeps_its_files(uri, monkeypatch, failures):
    left = []
    read = LocalStore.read

    def failing(store, path, *more):
        if left and path.startswith("_versions/"):
            raise OSError(left.pop(), "Input/output error")
        return read(store, path, *more)

    with monkeypatch.context() as patch:
        patch.setattr(LocalStore, "read", failing)
        fail_link(patch, REWRITE, errno.EEXIST, then=lambda: left.extend([errno.EIO] * failures))
        ended = keep(uri, "COMPACT")
    assert ended["message"].startswith("rewrote" if failures == 1 else "it is not known whether version"), ended
    assert keep(uri, "COMPACT")["outcome"] == Outcome.NOTHING_TO_DO
    check_indexes(uri)


def test_a_failed_sync_after_the_commit_is_reported_with_the_commit(uri, monkeypatch):
    def failing(_):
        raise OSError(errno.EIO, "Input/output error")

    def link(source, target):
        LINK(source, target)
        if len(lance.dataset(uri).get_fragments()) == 1:
            patch.setattr(durability.Syncer, "sync", failing)

    with monkeypatch.context() as patch:
        patch.setattr(os, "link", link)
        ended = keep(uri, "COMPACT")
    assert (ended["outcome"] != Outcome.DONE, ended["figures"]["fragments_rewritten"]) == (True, 3)
    assert ("is committed" in ended["message"], "bytes_wasted" in ended["figures"]) == (True, False), ended
    check_indexes(uri)


def test_a_commit_that_lands_after_its_job_has_its_files(uri, monkeypatch):
    create, late = LocalStore.create, []

    def timed_out(*arguments):
        late.append(arguments)
        if len(late) == REWRITE:
            raise Failure(Outcome.UNREACHABLE, "no answer", retry=True)
        create(*arguments)

    with monkeypatch.context() as patch:
        patch.setattr(LocalStore, "create", timed_out)
        assert keep(uri, "COMPACT")["message"].startswith("it is not known whether")
    drafts.sweep(Job(decode(request(uri, "COMPACT")), Supervisor()))
    create(*late[-1])
    assert len(lance.dataset(uri).get_fragments()) == 1
    check_indexes(uri)


@pytest.mark.long
def test_files_stay_even_if_a_commit_is_taken_for_lost(uri, monkeypatch):
    create, puts = LocalStore.create, []

    def lying(*arguments):
        puts.append(create(*arguments))
        if len(puts) == REWRITE:
            raise FileExistsError

    monkeypatch.setattr(LocalStore, "create", lying)
    compacted(uri)


@pytest.mark.long
def test_a_failed_rename_leaves_no_empty_manifest(uri, monkeypatch):
    def failing(source, target):
        if str(target).endswith(".manifest"):
            raise OSError(errno.EIO, "Input/output error")
        Path(source).rename(target)

    fail_link(monkeypatch, REWRITE, errno.EPERM, made=False)
    monkeypatch.setattr(os, "replace", failing)
    assert compacted(uri)["outcome"] == Outcome.FAILED


@pytest.mark.usefixtures("through_lance")
@pytest.mark.parametrize("error", ["Retryable commit conflict", "Input/output error"])
@pytest.mark.long
def test_a_commit_of_lance_that_lands_and_reports_an_error_is_counted(uri, monkeypatch, error):
    landing = Compaction.commit

    def failing(*arguments):
        landing(*arguments)
        raise OSError(error)

    monkeypatch.setattr(commit, "Compaction", type("Failing", (), {"commit": failing}))
    ended = keep(uri, "COMPACT")
    assert (ended["message"], "bytes_wasted" in ended["figures"]) == ("rewrote 3 fragments into 1", False)
    check_indexes(uri)


@pytest.mark.parametrize("answer", [{"error": "the store answered 503"}, {"created": False}])
def test_a_put_is_judged_by_what_the_store_has(tmp_path, answer):
    store = Store(str(tmp_path), None, lambda *_: answer)
    store.write("next", b"ours")
    store.create("next", b"ours")
    with pytest.raises(FileExistsError):
        store.create("next", b"others")


def test_a_commit_follows_a_migration_of_the_manifests(tmp_path):
    uri = commits.create(str(tmp_path), enable_v2_manifest_paths=False).uri
    others = Others(uri, {"committing": [lambda ds: ds.migrate_manifest_paths_v2()]})
    assert (others.compact()["outcome"], rows(uri)) == (Outcome.DONE, others.rows)
    assert len({len(path.name) for path in Path(uri).glob("_versions/*.manifest")}) == 1


def test_a_list_of_drafts_deletes_no_file_of_a_version(uri):
    lists = []
    supervisor = Supervisor()
    supervisor.drafts = lists.extend
    job = Job(decode(request(uri, "COMPACT", admitted_dataset_version=1)), supervisor)
    ds = lance.dataset(uri)
    old = [f"data/{f.data_files()[0].path}" for f in ds.get_fragments()]
    drafts.Drafts(job).add([*old, *(f"_indices/{d.segments[0].uuid}" for d in ds.describe_indices()), "../t"])
    ds.optimize.compact_files()
    operations.run(request(uri, "COMPACT", drafts=lists), Supervisor())
    assert keep(uri, "VERIFY")["message"].startswith("found no damage")


def test_a_compaction_leaves_no_rows_in_the_folder_of_a_dropped_table(uri, monkeypatch):
    execute = CompactionTask.execute

    def write_after_the_drop(task, ds):
        result = execute(task, ds)
        new = {file.path for fragment in result.new_fragments for file in fragment.files}
        shutil.rmtree(Path(uri, "_versions"))
        for path in [path for path in Path(uri).glob("*/**/*") if path.is_file() and path.name not in new]:
            path.unlink(missing_ok=True)  # a thread of the job may just be renaming its list of drafts
        return result

    monkeypatch.setattr(CompactionTask, "execute", write_after_the_drop)
    monkeypatch.setattr(discard, "PAUSE", 0)
    ended = operations.run(request(uri, "COMPACT", index_name=""), Supervisor())
    assert ended["outcome"] == Outcome.STALE
    assert not [path for path in Path(uri).rglob("*") if path.is_file()]


@pytest.mark.parametrize("rival", ["wins", "is this commit"])
def test_an_optimize_that_loses_its_commit_removes_only_what_no_version_names(uri, monkeypatch, rival):
    send = Optimized.commit

    def lose_once(made: Optimized, ds: lance.LanceDataset) -> None:
        monkeypatch.setattr(Optimized, "commit", send)
        if rival == "is this commit":
            send(made, lance.dataset(uri))
        raise CommitConflictError("Retryable commit conflict")

    lance.write_dataset(commits.rows(10_000, 50), uri, mode="append")
    monkeypatch.setattr(Optimized, "commit", lose_once)

    keep(uri, "OPTIMIZE")

    versions = (lance.dataset(uri, number) for number in range(1, lance.dataset(uri).version + 1))
    named = {segment.uuid for ds in versions for index in ds.describe_indices() for segment in index.segments}
    assert {folder.name for folder in Path(uri, "_indices").iterdir()} == named
