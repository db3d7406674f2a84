"""Tags and branches keep their versions, however their files are named and whoever has written them."""

from __future__ import annotations

import json
from pathlib import Path

import lance
import pytest

from engine.lancelib import refs
from engine.lancelib.files import LocalStore
from engine.lancelib.table import Table
from engine.message import Reason
from engine.outcome import Failure, Outcome
from engine.tests import damages
from engine.tests.bucket import serving
from engine.tests.conftest import ROWS, rows
from engine.tests.test_archive import Lake
from engine.tests.test_engine import request, run
from engine.tests.test_erasure import clean, forget, remnants, rewrite
from engine.tests.test_maintenance import keep, versions


def spell_main(file: Path) -> None:
    """Name the main branch as older Java clients did."""
    key = "branch" if file.parent.name == "tags" else "parentBranch"
    file.write_text(json.dumps(json.loads(file.read_text()) | {key: "main"}))


def tag(uri: str, kind: str) -> str:
    """Tag version 1, and return the name."""
    name = "v1" if kind == "main" else "modèle-1"
    lance.dataset(uri).tags.create(name, 1)
    (file,) = Path(uri, "_refs/tags").iterdir()
    if kind == "main":
        spell_main(file)
    elif kind == "unescaped":  # as OpenDAL stores it
        file.rename(file.with_name(f"{name}.json"))
    return name


def overwrite(uri: str, times: int = 2) -> None:
    for _ in range(times):
        lance.write_dataset(rows(10), uri, mode="overwrite")


@pytest.mark.parametrize("kind", ["main", "escaped", "unescaped"])
def test_a_tag_keeps_its_version_and_no_other(uri, kind):
    tag(uri, kind)
    overwrite(uri)
    assert keep(uri, "CLEANUP", orphan_age_ms=0)["outcome"] == Outcome.DONE
    assert (versions(uri), lance.dataset(uri, 1).to_table().num_rows) == ([1, 3], ROWS)


def test_two_files_with_the_name_of_one_tag_both_count(uri):
    tag(uri, "unescaped")
    overwrite(uri, 3)
    lance.dataset(uri).tags.create("modèle-1", 2)
    assert (keep(uri, "CLEANUP")["outcome"], versions(uri)) == (Outcome.DONE, [1, 2, 4])


@pytest.mark.parametrize("stored", ["%C3%A9quipe%2F%C3%BC.json", "équipe/ü.json"])
def test_a_branch_keeps_the_version_at_which_it_begins(uri, stored):
    lance.dataset(uri).create_branch("équipe/ü")
    (file,) = Path(uri, "_refs/branches").iterdir()
    spell_main(file)
    (file.parent / stored).parent.mkdir(exist_ok=True)
    file.rename(file.parent / stored)
    overwrite(uri)
    assert (keep(uri, "CLEANUP")["outcome"], versions(uri)) == (Outcome.DONE, [1, 3])


@pytest.mark.parametrize("kind", ["escaped", "unescaped"])
def test_such_names_are_read_in_an_object_store(tmp_path, kind):
    with serving(tmp_path) as bucket:
        folder = str(Lake(bucket).folder)
        lance.write_dataset(rows(10), folder)
        tag(folder, kind)
        overwrite(folder, 3)
        lance.dataset(folder).create_branch("équipe/ü", 2)
        ended = keep(folder, "CLEANUP", dataset_uri="s3://lake/t", storage_options=bucket.options)
    assert (ended["outcome"], versions(folder)) == (Outcome.DONE, [1, 2, 4]), ended


@pytest.mark.parametrize("content", [b"", b'{"version": "1"}', b'{"version": 1, "branch": 7}'])
def test_a_damaged_tag_stops_a_cleanup(uri, content):
    tag(uri, "escaped")
    overwrite(uri)
    next(Path(uri, "_refs/tags").iterdir()).write_bytes(content)
    assert (keep(uri, "CLEANUP")["outcome"], versions(uri)) == (Outcome.DAMAGED, [1, 2, 3])


@pytest.mark.parametrize("link", ["_refs", "_refs/tags", "_refs/tags/*"])
def test_a_tag_behind_a_link_counts_and_one_that_leads_nowhere_stops_a_cleanup(uri, tmp_path, link):
    tag(uri, "main")
    overwrite(uri)
    (path,) = Path(uri).glob(link)
    path.rename(tmp_path / "unmounted")
    path.symlink_to(tmp_path / "mounted")
    assert (keep(uri, "CLEANUP")["outcome"], versions(uri)) == (Outcome.UNREACHABLE, [1, 2, 3])
    (tmp_path / "unmounted").rename(tmp_path / "mounted")
    assert (keep(uri, "CLEANUP")["outcome"], versions(uri)) == (Outcome.DONE, [1, 3])


def test_a_tag_that_is_listed_and_not_found_is_not_taken_for_deleted(uri, monkeypatch):
    tag(uri, "main")
    content = LocalStore.content
    monkeypatch.setattr(LocalStore, "content", lambda at, path: None if "_refs" in path else content(at, path))
    with pytest.raises(Failure, match="is listed, but was not found"):
        refs.read_all(Table(uri, None).files)


@pytest.mark.parametrize("kind", ["main", "escaped"])
def test_an_erasure_names_the_tag(uri, kind):
    name = tag(uri, kind)
    forget(uri)
    rewrite(uri)
    assert remnants(clean(uri)) == [f"the tag {name} may keep removed values"]


def test_verify_sees_that_the_version_of_such_a_tag_is_gone(uri):
    tag(uri, "main")
    overwrite(uri)
    damages.manifests(uri)[-1].unlink()
    assert damages.found(damages.verify(uri)) == ["_refs/tags/v1.json"]


def test_a_branch_in_an_escaped_folder_is_no_damage(uri):
    """Lance 1 escapes the folder in an object store, and later releases do not find it."""
    lance.dataset(uri).create_branch("é")
    Path(uri, "tree/é").rename(Path(uri, "tree/%C3%A9"))
    ended = damages.run(damages.job(uri, "VERIFY"))
    assert ended["integrity"]["findings"] == []
    assert "the branch é" in json.dumps(ended, ensure_ascii=False)
    overwrite(uri, 1)
    damages.harm(damages.manifests(uri)[0])
    damages.repair(uri)
    assert list(lance.dataset(uri).branches.list()) == ["é"]


@pytest.mark.usefixtures("through_lance")
@pytest.mark.parametrize(("kind", "reason"), [("main", Reason.AUTO_CLEANUP), ("escaped", None)])
def test_no_commit_has_the_tables_own_cleanup_remove_a_tagged_version(uri, kind, reason):
    name = tag(uri, kind)
    overwrite(uri)
    lance.dataset(uri).optimize.enable_auto_cleanup({"interval": 5, "older_than_seconds": 0})
    ended = run(request(uri))
    assert (ended["outcome"], ended.get("reason")) == (Outcome.REFUSED if reason else Outcome.DONE, reason)
    assert lance.dataset(uri, name).to_table().num_rows == ROWS
    if reason:
        lance.dataset(uri).tags.update(name, 1)  # as the refusal advises
        assert (run(request(uri))["outcome"], 1 in versions(uri)) == (Outcome.DONE, True)
