"""Finds the data files that our Lance reads wrongly. A rewrite would store that, and no comparison could show it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Any

import pyarrow as pa
from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine.damage.structure import File
from engine.damage.versions import Version
from engine.lancelib.fields import BLOB, has_blobs, is_packed, leaves

LAYERS = re.compile(r"layers: \[([^]]*)]")  # in pylance's description of a page
WITHOUT_NULLS = "RepdefAllValidItem"


def is_possible(ds: LanceDataset) -> bool:
    return any(has_blobs(field) or packed_list(field) for field in ds.lance_schema.fields())


def fragments(version: Version, among: Iterable[FragmentMetadata], fields: list[Any]) -> tuple[set[int], str]:
    """Return the ids of the fragments in which one of some top-level fields is misread, and what is."""
    if name := next(filter(None, map(packed_list, fields)), None):
        return {fragment.id for fragment in among}, f"the list {name}, whose metadata calls it packed"
    return with_old_null_blobs(version, among, fields), "NULL blobs that a Lance before 9 has written"


def packed_list(field: Any) -> str:  # the stub of LanceField is incomplete
    """Name a list that is called packed. Writers pack only structs, but Lance 15 reads any such field as one column."""
    has_parts = len(leaves(field)) > 1 and not has_blobs(field)
    if is_packed(field.metadata) and has_parts and not pa.types.is_struct(field.to_arrow().type):
        return str(field.name())
    return next(filter(None, map(packed_list, field.children())), "")


def with_old_null_blobs(version: Version, among: Iterable[FragmentMetadata], fields: list[Any]) -> set[int]:
    """Up to Lance 8, a page of blobs has one more layer of NULLs than its column.

    Lance 9 to 15 then take a NULL blob for an empty one, or for a NULL in the struct around it.
    """
    depths = dict(blob_fields(fields, 1))
    roots = version.history.roots

    def is_misread(file: File, columns: dict[int, int]) -> bool:
        stored = roots[file.root].reader(file.path).metadata().columns
        pages = ((layers_of(page.encoding), depth) for place, depth in columns.items() for page in stored[place].pages)
        return any(len(layers) > depth and set(layers) != {WITHOUT_NULLS} for layers, depth in pages)

    def has_such_file(fragment: FragmentMetadata) -> bool:
        for file, stored in zip(version.data_files(fragment), fragment.files, strict=False):
            places = zip(stored.fields, stored.column_indices, strict=False)
            columns = {place: depths[field] for field, place in places if field in depths and place >= 0}
            if columns and is_misread(file, columns):
                return True
        return False

    candidates = list(among) if depths else []
    return {f.id for f, found in zip(candidates, roots.own.each(candidates, has_such_file), strict=True) if found}


def blob_fields(fields: list[Any], depth: int) -> Iterator[tuple[int, int]]:  # the stub of LanceField is incomplete
    """Yield the id of each field of blobs, and how many layers its pages should have."""
    for field in fields:
        if field.metadata.get("ARROW:extension:name") == BLOB:
            yield field.id(), depth
        else:
            yield from blob_fields(field.children(), depth + 1)


def layers_of(encoding: str) -> list[str]:
    listed = LAYERS.search(encoding)
    return re.findall(r"\w+", listed[1]) if listed else []
