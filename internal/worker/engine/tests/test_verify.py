"""A VERIFY finds each damaged file, and takes nothing else for damage."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import threading
from datetime import timedelta
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine.integrity import survey
from engine.outcome import Outcome
from engine.tests import conftest
from engine.tests.conftest import notes_of
from engine.tests.damages import (
    WAYS,
    append,
    data_file,
    deletion_file,
    digests,
    found,
    harm,
    index_files,
    job,
    manifests,
    plain,
    rows,
    run,
    verify,
)
from engine.tests.test_stores import store  # noqa: F401 - a fixture

FILES = {
    "manifest": lambda uri: manifests(uri)[0],
    "data": data_file,
    "deletion": deletion_file,
    "index": lambda uri: index_files(uri, "id_idx")[0],
    "transaction": lambda uri: max(Path(uri).glob("_transactions/*")),
    "tag": lambda uri: next(Path(uri).glob("_refs/tags/*")),
    "branch": lambda uri: next(Path(uri).glob("_refs/branches/*")),
}


@pytest.fixture
def uri(tmp_path) -> str:
    path = str(tmp_path / "table")
    ds = plain(path)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id < 10")
    ds.tags.create("v.1", 2)
    lance.write_dataset(rows(2000, 5), ds.create_branch("side/é"), mode="append")
    append(path, 1000)
    return path


@pytest.mark.sampled
@pytest.mark.parametrize("kind", FILES)
def test_each_way_of_damage_is_found(uri, kind):
    file = FILES[kind](uri)
    whole = file.read_bytes()
    for way in WAYS:
        if way == "missing" and kind in ("tag", "branch"):
            continue  # that is how Lance deletes them
        harm(file, way)
        before = digests(uri)
        report = verify(uri)
        assert [(Path(uri, f["file"]), f["kind"]) for f in report["findings"]] == [(file, kind)], way
        assert report["findings"][0]["problem"] == way or way in ("truncated", "garbage")
        assert report["plan"]["steps"]
        assert digests(uri) == before
        file.write_bytes(whole)
    assert "plan" not in verify(uri, read_share=1)


def test_a_finding_names_the_rows_and_versions(uri):
    harm(data_file(uri, 1))
    (finding,) = verify(uri)["findings"]
    expected = {"fragment": 1, "first_row": 90, "rows": 100, "first_version": 1, "last_version": 4, "scope": "current"}
    assert finding.items() >= expected.items()


def test_damage_that_only_older_versions_have(uri):
    old = data_file(uri)
    lance.dataset(uri).delete("id >= 1000")
    append(uri, 3000)
    harm(old)
    (finding,) = verify(uri)["findings"]
    assert (finding["scope"], finding["first_version"], finding["last_version"]) == ("history", 4, 4)


def test_a_long_history_is_followed_in_part_and_says_so(uri, monkeypatch):
    monkeypatch.setattr(survey, "HISTORY", 0)
    harm(manifests(uri)[-1], "empty")
    report = verify(uri)
    assert len(found(report)) == 1
    assert "of the 1 version" in notes_of(report)[0]


@pytest.mark.sampled
@pytest.mark.parametrize("options", [{}, {"enable_stable_row_ids": True}, {"data_storage_version": "legacy"}])
def test_no_alarm_on_a_healthy_table_its_branches_and_its_clones(tmp_path, options):
    uri = str(tmp_path / "table")
    ds = lance.write_dataset(conftest.rows(600).drop_columns("meta").drop_null(), uri, max_rows_per_file=200, **options)
    ds.create_index("vector", "IVF_FLAT", num_partitions=2)
    for column, kind in (("id", "BTREE"), ("text", "INVERTED"), ("tags", "LABEL_LIST")):
        ds.create_scalar_index(column, kind)
    ds.create_scalar_index("id", "BITMAP", name="untrained", train=False)
    ds.delete("id % 3 = 0")
    ds.update({"text": "'new'"}, "id = 1")
    ds.add_columns({"a b": "id * 2"})
    ds.drop_columns(["a b"])
    ds.create_branch("b").create_branch("c").delete("id = 2")
    ds.tags.create("t", ("c", None))
    ds.shallow_clone(str(tmp_path / "shallow"), ds.version)
    ds.optimize.compact_files()
    ds.checkout_version(7).restore()
    lance.dataset(uri).cleanup_old_versions(timedelta(0), error_if_tagged_old_versions=False)
    Path(uri, "_versions", ".tmp1234").touch()
    Path(uri, "data", "uncommitted.lance").touch()
    for table in (uri, f"file://{uri}", str(tmp_path / "shallow")):
        assert not verify(table, read_share=1)["findings"]


def spoil(file: Path) -> None:
    """Overwrite all but the footer."""
    whole = file.read_bytes()
    file.write_bytes(b"\xff" * (len(whole) - 40) + whole[-40:])


@pytest.mark.long
@pytest.mark.parametrize("kind", ["data", "index"])
def test_damage_behind_a_whole_footer_is_found_by_reading(uri, kind):
    file = data_file(uri, 1) if kind == "data" else FILES[kind](uri)
    spoil(file)
    name = [str(file.relative_to(uri))]
    assert not found(verify(uri))
    assert found(verify(uri, read_share=1)) == found(verify(uri, suspects=name)) == name
    seen, read, at = set(), [], 0
    while at or not read:
        ended = run(job(uri, "VERIFY", integrity_json=json.dumps({"read_bytes": 1500, "read_from": at})))
        seen |= set(found(ended["integrity"]))
        read.append(ended["figures"]["bytes_read"])
        at = ended["integrity"]["read_next"]
    assert (seen, max(read) <= 1500, len(read) > 3) == (set(name), True, True)


@pytest.mark.long
@pytest.mark.sandboxed
def test_bytes_at_which_lance_aborts(uri):
    file = data_file(uri, 1)
    file.write_bytes(file.read_bytes().replace(b"ColumnEncoding", b"Column\0ncoding"))
    retried = run(job(uri, "VERIFY", integrity_json='{"read_share": 1}', attempt=2))
    (finding,) = retried["integrity"]["findings"]
    assert (Path(uri, finding["file"]), "crashes" in finding["detail"]) == (file, True)


def test_an_index_that_decodes_but_finds_other_rows(tmp_path):
    uri, other = str(tmp_path / "table"), str(tmp_path / "other")
    for path, numbers in ((uri, range(300)), (other, range(299, -1, -1))):
        lance.write_dataset(pa.table({"id": numbers}), path).create_scalar_index("id", "BITMAP")
    shutil.copy(index_files(other, "id_idx")[0], index_files(uri, "id_idx")[0])
    (finding,) = verify(uri, read_share=1)["findings"]
    assert (finding["index"], "a scan finds" in finding["detail"]) == ("id_idx", True)


@pytest.mark.parametrize("way", ["missing", "truncated"])
def test_a_damaged_blob_affects_its_own_rows(tmp_path, way):
    uri = str(tmp_path / "table")
    blobs = lance.blob_array([b"a", b"b" * 100_000, None, b"c" * 100_000])
    lance.write_dataset(pa.table({"id": range(4), "blob": blobs}), uri, data_storage_version="2.2")
    assert not verify(uri, read_share=1)["findings"]
    harm(next(Path(uri).glob("data/*/*.blob")), way)
    (finding,) = verify(uri)["findings"]
    assert (finding["kind"], finding["rows"]) == ("blob", 2 if way == "missing" else 1)


def outcome(uri: str, **more) -> tuple[str, bool]:
    ended = [run(job(uri, kind, **more)) for kind in ("VERIFY", "REPAIR")]
    assert ended[0]["outcome"] == ended[1]["outcome"], ended
    return ended[0]["outcome"], any("integrity" in result for result in ended)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells that a file is open")
def test_a_missing_external_blob_is_no_damage_of_the_table(tmp_path):
    uri, file = str(tmp_path / "table"), tmp_path / "picture"
    file.write_bytes(b"x")
    table = pa.table({"blob": lance.blob_array([b"a", file.as_uri()])})
    lance.write_dataset(table, uri, data_storage_version="2.2", allow_external_blob_outside_bases=True)
    file.unlink()
    assert not found(verify(uri, read_share=1))


def test_a_deletion_file_that_names_rows_beyond_its_fragment(uri):
    file = deletion_file(uri)
    old = pa.ipc.open_file(file.read_bytes()).read_all()
    with pa.ipc.new_file(file, old.schema) as writer:
        writer.write_table(pa.table([range(99_000, 99_000 + len(old))], schema=old.schema))
    assert found(verify(uri)) == [str(file.relative_to(uri))]


def test_a_manifest_with_zeros_in_the_name_of_a_file(uri):
    file, name = manifests(uri)[0], data_file(uri).name.encode()
    file.write_bytes(file.read_bytes().replace(name, bytes(len(name))))
    assert found(verify(uri), "current") == [str(file.relative_to(uri))]


def test_a_manifest_that_is_open_for_writing_is_no_damage(uri):
    script = "import sys; file = open(sys.argv[1], 'wb'); print(flush=True); input()"
    command = [sys.executable, "-c", script, manifests(uri)[0]]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
        writer.stdout.readline()
        assert outcome(uri) == (Outcome.CONFLICT, False)
        writer.communicate(b"\n")
    assert found(verify(uri))


def test_a_manifest_that_is_completed_meanwhile_is_no_damage(uri, monkeypatch):
    file = manifests(uri)[0]
    whole = file.read_bytes()
    harm(file, "truncated")
    main = threading.current_thread()
    monkeypatch.setattr(survey.time, "sleep", lambda _: threading.current_thread() is main and file.write_bytes(whole))
    assert run(job(uri, "REPAIR"))["outcome"] == Outcome.CONFLICT
    assert lance.dataset(uri).version == 4


@pytest.mark.parametrize("change", ["footer", "flag", "writer"])
def test_a_manifest_of_a_newer_format_is_no_damage(uri, change):
    file = manifests(uri)[0]
    whole = file.read_bytes()
    if change == "footer":
        file.write_bytes(whole[:-8] + b"\1\0\0\0LANC")
    else:
        at = int.from_bytes(whole[-16:-8], "little")
        more = b"\x48\x80\x80\x80\x80\x80\x01" if change == "flag" else b"\x6a\x08\x12\x0699.0.0\x10\x01"
        message = whole[at + 4 : -16] + more
        file.write_bytes(whole[:at] + len(message).to_bytes(4, "little") + message + whole[-16:])
    before = digests(uri)
    assert (outcome(uri), digests(uri)) == ((Outcome.REFUSED, False), before)


@pytest.mark.parametrize(("status", "expected"), [(403, Outcome.DENIED), (503, Outcome.UNREACHABLE)])
@pytest.mark.long
def test_a_store_that_refuses_is_no_damage(store, status, expected):  # noqa: F811
    options = store(GET=(status, ""), HEAD=(status, "")) | {"client_max_retries": "0"}
    assert outcome("s3://bucket/t", storage_options=options) == (expected, False)


def test_a_disk_that_is_not_mounted_is_no_damage(uri, tmp_path):
    Path(uri, "data").rename(tmp_path / "elsewhere")
    Path(uri, "data").symlink_to(tmp_path / "unmounted")
    assert outcome(uri) == (Outcome.UNREACHABLE, False)


def test_a_cleanup_during_the_check_is_no_damage(tmp_path, monkeypatch):
    uri = str(tmp_path / "table")
    plain(uri).optimize.compact_files()
    check = survey.Survey._check_refs
    monkeypatch.setattr(
        survey.Survey, "_check_refs", lambda own: (check(own), lance.dataset(uri).cleanup_old_versions(timedelta(0)))
    )
    assert not verify(uri)["findings"]


def test_compaction_and_cleanup_stop_at_damage(tmp_path):
    uri = str(tmp_path / "table")
    ds = plain(uri)
    ds.delete("id = 0")
    fewer = deletion_file(uri).read_bytes()
    ds.delete("id = 1")
    whole = deletion_file(uri).read_bytes()
    deletion_file(uri).write_bytes(fewer)
    assert run(job(uri, "COMPACT", admitted_dataset_version=3))["outcome"] == Outcome.DAMAGED
    deletion_file(uri).write_bytes(whole)
    assert run(job(uri, "COMPACT", admitted_dataset_version=3))["outcome"] == Outcome.DONE
    spoil(data_file(uri))
    before = digests(uri)
    ended = run(job(uri, "CLEANUP", admitted_dataset_version=lance.dataset(uri).version, older_than_ms=0))
    assert (ended["outcome"], digests(uri)) == (Outcome.DAMAGED, before)
