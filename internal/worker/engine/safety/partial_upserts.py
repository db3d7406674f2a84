"""Keeps a search index on one fragment where a partial upsert would make an older Lance find rows twice.

Such an upsert takes its fragments out of the index on a column that it writes. Lance before 6 then scans them, and
also returns what the index still has of them. That does no harm only if the index has a single fragment, as after a
table was created with its rows: without fragments it is not used at all.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.job import Job
from engine.lancelib import descriptions, entries, fieldpaths, manifest
from engine.lancelib.descriptions import Parameters
from engine.lancelib.kinds import KINDS
from engine.message import Message, Reason
from engine.protocol import Request
from engine.safety import compatibility, readers
from engine.safety.features import Features

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

FIXED_IN = (6, 0)
REPLACED = -2  # in the fields of a data file, one that a later file has taken over


def applies(request: Request, index_type: str) -> bool:
    is_search = index_type == "INVERTED" or descriptions.is_vector(index_type)
    return is_search and compatibility.reader(request) < FIXED_IN


def fragments_to_index(job: Job, ds: LanceDataset, index_type: str, settings: Parameters) -> list[int]:
    """Return the fragments for a build. Nobody has asked an erasure or a repair to index more than there was."""
    fragments = ds.get_fragments()
    ids = [f.fragment_id for f in fragments]
    if not job.damaged or len(ids) <= 1 or not applies(job.request, index_type):
        return ids
    segments = manifest.stored(job.table, ds.version)[1].segments()
    covered = {number for s in segments if s.name == job.index for number in s.fragments}
    if len(covered.intersection(ids)) > 1:
        return ids
    largest = max(fragments, key=lambda f: f.count_rows())
    rows = largest.count_rows(f"{fieldpaths.path(ds, job.request['column_name'])} IS NOT NULL")
    can_train = rows >= max(KINDS[index_type].rows, settings.get("num_partitions", 0))
    return [largest.fragment_id] if can_train else ids


def not_to_extend(request: Request, ds: LanceDataset) -> dict[str, Message]:
    """Return the indexes that an optimize must leave alone, each with the reason."""
    why = (
        f"{readers.used_with(request)}, which would find rows twice after its next partial upsert of the column; "
        "that is fixed in Lance 6.0 (lancedb 0.32.0)"
    )
    return dict.fromkeys(endangered(request, ds), Message(Reason.READER_TOO_OLD, why, readers.UPGRADE))


def evidence(request: Request, ds: LanceDataset) -> set[int]:
    """Return for each such index the smallest fragment that shows the upserts. A compaction would remove that trace."""
    rows = {f.fragment_id: f.physical_rows for f in ds.get_fragments()}
    return {min(fragments, key=rows.__getitem__) for fragments in endangered(request, ds).values()}


def endangered(request: Request, ds: LanceDataset) -> dict[str, set[int]]:
    """Return the indexes that have survived partial upserts so far, each with the fragments that those have written."""
    if compatibility.reader(request) >= FIXED_IN or len(ds.get_fragments()) <= 1:
        return {}
    patched = {f.fragment_id for f in ds.get_fragments() if any(REPLACED in file.fields for file in f.data_files())}
    found = {}
    for index in ds.describe_indices() if patched else []:
        if applies(request, descriptions.type_of(index)):
            fragments = patched & Features.of(ds, index).rewritten_fragments
            if fragments and is_harmless(ds, index):
                found[index.name] = fragments
    return found


def is_harmless(ds: LanceDataset, index: IndexDescription) -> bool:
    """Say whether an index has the rows of one fragment at most. For any other, an optimize is the cure."""
    covered = {number for segment in index.segments for number in segment.fragment_ids}
    rows = [f.physical_rows for f in ds.get_fragments() if f.fragment_id in covered]
    return not rows or (len(rows) == 1 and entries.count(ds, index.name) <= rows[0])
