"""Keeps a search index on one fragment where a partial upsert would make an older Lance find rows twice.

Such an upsert takes its fragments out of the index on a column that it writes. Lance before 6 then scans them, and
also returns what the index still has of them. That does no harm only if the index has a single fragment, as after a
table was created with its rows: without fragments it is not used at all.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.job import Job
from engine.lancelib import descriptions, entries, fieldpaths, manifest
from engine.lancelib.descriptions import Parameters
from engine.lancelib.kinds import KINDS
from engine.message import Message, Reason
from engine.outcome import Failure
from engine.protocol import Request
from engine.safety import compatibility, owner, readers

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

FIXED_IN = (6, 0)
REPLACED = -2  # in the fields of a data file, one that a later file has taken over
MARKER = "_lancemaster/partial-upserts"  # an empty file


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


def not_to_extend(job: Job, ds: LanceDataset) -> dict[str, Message]:
    """Return the indexes that an optimize must leave alone, each with the reason."""
    if compatibility.reader(job.request) >= FIXED_IN:
        return {}
    with contextlib.suppress(OSError, ValueError, Failure):  # this job removes no trace, but the application may
        remember(job, ds)
    if len(ds.get_fragments()) <= 1 or not (has_traces(ds) or job.table.files.contains(MARKER)):
        return {}
    why = (
        f"{readers.used_with(job.request)}, which sends partial upserts, and would find rows twice after one of this "
        "column; that is fixed in Lance 6.0 (lancedb 0.32.0)"
    )
    searches = [index for index in ds.describe_indices() if applies(job.request, descriptions.type_of(index))]
    names = [index.name for index in searches if is_harmless(ds, index)]
    return dict.fromkeys(names, Message(Reason.EXPOSES_BUG, why, readers.UPGRADE))


def remember(job: Job, ds: LanceDataset) -> None:
    """Leave a marker if the table shows partial upserts, since a rewrite of its fragments removes their traces."""
    if compatibility.reader(job.request) < FIXED_IN and has_traces(ds) and not job.table.files.contains(MARKER):
        owner.check_creates(job.table.uri)
        job.table.files.write(MARKER, b"")


def has_traces(ds: LanceDataset) -> bool:
    """Any column counts: an application that sends such upserts of one may send them of another."""
    return any(REPLACED in file.fields for fragment in ds.get_fragments() for file in fragment.data_files())


def is_harmless(ds: LanceDataset, index: IndexDescription) -> bool:
    """Say whether an index has the rows of one fragment at most. For any other, an optimize is the cure."""
    covered = {number for segment in index.segments for number in segment.fragment_ids}
    rows = [f.physical_rows for f in ds.get_fragments() if f.fragment_id in covered]
    return not rows or (len(rows) == 1 and entries.count(ds, index.name) <= rows[0])
