"""Tables that a newer Lance has written, as the guards behind the master's verdict see them."""

from __future__ import annotations

import json
import shutil
from datetime import timedelta
from pathlib import Path

import lance
import pytest

from engine import pin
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
    run,
    verify,
)

UNKNOWN = 1 << 40
FUTURE = 90  # is added to the version of an index's format
NEWER = protobuf.delimited(1, b"lance") + protobuf.delimited(2, f"{pin.major(pin.PYLANCE) + 1}.0.0".encode())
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


def assert_refused(uri: str, mutation: str, **more) -> None:
    before = digests(uri)
    result = ended(uri, mutation, **more)
    assert (result["outcome"], result.get("reason"), result["retry"]) == (Outcome.REFUSED, Reason.LANCE_TOO_NEW, False)
    assert digests(uri) == before


@pytest.mark.parametrize("novelty", NOVELTIES)
def test_each_job_is_refused_and_leaves_no_file(indexed, novelty):
    edit(manifests(indexed)[:1], NOVELTIES[novelty])
    for mutation in KINDS:
        assert_refused(indexed, mutation)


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
    hits = ds.to_table(**query)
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
    assert lance.dataset(uri).to_table(**query) == hits
    assert not found(verify(uri, read_share=1))


def test_an_index_that_pylance_ignores_is_not_decoded_and_the_report_says_so(indexed):
    for file in index_files(indexed, "idx"):
        whole = file.read_bytes()
        file.write_bytes(bytes(len(whole) - manifest.FOOTER) + whole[-manifest.FOOTER :])
    assert found(verify(indexed, read_share=1))
    shift_format(indexed, FUTURE)
    report = verify(indexed, read_share=1)
    assert not found(report)
    assert any(n["code"] == Reason.NOT_CHECKED and "idx" in n["detail"] for n in report["notices"])
    harm(data_file(indexed))
    assert found(verify(indexed))


def test_a_table_whose_indexes_name_their_further_columns_apart(indexed):
    """Such an index has only its keys in `fields`."""
    flags = Flags(1 << 7 | 1 << 13, 1 << 7 | 1 << 13)
    covering = protobuf.delimited(11, protobuf.encoded(1))
    edit(manifests(indexed)[:1], lambda m: m.with_index_entries([m.index_entries()[0] + covering]).with_flags(flags))
    before = content(indexed)
    assert ended(indexed, "REPLACE")["reason"] == Reason.INDEX_IRREPRODUCIBLE
    assert ended(indexed, "CREATE")["outcome"] == Outcome.DONE
    assert ended(indexed, "CLEANUP")["outcome"] == Outcome.DONE
    (index,) = (d for d in lance.dataset(indexed).describe_indices() if d.name == "idx")
    assert (index.segments[0].covering_fields, content(indexed)) == ([1], before)
