"""Tables that a newer Lance has written, as the guards behind the master's verdict see them."""

from __future__ import annotations

import json
import shutil
from datetime import timedelta
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine import commit, pin
from engine.lancelib import manifest, protobuf
from engine.lancelib.manifest import Flags, ManifestFile
from engine.message import Reason
from engine.outcome import Outcome
from engine.tests.damages import (
    append,
    content,
    data_file,
    digests,
    found,
    harm,
    index_files,
    job,
    manifests,
    plain,
    rows,
    run,
    undo,
    verify,
)

UNKNOWN = 1 << 40
FUTURE = 90  # is added to the version of an index's format
NEWER = protobuf.delimited(1, b"lance") + protobuf.delimited(2, f"{pin.major(pin.PYLANCE) + 1}.0.0".encode())
OLDER = protobuf.delimited(1, b"lance") + protobuf.delimited(2, f"{pin.major(pin.PYLANCE) - 1}.0.3".encode())
KINDS = ["CREATE", "REPLACE", "DROP", "OPTIMIZE", "COMPACT", "CLEANUP", "CHECK", "VERIFY", "REPAIR"]


def edit(files, change) -> None:
    for file in files:
        file.write_bytes(change(ManifestFile(file.read_bytes())).content)


def shift_format(uri: str, by: int) -> None:
    """Move the index idx to another version of its format, in all manifests."""

    def shifted(entry: bytes) -> bytes:
        stored = dict(protobuf.fields(entry))
        if stored[manifest.SEGMENT_NAME] != b"idx":
            return entry
        return protobuf.replaced(entry, {manifest.SEGMENT_VERSION: stored.get(manifest.SEGMENT_VERSION, 0) + by})

    edit(manifests(uri), lambda stored: stored.with_index_entries(list(map(shifted, stored.index_entries()))))


def with_new_column_type(stored: ManifestFile) -> ManifestFile:
    message = protobuf.mapped(stored.message, manifest.SCHEMA, lambda field: protobuf.replaced(field, {5: b"int256"}))
    return stored.with_message(message).with_fields({manifest.WRITER: NEWER})


NOVELTIES = {
    "reader flag": lambda stored: stored.with_flags(Flags(UNKNOWN, UNKNOWN)),
    "writer flag": lambda stored: stored.with_flags(Flags(writer=UNKNOWN)),
    "file format": lambda stored: stored.with_fields({manifest.DATA_FORMAT: protobuf.delimited(2, b"9.9")}),
    "column type": with_new_column_type,
}


@pytest.fixture
def indexed(tmp_path) -> str:
    uri = str(tmp_path / "table")
    plain(uri).create_scalar_index("id", "BTREE", name="idx")
    append(uri, 1000)
    return uri


def ended(uri: str, mutation: str, **more) -> dict:
    version = manifest.version_of(f"_versions/{manifests(uri)[0].name}")
    more |= {"column_name": "id", "index_type": "BTREE", "older_than_ms": 0, "admitted_dataset_version": version}
    index = {"CREATE": "new", "REPLACE": "idx", "DROP": "idx"}.get(mutation, "")
    return run(job(uri, mutation, index_name=index, **more))


def assert_refused(uri: str, mutation: str, reason: Reason = Reason.LANCE_TOO_NEW, **more) -> None:
    before = digests(uri)
    result = ended(uri, mutation, **more)
    assert (result["outcome"], result.get("reason"), result["retry"]) == (Outcome.REFUSED, reason, False)
    assert digests(uri) == before


@pytest.mark.parametrize("novelty", NOVELTIES)
def test_each_job_is_refused_and_leaves_no_file(indexed, novelty):
    edit(manifests(indexed)[:1], NOVELTIES[novelty])
    for mutation in KINDS:
        assert_refused(indexed, mutation)


def unstable(uri: str, writers: list[bytes | None], table_format: str = "2.3") -> None:
    """Give a table a version for each writer. All but the first add a file in the unstable format."""
    plain(uri, data_storage_version=table_format)
    for number in range(1, len(writers)):
        lance.write_dataset(rows(1000 * number, 10), uri, mode="append", data_storage_version="2.3")
    for file, writer in zip(reversed(manifests(uri)), writers, strict=True):
        edit([file] if writer else [], lambda stored, writer=writer: stored.with_fields({manifest.WRITER: writer}))


@pytest.mark.parametrize(("writers", "table_format", "reason"), [
    ([None, NEWER], "2.3", Reason.LANCE_TOO_NEW),
    ([None, NEWER], "2.2", Reason.LANCE_TOO_NEW),
    ([NEWER, None], "2.3", Reason.LANCE_TOO_NEW),
    ([OLDER, OLDER], "2.3", Reason.READER_TOO_OLD),  # Lance 14 cannot read what 15 writes
])  # fmt: skip
def test_an_unstable_format_of_another_release_is_refused(tmp_path, writers, table_format, reason):
    unstable(str(tmp_path), writers, table_format)
    for mutation in ("CREATE", "COMPACT", "CLEANUP", "VERIFY", "REPAIR"):
        assert_refused(str(tmp_path), mutation, reason)


def test_an_unstable_format_is_maintained_once_the_application_has_our_release(tmp_path):
    unstable(str(tmp_path), [OLDER, None])
    assert_refused(str(tmp_path), "COMPACT", Reason.READER_TOO_OLD, oldest_reader="lance-14.0")
    for mutation in ("COMPACT", "VERIFY", "CLEANUP"):
        assert ended(str(tmp_path), mutation)["outcome"] == Outcome.DONE


def test_no_repair_goes_back_to_a_version_with_an_unknown_writer_flag(indexed):
    edit(manifests(indexed), NOVELTIES["writer flag"])
    harm(manifests(indexed)[0], "empty")
    assert_refused(indexed, "REPAIR")


@pytest.mark.parametrize("mutation", ["CREATE", "DROP", "OPTIMIZE", "COMPACT", "CHECK"])
def test_no_job_commits_beside_an_index_that_pylance_ignores(indexed, mutation):
    shift_format(indexed, FUTURE)
    assert_refused(indexed, mutation)


def test_no_erasure_is_claimed_beside_an_index_that_pylance_ignores(indexed):
    shift_format(indexed, FUTURE)
    assert_refused(indexed, "CLEANUP", erasure_json=json.dumps({"busy": False}))


@pytest.mark.parametrize(
    ("column", "kind", "query"),
    [
        ("id", "BTREE", {"filter": "id > 250"}),
        ("text", "INVERTED", {"full_text_query": "w299 w1001"}),
        ("vector", "IVF_FLAT", {"nearest": {"column": "vector", "q": [1, 2, 3, 1000], "k": 5, "nprobes": 2}}),
    ],
)
def test_a_cleanup_beside_an_index_that_pylance_ignores_keeps_it_whole(tmp_path, column, kind, query):
    uri = str(tmp_path / "table")
    ds = plain(uri)
    for _ in range(2):  # the first index is dead
        if kind == "IVF_FLAT":
            ds.create_index(column, kind, name="idx", num_partitions=2, replace=True)
        else:
            ds.create_scalar_index(column, kind, name="idx")
    append(uri, 1000).optimize.optimize_indices(num_indices_to_merge=0)
    lance.dataset(uri).delete("id < 5")  # its version holds files, so a barrier has to take its place
    lance.dataset(uri).delete("id >= 100 and id < 200")
    ds = append(uri, 3000)
    hits = ds.to_table(**query).sort_by("id")
    live = {segment.uuid for segment in ds.describe_indices()[0].segments}
    shift_format(uri, FUTURE)
    assert not lance.dataset(uri).describe_indices()
    twin = str(shutil.copytree(uri, tmp_path / "twin"))
    lance.dataset(twin).cleanup_old_versions(timedelta(0))

    result = ended(uri, "CLEANUP")

    assert (result["outcome"], lance.dataset(uri).version) == (Outcome.DONE, ds.version + 1)
    assert {path.parent.name for path in Path(uri).glob("_indices/*/*")} == live
    assert {item for item in digests(twin).items() if item[0].startswith(("data/", "_indices/"))} <= digests(
        uri
    ).items()
    shift_format(uri, -FUTURE)  # as the newer Lance sees it
    assert lance.dataset(uri).to_table(**query).sort_by("id") == hits
    assert not found(verify(uri, read_share=1))


def test_an_index_that_pylance_ignores_is_not_decoded_and_the_report_says_so(indexed):
    for file in index_files(indexed, "idx"):
        file.write_bytes(b"x" * file.stat().st_size)
    assert found(verify(indexed, read_share=1))
    shift_format(indexed, FUTURE)
    report = verify(indexed, read_share=1)
    assert not found(report)
    assert any(n["code"] == Reason.NOT_CHECKED and "idx" in n["detail"] for n in report["notices"])
    harm(data_file(indexed))
    assert found(verify(indexed))


def test_garbage_is_damage_whoever_wrote_the_manifest(indexed):
    edit(manifests(indexed), lambda stored: stored.with_fields({manifest.WRITER: NEWER}))
    edit(manifests(indexed)[:1], lambda stored: stored.with_index_entries([b"\xff" * 40]))
    assert found(verify(indexed))


def test_an_old_version_that_needs_a_newer_lance_stops_a_cleanup(indexed):
    edit(manifests(indexed)[1:2], NOVELTIES["writer flag"])
    assert_refused(indexed, "CLEANUP")
    assert manifests(indexed)[1].name in ended(indexed, "CLEANUP")["message"]


def test_a_build_that_a_newer_lance_overtakes_leaves_no_file(indexed, monkeypatch):
    before, prepare = digests(indexed).keys(), commit.prepare

    def overtaken(*args, **options):
        edit(manifests(indexed)[:1], NOVELTIES["reader flag"])
        return prepare(*args, **options)

    monkeypatch.setattr(commit, "prepare", overtaken)
    assert (ended(indexed, "CREATE")["reason"], digests(indexed).keys()) == (Reason.LANCE_TOO_NEW, before)


@pytest.fixture
def covering(indexed) -> str:
    """Let idx hold the column text, too. With flag 13, its `fields` do not say so."""
    flags = Flags(1 << 7 | 1 << 13, 1 << 7 | 1 << 13)
    text = protobuf.delimited(manifest.SEGMENT_COVERING, protobuf.encoded(1))
    edit(manifests(indexed)[:1], lambda m: m.with_index_entries([m.index_entries()[0] + text]).with_flags(flags))
    return indexed


def test_an_index_with_further_columns_is_left_alone_and_stops_no_other_work(covering):
    before = content(covering)
    assert ended(covering, "REPLACE")["reason"] == Reason.INDEX_IRREPRODUCIBLE
    assert_refused(covering, "OPTIMIZE")
    assert ended(covering, "CREATE")["outcome"] == Outcome.DONE
    assert ended(covering, "CLEANUP")["outcome"] == Outcome.DONE
    (index,) = (d for d in lance.dataset(covering).describe_indices() if d.name == "idx")
    assert (index.segments[0].covering_fields, content(covering)) == ([1], before)


def test_erasures_know_the_further_columns_of_an_index(covering):
    (segment,) = ManifestFile(manifests(covering)[0].read_bytes()).segments()
    assert segment.fields == (0, 1)


def test_no_undo_revives_an_index_whose_further_column_has_changed(covering):
    lance.dataset(covering).create_scalar_index("id", "BITMAP", name="other")  # so that the upsert rewrites a column
    dropped = ended(covering, "DROP")
    lance.dataset(covering).merge_insert("id").when_matched_update_all().execute(pa.table({"id": [5], "text": ["new"]}))
    assert undo(dropped)["outcome"] == Outcome.REFUSED
