"""A dispatch becomes the request of its kind, and no absent field allows more than was asked."""

from __future__ import annotations

import json

import pytest

from engine import operations, request
from engine.indexes.sources import digest
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.request import Calls, Erasure, Merging, PartialUpserts, Request, Step, WholeUpserts, decode

SENT = {"invocation_id": "i", "dataset_uri": "/t", "index_name": "", "admitted_dataset_version": 7}
BUILD = {"column_name": "vector", "index_type": "IVF_PQ"}


def decoded(kind: str, **more: object) -> Request:
    return decode(SENT | {"mutation_type": kind} | more)


def used_by(reader: str) -> Request:
    return decoded("COMPACT", oldest_reader=reader)


def test_each_kind_of_request_has_an_operation():
    assert request.KINDS.keys() == operations.OPERATIONS.keys()


def test_an_unknown_kind_is_refused():
    assert operations.run(SENT | {"mutation_type": "NEW"}, Supervisor())["outcome"] == Outcome.REFUSED


def test_a_cleanup_has_no_default_retention():
    with pytest.raises(TypeError, match="older_than_ms"):
        decoded("CLEANUP")


def test_a_cleanup_keeps_the_admitted_version_unless_it_is_told_another():
    kept = [decoded("CLEANUP", older_than_ms=0, **more).keep_from_version for more in ({}, {"keep_from_version": 9})]
    assert kept == [7, 9]


def test_zero_and_the_empty_object_are_not_absent():
    absent = decoded("COMPACT")
    sent = decoded("COMPACT", orphan_age_ms=0, erasure_json="{}", merge_floor_bytes=0, merge_room_bytes=0)
    assert (absent.orphan_age_ms, absent.erasure, absent.merging) == (None, None, Merging())
    assert (sent.orphan_age_ms, sent.erasure, sent.merging) == (0, Erasure(), Merging(True, 0, 0))


@pytest.mark.parametrize(
    ("more", "step"),
    [
        ({"settle": False, "drafts": []}, Step.RUN),
        ({"settle": True, "abandon": True}, Step.SETTLE),
        ({"abandon": True}, Step.ABANDON),
        ({"drafts": ["list"]}, Step.DISCARD_DRAFTS),
    ],
)
def test_the_step(more, step):
    assert decoded("DROP", **more).step == step


def test_embedded_json_is_typed_and_the_fields_of_a_newer_master_are_ignored():
    whole = {"first_ms": 1, "last_ms": 2, "count": 3}
    calls = {"whole_upserts": whole, "partial_upserts": [{"key": ["id"], "new": 1}], "operators": None}
    found = decoded("CREATE", **BUILD, calls_json=json.dumps(calls), new=1).goal.calls
    assert found == Calls(whole_upserts=WholeUpserts(1, 2, 3), partial_upserts=[PartialUpserts(["id"])])


@pytest.mark.parametrize(("properties", "guess"), [("", False), ("{}", True), ('{"index_type": "IVF_PQ"}', False)])
def test_properties_without_the_type_make_it_a_guess(properties, guess):
    assert decoded("REPLACE", **BUILD, properties_json=properties).guesses_type == guess


def test_the_choice_in_a_checkpoint_of_a_release_that_compressed_is_not_resumed():
    inputs = decoded("CREATE", **BUILD, choose=True, min_recall=0.9, limits=[50]).choice_inputs
    assert digest(inputs) != digest([True, None, 0.9, None, None, None, None, None, [50], None])


def test_a_request_does_not_print_its_secrets():
    assert "swordfish" not in repr(decoded("DROP", storage_options={"secret_access_key": "swordfish"}))
