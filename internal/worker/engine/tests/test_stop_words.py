"""A full-text index keeps the words that an older Lance searches for, although ours has them as stop words."""

from __future__ import annotations

from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine.indexes import stop_words
from engine.outcome import Outcome
from engine.tests.test_maintenance import keep
from engine.tests.test_request import used_by

OLD = "8.0.0"


def grown(folder: Path, **parameters) -> str:
    rows = pa.table({"text": [f"shut down {n}" for n in range(10)]})
    ds = lance.write_dataset(rows, folder)
    ds.create_scalar_index("text", "INVERTED", **parameters)
    ds.insert(rows)
    return str(folder)


@pytest.mark.long
def test_an_optimize_rebuilds_once_and_brings_lost_words_back(tmp_path):
    uri = grown(tmp_path)
    ended = keep(uri, "OPTIMIZE", oldest_reader=OLD)
    assert (ended["message"], ended["figures"]["indexes_rebuilt"]) == ("indexed 10 rows in text_idx", 1)
    lance.dataset(uri).insert(pa.table({"text": ["upside down"]}))
    ended = keep(uri, "OPTIMIZE", oldest_reader=OLD)
    assert (ended["outcome"], "indexes_rebuilt" in ended["figures"]) == (Outcome.DONE, False)
    assert len(lance.dataset(uri).to_table(full_text_query="down")) == 21


@pytest.mark.parametrize(("reader", "parameters"), [("9.0.0", {}), (OLD, {"remove_stop_words": False})])
def test_no_rebuild_where_the_lists_agree(tmp_path, reader, parameters):
    ended = keep(grown(tmp_path, **parameters), "OPTIMIZE", oldest_reader=reader)
    assert (ended["outcome"], "indexes_rebuilt" in ended["figures"]) == (Outcome.DONE, False)


@pytest.mark.parametrize(
    ("parameters", "gets_list"),
    [
        ({}, True),
        ({"base_tokenizer": "whitespace", "custom_stop_words": None}, True),
        ({"custom_stop_words": []}, False),
        ({"language": "German"}, False),
        ({"base_tokenizer": "ngram"}, False),
        ({"base_tokenizer": "icu"}, False),
    ],
)
def test_only_the_english_list_is_replaced(parameters, gets_list):
    assert (stop_words.for_reader(used_by(OLD), parameters) != parameters) == gets_list
