"""Makes each private call into pylance once, so that a release that changes one fails at its line."""

from __future__ import annotations

import inspect
import json
import struct

import lance
import pytest
from lance.indices import IndexConfig

from engine.lancelib import private
from engine.tests.conftest import ROWS


def serialized_manifest(ds):
    assert lance.__version__.split(".")[0].encode() in private.serialized_manifest(ds)


def data_path(ds):
    (file,) = ds.get_fragments()[0].data_files()
    assert private.data_path(file) == file.path


def take_rows(ds):
    assert private.take_rows(ds, [1, 3], {"n": "id"}).to_pydict() == {"n": [1, 3]}


def encoded_rows(ds):
    assert ds.scanner(row_addr_allowlist=private.encoded_rows([1, 3])).to_table()["id"].to_pylist() == [1, 3]
    assert ds.scanner(row_addr_blocklist=private.encoded_rows([1, 3])).to_table().num_rows == ROWS - 2


def rq_model(ds):
    assert json.loads(private.rq_model(8, 1))["num_bits"] == 1


def allow_uncommitted_json(ds):
    private.allow_uncommitted_json()
    assert ds._is_segment_native_scalar_index_type(IndexConfig("json", {}))
    assert ds._is_segment_native_scalar_index_type("BTREE")


def bitmap(ds):
    roaring = struct.pack("<IIHHIHH", 12346, 1, 0, 1, 16, 5, 7)  # one array container with two values
    assert list(private.bitmap(roaring)) == [5, 7]


def bitmap_of(ds):
    assert list(private.bitmap_of([70_000, 7, 5]) - private.bitmap_of([7])) == [5, 70_000]


def encoded_bitmap(ds):
    assert private.encoded_bitmap([7, 5]) == struct.pack("<IIHHIHH", 12346, 1, 0, 1, 16, 5, 7)


def store_requests(ds):
    before = private.store_requests()
    lance.dataset(ds.uri).to_table()
    assert private.store_requests() == before  # those to a disk do not count; test_stores.py has the others
    assert any(metric.name == "lance_object_store_requests_total" for metric in lance.lance.snapshot_lance_metrics())


@pytest.mark.parametrize("name", [name for name, _ in inspect.getmembers(private, inspect.isfunction)])
def test_a_private_call_works(uri, name):
    """A new function in private.py needs one of its name here."""
    globals()[name](lance.dataset(uri))
