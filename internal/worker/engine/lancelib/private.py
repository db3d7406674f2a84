"""The private parts of pylance that the engine uses. Any release may change them."""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Set as AbstractSet
from typing import Any

import lance
import pyarrow as pa
from lance import LanceDataset
from lance.fragment import DataFile


def serialized_manifest(ds: LanceDataset) -> bytes:
    return ds._ds.serialized_manifest()


def data_path(file: DataFile) -> str:
    """Return the path of a file in its folder. The public property defines a class in each call."""
    return file._path


def take_rows(ds: LanceDataset, ids: list[int], columns: Any) -> pa.Table:
    return ds._take_rows(ids, columns)


def encoded_rows(rows: Iterable[int]) -> bytes:
    """Encode row addresses for a scanner. The public name of this is in another module in each release."""
    return bytes(lance.lance._serialize_row_addrs(list(rows)))  # type: ignore[attr-defined]


def rq_model(dimension: int, bits: int) -> str:
    return lance.lance.indices.build_rq_model(dimension, bits)


def allow_uncommitted_json() -> None:
    """Add JSON to pylance's list of types that Lance builds uncommitted. The self-test shows if this works."""
    listed = LanceDataset._is_segment_native_scalar_index_type
    LanceDataset._is_segment_native_scalar_index_type = staticmethod(  # type: ignore[method-assign]
        lambda index_type: listed(index_type) or getattr(index_type, "index_type", "") == "json"
    )


def bitmap(content: bytes) -> AbstractSet[int]:
    """Decode a Roaring bitmap. The module is new in pylance 15, and older ones must be able to import this one."""
    return lance.bitmap.Bitmap._from_bytes(content)  # type: ignore[attr-defined, no-any-return]


def bitmap_of(numbers: Iterable[int]) -> AbstractSet[int]:
    return lance.bitmap.Bitmap(numbers)  # type: ignore[attr-defined, return-value]


def encoded_bitmap(numbers: Iterable[int]) -> bytes:
    """Only its pickle has the bytes."""
    pickled: Any = bitmap_of(numbers).__reduce__()
    return bytes(pickled[1][0])


def store_requests() -> int:
    """Count the requests of this process to object stores, from the first call on. An older pylance counts none."""
    if not hasattr(lance.lance, "snapshot_lance_metrics") or not lance.lance.register_lance_metrics_recorder():
        return 0
    counters = (m for m in lance.lance.snapshot_lance_metrics() if m.name == "lance_object_store_requests_total")
    return int(sum(m.value or 0 for m in counters if not m.attributes.get("base", "").startswith(("file", "memory"))))
