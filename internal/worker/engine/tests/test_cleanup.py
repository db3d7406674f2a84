"""A cleanup deletes nothing that somebody needs, and says when it cannot delete."""

from __future__ import annotations

import os
import shutil
import time
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance.fragment import write_fragments

from engine.damage import gates
from engine.lancelib import manifest, staging
from engine.lancelib.table import Table
from engine.outcome import Outcome
from engine.tests import opinion
from engine.tests.conftest import ROWS, rows
from engine.tests.test_engine import append, compact
from engine.tests.test_maintenance import keep, versions


def test_the_versions_that_the_master_names_stay(uri):
    lance.dataset(uri).shallow_clone(f"{uri}-clone", 1)
    for _ in range(4):
        lance.write_dataset(rows(10), uri, mode="overwrite")
    ended = keep(uri, "CLEANUP", admitted_dataset_version=1, keep_from_version=4, keep_versions=[1])
    assert versions(uri) == [1, 4, 5]
    assert ended["message"].endswith("spared 2 old versions for clones (1) and unfinished jobs (1)")
    assert lance.dataset(f"{uri}-clone").to_table().num_rows == ROWS


def test_a_cleanup_says_that_it_spares_versions_for_open_handles(uri):
    for _ in range(4):
        lance.write_dataset(rows(10), uri, mode="overwrite")
    ended = keep(uri, "CLEANUP", keep_from_version=3, handles_from_version=3)
    assert ended["message"].endswith("spared 2 old versions for open handles")


def test_no_folder_of_an_index_outlives_it(uri):
    ds = lance.dataset(uri)
    ds.create_scalar_index("text", "INVERTED")
    (segment,) = Path(uri, "_indices").iterdir()
    (segment / "staging").mkdir(exist_ok=True)
    ds.drop_index("text_idx")
    ds.update_config({"later": "commit"})
    assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE
    assert not segment.exists()


def test_branches_survive_however_the_address_is_spelled(uri):
    branch = lance.write_dataset(rows(10), lance.dataset(uri).create_branch("dev"), mode="append")
    branch.create_branch("nested")
    append(uri)
    compact(uri)
    assert keep(f"file://{uri}", "CLEANUP")["outcome"] == Outcome.DONE
    for name in ("dev", "nested"):
        assert lance.dataset(uri).checkout_version((name, None)).to_table().num_rows == ROWS + 10


@pytest.mark.parametrize("lost", ["_versions/18446744073709551613.manifest", "_refs/branches/dev.json"])
def test_a_branch_keeps_its_files_by_its_own_manifests(uri, tmp_path, lost):
    ds = lance.dataset(uri)
    ds.create_scalar_index("id", "BTREE")
    ds.create_branch("dev")
    lance.write_dataset(rows(10), uri, mode="overwrite")
    Path(uri, lost).rename(tmp_path / "lost")
    assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE
    (tmp_path / "lost").rename(Path(uri, lost))
    branch = lance.dataset(uri).checkout_version(("dev", None))
    assert (branch.to_table().num_rows, branch.to_table(filter="id < 5").num_rows) == (ROWS, 5)


def detach(uri: str) -> lance.LanceDataset:
    operation = lance.LanceOperation.Append(write_fragments(rows(10), uri))
    return lance.LanceDataset.commit(uri, operation, read_version=lance.dataset(uri).version, detached=True)


@pytest.mark.parametrize("late", [False, True])
def test_a_detached_version_keeps_its_files(uri, monkeypatch, late):
    version = detach(uri).version
    compact(uri)
    if late:
        path = Path(uri, f"_versions/d{version}.manifest")
        moved = path.rename(Path(uri).with_name("held"))
        monkeypatch.setattr(gates, "check_cleanup", lambda *_: moved.rename(path) and {})
    with opinion.disputed(Path(uri)) as disputed:
        assert keep(uri, "CLEANUP", reclaim=True, orphan_age_ms=0)["outcome"] == Outcome.DONE
    assert (disputed, versions(uri)) == ([], [3])
    assert lance.dataset(uri, version).to_table().num_rows == ROWS + 10


def test_a_tag_of_a_detached_version_is_no_damage(uri):
    lance.dataset(uri).tags.create("aside", detach(uri).version)
    assert keep(uri, "VERIFY")["integrity"]["findings"] == []


def test_a_clone_inside_the_table_keeps_its_files(uri):
    lance.dataset(uri).shallow_clone(f"{uri}/copies/one", 1)
    compact(uri)
    assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE
    assert lance.dataset(f"{uri}/copies/one").to_table().num_rows == ROWS


def test_a_damaged_manifest_of_a_branch_stops_it(uri):
    lance.dataset(uri).create_branch("dev")
    append(uri)
    append(uri)
    next(Path(uri).glob("tree/dev/_versions/*.manifest")).write_bytes(b"")
    assert (keep(uri, "CLEANUP")["outcome"], versions(uri)) == (Outcome.DAMAGED, [1, 2, 3])


@pytest.mark.parametrize("root", ["tag", "branch", "restore"])
def test_a_root_that_comes_during_the_cleanup_counts(uri, monkeypatch, root):
    ds = lance.write_dataset(rows(10), uri, mode="overwrite")
    add = {
        "tag": lambda: ds.tags.create("late", 1),
        "branch": lambda: ds.create_branch("late", 1),
        "restore": lambda: ds.checkout_version(1).restore(),
    }[root]
    monkeypatch.setattr(gates, "check_cleanup", lambda *_: (add(), {})[1])
    keep(uri, "CLEANUP")
    assert lance.dataset(uri, 3 if root == "restore" else 1).to_table().num_rows == ROWS


def test_a_copy_with_new_file_times_is_freed(uri, tmp_path):
    lance.dataset(uri).add_columns({"twice": "id * 2"})
    for _ in range(3):
        ds = lance.dataset(uri)
        ds.merge_insert("id").when_matched_update_all().when_not_matched_by_source_delete().execute(
            ds.to_table(filter="id IS NOT NULL")
        )
    lance.dataset(uri).drop_columns(["twice"])
    append(uri)
    copy = str(shutil.copytree(uri, tmp_path / "copy", copy_function=shutil.copyfile))
    assert keep(copy, "CLEANUP")["outcome"] == Outcome.DONE
    assert len(list(Path(copy, "data").iterdir())) == len(lance.dataset(copy).get_fragments())


def test_a_writer_with_a_wrong_clock_expires_no_recent_version(uri):
    append(uri)
    append(uri)
    path, stored = manifest.stored(Table(uri, None), 3)
    Path(uri, path).write_bytes(staging.relabelled(stored, 3, stored.transaction_file, 1000).content)
    keep(uri, "CLEANUP", older_than_ms=3_600_000)
    assert versions(uri) == [1, 2, 3]


def test_unknown_features_stop_it(uri):
    lance.write_dataset(rows(10), uri, mode="overwrite")
    path, stored = manifest.stored(Table(uri, None), 2)
    Path(uri, path).write_bytes(stored.with_flags(stored.flags | manifest.Flags(writer=1 << 40)).content)
    assert (keep(uri, "CLEANUP")["outcome"], versions(uri)) == (Outcome.REFUSED, [1, 2])


def test_managed_blobs_go_with_their_last_row(tmp_path):
    uri = str(tmp_path)
    schema = pa.schema([("id", pa.int64()), lance.blob_field("blob")], metadata={"lance.blob.managed": "true"})
    lance.write_dataset(schema.empty_table(), uri)
    for number in range(3):
        lance.dataset(uri).insert(pa.table([[number], lance.blob_array([bytes([number]) * 200_000])], schema=schema))
    compact(uri)
    keep(uri, "CLEANUP")
    assert len(list(tmp_path.rglob("*.blob"))) == 3
    lance.dataset(uri).delete("id < 2")
    keep(uri, "CLEANUP")
    keep(uri, "CLEANUP")
    (blob,) = lance.dataset(uri).take_blobs("blob", indices=[0])
    assert (blob.read(), len(list(tmp_path.rglob("*.blob")))) == (b"\2" * 200_000, 1)


def test_no_version_goes_whose_files_cannot(uri, monkeypatch):
    lance.write_dataset(rows(10), uri, mode="overwrite")
    monkeypatch.setattr(os, "access", lambda path, *_, **__: Path(path).name != "data")  # root may do everything
    for _ in range(2):
        ended = keep(uri, "CLEANUP")
        assert (ended["outcome"], ended["message"].endswith(f"{uri}/data"), versions(uri)) == (
            Outcome.DENIED,
            True,
            [1, 2],
        )


def test_a_table_inside_the_folder_of_another_is_left_alone(uri, monkeypatch):
    inner = [lance.write_dataset(rows(10), f"{uri}/{name}") for name in ("data/eu.lance", "data_2024")]
    append(uri)
    for file in Path(uri).rglob("*"):
        os.utime(file, (0, 0))
    later = time.time() + 30 * 86_400
    monkeypatch.setattr(time, "time", lambda: later)
    assert keep(uri, "CLEANUP")["outcome"] == Outcome.DONE
    assert [ds.to_table().num_rows for ds in inner] == [10, 10]
