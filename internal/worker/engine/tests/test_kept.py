"""Tests that maintenance spares the files which a tag, a branch or a clone keeps."""

from __future__ import annotations

import random
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine.outcome import Outcome
from engine.tests.test_maintenance import keep
from engine.tests.test_tiers import segments

WIDTH = 1000  # bytes of a row
OF_A_RULE = {"merge_floor_bytes": 16_000_000, "all_worn": True, "oldest_reader": "15.0.0"}
JOBS = {"rule": OF_A_RULE, "person": {}, "reclaim": {"reclaim": True}}


def write(uri: Path, count: int, per_file: int | None = None) -> lance.LanceDataset:
    start = lance.dataset(uri).count_rows() if uri.exists() else 0
    ids = range(start, start + count)
    data = pa.table({"id": ids, "label": [0] * count, "image": [random.Random(i).randbytes(WIDTH) for i in ids]})
    return lance.write_dataset(data, uri, mode="append", max_rows_per_file=per_file or count)


def stored(uri: Path) -> int:
    return sum(file.stat().st_size for file in uri.rglob("*") if file.is_file())


def fragments(uri: Path) -> list[int]:
    return [f.fragment_id for f in lance.dataset(uri).get_fragments()]


@pytest.mark.parametrize("moves_rows", [True, False])
def test_ten_weeks_of_tags_and_corrections_stay_within_half_of_the_twin(tmp_path, moves_rows):
    ours, twin = tmp_path / "ours", tmp_path / "twin"
    for uri in (ours, twin):
        write(uri, 4000).create_scalar_index("id", "BTREE")
    for week in range(1, 11):
        ids = random.Random(week).sample(range(4000), 500)
        for uri in (ours, twin):
            ds = lance.dataset(uri)
            ds.tags.create(f"week-{week}", ds.version)
            if moves_rows:
                ds.update({"label": str(week)}, f"id IN ({', '.join(map(str, ids))})")
            else:
                ds.merge_insert("id").when_matched_update_all().execute(pa.table({"id": ids, "label": [week] * 500}))
        for kind in ("COMPACT", "OPTIMIZE"):
            assert keep(str(ours), kind, **OF_A_RULE)["outcome"] in (Outcome.DONE, Outcome.NOTHING_TO_DO)

    assert stored(ours) <= 1.5 * stored(twin)


@pytest.mark.parametrize("job", JOBS)
@pytest.mark.parametrize("holder", ["tag", "branch", "clone"])
def test_a_kept_fragment_is_not_rewritten_for_its_deleted_rows(tmp_path, holder, job):
    uri = tmp_path / "table"
    ds = write(uri, 100)
    lent = [1] if holder == "clone" else []  # only the leader knows clones
    if holder == "tag":
        ds.tags.create("run", 1)
    elif holder == "branch":
        ds.create_branch("trial", 1)
    lance.dataset(uri).delete("id < 60")

    ended = keep(str(uri), "COMPACT", keep_versions=lent, **JOBS[job])

    assert ended["outcome"] == Outcome.NOTHING_TO_DO
    assert "a tag, a branch or a clone keeps" in ended["message"]
    assert fragments(uri) == [0]


@pytest.mark.parametrize("job", JOBS)
def test_only_the_fragments_that_nobody_keeps_lose_their_deleted_rows(tmp_path, job):
    uri = tmp_path / "table"
    write(uri, 3000).tags.create("run", 1)
    write(uri, 300).delete("id % 2 = 0")

    keep(str(uri), "COMPACT", **JOBS[job])
    assert [f.metadata.num_deletions for f in lance.dataset(uri).get_fragments()] == [1500, 0]

    lance.dataset(uri).tags.delete("run")
    keep(str(uri), "COMPACT", **JOBS[job])
    assert not any(f.metadata.num_deletions for f in lance.dataset(uri).get_fragments())


def test_a_fragment_is_rewritten_if_that_frees_more_than_a_tag_keeps_of_it(tmp_path):
    ds = lance.write_dataset(pa.table({"id": range(300)}), tmp_path)
    ds.tags.create("run", 1)
    ds.merge(pa.table({"id": range(300), "image": [random.Random(i).randbytes(WIDTH) for i in range(300)]}), "id")
    ds.delete("id % 2 = 0")

    assert keep(ds.uri, "COMPACT", **OF_A_RULE)["message"] == "rewrote 1 fragment into 1"


def test_an_erasure_rewrites_what_a_tag_keeps(tmp_path):
    uri = tmp_path / "table"
    write(uri, 100).tags.create("run", 1)
    lance.dataset(uri).delete("id = 7")

    assert keep(str(uri), "COMPACT", erasure_json="{}")["outcome"] == Outcome.DONE
    assert 0 not in fragments(uri)


@pytest.mark.parametrize(
    ("job", "per_file", "left"), [("rule", 300, 15), ("rule", 10, 1), ("person", 300, 1), ("reclaim", 10, 18)]
)
def test_a_rule_merges_tiny_kept_fragments_and_larger_ones_up_to_a_quarter(tmp_path, job, per_file, left):
    uri = tmp_path / "table"
    write(uri, 18 * per_file, per_file).tags.create("run", 1)

    for _ in range(3):
        keep(str(uri), "COMPACT", **JOBS[job])

    assert len(fragments(uri)) == left


@pytest.mark.parametrize(("tagged", "left"), [(False, 1), (True, 2)])
def test_new_rows_get_a_segment_of_their_own_beside_a_kept_one(tmp_path, tagged, left):
    uri = tmp_path / "table"
    ds = write(uri, 600)
    ds.create_scalar_index("image", "BTREE", name="idx")
    if tagged:
        ds.tags.create("run", ds.version)
    write(uri, 500)

    assert keep(str(uri), "OPTIMIZE", **OF_A_RULE)["figures"]["rows_indexed"] == 500
    assert len(segments(str(uri))["idx"]) == left


def test_tags_that_cannot_be_read_hold_up_merges_and_no_new_rows(tmp_path):
    uri = tmp_path / "table"
    write(uri, 600).create_scalar_index("image", "BTREE", name="idx")
    write(uri, 500)
    (uri / "_refs").symlink_to(tmp_path / "unmounted")

    assert keep(str(uri), "OPTIMIZE", **OF_A_RULE)["figures"]["rows_indexed"] == 500
    assert len(segments(str(uri))["idx"]) == 2
    assert keep(str(uri), "COMPACT", **OF_A_RULE)["outcome"] == Outcome.UNREACHABLE
