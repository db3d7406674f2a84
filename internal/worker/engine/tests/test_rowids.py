"""After a compaction, an older Lance finds each row of a table with stable row ids, in linear time."""

from __future__ import annotations

import random
from collections.abc import Iterator

import lance
import pyarrow as pa
import pytest

from engine.lancelib import protobuf, rowids
from engine.outcome import Outcome
from engine.tests.test_landing import STAGES, Others
from engine.tests.test_maintenance import keep


def segments(sequence: bytes) -> Iterator[tuple[list[int], bool]]:
    """Yield the ids of each segment, and whether Lance may take it for a range with gaps."""
    for segment in protobuf.repeated(sequence, rowids.SEGMENTS):
        ids = rowids.decoded(protobuf.delimited(rowids.SEGMENTS, segment)).to_pylist()
        yield ids, rowids.ARRAY not in dict(protobuf.fields(segment)) and ids[-1] - ids[0] >= len(ids)


def hidden(sequence: bytes) -> set[int]:
    """Return the ids that lie in the gaps of a later segment."""
    earlier: set[int] = set()
    found: set[int] = set()
    for ids, has_gaps in segments(sequence):
        if has_gaps:
            found |= earlier.intersection(range(ids[0], ids[-1]))
        earlier.update(ids)
    return found


def stored(ids, reader=(7, 0)) -> bytes:
    return b"".join(rowids.segments(pa.array(ids, pa.uint64()), reader))


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(20))
def test_the_ids_stay_and_no_gap_hides_one(seed):
    rng = random.Random(seed)
    groups: list[list[int]] = [[], [], [], []]
    weights = [rng.choice([0.02, 0.1, 1]) for _ in groups]
    for number in sorted(rng.sample(range(3000), 2500)):
        rng.choices(groups, weights)[0].append(number)
    rng.shuffle(groups[3])
    by_lance = b"".join(rowids.encoded(pa.array(ids, pa.uint64())) for ids in groups)
    ids = rowids.decoded(by_lance).to_pylist()
    assert hidden(by_lance)
    assert (rowids.decoded(stored(ids)).to_pylist(), hidden(stored(ids))) == (ids, set())


@pytest.mark.parametrize("step", [2, 7, 100])
def test_no_gap_hides_an_id_after_the_applications_own_compaction(step):
    updated = pa.array(range(0, 3000, step), pa.uint64())
    rest = [n for n in range(3000) if n % step and n % 11]
    ours = b"".join(rowids.segments(pa.array(rest, pa.uint64()), (7, 0), [updated]))
    theirs = b"".join(rowids.encoded(pa.array(ids, pa.uint64())) for ids, _ in segments(ours))
    assert (rowids.decoded(theirs).to_pylist(), hidden(rowids.encoded(updated) + theirs)) == (rest, set())


@pytest.mark.parametrize("seed", range(10))
def test_one_id_for_each_gap_gives_the_same_segments(seed):
    rng = random.Random(seed)
    live = rng.sample(range(5000), rng.choice([520, 5000]))
    ids = pa.array(sorted(live[:300]) + sorted(live[300:500]), pa.uint64())
    others = [pa.array(live[first::3], pa.uint64()) for first in (500, 501, 502)]
    few = rowids.between(ids, others)
    assert sum(map(len, few)) < len(ids)
    assert list(rowids.segments(ids, (7, 0), few)) == list(rowids.segments(ids, (7, 0), others))


def test_the_oldest_readers_get_one_array():
    ids = [n for n in range(5000) if n % 7]
    assert list(segments(stored(ids, (3, 0)))) == [(ids, False)]


@pytest.mark.parametrize("distance", [2**16 - 1, 2**16, 2**32 - 1, 2**32])
def test_ids_that_are_far_apart(distance):
    ids = [7 + distance, 7, 9]
    assert rowids.decoded(stored(ids)).to_pylist() == ids


@pytest.mark.parametrize(
    ("ids", "most_bytes"),
    [
        ([5], 10),
        (range(70_000), 10),
        ([n for n in range(70_000) if n != 12_345], 200),
        ([n for n in range(70_000) if n % 7], 20_000),
        (sorted(range(70_000), key=lambda n: n % 7 == 0), 2 * 70_000),  # each updated row needs a segment
    ],
)
def test_the_manifest_stays_small(ids, most_bytes):
    assert len(stored(ids)) <= most_bytes


@pytest.mark.parametrize(("reader", "short"), [("7.0.0", True), ("10.0.0", True), ("11.0.0", False)])
def test_a_compaction_of_deleted_rows(tmp_path, reader, short):
    uri = str(tmp_path / "t.lance")
    lance.write_dataset(pa.table({"id": range(3000)}), uri, enable_stable_row_ids=True).delete("id % 3 = 0")
    before = lance.dataset(uri).to_table(with_row_id=True)
    assert keep(uri, "COMPACT", oldest_reader=reader)["outcome"] == Outcome.DONE
    [fragment] = lance.dataset(uri).get_fragments()
    found = segments(bytes(fragment.metadata.row_id_meta.asdict()["Inline"]))
    assert (max(len(ids) for ids, has_gaps in found if has_gaps) <= rowids.LONGEST) == short
    assert lance.dataset(uri).to_table(with_row_id=True) == before


@pytest.mark.parametrize(("reader", "hides"), [("7.0.0", False), ("9.0.0", True)])
def test_a_compaction_of_updated_rows(tmp_path, reader, hides):
    uri = str(tmp_path / "t.lance")
    ds = lance.write_dataset(pa.table({"id": range(100), "note": [0] * 100}), uri, enable_stable_row_ids=True)
    ds.update({"note": "1"}, "id % 3 = 0")
    before = lance.dataset(uri).to_table(with_row_id=True)
    assert keep(uri, "COMPACT", oldest_reader=reader, reclaim=True)["outcome"] == Outcome.DONE
    [fragment] = lance.dataset(uri).get_fragments()
    assert bool(hidden(bytes(fragment.metadata.row_id_meta.asdict()["Inline"]))) == hides
    assert lance.dataset(uri).to_table(with_row_id=True) == before


@pytest.mark.sampled
@pytest.mark.parametrize("stage", STAGES)
def test_no_gap_hides_a_row_that_is_updated_during_a_compaction(tmp_path, stage):
    uri = str(tmp_path / "t.lance")
    rows = pa.table({"id": range(200), "note": [0] * 200})
    lance.write_dataset(rows, uri, enable_stable_row_ids=True, max_rows_per_file=50)
    updated = (0, 50, 51, 120, 123, 199)
    others = Others(uri, {stage: [lambda ds: ds.update({"note": "1"}, f"id in {updated}")]})
    assert "carried over 6" in others.compact(oldest_reader="7.0.0")["message"]
    merged = b""  # as the application's compaction leaves them
    for fragment in lance.dataset(uri).get_fragments():
        live = set(fragment.to_table(columns=[], with_row_id=True)["_rowid"].to_pylist())
        for ids, _ in segments(bytes(fragment.metadata.row_id_meta.asdict()["Inline"])):
            merged += rowids.encoded(pa.array([number for number in ids if number in live], pa.uint64()))
    assert sorted(rowids.decoded(merged).to_pylist()) == list(range(200))
    assert hidden(merged).isdisjoint(updated)


def test_only_fragments_that_overlap_are_read_again(tmp_path):
    rows = pa.table({"id": range(300), "note": [0] * 300})
    ds = lance.write_dataset(rows, tmp_path, enable_stable_row_ids=True, max_rows_per_file=100)
    ds.update({"note": "1"}, "id in (5, 150)")
    near = rowids.LiveIds(ds).near(pa.array([100, 199], pa.uint64()), but={1})
    assert sorted(pa.concat_arrays(list(near)).to_pylist()) == [5, 150]
