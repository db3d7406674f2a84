"""Finds the bytes of blobs, to which a data file has only descriptors, and carries them over to a copy of that file.

An inline blob lies in its data file, and a packed or dedicated one in a folder that is named after it. A managed blob
has a name of its own, which the rows of any data file may use.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from engine.damage.reading import DEDICATED, EXTERNAL, PACKED, blob_file
from engine.damage.structure import File
from engine.lancelib import disk, fields, managed
from engine.lancelib.files import CHUNK, Store

INLINE = 0
MANAGED = (4, 5)  # in the base of its data file, and in one that blob_id names
GAP = 64 << 10  # bytes between inline blobs that cost less to read than another request does
# How Lance's file writer takes a blob that has its place already.
PREPARED = pa.struct(
    {
        "kind": pa.uint8(),
        "data": pa.large_binary(),
        "uri": pa.string(),
        "blob_id": pa.uint32(),
        "blob_size": pa.uint64(),
        "position": pa.uint64(),
    }
)
EXTENSION = {b"ARROW:extension:name": fields.BLOB.encode()}

Range = tuple[int, int]  # a position and a size
Ranges = dict[str, set[Range]]  # by the name of a blob file; see managed.name_of
Read = Callable[[int, int], bytes]


def is_descriptor(kind: pa.DataType) -> bool:
    return pa.types.is_struct(kind) and fields.DESCRIPTOR.issubset(kind.names)


def has_descriptors(kind: pa.DataType) -> bool:
    return is_descriptor(kind) or any(has_descriptors(kind.field(i).type) for i in range(kind.num_fields))


def prepared_field(field: pa.Field) -> pa.Field:
    """Return a field of a data file as its writer takes it."""
    kind = field.type
    if is_descriptor(kind):
        return pa.field(field.name, PREPARED, field.nullable, EXTENSION)
    if not has_descriptors(kind):
        return field
    inner = [prepared_field(kind.field(i)) for i in range(kind.num_fields)]
    if pa.types.is_struct(kind):
        return field.with_type(pa.struct(inner))
    return field.with_type(pa.large_list(inner[0]) if pa.types.is_large_list(kind) else pa.list_(inner[0]))


def prepared(values: pa.Array, field: pa.Field, read: Read) -> pa.Array:
    """Load the inline blobs of a column. `field` is the prepared one, and `read` reads the data file."""
    kind = values.type
    if is_descriptor(kind):
        return prepared_blobs(values, read)
    if not has_descriptors(kind):
        return values
    if pa.types.is_struct(kind):
        inner = [prepared(values.field(i), field.type.field(i), read) for i in range(kind.num_fields)]
        return pa.StructArray.from_arrays(inner, fields=list(field.type), mask=values.is_null())
    values = pa.concat_arrays([values])  # a slice has the items of other rows too
    items = prepared(values.values, field.type.value_field, read)
    return type(values).from_arrays(values.offsets, items, field.type, mask=values.is_null())


def prepared_blobs(descriptors: pa.StructArray, read: Read) -> pa.Array:
    blobs = [blob if blob and blob["kind"] is not None else None for blob in descriptors.to_pylist()]
    inline = loaded({(b["position"], b["size"]) for b in blobs if b and b["kind"] == INLINE and b["size"]}, read)

    def one(blob: dict[str, Any]) -> dict[str, Any]:
        if blob["kind"] == INLINE:
            return {"kind": INLINE, "data": inline.get((blob["position"], blob["size"]), b"")}
        place = {"blob_id": blob["blob_id"], "blob_size": blob["size"], "position": blob["position"]}
        if blob["kind"] == DEDICATED or (blob["kind"] == EXTERNAL and not blob["size"]):
            place["position"] = None
        if blob["kind"] == MANAGED[0]:
            place["blob_id"] = None
        return {"kind": blob["kind"], "uri": blob["blob_uri"] or None, **place}

    return pa.array([blob and one(blob) for blob in blobs], PREPARED)


def loaded(ranges: set[Range], read: Read) -> dict[Range, bytes]:
    """Read neighbouring ranges with one request."""
    runs: list[list[Range]] = []
    for position, size in sorted(ranges):
        if not runs or position > sum(runs[-1][-1]) + GAP:
            runs.append([])
        runs[-1].append((position, size))
    found: dict[Range, bytes] = {}
    for run in runs:
        start = run[0][0]
        content = read(start, max(map(sum, run)) - start)
        found |= {(position, size): content[position - start : position - start + size] for position, size in run}
    return found


def ranges_in(descriptors: Iterable[pa.Table], data: File | None = None) -> Ranges:
    """Return what blobs take of blob files. Without their data file, only the managed ones count."""
    found: Ranges = defaultdict(set)
    for table in descriptors:
        for blob in table.filter(pc.greater(table["size"], 0)).to_pylist():
            if blob["kind"] in MANAGED:
                found[managed.name_of(blob["blob_uri"])].add((blob["position"], blob["size"]))
            elif data and blob["kind"] in (PACKED, DEDICATED):
                found[managed.name_of(blob_file(data, blob["blob_id"], 0).path)].add((blob["position"], blob["size"]))
    return found


def without(erased: Iterable[Range], kept: Iterable[Range]) -> list[Range]:
    """Return the parts of some ranges that no kept one overlaps. Rows may share a blob."""
    ends = [(position, 1, 0) for position, _ in erased] + [(position + size, -1, 0) for position, size in erased]
    ends += [(position, 0, 1) for position, _ in kept] + [(position + size, 0, -1) for position, size in kept]
    found = []
    last = erasing = keeping = 0
    for position, more_erased, more_kept in sorted(ends):
        if erasing and not keeping and position > last:
            found.append((last, position - last))
        last = position
        erasing += more_erased
        keeping += more_kept
    return found


def copy(source: Store, path: str, target: Store, to: str, zeros: list[Range]) -> None:
    """Copy a blob file with zeros in some ranges. It may take its own place, since all other bytes keep theirs."""
    if not zeros and source is target:
        target.duplicate(path, to)
        if folder := disk.local(target.uri):  # a link has the old time, for which a cleanup would take it
            os.utime(folder / to)
        return
    with source.fetched(path) as original, tempfile.NamedTemporaryFile() as file:
        shutil.copyfile(original, file.name)
        for position, size in zeros:
            file.seek(position)
            for done in range(0, size, CHUNK):
                file.write(bytes(min(CHUNK, size - done)))
        file.flush()
        target.put(to, Path(file.name))
