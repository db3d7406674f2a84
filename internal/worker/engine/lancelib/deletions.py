"""Finds the deleted rows of a fragment, which pylance only counts."""

from __future__ import annotations

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceFragment

OFFSET = (1 << 32) - 1  # the part of a row's address within its fragment


def deleted_offsets(fragment: LanceFragment) -> list[int]:
    if not fragment.num_deletions:
        return []
    live = fragment.to_table(columns=[], with_row_address=True)["_rowaddr"]
    offsets = pa.array(range(fragment.physical_rows), pa.uint64())
    found = offsets.filter(pc.invert(pc.is_in(offsets, pc.bit_wise_and(live, pa.scalar(OFFSET, pa.uint64())))))
    return list(found.to_pylist())
