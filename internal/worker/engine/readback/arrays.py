"""Compares Arrow arrays by the values that a reader sees, however they are laid out in memory."""

from __future__ import annotations

import itertools
from collections.abc import Iterator

import pyarrow as pa
import pyarrow.compute as pc

from engine.damage.reading import EXTERNAL
from engine.lancelib.fields import DESCRIPTOR

BITS = {16: pa.uint16(), 32: pa.uint32(), 64: pa.uint64()}
FIRST_DESCRIPTOR = ["position", "size"]  # the fields of a blob in the older encoding


def same(one: pa.Array, other: pa.Array, *, blobs: bool = False) -> bool:
    """Say whether two arrays have equal values. With `blobs`, it does not matter where a blob is stored."""
    pairs = itertools.zip_longest(flattened(one, blobs), flattened(other, blobs))
    return all(left is not None and right is not None and left.equals(right) for left, right in pairs)


def differing(one: pa.Array, other: pa.Array, start: int = 0) -> Iterator[int]:
    """Yield the positions at which two arrays of one length differ."""
    if same(one, other):
        return
    if len(one) == 1:
        yield start
        return
    half = len(one) // 2
    yield from differing(one[:half], other[:half], start)
    yield from differing(one[half:], other[half:], start + half)


def flattened(values: pa.Array, blobs: bool) -> Iterator[pa.Array]:
    """Yield flat arrays that together say all about an array. Floats become their bits, since no NaN equals itself."""
    kind = values.type
    if isinstance(values, pa.ExtensionArray):
        yield from flattened(values.storage, blobs)
    elif pa.types.is_dictionary(kind):
        yield from flattened(values.dictionary_decode(), blobs)
    elif pa.types.is_floating(kind):
        yield values.view(BITS[kind.bit_width])
    elif blobs and is_descriptor(kind):
        yield from described_blobs(values)
    elif pa.types.is_struct(kind):
        yield values.is_valid()
        for child in values.flatten():
            yield from flattened(child, blobs)
    elif pa.types.is_map(kind):
        yield from flattened(values.cast(pa.list_(kind.field(0))), blobs)
    elif pa.types.is_nested(kind):
        yield pc.list_value_length(values)
        yield from flattened(values.flatten(), blobs)
    else:
        yield values


def is_descriptor(kind: pa.DataType) -> bool:
    return pa.types.is_struct(kind) and (kind.names == FIRST_DESCRIPTOR or DESCRIPTOR.issubset(kind.names))


def described_blobs(descriptors: pa.StructArray) -> Iterator[pa.Array]:
    """Yield the size of each blob, and the URIs of the external ones. A compaction may change the encoding."""
    fields = dict(zip(descriptors.type.names, descriptors.flatten(), strict=True))
    if "kind" in fields:
        yield fields["size"]
        yield fields["blob_uri"].filter(pc.equal(fields["kind"], EXTERNAL))
    else:  # a NULL has no size, but a position
        is_null = pc.and_(pc.equal(fields["size"], 0), pc.not_equal(fields["position"], 0))
        yield pc.if_else(is_null, None, fields["size"])
        yield pa.array([], pa.string())
