"""After an erasure, each file in a table's folder has a reason to be clean, or is named."""

from __future__ import annotations

import shutil
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance.fragment import write_fragments

from engine.integrity.record import Record
from engine.lancelib import manifest
from engine.lancelib.table import Table
from engine.maintenance import erased
from engine.safety import uncommitted, writers
from engine.tests.conftest import rows
from engine.tests.test_erasure import SECRET, clean, forget, having, remnants, rewrite, segments
from engine.tests.test_managed import LAYOUTS, blob_rows, blob_table, copied, stored_blobs


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch):
    monkeypatch.setattr(writers, "PATIENCE", 0)
    monkeypatch.setattr(uncommitted, "SILENCE", 0)  # the writer of each orphan is dead


def put(uri: str, path: str, text: str = SECRET) -> Path:
    file = Path(uri, path)
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    return file


@pytest.mark.sampled
@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_managed_blob_goes_from_a_copy(tmp_path, layout):
    ds = blob_table(tmp_path, layout)
    ds.delete("id = 1")
    rewrite(ds.uri)
    uri = copied(ds.uri)
    assert (remnants(clean(uri)), stored_blobs(uri)) == ([], [0, 2])


def test_the_managed_blob_of_a_write_that_was_repeated(tmp_path):
    ds = blob_table(tmp_path)
    (failed,) = write_fragments(blob_rows(3), ds)
    Path(ds.uri, "data", failed.files[0].path).unlink()
    ds.insert(blob_rows(3))
    ds.delete("id = 3")
    rewrite(ds.uri)
    (found,) = remnants(clean(ds.uri))
    assert found.startswith("1 uncommitted file, such as _blobs/")
    assert (remnants(clean(ds.uri, orphan_age_ms=0)), stored_blobs(ds.uri)) == ([], [0, 1, 2])


def test_a_shared_blob_file_that_only_a_later_tag_keeps(tmp_path):
    uri = lance.write_dataset(blob_rows(0, 1), tmp_path).uri
    lance.dataset(uri).delete("id = 0")
    rewrite(uri)
    ds = lance.dataset(uri)
    ds.tags.create("later", ds.version)
    ds.delete("id = 1")
    (found,) = remnants(clean(uri))
    assert "has managed blobs of removed rows" in found


def test_a_blob_that_stays_for_unreadable_rows(tmp_path):
    ds = blob_table(tmp_path)
    ds.delete("id = 1")
    rewrite(ds.uri)
    lance.dataset(ds.uri).create_branch("trial").insert(blob_rows(3))
    next(Path(ds.uri).glob("tree/trial/data/*.lance")).write_bytes(b"")
    assert any("stays while tree/trial/_versions/" in found for found in remnants(clean(ds.uri)))


@pytest.mark.parametrize("is_root", [False, True])
def test_managed_blobs_in_another_base(tmp_path, is_root):
    base = lance.DatasetBasePath(str(tmp_path / "base"), "other", is_dataset_root=is_root)
    ds = lance.write_dataset(blob_rows(0), tmp_path / "table", initial_bases=[base], target_bases=["other"])
    needed = set(tmp_path.glob("base/**/*.*"))
    lance.write_dataset(blob_rows(1), ds.uri, mode="append", target_bases=["other"]).delete("id = 1")
    rewrite(ds.uri)
    for suffix in ("lance", "blob"):
        (found,) = remnants(clean(ds.uri))
        (file,) = set(tmp_path.glob(f"base/**/*.{suffix}")) - needed
        assert found.startswith(f"the base {base.path} has files that the newest version does not name")
        assert (file.name in found, any(live.name in found for live in needed)) == (True, False)
        file.unlink()
    assert remnants(clean(ds.uri)) == []


def with_videos(folder: Path, table: Path, **options: object) -> list[Path]:
    """Write a table whose rows refer to videos, delete its first row, and return the videos."""
    names = ["removed.mp4", "a b/100%.mp4", "deep/er/clip.mp4", "clip.blob", "clip.lance"]
    videos = [put(str(folder), name, "frames") for name in names]
    blobs = lance.blob_array([video.as_uri() for video in videos])
    rows = pa.table({"id": range(len(videos)), "video": blobs})
    lance.write_dataset(rows, table, data_storage_version="2.2", **options).delete("id = 0")
    rewrite(str(table))
    return videos


@pytest.mark.parametrize("spelled", [str, Path.as_uri])
def test_external_blobs_in_a_base_do_not_block_an_erasure(tmp_path, spelled):
    base = lance.DatasetBasePath(spelled(tmp_path / "videos"), "videos")
    videos = with_videos(tmp_path / "videos", tmp_path / "table", initial_bases=[base])
    ended = clean(str(tmp_path / "table"))
    assert (remnants(ended), "unerased_since_ms" in ended["figures"]) == ([], False)
    assert "are not the table's files" in ended["message"]
    assert all(map(Path.exists, videos))


def test_beside_external_blobs_only_the_old_data_file_is_named(tmp_path):
    base = lance.DatasetBasePath(str(tmp_path / "videos"), "videos")
    with_videos(tmp_path / "videos", tmp_path / "table", initial_bases=[base])
    ds = lance.dataset(tmp_path / "table")
    rows = pa.table({"id": [9], "video": lance.blob_array([b"small"])})
    ds = lance.write_dataset(rows, ds.uri, mode="append", target_bases=["videos"])
    old = ds.get_fragments()[-1].data_files()[0].path
    ds.delete("id = 9")
    rewrite(ds.uri)
    assert remnants(clean(ds.uri)) == [f"the base {base.path} has files that the newest version does not name: {old}"]


def test_in_the_folder_of_the_table_only_the_external_blob_of_a_removed_row_is_named(tmp_path):
    removed, *_ = with_videos(tmp_path / "videos", tmp_path, allow_external_blob_outside_bases=True)
    assert remnants(clean(str(tmp_path))) == [
        "no cleanup deletes the path videos/removed.mp4, which may have removed values"
    ]
    removed.unlink()
    assert remnants(clean(str(tmp_path))) == []


@pytest.mark.long
@pytest.mark.parametrize(
    "path",
    [
        "export.csv",
        "_latest.manifest",
        "data/.part.lance.Xa81",
        "backup/old.blob",
        "_blobs/old.blob",
        "_versions/old.bak",
        "_deletions/rows.csv",
        "_refs/notes",
        "_lancemaster/notes",
        "_indices/{segment}/old.bak",
        "tree/trial/data/failed.lance",
    ],
)
def test_an_unknown_file_is_named(uri, path):
    lance.dataset(uri).create_scalar_index("id", "BTREE")
    forget(uri)
    rewrite(uri)
    lance.dataset(uri).create_branch("trial")
    path = path.format(segment=segments(uri)["id_idx"][0])
    file = put(uri, path)
    assert remnants(clean(uri)) == [f"no cleanup deletes the path {path}, which may have removed values"]
    file = file.rename(Path(uri, "renamed"))
    assert remnants(clean(uri))
    file.unlink()
    assert (remnants(clean(uri)), having(uri)) == ([], [])


def test_files_of_a_kind_without_values_are_not_named(uri):
    put(uri, "_SUCCESS", "")
    put(uri, "data/.DS_Store", "icons")
    put(uri, ".lance-reserved", "reserved")
    shutil.copy(Path(uri, manifest.stored(Table(uri, None), 1)[0]), Path(uri, manifest.LATEST))
    forget(uri)
    rewrite(uri)
    ds = lance.dataset(uri)
    ds.tags.create("new", ds.version)
    ds.create_branch("team/trial").insert(rows(5, 1000))
    lance.LanceDataset.commit(ds, lance.LanceOperation.Append([]), ds.version, detached=True)
    assert "unerased_since_ms" not in clean(uri)["figures"]


@pytest.mark.parametrize("kind", ["detached", "staged"])
def test_a_version_outside_the_history_is_named(uri, kind):
    if kind == "detached":
        version = lance.LanceDataset.commit(uri, lance.LanceOperation.Append([]), 1, detached=True).version
        path = f"_versions/d{version}.manifest"
        forget(uri)
    else:
        forget(uri)
        final, stored = manifest.stored(Table(uri, None), 2)
        path = f"{final}-0c3f6b0e-52b7-4a0e-9d6b-0f6f1e1c2a3b"
        Path(uri, path).write_bytes(stored.content)
    rewrite(uri)
    for _ in range(2):
        assert remnants(clean(uri)) == [f"the detached or staged version {path} may keep removed values"]
    Path(uri, path).unlink()
    assert (remnants(clean(uri, orphan_age_ms=0)), having(uri)) == ([], [])


def test_a_file_whose_rows_a_repair_has_dropped_is_named(uri):
    (fragment,) = write_fragments(rows(200), lance.dataset(uri))
    path = f"data/{fragment.files[0].path}"
    Record(Table(uri, None).files, "repair").add(dropped=[[path, 1]])
    forget(uri)
    rewrite(uri)
    assert remnants(clean(uri)) == [f"the file {path} has rows that a repair has dropped"]


def test_what_a_stale_handle_writes_during_the_cleanup_is_named(uri, monkeypatch):
    stale = lance.dataset(uri)
    forget(uri)
    rewrite(uri)
    keep_history = erased.keep_history

    def after_a_write(*args):
        write_fragments(stale.to_table(), stale)
        return keep_history(*args)

    monkeypatch.setattr(erased, "keep_history", after_a_write)
    (found,) = remnants(clean(uri))
    assert found.startswith("1 uncommitted file")
