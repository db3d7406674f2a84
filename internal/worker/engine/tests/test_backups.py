"""A copy can be older than the table in any file. A repair takes what the table confirms, or shows what it gets."""

from __future__ import annotations

import json
import shutil
from datetime import timedelta
from pathlib import Path

import lance
import pytest

from engine.outcome import Outcome
from engine.tests.conftest import notes_of
from engine.tests.damages import (
    accepted,
    actions,
    append,
    content,
    data_file,
    harm,
    job,
    manifests,
    plain,
    repair,
    rows,
    run,
    undo,
    verify,
)
from engine.tests.test_replay import texts


@pytest.fixture
def uri(tmp_path) -> str:
    path = str(tmp_path / "table.lance")
    plain(path)
    return path


def copied(uri: str) -> str:
    return str(shutil.copytree(uri, f"{uri}-copy"))


def unasked(uri: str, copy: str) -> str:
    return run(job(uri, "REPAIR", integrity_json=json.dumps({"copy": copy})))["outcome"]


def test_a_note_says_if_nothing_comes_from_the_copy(uri):
    def is_noted() -> bool:  # the master knows it by these words
        notes = notes_of(verify(uri, copy=copy))
        return any(note.startswith("none of the damaged files can be taken from ") for note in notes)

    copy = copied(uri)
    append(uri, 1000)
    harm(manifests(uri)[0], "empty")
    assert is_noted()
    harm(Path(uri, "data", data_file(copy).name))
    assert not is_noted()


def test_a_table_without_a_whole_manifest_names_the_version_that_a_copy_must_have(uri):
    older = copied(uri)
    append(uri, 1000).cleanup_old_versions(timedelta(0))
    current = str(shutil.copytree(uri, f"{uri}-current"))
    harm(manifests(uri)[0], "empty")
    assert "a copy that has version 2. Without one" in verify(uri, copy=older)["plan"]["obstacle"]
    repair(uri, copy=current)
    assert content(uri) == content(current)


def test_the_version_that_a_tag_gets_is_a_part_of_what_is_accepted(uri):
    append(uri, 1000).tags.create("live", 1)
    copy = copied(uri)
    append(uri, 2000).tags.update("live", 3)
    harm(Path(uri, "_refs/tags/live.json"))
    assert ("live then names version 1" in texts(uri, copy=copy), unasked(uri, copy)) == (True, Outcome.DAMAGED)
    asked = accepted(uri, copy=copy)
    lance.dataset(copy).tags.update("live", 2)
    assert run(asked)["outcome"] == Outcome.STALE


def test_a_tag_of_another_history_is_not_taken(uri):
    copy = copied(uri)
    append(copy, 5000).tags.create("live", 2)
    append(uri, 1000).tags.create("live", 1)
    harm(Path(uri, "_refs/tags/live.json"))
    assert actions(verify(uri, copy=copy)) == ["set_aside"]


@pytest.mark.parametrize("again", [False, True])
def test_a_branch_keeps_the_version_at_which_it_forks(uri, again):
    lance.dataset(uri).create_branch("side")
    copy, file = copied(uri), Path(uri, "_refs/branches/side.json")
    if again:
        lance.dataset(uri).branches.delete("side")
        lance.write_dataset(rows(7, 5), uri, mode="overwrite").create_branch("side")
    harm(file)
    assert (unasked(uri, copy), json.loads(file.read_text())["parentVersion"]) == (Outcome.DONE, 1 + again)
    assert (file.read_bytes() == Path(copy, "_refs/branches/side.json").read_bytes()) != again


def test_a_manifest_is_not_taken_if_the_remains_name_another_commit(uri):
    copy = copied(uri)
    append(copy, 5000)
    append(uri, 1000)
    whole = content(uri)
    shutil.copytree(f"{copy}/_transactions", f"{uri}/_transactions", dirs_exist_ok=True)  # a sync in both directions
    manifests(uri)[0].write_bytes(manifests(uri)[0].read_bytes()[:-20])
    assert (unasked(uri, copy), content(uri)) == (Outcome.DONE, whole)


def test_a_copy_that_ends_before_the_table_says_so(uri):
    append(uri, 1000)
    copy = copied(uri)
    lance.dataset(uri).delete("id < 5")
    for file in [*manifests(uri)[:2], *Path(uri).glob("_versions/*hint*")]:
        file.unlink()
    assert ("1 later transaction" in texts(uri, copy=copy), unasked(uri, copy)) == (True, Outcome.DAMAGED)
    repair(uri, copy=copy)


def test_a_copy_gives_no_manifests_to_a_table_with_later_deletes(uri):
    copy = copied(uri)
    lance.dataset(uri).delete("id < 5")
    for folder in ("_versions", "_transactions"):
        shutil.rmtree(Path(uri, folder))
    assert "no manifest is whole" in verify(uri, copy=copy)["plan"]["obstacle"]
    shutil.rmtree(Path(uri, "_deletions"))
    assert ("whether it had later ones" in texts(uri, copy=copy), unasked(uri, copy)) == (True, Outcome.DAMAGED)


@pytest.mark.parametrize("strategy", ["", "rollback", "drop-fragments"])
def test_a_copy_with_some_of_the_missing_files_is_used_as_planned(uri, strategy):
    copy, older = copied(uri), content(uri)
    append(uri, 1000)
    shutil.rmtree(Path(uri, "data"))
    repair(uri, copy=copy, strategy=strategy)
    assert content(uri) == older


@pytest.mark.parametrize("moved", [False, True])
def test_an_undo_leaves_a_tag_that_was_moved_since(uri, moved):
    append(uri, 1000).tags.create("live", 1)
    copy = copied(uri)
    tag = Path(uri, "_refs/tags/live.json")
    harm(tag, "empty")
    ended = repair(uri, copy=copy)
    if moved:
        lance.dataset(uri).tags.update("live", 2)
    before = tag.read_bytes()
    assert undo(ended)["outcome"] == Outcome.DONE
    assert tag.read_bytes() == (before if moved else b"")
