"""Says from a table's rows which columns can be the key of upserts, also of those that nobody has seen yet."""

from __future__ import annotations

from collections.abc import Collection

import pyarrow as pa
from lance import LanceDataset

from engine.keys import hashes
from engine.lancelib import fieldpaths
from engine.safety.features import MANY

NEARLY_ALL = 0.9  # of the values of a unique key are different; upserts that race leave some duplicates
STRETCHES = 8  # of neighbouring rows, among which a value is most likely to repeat
STRETCH = 4096  # rows
BATCH = 256  # rows; only their hashes are kept, since a column may be wide


def completes_key(ds: LanceDataset, column: str, indexed: Collection[str]) -> bool:
    """Say whether a column has many values, or tells the rows apart with those indexed ones that do not."""
    if not fits(ds, column):
        return False
    own = sample(ds, column)
    if not any(own) or differ([own], MANY):  # an empty column may get its keys later
        return True
    others = [sample(ds, name) for name in indexed if name != column and fits(ds, name)]
    parts = [values for values in others if not differ([values])]
    return bool(parts) and differ([own, *parts]) and not differ(parts)


def fits(ds: LanceDataset, column: str) -> bool:
    """A nested field is no key. Measures differ in each row, too, but no application finds a row by one."""
    kinds = {fieldpaths.quoted_name(field.name): field.type for field in ds.schema}
    kind = kinds.get(fieldpaths.path(ds, column))
    return kind is not None and not pa.types.is_nested(kind) and not pa.types.is_floating(kind)


def sample(ds: LanceDataset, column: str) -> list[int]:
    """Hash the values of the same rows for each column. A NULL gets 0."""
    total = ds.count_rows()
    step = max(STRETCH, -(-total // STRETCHES))
    found: list[int] = []
    for start in range(0, total, step):
        scanner = ds.scanner({"value": fieldpaths.path(ds, column)}, offset=start, limit=STRETCH, batch_size=BATCH)
        for batch in scanner.to_batches():
            found += hashes.of_key([hashes.of_column(batch.column(0))]).tolist()
    return found


def differ(columns: list[list[int]], share: float = NEARLY_ALL) -> bool:
    rows = [row for row in zip(*columns, strict=True) if any(row)]
    return bool(rows) and len(set(rows)) > share * len(rows)
