"""A column without usable vectors is described as it is."""

from __future__ import annotations

import json
import math

import lance
import numpy as np
import pyarrow as pa
import pytest

from engine.lancelib import blanks
from engine.message import Reason
from engine.outcome import Outcome
from engine.tests.conftest import warnings_of
from engine.tests.test_engine import request, run

VECTOR = pa.list_(pa.float32(), 8)
ZERO, NAN, INFINITE = [0.0] * 8, [1.0] * 7 + [math.nan], [math.inf] * 8
GOOD = np.random.default_rng(0).random((20, 8)).tolist()
NO_COSINE = ", and a vector of zeros has no cosine distance"


def build(path, vectors, kind, metric, mutation="CREATE") -> dict:
    uri = lance.write_dataset(pa.table({"my vector": pa.array(vectors, VECTOR)}), path).uri
    properties = {"index_type": kind, "metric": metric} | ({"num_sub_vectors": "2"} if kind == "IVF_PQ" else {})
    return run(request(uri, mutation, "my vector", kind, properties_json=json.dumps(properties)))


@pytest.mark.parametrize(
    ("vectors", "kind", "metric", "said"),
    [
        ([ZERO] * 300, "IVF_FLAT", "cosine", f"no vectors to train on: all 300 rows hold zeros{NO_COSINE}"),
        ([NAN] * 300, "IVF_FLAT", "l2", "no vectors to train on: all 300 rows hold NaN"),
        ([INFINITE] * 300, "IVF_FLAT", "l2", "no vectors to train on: all 300 rows hold infinite values"),
        (
            [ZERO] * 300 + [NAN] * 200 + [None],
            "IVF_FLAT",
            "cosine",
            f"no vectors to train on: of 501 rows, 300 hold zeros, 200 hold NaN and 1 holds null{NO_COSINE}",
        ),
        (
            [ZERO] * 300 + GOOD,
            "IVF_PQ",
            "cosine",
            f"too few vectors to train on: of 320 rows, 300 hold zeros{NO_COSINE}",
        ),
        ([ZERO] * 5000, "IVF_FLAT", "cosine", f"no vectors to train on: all 4,096 sampled rows hold zeros{NO_COSINE}"),
    ],
    ids=["zeros", "NaN", "infinite", "a mixture", "a few good ones", "a sample"],
)
def test_a_build_that_cannot_train_says_why(tmp_path, vectors, kind, metric, said):
    ended = build(tmp_path, vectors, kind, metric)

    assert (ended["outcome"], ended["retry"], ended["reason"]) == (Outcome.FAILED, False, Reason.TOO_FEW_ROWS)
    assert ended["message"] == f"the column has {said}; fill it with vectors first"


def test_an_index_of_zeros_says_why_it_was_not_tested(tmp_path):
    ended = build(tmp_path, [ZERO] * 300, "IVF_FLAT", "l2")

    assert warnings_of(ended["measurements"][0]) == [
        "the index was not tested: the column has too few different vectors, since all 300 rows hold zeros"
    ]


def test_multivectors_and_nested_columns(tmp_path):
    many = pa.array([[ZERO, ZERO], [ZERO], [], [GOOD[0], ZERO]], pa.list_(VECTOR))
    nested = pa.array([{"v": vector} for vector in GOOD[:4]], pa.struct([("v", VECTOR)]))
    ds = lance.write_dataset(pa.table({"many": many, "meta": nested}), tmp_path)

    assert str(blanks.of(ds, "many")) == "of 4 rows, 2 hold zeros and 1 holds an empty list"
    assert blanks.of(ds, "meta.v") is None
