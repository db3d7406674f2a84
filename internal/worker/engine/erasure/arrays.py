"""Finds and blanks what an Arrow array holds beside its values: bytes under nulls, and unused entries of a dictionary.

Lance stores both, and a compaction carries them over.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc


def storage(values: pa.Array) -> pa.Array:
    return values.storage if isinstance(values, pa.ExtensionArray) else values


def inside(values: pa.Array) -> list[pa.Array]:
    """Return the items of its valid lists, or the fields of its structs with their nulls."""
    if pa.types.is_struct(values.type):
        return list(values.flatten())
    if pa.types.is_map(values.type):
        values = values.cast(pa.list_(values.type.field(0)))
    return [values.flatten()] if pa.types.is_nested(values.type) else []


def dictionaries(values: pa.Array) -> Iterator[pa.DictionaryArray]:
    values = storage(values)
    if pa.types.is_dictionary(values.type):
        yield values
    for part in inside(values):
        yield from dictionaries(part)


def has_dictionary(kind: pa.DataType) -> bool:
    return pa.types.is_dictionary(kind) or any(has_dictionary(kind.field(i).type) for i in range(kind.num_fields))


def hides_under_nulls(values: pa.Array) -> bool:
    values = storage(values)
    if values.null_count and not pa.types.is_struct(values.type) and not is_blank(values, values.is_null()):
        return True
    return any(map(hides_under_nulls, inside(values)))


def is_blank(values: pa.Array, where: pa.Array | None = None) -> bool:
    """Say whether some slots, null or not, hold nothing but zeros. pandas leaves NaN under its nulls."""
    values = storage(values)
    kind = values.type
    if pa.types.is_null(kind) or pa.types.is_dictionary(kind) or not len(values):
        return True
    if pa.types.is_struct(kind):
        return all(is_blank(values.field(i), where) for i in range(kind.num_fields))
    children = [values.values] if pa.types.is_nested(kind) else None
    buffers = [None, *values.buffers()[1 : None if children is None else kind.num_buffers]]
    slots = pa.Array.from_buffers(kind, len(values), buffers, 0, values.offset, children)
    slots = slots.take(pc.indices_nonzero(where)) if where is not None else pa.concat_arrays([slots])
    if children:
        return all(map(is_blank, inside(slots)))
    if pa.types.is_boolean(kind):
        return not slots.true_count
    if pa.types.is_floating(kind):
        slots = slots.cast(pa.float64())
        return not pc.any(pc.and_(pc.not_equal(slots, 0), pc.invert(pc.is_nan(slots)))).as_py()
    content = slots.buffers()[-1]
    return not content or not content.to_pybytes().strip(b"\0")


def scrubbed(values: pa.Array, dead: Collection[Any]) -> pa.Array:
    """Return equal values with blank nulls, and without those of some dictionary entries that they do not use."""
    if isinstance(values, pa.ExtensionArray):
        return pa.ExtensionArray.from_storage(values.type, scrubbed(values.storage, dead))
    kind = values.type
    if pa.types.is_dictionary(kind):
        return trimmed(values, dead)
    # What a null index takes is blank, at each depth.
    taken = values.take(pc.if_else(values.is_valid(), pa.array(np.arange(len(values))), None))
    if not pa.types.is_nested(kind):
        return taken
    parts = [taken.field(i) for i in range(kind.num_fields)] if pa.types.is_struct(kind) else [taken.values]
    children = [scrubbed(part, dead) for part in parts]
    return pa.Array.from_buffers(kind, len(taken), taken.buffers()[: kind.num_buffers], taken.null_count, 0, children)


def trimmed(values: pa.DictionaryArray, dead: Collection[Any]) -> pa.DictionaryArray:
    """The other entries keep their order."""
    used = set(values.indices.unique().to_pylist())
    kept = [i for i, entry in enumerate(values.dictionary.to_pylist()) if i in used or entry not in dead]
    places = pa.array(kept, values.indices.type)
    indices = pc.index_in(values.indices, places).cast(values.indices.type)
    return pa.DictionaryArray.from_arrays(indices, values.dictionary.take(places), ordered=values.type.ordered)
