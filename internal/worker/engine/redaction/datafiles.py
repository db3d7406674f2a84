"""Copies a data file with blanks for some rows, and reads the copy back. All rows and columns keep their places."""

from __future__ import annotations

import functools
from collections.abc import Collection, Iterator
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from engine import budget
from engine.damage.structure import File
from engine.erasure import arrays
from engine.lancelib import fields, managed, pages
from engine.lancelib.files import Store
from engine.readback.arrays import same
from engine.redaction import blanks, blobs
from engine.redaction.versions import Offsets
from engine.safety.units import unit

# Lance's own columns, which it reads for deleted rows too.
LINEAGE = {"_rowid", "_row_created_at_version", "_row_last_updated_at_version"}


class DataFile:
    def __init__(self, store: Store, file: File) -> None:
        self.store = store
        self.file = file
        self._reader = store.reader(file.path)
        self._stored: Any = self._reader.metadata()  # pylance's stubs lack the format version
        self.rows: int = self._stored.num_rows
        self.size = file.size or store.size(file.path) or 0
        self._step = budget.current().rows(self.size / max(self.rows, 1))
        plain = pages.without_seeds(self._stored.schema)
        self._schema = pa.schema(map(blobs.prepared_field, plain), plain.metadata)

    def _taken(self, offsets: Offsets) -> Iterator[pa.RecordBatch]:
        chosen = sorted(offsets)
        for first in range(0, len(chosen), self._step):
            yield from self._reader.take_rows(chosen[first : first + self._step]).to_batches()

    def _range(self, first: int, count: int) -> pa.RecordBatch:
        rows = self._reader.read_range(first, count, batch_size=count).to_table()
        return pa.record_batch([column.combine_chunks() for column in rows.columns], schema=rows.schema)

    def _windows(self, blank: Offsets) -> Iterator[tuple[int, pa.BooleanArray]]:
        """Yield the first row of each batch, and which of its rows are to be blank."""
        chosen = np.zeros(self.rows, bool)
        chosen[list(blank)] = True
        for first in range(0, self.rows, self._step):
            yield first, pa.array(chosen[first : first + self._step])

    def _loaded(self, batch: pa.RecordBatch) -> pa.RecordBatch:
        read = functools.partial(self.store.read, self.file.path)
        columns = [blobs.prepared(column, field, read) for column, field in zip(batch, self._schema, strict=True)]
        return pa.record_batch(columns, schema=self._schema)

    def has_values(self, offsets: Offsets) -> bool:
        """Say whether one of some rows is not blank yet."""
        for batch in self._taken(offsets):
            blank = blanked(batch, pa.repeat(True, len(batch)), ())
            if not all(map(same, self._loaded(batch), self._loaded(blank))):
                return True
        return False

    @functools.cached_property
    def _with_dictionaries(self) -> list[str]:
        return [field.name for field in self._stored.schema if arrays.has_dictionary(field.type)]

    def entries_of(self, offsets: Offsets) -> set[Any]:
        """Return what some rows take from dictionaries."""
        batches = self._taken(offsets) if self._with_dictionaries else ()
        return {entry for batch in batches for column in batch for entry in blanks.entries_used(column)}

    def has_entry(self, entries: set[Any]) -> bool:
        """Say whether a dictionary has one of some entries, whether or not a row uses it."""
        if not self._with_dictionaries:
            return False
        batches = self.store.reader(self.file.path, self._with_dictionaries).read_all().to_batches()
        parts = (part for batch in batches for column in batch for part in arrays.dictionaries(column))
        return any(not entries.isdisjoint(part.dictionary.to_pylist()) for part in parts)

    def blobs_of(self, offsets: Offsets) -> blobs.Ranges:
        """Return what some rows take of blob files."""
        has_blobs = any(blobs.has_descriptors(field.type) for field in self._stored.schema)
        columns = (column for batch in (self._taken(offsets) if has_blobs else ()) for column in batch)
        return blobs.ranges_in((found for column in columns for found in fields.descriptors_in(column)), self.file)

    def copy(self, target: Store, path: str, blank: Offsets, dead: Collection[Any]) -> None:
        """Write the copy, and then the blob files that go with it."""
        major, minor = self._stored.major_version, self._stored.minor_version
        version = f"{major}.{minor}" if major else "2.0"  # the footer of that format says 0.3
        kept: blobs.Ranges = {}
        with target.writer(path, self._schema, version) as writer:
            for first, rows in self._windows(blank):
                batch = blanked(self._range(first, len(rows)), rows, dead)
                described = (found for column in batch for found in fields.descriptors_in(column))
                for name, ranges in blobs.ranges_in(described, self.file).items():
                    kept.setdefault(name, set()).update(ranges)
                writer.write_batch(self._loaded(batch))
        erased = self.blobs_of(blank) if kept else {}

        def copy_blobs(source: str) -> None:
            name = managed.name_of(source)
            zeros = blobs.without(erased.get(name, ()), kept[name])
            blobs.copy(self.store, source, target, f"{folder_of(path)}/{source.rpartition('/')[2]}", zeros)

        beside = self.store.under(folder_of(self.file.path)) if kept else []
        list(target.each([source for source in beside if managed.name_of(source) in kept], copy_blobs))

    def difference(self, copy: DataFile, blank: Offsets) -> str:
        """Say how a copy is not what it should be, or nothing. It never quotes a value."""
        if (copy.rows, len(copy._stored.columns)) != (self.rows, len(self._stored.columns)):
            return "it has other rows or columns"
        for first, rows in self._windows(blank):
            others = pc.invert(rows)
            these = self._loaded(self._range(first, len(rows)).filter(others))
            those = copy._loaded(copy._range(first, len(rows)).filter(others))
            for field, one, other in zip(self._schema, these, those, strict=True):
                if not same(one, other):
                    return f"{field.name} has other values"
        return "an erased row is not blank" if copy.has_values(blank) else ""


def blanked(batch: pa.RecordBatch, rows: pa.BooleanArray, dead: Collection[Any]) -> pa.RecordBatch:
    columns = [
        column if field.name in LINEAGE else blanks.blanked(column, field, rows, dead)
        for column, field in zip(batch, batch.schema, strict=True)
    ]
    return pa.record_batch(columns, schema=batch.schema)


def folder_of(path: str) -> str:
    """Return the folder of a data file's blobs."""
    return unit(path)
