"""Questions about a field of a Lance schema, with the fields inside it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pyarrow as pa
from lance import LanceDataset, LanceFragment

from engine.lancelib.fieldpaths import quoted_name

BLOB = "lance.blob.v2"  # the name of the extension type
PACKED = ("packed", "lance-encoding:packed")  # keys in the metadata of a struct
DESCRIPTOR = {"kind", "position", "size", "blob_uri"}  # fields of the struct that a scan returns for a blob


def leaves(field: Any) -> set[int]:  # the stub of LanceField is incomplete
    return set().union(*map(leaves, field.children())) or {field.id()}


def ids(field: Any) -> set[int]:
    return {field.id()}.union(*map(ids, field.children()))


def is_packed(metadata: dict[str, str]) -> bool:
    return any(metadata.get(key, "").lower() == "true" for key in PACKED)


def is_blob(field: Any) -> bool:
    """Say whether a field has blobs, in either encoding."""
    return has_blobs(field) or "lance-encoding:blob" in field.metadata or any(map(is_blob, field.children()))


def has_blobs(field: Any) -> bool:  # the stub of LanceField lacks metadata
    return field.metadata.get("ARROW:extension:name") == BLOB or any(map(has_blobs, field.children()))


def blob_descriptors(ds: LanceDataset, fragments: list[LanceFragment]) -> Iterator[pa.Table]:
    """Yield where the blobs of some fragments' live rows are."""
    columns: list[Any] = [field for field in ds.lance_schema.fields() if has_blobs(field)]
    if not columns or not fragments:
        return
    names = [quoted_name(field.name()) for field in columns]
    for batch in ds.scanner(columns=names, fragments=fragments).to_batches():
        for column in batch.columns:
            yield from descriptors_in(column)


def descriptors_in(values: pa.Array) -> Iterator[pa.Table]:
    if pa.types.is_map(values.type):
        values = values.cast(pa.list_(values.type.field(0)))
    if not pa.types.is_struct(values.type):
        if pa.types.is_nested(values.type) and hasattr(values, "flatten"):
            yield from descriptors_in(values.flatten())
    elif DESCRIPTOR.issubset(values.type.names):
        yield pa.Table.from_struct_array(values.drop_null())
    else:
        for child in values.flatten():
            yield from descriptors_in(child)
