"""An archived file is neither damage nor a denial, and stops only the work that must read it."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import lance
import pytest

from engine import operations
from engine.message import Reason
from engine.outcome import Outcome
from engine.protocol import Upload
from engine.safety import uncommitted, writers
from engine.tests.bucket import AZURE_ARCHIVE, GLACIER, Bucket, serving
from engine.tests.conftest import rows
from engine.tests.test_engine import Others, request
from engine.tests.test_managed import blob_rows


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writers, "PATIENCE", 0)
    monkeypatch.setattr(uncommitted, "SILENCE", 0)


class Lake(Others):
    """The table s3://lake/t, which the test itself changes as a folder."""

    def __init__(self, bucket: Bucket) -> None:
        super().__init__()
        self.bucket = bucket
        self.folder = bucket.folder / "t"

    def create_object(self, uri: str, source: str) -> Upload:
        file = self.bucket.folder / uri.removeprefix("s3://lake/")
        if file.exists():
            return {"created": False}
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(Path(source).read_bytes())
        return {"created": True}

    def open(self) -> lance.LanceDataset:
        return lance.dataset(self.folder)

    def append(self, times: int) -> None:
        for n in range(times):
            lance.write_dataset(rows(20, 100 * n), self.folder, mode="append")

    def file_of(self, fragment: int) -> Path:
        return self.folder / "data" / self.open().get_fragments()[fragment].data_files()[0].path

    def archive(self, fragment: int = 0) -> str:
        self.bucket.archived.add(self.file_of(fragment))
        return self.file_of(fragment).name

    def versions(self) -> list[int]:
        return [version["version"] for version in self.open().versions()]

    def job(self, mutation: str, **more: object) -> dict:
        asked = request(str(self.folder), mutation, index_name="", older_than_ms=0, probed=True)
        return operations.run(
            asked | {"dataset_uri": "s3://lake/t", "storage_options": self.bucket.options} | more, self
        )

    def verify(self) -> dict:
        ended = self.job("VERIFY", integrity_json='{"read_share": 1}')
        assert ended["outcome"] == Outcome.DONE, ended
        return ended["integrity"]


@pytest.fixture
def lake(tmp_path: Path) -> Iterator[Lake]:
    with serving(tmp_path) as bucket:
        yield Lake(bucket)


def named(report: dict) -> str:
    (notice,) = (notice for notice in report["notices"] if notice.code == Reason.FILE_ARCHIVED)
    assert notice.action.startswith("restore")
    return notice.detail


@pytest.mark.parametrize("refusal", [GLACIER, AZURE_ARCHIVE], ids=["s3", "azure"])
def test_maintenance_goes_on_around_the_oldest_file(lake: Lake, refusal: tuple[int, str, str]) -> None:
    lake.bucket.refusal = refusal
    lake.append(6)
    before, name = lake.open().to_table(), lake.archive()
    assert name in named(lake.job("COMPACT"))
    assert (len(lake.open().get_fragments()), lake.file_of(0).name) == (2, name)
    assert lake.job("CLEANUP")["outcome"] == Outcome.DONE
    assert len(lake.versions()) == 1
    assert len(list(lake.folder.glob("data/*"))) == 2
    assert lake.open().to_table() == before

    report = lake.verify()
    assert (name in named(report), report["findings"]) == (True, [])
    assert lake.job("REPAIR")["outcome"] == Outcome.NOTHING_TO_DO
    lake.append(3)
    lake.bucket.archived.update(lake.folder.glob("data/*"))
    for ended in lake.job("COMPACT"), lake.job("CREATE", index_name="idx"):
        assert (ended["outcome"], ended["reason"], ended["retry"]) == (Outcome.REFUSED, Reason.FILE_ARCHIVED, False)
        assert any(file.name in ended["message"] for file in lake.bucket.archived)


def test_a_cleanup_keeps_the_sources_of_a_file_that_it_cannot_check(lake: Lake) -> None:
    lake.append(3)
    sources = set(lake.folder.glob("data/*"))
    lake.open().optimize.compact_files()
    last_with_sources = lake.open().version - 1
    name = lake.archive()
    for _ in range(2):
        lake.append(3)
        lake.archive(-2)  # an appended file has no sources
        assert "kept 1 version" in named(lake.job("CLEANUP"))
        assert lake.versions() == [last_with_sources, last_with_sources + 1, lake.open().version]  # with its witness
        assert all(map(Path.exists, sources))

    lake.bucket.archived.clear()
    whole = lake.file_of(0).read_bytes()
    lake.file_of(0).write_bytes(bytes(len(whole) - 40) + whole[-40:])
    ended = lake.job("CLEANUP")
    assert (ended["outcome"], name in ended["message"]) == (Outcome.DAMAGED, True)
    lake.file_of(0).write_bytes(whole)
    lake.job("CLEANUP")
    assert not any(map(Path.exists, sources))


def test_archived_files_that_only_old_versions_have_are_removed(lake: Lake) -> None:
    lake.append(3)
    lake.bucket.archived.update(lake.folder.glob("data/*"))
    lake.open().optimize.compact_files()
    lake.job("CLEANUP")
    assert list(lake.folder.glob("data/*")) == [lake.file_of(0)]


def test_damage_beside_an_archived_file_is_found(lake: Lake) -> None:
    lake.append(3)
    lake.archive()
    lake.file_of(1).write_bytes(b"")
    assert lake.job("CLEANUP")["outcome"] == Outcome.DAMAGED
    assert [finding["file"] for finding in lake.verify()["findings"]] == [f"data/{lake.file_of(1).name}"]


def test_a_repair_does_not_drop_an_index_that_it_cannot_build_until_a_restore(lake: Lake) -> None:
    lake.append(2)
    lake.open().create_scalar_index("id", "BTREE", name="idx")
    next(lake.folder.glob("_indices/*/page_data.lance")).unlink()
    lake.archive()
    plan = lake.verify()["plan"]
    ended = lake.job("REPAIR", integrity_json=json.dumps({"accept": plan["id"]}))
    assert ended["reason"] == Reason.FILE_ARCHIVED, ended
    assert [index.name for index in lake.open().describe_indices()] == ["idx"]


def test_archived_blobs_and_index_files(lake: Lake) -> None:
    for number in range(3):
        lance.write_dataset(blob_rows(number), lake.folder, mode="append")
    lake.open().create_scalar_index("id", "BTREE", name="idx")
    lake.bucket.archived.update(lake.folder.rglob("*.blob"), lake.folder.glob("_indices/*/*"))
    report = lake.verify()
    assert ("more are in an archive tier" in named(report), report["findings"]) == (True, [])
    assert lake.job("CLEANUP")["outcome"] == Outcome.DONE
    assert (min(lake.versions()) > 2, len(list(lake.folder.rglob("*.blob")))) == (True, 3)


def test_new_rows_are_indexed_beside_an_archived_file(lake: Lake) -> None:
    lake.append(2)
    lake.open().create_scalar_index("text", "BTREE", name="idx")
    lake.archive()
    lake.append(6)  # enough for a sample of their widths
    ended = lake.job("OPTIMIZE")
    assert lake.open().describe_indices()[0].num_rows_indexed == 160, ended


def test_an_erasure_names_the_archived_file_with_deleted_rows(lake: Lake) -> None:
    lake.append(2)
    lake.open().delete("id = 1")
    name = lake.archive()
    ended = lake.job("COMPACT", erasure_json="{}")
    assert (ended["reason"], name in ended["message"]) == (Reason.FILE_ARCHIVED, True)


@pytest.mark.parametrize(("layout", "left"), [("adopted", 3), ("plain", 1)], ids=["copied", "managed"])
def test_an_archived_blob_keeps_only_a_fragment_that_needs_it_from_a_compaction(
    lake: Lake, layout: str, left: int
) -> None:
    for number in range(7):
        lance.write_dataset(blob_rows(number, layout=layout), lake.folder, mode="append")
    (blob,) = (file for file in lake.folder.rglob("*.blob") if file.read_bytes()[0] == 3)
    lake.bucket.archived.add(blob)
    before = lake.open().to_table(blob_handling="all_binary").sort_by("id")
    ended = lake.job("COMPACT")
    assert (ended["outcome"], len(lake.open().get_fragments())) == (Outcome.DONE, left), ended
    assert (blob.name in ended["message"]) == (left > 1)
    assert lake.open().to_table(blob_handling="all_binary").sort_by("id") == before


def test_an_archived_index_file_keeps_only_its_fragments_from_a_compaction(lake: Lake) -> None:
    lake.append(3)
    lake.open().create_scalar_index("id", "BTREE", name="idx")
    lake.append(3)
    lake.bucket.archived.update(lake.folder.glob("_indices/*/*"))
    assert "_indices/" in named(lake.job("COMPACT"))
    assert [fragment.count_rows() for fragment in lake.open().get_fragments()] == [20, 20, 20, 60]
    ended = lake.job("COMPACT")
    assert (ended["outcome"], ended["reason"]) == (Outcome.REFUSED, Reason.FILE_ARCHIVED)
