"""Weighs the bytes that upserts of some columns write with an index on their key, and without one.

With it, Lance rewrites those columns for all rows of each fragment that has a match. Without, it moves the matched rows
with all their columns and blobs. So a backfill of labels needs the index, and a few new vectors suffer from it.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset

from engine import budget
from engine.calls import miniature
from engine.calls.history import Upsert, Writes
from engine.calls.verdict import CALL, WORSE
from engine.keys import faults, possible
from engine.lancelib import fieldpaths, fields
from engine.lancelib.descriptions import type_of
from engine.lancelib.table import Table
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import size

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

FILE = 4096  # bytes that a new file counts for, beside its values
NOTICEABLE = (WORSE - 1) * CALL  # more bytes in one upsert; no index is given up for fewer
SAMPLE = 4 * budget.MB  # bytes of the rows from which a check takes their widths
SHOWN = 4  # columns in a message


@dataclass(frozen=True)
class Cost:
    upsert: Upsert
    indexed: float
    plain: float

    @property
    def extra(self) -> float:
        return self.indexed - self.plain


class Scale:
    """Says what upserts would write into the table as it is now. The rows that they insert cost the same either way."""

    def __init__(self, ds: LanceDataset, sample: pa.Table, key: Sequence[str]) -> None:
        """`sample` is a miniature with all columns."""
        self.ds = ds
        self.sample = sample
        self.key = key
        self.fragments = sorted((fragment.physical_rows for fragment in ds.get_fragments()), reverse=True)
        self.width = functools.cache(self._width)

    def _width(self, *columns: str) -> float:
        """Return the bytes that some columns of a row take in the store."""
        rows = self.sample.select(columns)
        files = [file for fragment in miniature.stored(self.ds, rows).get_fragments() for file in fragment.data_files()]
        top: list[Any] = self.ds.lance_schema.fields()
        blobs = [rows[field.name()] for field in top if field.name() in columns and fields.is_blob(field)]
        stored = sum(file.file_size_bytes or 0 for file in files) or rows.nbytes
        return float(stored + sum(pc.sum(sizes).as_py() or 0 for sizes in blobs)) / len(rows)

    def costs(self, kinds: Iterable[list[Upsert]]) -> list[Cost]:
        """Leave out those of whole rows, and those that delete unmatched rows, since they use no index."""
        columns = set(self.sample.column_names)
        return [self.cost(one) for one in itertools.chain(*kinds) if not one.deletes and not columns <= one.sent]

    def cost(self, upsert: Upsert) -> Cost:
        """Any upsert may match a row, and after a compaction in the largest fragments."""
        sent = [name for name in self.sample.column_names if name in upsert.sent and name not in self.key]
        rewritten = sum(self.fragments[: upsert.fragments]) * sum(map(self.width, sent))
        moved = max(1, upsert.matched) * self.width(*self.sample.column_names)
        return Cost(upsert, FILE * upsert.fragments + rewritten, FILE * (upsert.fragments + 1) + moved)

    def harm(self, costs: list[Cost]) -> str:
        """Say how much more the upserts write with the index, or nothing."""
        indexed, plain = sum(cost.indexed for cost in costs), sum(cost.plain for cost in costs)
        if indexed <= WORSE * plain:
            return ""
        worst = max(costs, key=lambda cost: cost.extra).upsert
        sent = [name for name in self.sample.column_names if name in worst.sent]
        names = ", ".join(sent[:SHOWN]) + (f" and {len(sent) - SHOWN} more" if len(sent) > SHOWN else "")
        return (
            f"some upserts {'send' if worst.in_place else 'seem to send'} only {names}, and would rewrite whole "
            f"fragments through an index: about {size(round(indexed))} in place of {size(round(plain))}"
        )


class Review:
    """Judges the indexes that a table has, by the upserts that have rewritten columns."""

    def __init__(self, table: Table, ds: LanceDataset) -> None:
        self.table = table
        self.ds = ds

    @functools.cached_property
    def writes(self) -> Writes:
        return Writes(self.table, self.ds)

    def notices(self, index: IndexDescription) -> list[Message]:
        """Those that have moved rows while the index was there had whole ones. So moved rows only speak for it."""
        key = self.key_of(index)
        if not key:
            return []
        scale = Scale(self.ds, miniature.rows_of(self.ds, self.ds.schema.names, SAMPLE), key)
        costs = [cost for cost in scale.costs(self.writes.upserts(key)) if cost.upsert.in_place or cost.extra < 0]
        if not any(cost.extra >= NOTICEABLE for cost in costs) or not (harm := scale.harm(costs)):
            return []
        cure = f"if they match rows by {index.field_names[0]}, have them send all columns, or run"
        return [Message(Reason.INDEX_SLOWS_WRITES, harm, cure, lancemaster("index", "drop", TABLE, index.name))]

    def key_of(self, index: IndexDescription) -> list[str]:
        """Return the key by which upserts may have rewritten columns through an index, or nothing."""
        ds = self.ds
        if type_of(index) not in faults.FIND_KEYS or not ds.count_rows():
            return []
        column, indexed = fieldpaths.spelled(ds, index.field_names[0]), faults.indexed_keys(ds)
        if column not in ds.schema.names or not possible.completes_key(ds, column, indexed):
            return []
        modified = {number for update in self.writes.updates.values() for number in update.fields_modified}
        if not modified:
            return []
        if possible.differ([possible.sample(ds, column)]):
            return [column]
        top: list[Any] = ds.lance_schema.fields()
        return sorted({column, *(f.name() for f in top if f.name() in indexed and not fields.ids(f) & modified)})
