"""A job says whether its store is down, a file is damaged, or it has no permission."""

from __future__ import annotations

import errno
import os
import random
import resource
import shutil
import sys
import tempfile
import threading
from datetime import timedelta
from pathlib import Path

import lance
import pytest

from engine import attempts, failures
from engine.lancelib import table
from engine.lancelib.optimizing import Optimized
from engine.outcome import Outcome
from engine.tests.conftest import ROWS, intercept_commits, rows
from engine.tests.test_engine import append, compact, coverage, request, run
from engine.tests.test_maintenance import build, keep
from engine.tests.test_owner import STRANGER


def noise(count: int) -> bytes:
    return random.Random(1).randbytes(count)


HARM = {
    "missing": None,
    "empty": lambda _: b"",
    "truncated": lambda old: old[: len(old) // 2],
    "garbage": lambda old: noise(len(old)),
    "garbage before a sound end": lambda old: noise(len(old) // 2) + old[len(old) // 2 :],
}


def harm(file: Path, how: str) -> None:
    if change := HARM[how]:
        file.write_bytes(change(file.read_bytes()))
    else:
        file.unlink()


def segment(uri: str, name: str) -> Path:
    return Path(
        uri, "_indices", next(d for d in lance.dataset(uri).describe_indices() if d.name == name).segments[0].uuid
    )


def assert_failed(ended: dict, outcome: Outcome, *texts: object) -> None:
    assert (ended["outcome"], ended.get("retry")) == (outcome, False), ended
    assert all(str(text) in ended["message"] for text in texts), ended


@pytest.mark.sampled
@pytest.mark.parametrize("how", HARM)
@pytest.mark.parametrize("folder", ["data", "_deletions", "_versions"])
@pytest.mark.parametrize("mutation", ["CREATE", "OPTIMIZE", "COMPACT"])
def test_a_damaged_file_is_named(uri, mutation, folder, how):
    if (folder, how) == ("_versions", "missing"):
        pytest.skip("the table is then at its previous version")
    lance.dataset(uri).create_scalar_index("id", "BTREE", name="old")
    before = set(Path(uri).glob("data/*"))
    append(uri)
    (data,) = set(Path(uri).glob("data/*")) - before
    lance.dataset(uri).delete("id > 10020")
    asked = request(uri, mutation, index_name="idx" if mutation == "CREATE" else "")
    file = data if folder == "data" else min(Path(uri, folder).glob("[0-9]*"))
    harm(file, how)
    assert_failed(run(asked), Outcome.DAMAGED, file)


@pytest.mark.parametrize("how", HARM)
@pytest.mark.parametrize(("column", "kind"), [("id", "BTREE"), ("text", "INVERTED"), ("vector", "IVF_FLAT")])
@pytest.mark.long
def test_a_damaged_index_does_not_block_the_others_and_can_be_rebuilt(uri, column, kind, how):
    assert run(request(uri, column=column, kind=kind, index_name="bad"))["outcome"] == Outcome.DONE
    assert run(request(uri, column="meta.source", kind="BITMAP"))["outcome"] == Outcome.DONE
    folder = segment(uri, "bad")
    for file in filter(Path.is_file, folder.iterdir()):
        harm(file, how)
    append(uri)
    ended = keep(uri, "OPTIMIZE", oldest_reader="0.39.0")  # for which segments are merged
    assert_failed(ended, Outcome.DAMAGED, "indexed 50 rows in idx; cannot optimize bad: ", folder)
    assert (coverage(uri), ended["figures"]["bytes_written"] > 0) == ([ROWS + 50], True)
    assert keep(uri, "OPTIMIZE", index_name="idx")["outcome"] == Outcome.NOTHING_TO_DO
    ended = run(request(uri, "REPLACE", column, kind, index_name="bad"))
    assert ended["outcome"] == Outcome.DONE, ended


def test_a_job_is_not_blamed_on_files_that_it_does_not_read(uri, monkeypatch):
    build(uri)
    harm(next(Path(uri).glob("data/*")), "empty")
    for listing in ("version_refs", "versions", "tracked_files"):
        monkeypatch.setattr(lance.LanceDataset, listing, lambda *_, **__: 1 / 0)
    for asked in (request(uri, "DROP"), request(uri, settle=True), request(uri, "CLEANUP", older_than_ms=0)):
        assert run(asked)["outcome"] == Outcome.FAILED


def test_a_file_that_a_cleanup_took_from_an_old_version_is_no_damage(uri):
    old = lance.dataset(uri)
    compact(uri)
    lance.dataset(uri).cleanup_old_versions(timedelta(0))
    with pytest.raises((OSError, ValueError), match="Not found") as raised:
        old.to_table()
    failure = failures.classify(raised.value, table.Table(uri, None), "")
    assert (failure.outcome, failure.retry) == (Outcome.FAILED, True)


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "outcome"),
    [
        ("after 3 retries, max_retries: 3 - HTTP error: error sending request", Outcome.UNREACHABLE),
        ("Server returned non-2xx status code: 503 Service Unavailable: SlowDown", Outcome.UNREACHABLE),
        ("Server returned non-2xx status code: 500 Internal Server Error", Outcome.UNREACHABLE),
        ("Server returned non-2xx status code: 429 Too Many Requests", Outcome.UNREACHABLE),
        ("Server returned non-2xx status code: 403 Forbidden: <Code>RequestLimitExceeded</Code>", Outcome.UNREACHABLE),
        ("Server returned non-2xx status code: 507 Insufficient Storage", Outcome.REFUSED),
        ("Server returned non-2xx status code: 401 Unauthorized", Outcome.DENIED),
        (os.strerror(errno.EROFS), Outcome.DENIED),
    ],
)
@pytest.mark.parametrize("mutation", ["REPLACE", "OPTIMIZE"])
def test_what_a_store_says_in_the_middle_of_a_job(uri, monkeypatch, mutation, text, outcome):
    def fail(*_, **__):
        raise ValueError(f"LanceError(IO): {text}")

    build(uri)
    append(uri)
    monkeypatch.setattr(lance.LanceDataset, "create_index_uncommitted", fail)
    monkeypatch.setattr(Optimized, "of", fail)
    ended = run(request(uri, mutation))
    assert (ended["outcome"], ended["retry"]) == (outcome, outcome == Outcome.UNREACHABLE), ended
    assert uri in ended["message"]
    assert ("throttling" in ended["message"]) == any(sign in text for sign in ("SlowDown", "429", "Limit"))


def test_a_silent_store_is_unreachable(uri, monkeypatch):
    asked, over = request(uri) | {"dataset_uri": "s3://bucket/table"}, threading.Event()
    monkeypatch.setattr(lance, "dataset", lambda *_, **__: over.wait())
    monkeypatch.setattr(table, "OPEN_TIMEOUT", 0)
    ended = run(asked)
    over.set()
    assert (ended["outcome"], ended["retry"]) == (Outcome.UNREACHABLE, True)


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("answers", "outcome"),
    [
        (["403 Forbidden"], Outcome.DENIED),
        ([os.strerror(errno.EROFS)], Outcome.DENIED),
        (["This dataset cannot be written by this version of Lance"], Outcome.REFUSED),
        (["error sending request", "403 Forbidden"], Outcome.UNKNOWN),
        (["after 1 retries - 403 Forbidden"] * 3, Outcome.UNKNOWN),
        (["error sending request"] * 3, Outcome.UNKNOWN),
    ],
)
def test_a_commit_is_in_doubt_only_while_it_may_be_on_its_way(uri, monkeypatch, answers, outcome):
    left = list(answers)

    def answer(*_, **__):
        raise OSError(left.pop(0))

    intercept_commits(monkeypatch, answer)
    monkeypatch.setattr(attempts, "PAUSES", (0, 0))
    ended = run(request(uri))
    assert (ended["outcome"], ended["retry"], left) == (outcome, outcome == Outcome.UNKNOWN, [])


@pytest.mark.parametrize(("folder", "mode"), [("_versions", 0o555), ("_versions", 0), ("data", 0), ("_indices", 0o555)])
@pytest.mark.parametrize("mutation", ["REPLACE", "OPTIMIZE", "COMPACT"])
@pytest.mark.long
def test_a_folder_without_permission(shared_uri, mutation, folder, mode):
    asked = request(shared_uri, mutation)
    Path(shared_uri, folder).chmod(mode)
    assert_failed(run(asked), Outcome.DENIED, shared_uri, "Permission denied")


@pytest.fixture
def shared_uri(uri, monkeypatch):
    """A table of a user whom permissions bind. Root works as the owner of a table."""
    build(uri)
    append(uri)
    for name in ("prefix", "base_prefix"):  # which the owner has to reach
        monkeypatch.setattr(sys, name, "/")
    monkeypatch.setattr(tempfile, "tempdir", "/tmp")  # likewise; TMPDIR may be for root alone
    monkeypatch.setenv("TMPDIR", "/tmp")
    with tempfile.TemporaryDirectory() as folder:
        copy = shutil.copytree(uri, Path(folder, "table"))
        for path in (folder, copy, *copy.rglob("*")) if os.geteuid() == 0 else ():
            os.chown(path, STRANGER, STRANGER)
        yield str(copy)


def test_a_table_that_is_created_again_is_read_again(uri):
    """Both tables have the same versions, which is all that Lance's caches go by."""
    for name in ("first", "second"):
        shutil.rmtree(uri)
        lance.write_dataset(rows(ROWS), uri).create_scalar_index("id", "BTREE", name=name)
        append(uri)
        assert keep(uri, "OPTIMIZE")["message"] == f"indexed 50 rows in {name}"


def test_a_job_leaves_the_process_as_it_was(shared_uri):
    def state() -> tuple:
        umask = os.umask(0o022)
        os.umask(umask)
        return os.geteuid(), os.getegid(), umask, resource.getrlimit(resource.RLIMIT_FSIZE)

    Path(shared_uri, "_versions").chmod(0o770)
    before = state()
    assert (keep(shared_uri, "OPTIMIZE")["outcome"], state()) == (Outcome.DONE, before)
