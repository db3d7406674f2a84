"""After a compaction, an older Lance finds each row of a table with stable row ids."""

from __future__ import annotations

import random

import lance
import pyarrow as pa
import pytest

from engine.lancelib import protobuf, rowids
from engine.outcome import Outcome
from engine.tests.test_maintenance import keep

UNSORTED = 5


def hidden(sequence: bytes) -> set[int]:
    """Return the ids that lie in the gaps of a later segment."""
    earlier: set[int] = set()
    found: set[int] = set()
    for segment in protobuf.repeated(sequence, rowids.SEGMENTS):
        ids = rowids.decoded(protobuf.delimited(rowids.SEGMENTS, segment)).to_pylist()
        if UNSORTED not in dict(protobuf.fields(segment)):
            found |= earlier.intersection(range(ids[0], ids[-1]))
        earlier.update(ids)
    return found


@pytest.mark.parametrize("seed", range(20))
def test_the_ids_stay_and_no_gap_hides_one(seed):
    rng = random.Random(seed)
    groups: list[list[int]] = [[], [], [], []]
    for number in sorted(rng.sample(range(600), 500)):
        rng.choices(groups, [1, rng.random(), 0.02, rng.random()])[0].append(number)
    rng.shuffle(groups[3])
    sequence = b"".join(rowids.encoded(pa.array(ids, pa.uint64())) for ids in groups)
    separated = rowids.separated(sequence)
    assert hidden(sequence)
    assert (rowids.decoded(separated), hidden(separated)) == (rowids.decoded(sequence), set())


def test_ids_in_order_keep_their_segments():
    sequence = b"".join(rowids.encoded(pa.array(ids, pa.uint64())) for ids in (range(0, 99, 2), range(100, 200, 3)))
    assert rowids.separated(sequence) == sequence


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
