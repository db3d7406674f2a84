"""Files that sync tools and file servers leave in a table are named, and set aside without a deletion."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import lance
import pytest

from engine.lancelib.table import Table
from engine.outcome import Outcome
from engine.safety import readers
from engine.tests.damages import append, content, digests, found, job, manifests, plain, repair, run, undo, verify

SYNCTHING = "{}.sync-conflict-20270105-120000-ABCDEFG.manifest"
CONFLICT_COPIES = [
    SYNCTHING,
    "{} (Bob's conflicted copy 2027-01-05).manifest",
    "{} (in Konflikt stehende Kopie von Jörg).manifest",
    "{} (1).manifest",
    "{}-LAPTOP.manifest",
    "Copy of {}.manifest",
]
APPLE_DOUBLE = b"\0\5\x16\7" + bytes(60)


@pytest.fixture
def uri(tmp_path: Path) -> str:
    path = str(tmp_path / "table")
    plain(path)
    return path


def conflict(uri: str, name: str) -> tuple[str, Path]:
    """Let two machines append, and merge their folders. Return the conflict copy and the other machine's data file."""
    other = f"{uri}-elsewhere"
    shutil.copytree(uri, other)
    before = set(Path(other, "data").iterdir())
    append(other, 5000)
    append(uri, 1000)
    (written,) = set(Path(other, "data").iterdir()) - before
    for folder in ("data", "_transactions"):
        shutil.copytree(Path(other, folder), Path(uri, folder), dirs_exist_ok=True)
    newest = max(manifests(other), key=lambda file: min(int(file.stem), 2**64 - 1 - int(file.stem)))
    copy = f"_versions/{name.format(newest.stem)}"
    shutil.copy(newest, Path(uri, copy))
    return copy, Path(uri, "data", written.name)


def ids(uri: str) -> list[int]:
    return [number for number, _ in content(uri)]


@pytest.mark.parametrize("name", CONFLICT_COPIES)
def test_a_conflict_copy_is_damage_and_its_commit_is_kept(uri: str, name: str) -> None:
    copy, written = conflict(uri, name)

    report = verify(uri, count_keys=True)
    assert found(report, "current") == [copy]
    assert "a commit of version 2 that the table lacks" in report["findings"][0]["detail"]
    assert report["plan"]["leftovers"] == [f"data/{written.name}"]
    before = digests(uri)
    assert (run(job(uri, "REPAIR"))["outcome"], digests(uri)) == (Outcome.DAMAGED, before)

    ended = repair(uri)
    assert ids(uri) == [*range(300), *range(1000, 1010)]
    kept = [file.read_bytes() for file in Path(uri, ended["integrity"]["record"]).glob("*.leftover")]
    assert kept == [written.read_bytes()]

    assert undo(ended)["outcome"] == Outcome.DONE
    assert found(verify(uri)) == [copy]


def test_a_conflict_copy_under_the_older_names(tmp_path: Path) -> None:
    uri = str(tmp_path / "table")
    plain(uri, enable_v2_manifest_paths=False)
    copy, _ = conflict(uri, SYNCTHING)

    assert found(verify(uri)) == [copy]
    repair(uri)
    assert [version["version"] for version in lance.dataset(uri).versions()] == [1, 2]
    assert ids(uri) == [*range(300), *range(1000, 1010)]


def test_a_conflict_copy_whose_original_is_gone(uri: str) -> None:
    append(uri, 1000)
    newest = manifests(uri)[0]
    newest.rename(newest.with_name(SYNCTHING.format(newest.stem)))

    assert "if the file had its original name" in verify(uri)["findings"][0]["detail"]
    repair(uri)
    assert ids(uri) == [*range(300), *range(1000, 1010)]


def test_the_only_manifest_stays_although_it_is_a_conflict_copy(uri: str) -> None:
    (only,) = manifests(uri)
    only.rename(only.with_name(SYNCTHING.format(only.stem)))
    shutil.rmtree(Path(uri, "_transactions"))

    report = verify(uri)
    assert "if the file had its original name" in report["findings"][0]["detail"]
    assert "steps" not in report["plan"]


def test_a_conflict_copy_in_a_branch(uri: str) -> None:
    lance.dataset(uri).create_branch("trial")
    (first,) = manifests(f"{uri}/tree/trial")
    shutil.copy(first, first.with_name(SYNCTHING.format(first.stem)))

    assert found(verify(uri)) == [f"tree/trial/_versions/{SYNCTHING.format(first.stem)}"]
    repair(uri)
    assert lance.dataset(uri).checkout_version(("trial", None)).count_rows() == 300


@pytest.mark.parametrize(
    "path",
    [
        f"_versions/{SYNCTHING}",
        "_versions/.AppleDouble/{}.manifest",
        "_refs/tags/._first.json",
        "_refs/branches/._trial.json",
    ],
)
@pytest.mark.parametrize("is_duplicate", [False, True])
def test_a_file_without_a_commit_is_set_aside_unasked(uri: str, path: str, is_duplicate: bool) -> None:
    lance.dataset(uri).tags.create("first", 1)
    (only,) = manifests(uri)
    stray = Path(uri, path.format(only.stem))
    stray.parent.mkdir(exist_ok=True)
    stray.write_bytes(only.read_bytes() if is_duplicate else APPLE_DOUBLE)

    assert found(verify(uri)) == [path.format(only.stem)]
    ended = run(job(uri, "REPAIR"))
    assert ended["outcome"] == Outcome.DONE
    assert not json.loads(Path(uri, ended["integrity"]["record"], "record.json").read_text())["tags"]
    ds = lance.dataset(uri)
    assert (len(ds.versions()), list(ds.tags.list()), ds.branches.list()) == (1, ["first"], {})


@pytest.mark.parametrize(("newer_names", "name"), [(True, "._{}.manifest"), (False, "desktop.ini")])
def test_a_sidecar_file_is_damage_only_for_a_lance_that_fails_on_it(
    tmp_path: Path, newer_names: bool, name: str
) -> None:
    uri = str(tmp_path / "table")
    plain(uri, enable_v2_manifest_paths=newer_names)
    sidecar = f"_versions/{name.format(manifests(uri)[0].stem)}"
    for path in (sidecar, "_versions/.DS_Store", "_versions/.syncthing.2.manifest.tmp", "_transactions/._1.txn"):
        Path(uri, path).write_bytes(APPLE_DOUBLE)

    assert lance.dataset(uri).count_rows() == 300
    assert not found(verify(uri))
    assert found(run(job(uri, "VERIFY", oldest_reader="lance-3.0"))["integrity"]) == [sidecar]


def test_the_folder_of_a_file_server_is_no_foreign_index(uri: str) -> None:
    for folder in ("@eaDir", ".AppleDouble", "fts"):
        Path(uri, "_indices", folder).mkdir(parents=True)
        Path(uri, "_indices", folder, "file").write_bytes(APPLE_DOUBLE)

    assert readers.foreign_indexes(Table(uri, None)) == ["_indices/fts"]


def test_a_table_that_does_not_open_is_never_whole(uri: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise OSError("Encountered internal error")

    monkeypatch.setattr(Table, "open", fail)

    ended = run(job(uri, "VERIFY", integrity_json=json.dumps({"count_keys": True})))
    assert ended["outcome"] == Outcome.DAMAGED
    assert "Lance cannot open the table" in ended["message"]


@pytest.mark.parametrize("name", ["{} (1).manifest", "{}.manifest.conflict1", "{}.manifest~HEAD"])
def test_a_cleanup_keeps_the_files_that_a_copy_names(uri: str, name: str) -> None:
    copy, written = conflict(uri, name)
    Path(uri, "_versions/3.manifest.partial").write_bytes(b"unfinished")
    cleanup = job(uri, "CLEANUP", older_than_ms=0, orphan_age_ms=0, admitted_dataset_version=2)

    assert run(cleanup)["outcome"] == Outcome.DONE
    assert written.exists()

    Path(uri, copy).unlink()
    run(cleanup)
    assert not written.exists()
