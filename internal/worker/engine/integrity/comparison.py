"""Compares the fragments of a past compaction with its sources, in the sandbox."""

from __future__ import annotations

import contextlib
import tempfile
from collections.abc import Container
from dataclasses import dataclass
from typing import Any

import lance
import pyarrow as pa
from lance import LanceDataset

from engine.damage import sandbox
from engine.damage.structure import CorruptError, decoding
from engine.damage.versions import Location
from engine.lancelib import manifest, protobuf, sources
from engine.lancelib.fields import ids, is_blob
from engine.lancelib.table import Table
from engine.readback import rows
from engine.readback.rows import Rows


@dataclass(frozen=True)
class Part:
    """The sources of one group of a compaction."""

    version: Location
    fragments: list[int]
    columns: set[int]  # the ids of the fields that matter
    width: int  # bytes of a wide row

    def open(self) -> tuple[Rows, list[Any]]:  # the stub of LanceField is incomplete
        ds = self.version.open()
        return Rows.of(ds, self.fragments, self.width), fields_at_risk(ds, self.columns)


def field_ids(ds: LanceDataset) -> set[int]:
    return set().union(*map(ids, ds.lance_schema.fields()))


def fields_at_risk(ds: LanceDataset, among: Container[int]) -> list[Any]:  # the stub of LanceField is incomplete
    """Lance's known bugs are in nested columns, in blobs, in vectors with NULLs, and in the legacy format."""

    def is_at_risk(column: Any) -> bool:
        is_vector = pa.types.is_fixed_size_list(column.to_arrow().type)
        return bool(column.children()) or format_ == "0.1" or (is_vector and format_ == "2.3")

    format_ = ds.data_storage_version
    return [column for column in ds.lance_schema.fields() if column.id() in among and is_at_risk(column)]


def compared(part: Part, after: Location, new: list[int]) -> tuple[str, bool]:
    """Say how some fragments differ from their sources, and whether that is proven to be a fault of theirs.

    Raise CorruptError if the sources cannot be read, since those prove nothing.
    """
    try:
        why = sandbox.call(difference, part, after, new)
    except CorruptError as error:
        sandbox.call(read, part)
        return f"the copy cannot be read: {error}", True
    return why, bool(why) and sandbox.call(is_copied_wrongly, part)


def read(part: Part) -> None:
    originals, fields = part.open()
    with decoding():
        rows.difference(originals, originals, fields)


def difference(part: Part, after: Location, new: list[int]) -> str:
    """The copies count with the rows that were deleted meanwhile."""
    originals, fields = part.open()
    stored = sources.fragments_of(copy := after.open())
    whole = {number: protobuf.replaced(stored[number], {manifest.DELETIONS: None}) for number in new}
    copy = sources.handle_with(Table(after.address, after.options), copy, whole)
    with decoding():
        return rows.difference(originals, Rows.of(copy, new, part.width), fields)


def is_copied_wrongly(part: Part) -> bool:
    """Say whether Lance changes these rows again when it writes them. Files have no checksums that would tell."""
    originals, fields = part.open()
    if not (fields := [field for field in fields if not is_blob(field)]):
        return False
    scanner = originals.ds.scanner({f.name(): rows.quoted(f) for f in fields}, fragments=originals.fragments)
    options: dict[str, Any] = {"data_storage_version": originals.ds.data_storage_version}
    with tempfile.TemporaryDirectory() as folder, contextlib.suppress(CorruptError), decoding():
        again = lance.write_dataset(scanner.to_reader(), folder, **options)
        return bool(rows.difference(originals, Rows(again, again.get_fragments(), part.width), fields))
    return False
