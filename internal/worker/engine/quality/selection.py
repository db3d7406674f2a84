"""Sets of rows, to which a vector search can be limited."""

from __future__ import annotations

import functools
from collections.abc import Iterable

import pyarrow as pa
import pyarrow.compute as pc

from engine.lancelib import private

MIXER = pa.scalar(0x9E3779B97F4A7C15, pa.uint64())


class Selection:
    """The rows that pass a filter. They are given to Lance by their ids, so no scalar index has a part in the test."""

    def __init__(self, ids: Iterable[pa.Array] = ()) -> None:
        self._parts = list(ids)

    def add(self, ids: pa.Array) -> None:
        """Add rows, before `ids` is first read."""
        if len(ids):
            self._parts.append(ids)

    @functools.cached_property
    def ids(self) -> pa.Array:
        return pa.chunked_array(self._parts, pa.uint64()).combine_chunks().sort()

    @functools.cached_property
    def encoded(self) -> bytes:
        return private.encoded_rows(self.ids.to_pylist())


def in_share(ids: pa.Array, share: float) -> pa.Array:
    """Say for each row whether it is in a random share of the table. A smaller share is part of a larger one."""
    limit = min(int(share * 2**64), 2**64 - 1)
    return pc.less_equal(pc.multiply(pc.add(ids, MIXER), MIXER), pa.scalar(limit, pa.uint64()))
