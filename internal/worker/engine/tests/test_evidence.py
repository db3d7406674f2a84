"""Damage, a crash and the result of a repair each need evidence."""

from __future__ import annotations

import os
import shutil
import time
from pathlib import Path

import lance
import pytest

from engine.damage.structure import CorruptError
from engine.integrity import crash, probes, swap, undo_index
from engine.lancelib import manifest, protobuf
from engine.lancelib.manifest import ManifestFile
from engine.outcome import Outcome
from engine.tests.conftest import notes_of
from engine.tests.damages import (
    accepted,
    append,
    content,
    data_file,
    digests,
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
from engine.tests.test_repair import unasked, upsert
from engine.tests.test_undo import assert_refused, change
from engine.tests.test_verify import spoil


@pytest.fixture
def uri(tmp_path) -> str:
    path = str(tmp_path / "table.lance")
    plain(path)
    return path


def edit(file: Path, change) -> None:
    file.write_bytes(change(ManifestFile(file.read_bytes())).content)


def test_a_table_without_row_counts_is_whole(tmp_path):
    def uncounted(fragment: bytes) -> bytes:
        return protobuf.mapped(protobuf.replaced(fragment, {4: None}), 3, lambda d: protobuf.replaced(d, {4: None}))

    uri = str(tmp_path)
    plain(uri, data_storage_version="legacy").delete("id < 8")
    for file in manifests(uri):
        edit(file, lambda m: m.with_message(protobuf.mapped(m.message, manifest.FRAGMENTS, uncounted)))
        edit(file, lambda m: m.with_fields({manifest.WRITER: None}))
    report = verify(uri, read_share=1)
    assert (report["rows"], report["findings"]) == (292, [])
    harm(data_file(uri))
    assert "loss is unknown" in verify(uri)["plan"]["obstacle"]


@pytest.mark.parametrize("cause", ["encoding", "writer", "bug"])
def test_what_is_not_proven_could_not_be_checked(uri, monkeypatch, cause):
    file = data_file(uri)
    if cause == "encoding":
        file.write_bytes(file.read_bytes().replace(b"encodings21.PageLayout", b"encodings99.PageLayout"))
    elif cause == "writer":
        spoil(file)
        edit(manifests(uri)[0], lambda m: m.with_fields({manifest.WRITER: protobuf.delimited(2, b"99.0.0")}))
    else:
        monkeypatch.setattr(ManifestFile, "segments", None)
    before = digests(uri)
    ended = run(job(uri, "REPAIR", integrity_json='{"read_share": 1}'))
    assert (ended["outcome"], "could not be checked" in ended["message"]) == (Outcome.REFUSED, True), ended
    assert digests(uri) == before


def test_a_file_that_is_cut_later_is_no_crash(uri):
    lance.write_dataset(rows(1000, 5), uri, mode="overwrite")
    harm(data_file(uri), "truncated")
    assert verify(uri)["plan"]["automatic"]
    os.utime(data_file(uri), (time.time() + 3600,) * 2)
    assert unasked(uri) == Outcome.DAMAGED


def test_a_half_done_copy_is_no_crash_and_its_end_is_noticed(uri, tmp_path):
    append(uri, 1000)
    time.sleep(0.05)  # file times lag behind the clock
    copy = str(shutil.copytree(uri, tmp_path / "copy"))
    file = data_file(copy)
    harm(file, "truncated")
    assert unasked(copy) == Outcome.DAMAGED
    ended = repair(copy)
    shutil.copy(data_file(uri), file)
    assert "whole again" in notes_of(verify(copy))[0]
    assert (undo(ended)["outcome"], content(copy)) == (Outcome.DONE, content(uri))


def test_no_rollback_while_the_data_folder_is_away(tmp_path):
    uri = str(tmp_path)
    lance.write_dataset(rows(0, 1).schema.empty_table(), uri)
    append(uri, 0)
    shutil.rmtree(tmp_path / "data")
    assert (run(accepted(uri))["outcome"], lance.dataset(uri).version) == (Outcome.DAMAGED, 2)


def test_the_version_of_a_lost_tag_is_kept_until_it_is_back(uri):
    def cleaned() -> list[int]:
        run(job(uri, "CLEANUP", admitted_dataset_version=3, older_than_ms=0))
        return [v["version"] for v in lance.dataset(uri).versions()]

    append(uri, 1000)
    append(uri, 2000).tags.create("t", 1)
    harm(Path(uri, "_refs/tags/t.json"), "empty")
    assert (unasked(uri), cleaned()) == (Outcome.DONE, [1, 2, 3])
    lance.dataset(uri).tags.create("t", 1)
    assert cleaned() == [1, 3]


def test_rows_of_a_rewrite_that_may_have_sorted_them_need_consent(uri):
    old = [f.metadata for f in lance.dataset(uri).get_fragments()]
    new = lance.fragment.write_fragments(rows(0, 300).sort_by("text"), uri)
    rewrite = lance.LanceOperation.Rewrite([lance.LanceOperation.RewriteGroup(old, new)], [])
    lance.LanceDataset.commit(uri, rewrite, read_version=1)
    harm(data_file(uri))
    assert ("not proven" in verify(uri)["plan"]["steps"][0]["text"], unasked(uri)) == (True, Outcome.DAMAGED)


def test_a_commit_that_differs_from_its_plan_is_not_made(uri, monkeypatch):
    harm(data_file(uri))
    monkeypatch.setattr(swap.Swap, "operation", lambda *_: lance.LanceOperation.Update([1, 2], [], []))
    assert ("100 rows instead of 200" in run(accepted(uri))["message"], lance.dataset(uri).version) == (True, 1)


def test_an_index_that_needs_a_finished_remap_is_not_put_back(uri, monkeypatch):
    ds = lance.dataset(uri)
    ds.create_scalar_index("id", "BTREE", name="idx")
    ds.optimize.compact_files(defer_index_remap=True)
    ended = change(uri, "DROP")
    assert run(job(uri, "COMPACT"))["outcome"] == Outcome.DONE
    assert_refused(ended, "fragment reuse index")
    monkeypatch.setattr(undo_index, "check_fits", lambda *_: None)
    assert_refused(ended, "failed in a preview")


@pytest.mark.parametrize(
    "since",
    [
        lambda ds: plain(ds.uri, mode="overwrite"),
        lambda ds: ds.checkout_version(1).restore(),
        lambda ds: ds.delete("id >= 250"),
        lambda ds: upsert(ds.uri, 250, 5),
    ],
)
def test_dropped_rows_stay_out_after_a_write_that_would_have_changed_them(uri, since):
    harm(data_file(uri))
    ended = repair(uri)
    since(lance.dataset(uri))
    assert_refused(ended, "may be outdated")


def test_a_crash_does_not_excuse_damage_from_before_it(uri, monkeypatch):
    monkeypatch.setattr(crash, "SKEW", 0.05)
    upsert(uri, 0, 50)
    time.sleep(0.2)
    os.truncate(data_file(uri), 0)
    append(uri, 1000)
    harm(data_file(uri), "empty")
    assert unasked(uri) == Outcome.DAMAGED


def test_a_text_index_without_live_rows_needs_its_files(uri):
    lance.dataset(uri).create_scalar_index("text", "INVERTED")
    tokens = next(Path(uri).glob("_indices/*/*tokens*"))
    lance.dataset(uri).delete("id >= 0")
    probes.check(lance.dataset(uri), "text_idx")
    tokens.unlink()
    with pytest.raises(CorruptError):
        probes.check(lance.dataset(uri), "text_idx")
