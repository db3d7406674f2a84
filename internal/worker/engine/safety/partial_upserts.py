"""Finds the partial upserts with which an older Lance can find or match rows twice, for exposure.py.

Such an upsert takes its fragments out of the index on a column that it writes. An older Lance then scans them, and also
returns what the index still has of them. That does no harm to a segment of a single fragment, as after a table was
created with its rows: without fragments it is not used at all.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.job import Job
from engine.lancelib import entries
from engine.lancelib.descriptions import type_of
from engine.safety import compatibility, owner
from engine.safety.features import MANY, Features

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription, IndexSegmentDescription

FIXED_IN, FIXED_FOR_TEXT_IN = (7, 0), (6, 0)
FIXED_FOR_KEYS_IN = (6, 0)
REPLACED = -2  # in the fields of a data file, one that a later file has taken over
MARKER = "_lancemaster/partial-upserts"  # an empty file


def evidence(job: Job, ds: LanceDataset) -> str:
    was_seen = has_traces(ds) or job.table.files.contains(MARKER)
    return "the table has had partial upserts" if was_seen else ""


def remember(job: Job, ds: LanceDataset) -> None:
    """Leave a marker if the table shows partial upserts, since a rewrite of its fragments removes their traces."""
    if compatibility.reader(job.request) < FIXED_IN and has_traces(ds) and not job.table.files.contains(MARKER):
        owner.check_creates(job.table.uri)
        job.table.files.write(MARKER, b"")


def has_traces(ds: LanceDataset) -> bool:
    """Any column counts: an application that sends such upserts of one may send them of another."""
    return any(REPLACED in file.fields for fragment in ds.get_fragments() for file in fragment.data_files())


def is_harmless(ds: LanceDataset, index: IndexDescription) -> bool:
    """Say whether each segment of an index covers one fragment at most."""
    existing = {f.fragment_id for f in ds.get_fragments()}
    return all(len(existing & segment.fragment_ids) <= 1 for segment in index.segments)


def is_safe_key_index(job: Job, ds: LanceDataset, name: str) -> bool:
    """Say whether upserts may find their rows through a scalar index, and no partial one can make them match twice.

    Otherwise new rows add no bug that the application does not have, and an optimize cures a stale index.
    """
    index = next((index for index in ds.describe_indices() if index.name == name), None)
    if not index or not is_harmless(ds, index):
        return False
    features = Features.of(ds, index)
    if not features.may_be_key(MANY):
        return False
    covered = {number for segment in index.segments for number in segment.fragment_ids}
    if job.damaged or covered.isdisjoint(f.fragment_id for f in ds.get_fragments()):  # a rebuild drops old entries
        return True
    taken_out = [f for f in ds.get_fragments() if f.fragment_id in features.rewritten_fragments - covered]
    try:
        if ds.has_stable_row_ids:
            return not (taken_out and entries.fragments_in(job.table, ds, index, taken_out))
        # The fragment that was taken out may have been rewritten or deleted since.
        return all(entries.fragments_named(job.table, ds, index, segment) <= covered for segment in index.segments)
    except entries.UnknownFormatError:
        return not taken_out


def must_stay_whole(job: Job, ds: LanceDataset, fragments: set[int]) -> bool:
    """Say whether a rewrite must not split a fragment, since a segment that has only that one would get more."""
    if compatibility.reader(job.request) >= FIXED_IN or len(fragments) > 1:
        return False
    existing = {f.fragment_id for f in ds.get_fragments()}
    return any(existing & s.fragment_ids == fragments for index in ds.describe_indices() for s in index.segments)


def is_stale(ds: LanceDataset, index: IndexDescription) -> bool:
    """Say whether an index may have values that such an upsert has replaced."""
    features = Features.of(ds, index)
    if not is_harmless(ds, index) and features.rewritten_columns:
        return True
    if features.has("column=multivector"):  # it has several entries for a row
        return False
    covered = {number for segment in index.segments for number in segment.fragment_ids}
    rows = [f.physical_rows for f in ds.get_fragments() if f.fragment_id in covered]
    # After a compaction only the number of entries shows it, unless the extra ones are of a deleted fragment.
    return 0 < len(rows) == len(covered) and entries.count(ds, index.name) > sum(rows)


class OldValues:
    """Finds the fragments that a search index no longer covers, but whose old values an older Lance still finds there.

    No remap follows their rows. So once they are rewritten, its searches fail on a fragment that does not exist.
    """

    def __init__(self, job: Job) -> None:
        self._job = job
        self._named: dict[str, set[int]] = {}  # the fragments in the entries of each segment

    def fragments(self, ds: LanceDataset, index: IndexDescription) -> set[int]:
        fixed_in = FIXED_FOR_TEXT_IN if type_of(index) == "INVERTED" else FIXED_IN
        if compatibility.reader(self._job.request) >= fixed_in or ds.has_stable_row_ids:
            return set()
        existing = {fragment.fragment_id for fragment in ds.get_fragments()}
        found: set[int] = set()
        for segment in index.segments:
            if uncovered := existing.difference(segment.fragment_ids):
                if segment.uuid not in self._named:
                    self._named[segment.uuid] = self._read(ds, index, segment)
                found |= uncovered & self._named[segment.uuid]
        return found

    def _read(self, ds: LanceDataset, index: IndexDescription, segment: IndexSegmentDescription) -> set[int]:
        """Only the entries prove it, since the data files lose their traces when the other columns are dropped."""
        try:
            return entries.fragments_named(self._job.table, ds, index, segment)
        except entries.UnknownFormatError:  # an empty segment has no such files either
            rewritten = Features.of(ds, index).rewritten_fragments
            return rewritten if rewritten and entries.count(ds, index.name) else set()
