"""Says what a column has in the place of vectors, as after a backfill that went wrong."""

from __future__ import annotations

import random
from collections import Counter
from dataclasses import dataclass

import numpy as np
import pyarrow as pa
from lance import LanceDataset

from engine.lancelib import widths

ROWS, BYTES = 4096, 32 << 20  # that are read, at most
ZEROS = "zeros"


@dataclass(frozen=True)
class Blanks:
    kinds: Counter[str]
    rows: int  # that were read
    is_sample: bool

    @property
    def are_all(self) -> bool:
        return self.kinds.total() == self.rows

    def __str__(self) -> str:
        rows = f"{self.rows:,} {'sampled ' if self.is_sample else ''}rows"
        if self.are_all and len(self.kinds) == 1:
            return f"all {rows} hold {next(iter(self.kinds))}"
        *others, last = (
            f"{count:,} {'holds' if count == 1 else 'hold'} {kind}" for kind, count in self.kinds.most_common()
        )
        return f"of {rows}, {', '.join(others)}{' and ' if others else ''}{last}"


def of(ds: LanceDataset, column: str) -> Blanks | None:
    """Return None if there are none, or if the column cannot be read: this only explains another result."""
    total = ds.count_rows()
    try:
        count = min(ROWS, total, 1 + BYTES // widths.of_row(ds, column))
        positions = sorted(random.Random(0).sample(range(total), count))
        values = ds.take(positions, {"value": widths.readable(ds, column)})["value"].combine_chunks()
        kinds = Counter(filter(None, map(kind_of, getattr(values, "storage", values))))
    except (AttributeError, OSError, TypeError, ValueError):
        return None
    return Blanks(kinds, len(values), len(values) < total) if kinds else None


def kind_of(row: pa.Scalar) -> str:
    """Name what is wrong with a vector or a multivector, or return nothing."""
    if not row.is_valid:
        return "null"
    elements = row.values
    while pa.types.is_nested(elements.type):
        elements = elements.flatten()
    if not len(elements):
        return "an empty list"
    if elements.null_count:
        return "null elements"
    numbers = elements.to_numpy(zero_copy_only=False)
    if np.isnan(numbers).any():
        return "NaN"
    if np.isinf(numbers).any():
        return "infinite values"
    return "" if numbers.any() else ZEROS
