"""Builds that are interrupted, and what happens to their table before they go on."""

from __future__ import annotations

import shutil
from pathlib import Path
from unittest import mock

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine import budget, operations
from engine.indexes import choice, parts, shelf, training
from engine.indexes.verified import Verifier
from engine.lancelib.files import LocalStore
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.tests.conftest import rows, warnings_of
from engine.tests.test_engine import coverage, request

ROWS, FRAGMENTS = 1200, 4


class Watcher(Supervisor):
    """Interrupts a job in a stage, once so many rows are done."""

    def __init__(self, stop: str = "", after: int = 0) -> None:
        self.stop, self.after = stop, after
        self.first: dict[str, int] = {}  # what was done when each stage began

    def progress(self, stage, done=0, _total=0, _unit=""):
        self.first.setdefault(stage, done)
        if stage == self.stop and done >= self.after:
            raise KeyboardInterrupt


@pytest.fixture(autouse=True)
def a_part_for_each_fragment(monkeypatch):
    monkeypatch.setattr(parts, "PART", 1000)
    monkeypatch.setattr(parts, "ROWS", 0)
    monkeypatch.setattr("engine.indexes.assembly.Assembly._advanced", lambda *_: None)


def write(path, **options) -> str:
    return lance.write_dataset(rows(ROWS), str(path), max_rows_per_file=ROWS // FRAGMENTS, **options).uri


@pytest.fixture
def uri(tmp_path) -> str:
    return write(tmp_path / "table")


def interrupt(uri: str, after: int = ROWS // 2 - 10, **asked) -> None:
    version = lance.dataset(uri).version
    end = operations.run(request(uri, **asked), Watcher("build_parts", after))
    assert (end["outcome"], end["retry"], lance.dataset(uri).version) == (Outcome.FAILED, True, version), end


def finish(uri: str, **asked) -> dict[str, int]:
    """Build in a new job, which must commit once and leave nothing but the index."""
    watcher, version = Watcher(), lance.dataset(uri).version
    end = operations.run(request(uri, **asked), watcher)
    assert end["outcome"] == Outcome.DONE, end
    ds = lance.dataset(uri)
    assert (ds.version, coverage(uri)) == (version + 1, [ds.count_rows()])
    assert folders(uri) == {segment.uuid for index in ds.describe_indices() for segment in index.segments}
    return watcher.first


def folders(uri: str) -> set[str]:
    return {folder.name for folder in Path(uri).glob("_indices/*")}


def part_file(uri: str) -> Path:
    return next(Path(uri).glob("_indices/*/page_data.lance"))


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "metric"),
    [
        ("IVF_SQ", "cosine"),
        ("IVF_RQ", "l2"),
        *(
            pytest.param(*case, marks=pytest.mark.long)
            for case in [("IVF_SQ", "l2"), ("IVF_SQ", "dot"), ("IVF_FLAT", "dot"), ("IVF_PQ", "cosine")]
        ),
    ],
)
def test_a_resumed_vector_index_is_like_one_of_a_single_build(uri, monkeypatch, kind, metric):
    monkeypatch.setattr(training, "RATE", 4)
    lance.write_dataset(pa.table({"id": range(200)}), uri, mode="append")  # a part without vectors
    codes = ', "num_sub_vectors": 8' if kind == "IVF_PQ" else ""
    properties = f'{{"metric": "{metric}", "num_partitions": 3{codes}}}'
    asked = {"column": "vector", "kind": kind, "properties_json": properties}
    twin = shutil.copytree(uri, f"{uri}-twin")
    interrupt(uri, **asked)
    stages = finish(uri, **asked)
    assert (stages["build_parts"], "train" in stages) == (ROWS // 2, False)
    monkeypatch.setattr(parts, "PART", 1 << 30)
    assert "build_parts" not in finish(twin, **asked)

    def seen(ds: lance.LanceDataset) -> tuple[object, np.ndarray]:
        nearest = {"column": "vector", "q": [0.5, 0.1] * 4, "k": 2 * ROWS, "nprobes": 3}
        hits = ds.to_table(["_distance"], nearest=nearest, with_row_id=True).sort_by("_rowid")
        (index,) = ds.describe_indices()
        return (index.details, index.segments[0].index_version, hits["_rowid"]), hits["_distance"].to_numpy()

    (ours, distances), (theirs, expected) = seen(lance.dataset(uri)), seen(lance.dataset(twin))
    assert ours == theirs
    assert np.abs(distances - expected).mean() < 0.05 * np.abs(expected).mean()


@pytest.mark.long
def test_a_resumed_full_text_index_gives_the_same_scores(uri):
    twin = lance.dataset(shutil.copytree(uri, f"{uri}-twin"))
    twin.create_scalar_index("text", "INVERTED")
    interrupt(uri, column="text", kind="INVERTED")
    assert finish(uri, column="text", kind="INVERTED")["build_parts"] == ROWS // 2
    ours, theirs = (
        ds.to_table(["text", "_score"], full_text_query="word5 word1100 lance").sort_by("text")
        for ds in (lance.dataset(uri), twin)
    )
    assert ours == theirs


def rewrite_column(ds: lance.LanceDataset) -> None:
    ds.merge_insert("text").when_matched_update_all().execute(pa.table({"text": ["word3 lance"], "id": [-3]}))


def recreate(ds: lance.LanceDataset) -> None:
    shutil.rmtree(Path(ds.uri, "_versions"))
    write(ds.uri)


CHANGES = {  # and how many of the two finished parts stay, without and with stable row ids
    "append": (lambda ds: ds.insert(rows(100, ROWS)), 2, 2),
    "delete": (lambda ds: ds.delete("id IN (3, 303)"), 2, 0),
    "cleanup": (lambda ds: (ds.delete("id = 3"), ds.cleanup_old_versions(retain_versions=1)), 2, 1),
    "update": (lambda ds: ds.update({"id": "-3"}, "id = 3"), 2, 1),
    "other column": (lambda ds: ds.add_columns({"twice": "2 * id"}), 2, 2),
    "same column": (rewrite_column, None, None),
    "restore": (lambda ds: (ds.checkout_version(1).restore(), lance.dataset(ds.uri).delete("id IN (3, 4)")), 1, 1),
    "compaction": (lambda ds: ds.optimize.compact_files(target_rows_per_fragment=500), 0, 0),
    "another table": (recreate, 0, 0),
    "lost file": (lambda ds: part_file(ds.uri).unlink(), 1, 1),
    "cut file": (lambda ds: part_file(ds.uri).write_bytes(b""), 1, 1),
    "cut plan": (lambda ds: next(Path(ds.uri).glob("_indices/*/checkpoint-plan-*")).write_text("[1"), 0, 0),
}


@pytest.mark.long
@pytest.mark.parametrize("stable", [False, pytest.param(True, marks=pytest.mark.long)])
@pytest.mark.parametrize("name", CHANGES)
def test_only_parts_that_are_still_right_are_used(tmp_path, name, stable):
    uri = write(tmp_path / "table", enable_stable_row_ids=stable)
    lance.dataset(uri).delete("id = 2")
    interrupt(uri)
    change, *kept = CHANGES[name]
    change(lance.dataset(uri))
    assert kept[stable] in (None, round(finish(uri)["build_parts"] * FRAGMENTS / ROWS))
    ds = lance.dataset(uri)
    for where in ("id = 2", "id = 3", "id < 0", "id >= 0", "id IS NULL"):
        indexed, scanned = (ds.to_table(["id"], where, use_scalar_index=use).sort_by("id") for use in (True, False))
        assert indexed == scanned, where


@pytest.mark.long
def test_a_damaged_part_costs_one_attempt(uri):
    interrupt(uri)
    part_file(uri).write_bytes(bytes(part_file(uri).stat().st_size))
    assert operations.run(request(uri), Supervisor())["retry"]
    assert finish(uri)["build_parts"] == 0


@pytest.mark.long
def test_other_parameters_start_over(uri):
    interrupt(uri, column="text", kind="INVERTED")
    assert finish(uri, column="text", kind="INVERTED", properties_json='{"stem": "false"}')["build_parts"] == 0


@pytest.mark.long
def test_a_choice_is_not_made_again(uri, monkeypatch):
    asked = {"column": "vector", "kind": "IVF_PQ", "choose": True}
    interrupt(uri, **asked)
    monkeypatch.delattr(choice.Chooser, "recipes")
    assert finish(uri, **asked)["build_parts"] == ROWS // 2


@pytest.mark.long
@pytest.mark.parametrize(
    ("stage", "retries", "kept"), [("join_parts", 1, True), ("join_parts", 2, False), ("build_parts", 1, False)]
)
def test_after_a_lack_of_memory_parts_get_one_more_try_before_a_new_choice(uri, monkeypatch, stage, retries, kept):
    asked = {"column": "vector", "kind": "IVF_PQ", "choose": True}
    assert operations.run(request(uri, **asked), Watcher(stage))["retry"]
    monkeypatch.setenv(budget.VARIABLE, f"{1500 * budget.MB} 2 {retries}")
    monkeypatch.setattr("engine.indexes.verified.least_memory", lambda *_: 1200 * budget.MB)
    with mock.patch.object(choice.Chooser, "recipes", autospec=True, side_effect=choice.Chooser.recipes) as chose:
        finish(uri, **asked)
    assert chose.called != kept


def test_a_kill_during_the_test_of_the_index_loses_no_part_and_leaves_no_copy(uri, monkeypatch):
    with monkeypatch.context() as killed:
        killed.setattr(LocalStore, "remove_folder", lambda *_: None)
        assert operations.run(request(uri), Watcher("verifying"))["retry"]
    before = folders(uri)
    interrupt(uri)
    assert len(before - folders(uri)) == 1
    assert finish(uri)["build_parts"] == ROWS


def test_an_attempt_that_was_taken_over_commits_nothing(uri, monkeypatch):
    """The other one has decided to remove the merged index, and may do so at any time."""
    measure = Verifier.measure

    def overtaken(*arguments):
        with monkeypatch.context() as slow:
            slow.setattr(shelf.Shelf, "discard", lambda *_: None)
            interrupt(uri)
        return measure(*arguments)

    monkeypatch.setattr(Verifier, "measure", overtaken)
    assert (operations.run(request(uri), Supervisor())["outcome"], coverage(uri)) == (Outcome.CONFLICT, [])


@pytest.mark.long
def test_abandoned_parts_are_removed(uri, monkeypatch):
    def clean() -> set[str]:
        operations.run(request(uri, "CLEANUP", older_than_ms=0), Supervisor())
        return folders(uri)

    interrupt(uri)
    assert len(clean()) == 3
    with monkeypatch.context() as later:
        later.setattr(shelf, "ABANDONED", 0)
        assert not clean()
    job = request(uri)["job_uuid"]
    interrupt(uri, job_uuid=job)
    operations.run(request(uri, abandon=True), Supervisor())
    assert len(folders(uri)) == 3, "another job was cancelled"
    operations.run(request(uri, abandon=True, job_uuid=job), Supervisor())
    assert not folders(uri)
    assert operations.run(request(uri, max_index_bytes=1), Supervisor())["outcome"] == Outcome.REJECTED
    assert not folders(uri)
    interrupt(uri)
    lance.dataset(uri).create_scalar_index("id", "BTREE", name="idx")
    assert clean() == {lance.dataset(uri).describe_indices()[0].segments[0].uuid}


def test_what_lance_refuses_in_parts_is_built_in_one_piece(uri, monkeypatch):
    monkeypatch.setattr(lance.LanceDataset, "merge_existing_index_segments", mock.Mock(side_effect=ValueError("no")))
    assert {"build_parts", "build_whole"} <= finish(uri).keys()


def test_a_json_column_is_built_in_one_piece(tmp_path):
    documents = pa.array([f'{{"title": "word{i} lance"}}' for i in range(200)], pa.json_())
    uri = lance.write_dataset(pa.table({"doc": documents}), tmp_path, max_rows_per_file=100).uri
    assert "build_whole" in finish(uri, column="doc", kind="INVERTED")


@pytest.mark.long
def test_a_type_that_cannot_be_split_says_so(uri):
    watcher = Watcher()
    end = operations.run(request(uri, column="vector", kind="IVF_HNSW_SQ"), watcher)
    assert "build_whole" in watcher.first
    assert any("IVF_HNSW_SQ cannot be built in parts" in text for text in warnings_of(end["measurements"][0]))
