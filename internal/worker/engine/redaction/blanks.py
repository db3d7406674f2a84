"""Overwrites rows of an Arrow array with zeros and empty values. Those suit any column, also one that is NOT NULL."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from engine.erasure import arrays


def blanked(values: pa.Array, field: pa.Field, rows: pa.BooleanArray, dead: Collection[Any]) -> pa.Array:
    """Return an array whose chosen rows are blank. Its dictionaries lack the `dead` entries that no other row uses."""
    taken = values.take(pc.if_else(rows, None, pa.array(np.arange(len(values)))))
    return filled(arrays.scrubbed(taken, dead), field, rows)


def filled(values: pa.Array, field: pa.Field, rows: pa.BooleanArray) -> pa.Array:
    """Make some null rows valid. They have zeros under their nulls."""
    if isinstance(values, pa.ExtensionArray):
        return pa.ExtensionArray.from_storage(values.type, filled(values.storage, field, rows))
    kind = values.type
    if pa.types.is_null(kind) or not rows.true_count:
        return values
    if pa.types.is_dictionary(kind):
        return values if field.nullable else with_first_entry(values, field, rows)
    children = None
    if pa.types.is_struct(kind):
        children = [filled(values.field(i), kind.field(i), rows) for i in range(kind.num_fields)]
    elif pa.types.is_fixed_size_list(kind):
        items = pa.array(np.repeat(rows.to_numpy(zero_copy_only=False), kind.list_size))
        children = [filled(values.values, kind.value_field, items)]
    elif pa.types.is_nested(kind):
        children = [values.values]
    valid = pc.or_(values.is_valid(), rows)
    buffers = [valid.buffers()[1] if valid.false_count else None, *values.buffers()[1:]]
    own = buffers if children is None else buffers[: kind.num_buffers]
    return pa.Array.from_buffers(kind, len(values), own, valid.false_count, 0, children)


def with_first_entry(values: pa.DictionaryArray, field: pa.Field, rows: pa.BooleanArray) -> pa.DictionaryArray:
    """A dictionary gets no further entry while it has one, since readers would see that as a category."""
    entries = values.dictionary or filled(pa.nulls(1, values.type.value_type), field, pa.array([True]))
    indices = pc.if_else(rows, pa.scalar(0, values.indices.type), values.indices)
    return pa.DictionaryArray.from_arrays(indices, entries, ordered=values.type.ordered)


def entries_used(values: pa.Array) -> Iterator[Any]:
    """Yield what the rows of an array take from its dictionaries."""
    for part in arrays.dictionaries(values):
        yield from part.dictionary.take(part.indices.unique().drop_null()).to_pylist()
