"""Finds the indexes that depend on the fragment reuse index.

A compaction with defer_index_remap leaves the old row addresses in the indexes, and queries translate them with it.
The version of a segment does not tell which it has: an optimize may translate them, or carry them over.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from lance import Index, LanceDataset

from engine.lancelib import entries, manifest, protobuf
from engine.lancelib.descriptions import type_of
from engine.lancelib.table import Table

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription, IndexSegmentDescription

NAME = "__lance_frag_reuse"
TYPE_URL, VALUE = 1, 2  # fields of a protobuf Any


def entry(table: Table, ds: LanceDataset) -> Index | None:
    """Return the reuse index as a commit takes it."""
    segment = next((d.segments[0] for d in ds.describe_indices() if d.name == NAME), None)
    if not segment:
        return None
    details = dict(protobuf.fields(manifest.entries(table, ds)[segment.uuid][manifest.SEGMENT_DETAILS]))
    covered: Any = segment.fragment_ids
    return Index(
        uuid=segment.uuid,
        name=NAME,
        fields=[],
        dataset_version=segment.dataset_version_at_last_update,
        fragment_ids=covered,
        index_version=segment.index_version,
        base_id=segment.base_id,
        index_details=(details[TYPE_URL].decode(), details.get(VALUE, b"")),
    )


def indexes(ds: LanceDataset) -> list[IndexDescription]:
    return [d for d in ds.describe_indices() if not d.name.startswith("__lance")]


def dependents(table: Table, ds: LanceDataset, cleared: set[str]) -> list[IndexDescription]:
    """Return the indexes that may hold old addresses. The ids of segments that hold none are added to cleared."""
    empty = ds.stats.index_stats(NAME)["num_versions"] == 0
    for index in indexes(ds):
        for segment in index.segments:
            if segment.uuid not in cleared and (empty or translated(table, ds, type_of(index), segment)):
                cleared.add(segment.uuid)
    return [d for d in indexes(ds) if any(segment.uuid not in cleared for segment in d.segments)]


def translated(table: Table, ds: LanceDataset, kind: str, segment: IndexSegmentDescription) -> bool:
    """Say whether the files of a segment prove that none of its addresses has moved."""
    try:
        return all(ds.remap_row_addrs(ids) == ids for ids in entries.row_ids(table, ds, kind, segment))
    except entries.UnknownFormatError:
        return False
