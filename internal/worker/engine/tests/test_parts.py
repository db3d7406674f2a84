"""How a build is divided. test_spread.py runs the parts."""

from __future__ import annotations

import random

import lance
import pyarrow as pa
import pytest

from engine.indexes import parts
from engine.indexes.parts import MB, PART, Resources
from engine.lancelib import widths


@pytest.mark.parametrize("seed", range(100))
def test_parts_are_bounded_and_fit_the_node(seed):
    dice = random.Random(seed)
    scale = dice.choice([MB, PART, 20 * PART])
    fragments = {3 * i: dice.choice([1, dice.randint(1, scale), scale]) for i in range(dice.randint(2, 300))}
    node = dice.choice([None, Resources(1, 700 * MB), Resources(2, 2000 * MB), Resources(64, 256_000 * MB)])
    plan = parts.plan(fragments, dice.choice(["BTREE", "IVF_FLAT", "IVF_HNSW_PQ"]), node)
    assert sorted(fragment for part in plan for fragment in part.fragments) == list(fragments)
    assert 2 <= len(plan) <= 2 + 16 * sum(fragments.values()) / PART
    for part in plan:
        assert len(part.fragments) == 1 or 0 < sum(map(fragments.get, part.fragments)) <= PART
        assert 1 <= part.needs.cpus <= (node.cpus if node else 1)
        assert 0 < part.needs.memory <= (node or part.needs).memory


def test_the_data_decides_and_not_the_cluster():
    fragments = dict.fromkeys(range(40), PART // 4)
    nodes = (None, Resources(1, 8000 * MB), Resources(64, 256_000 * MB))
    assert [len(parts.plan(fragments, "IVF_RQ", node)) for node in nodes] == [10, 10, 10]


def test_fragments_are_weighed_by_their_values(tmp_path):
    texts = ["x" * 10] * 1000 + ["x" * 1000] * 1000 + [None] * 1000
    table = pa.table({"id": range(3000), "my:Text": texts, "other": ["y" * 500] * 3000})
    ds = lance.write_dataset(table, tmp_path, max_rows_per_file=1000)
    ds.delete("id >= 1000 AND id < 1500")
    assert widths.of_fragments(ds, "my:text") == pytest.approx({0: 22_000, 1: 506_000, 2: 12_000}, rel=0.1)


@pytest.mark.parametrize("column", ["doc.text", "doc.pages.item.text"])
def test_a_nested_column_is_weighed_without_its_siblings(tmp_path, column):
    doc = {"text": "x" * 100, "pages": [{"text": "x" * 100}], "image": b"x" * 5000}
    ds = lance.write_dataset(pa.table({"doc": [doc] * 100}), tmp_path)
    assert widths.of_fragments(ds, column) == pytest.approx({0: 11_200}, rel=0.1)
