"""Takes entries out of search indexes that would point nowhere after a compaction, since an older Lance follows them.

Without stable row ids, those are the old values of a partial upsert; see safety/partial_upserts.py. With them, they are
deleted rows, since the compaction rewrites no index. Lance before 15 hides those only while their fragment has a
deletion file. Afterwards they take the places of real hits, or make the search fail.

Only the files of a segment tell which rows it has. Its version and its transaction do not: the merges of some releases
drop deleted rows and keep the version of the oldest input, and those of others keep the rows and take a new version.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset, LanceFragment
from lance.fragment import RowIdSequence

from engine.job import Job
from engine.lancelib import descriptions, entries, errors, history, sources
from engine.lancelib.table import Table
from engine.maintenance import rebuilds
from engine.maintenance.segments import Index, UnindexableError
from engine.message import Message, Reason, note
from engine.safety import compatibility, exposure, partial_upserts, readers
from engine.safety.features import Features

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription, IndexSegmentDescription

FIXED_IN = (15, 0)


class Purge:
    """Finds the deleted rows in search indexes. A job asks after each of its commits, so the answers are cached."""

    def __init__(self, job: Job) -> None:
        self.job = job
        self.verdicts: dict[tuple[str, int, int], bool] = {}  # see cache_key; True: the segment has deleted rows
        self.old_values = partial_upserts.OldValues(job)

    def applies(self, ds: LanceDataset) -> bool:
        return ds.has_stable_row_ids and compatibility.reader(self.job.request) < FIXED_IN

    def stale(self, ds: LanceDataset) -> dict[str, set[int]]:
        """Return for each search index the fragments of which it may still have such entries."""
        found: dict[str, set[int]] = {}
        for index in ds.describe_indices():
            kind = descriptions.type_of(index)
            if kind != "INVERTED" and not descriptions.is_vector(kind):
                continue
            found[index.name] = self.old_values.fragments(ds, index)
            for segment in index.segments if self.applies(ds) else ():
                found[index.name] |= self.stale_in(ds, index, segment)
        return {name: fragments for name, fragments in found.items() if fragments}

    def stale_in(self, ds: LanceDataset, index: IndexDescription, segment: IndexSegmentDescription) -> set[int]:
        covered = fragments_of(ds, [segment])
        with_deletions = [f for f in covered if f.num_deletions]
        unchecked = [f for f in with_deletions if cache_key(segment, f) not in self.verdicts]
        if unchecked:
            try:
                deleted = deleted_ids(ds, unchecked, covered)
                stale = self.indexed(ds, index, segment, deleted)
            except entries.UnknownFormatError:
                stale = set() if has_one_entry_a_row(ds, index) else {f.fragment_id for f in unchecked}
            for fragment in unchecked:
                self.verdicts[cache_key(segment, fragment)] = fragment.fragment_id in stale
        return {f.fragment_id for f in with_deletions if self.verdicts[cache_key(segment, f)]}

    def indexed(
        self, ds: LanceDataset, index: IndexDescription, segment: IndexSegmentDescription, deleted: pa.Table
    ) -> set[int]:
        """Return the fragments of those deleted rows that a segment has."""
        found: set[int] = set()
        for ids in entries.row_ids(self.job.table, ds, descriptions.type_of(index), segment, batch_size(deleted)):
            found.update(deleted["fragment"].filter(pc.is_in(deleted["id"], ids)).unique().to_pylist())
        return found

    def merge(self, ds: LanceDataset, fragments: set[int]) -> list[str]:
        """Merge the indexes that have such entries of these fragments, where that is safe. Return what was done."""
        job = self.job
        done = []
        for name, has in self.stale(ds).items():
            if not has & fragments or name in descriptions.spoiled(ds):
                continue
            index = Index(job, job.table.open(), name)
            before = index.description
            if readers.objection(job.request, "optimize", descriptions.type_of(before), Features.of(ds, before), {}):
                continue
            job.supervisor.progress(f"optimizing {name}")
            drop_entries(index)
            if {s.uuid for s in index.description.segments} != {s.uuid for s in before.segments}:
                done.append(f"took {entries_in(ds)} out of {name}")
        return done


def entries_in(ds: LanceDataset) -> str:
    return "deleted rows" if ds.has_stable_row_ids else "old values"


def why_they_stay(ds: LanceDataset, names: list[str]) -> Message:
    if ds.has_stable_row_ids:
        kind, harm = "deleted rows", "with stable row ids, searches of a Lance before 15 would lose hits"
    else:
        kind, harm = "partial upserts", "searches of the application's Lance would fail"
    why = f"fragments with {kind} stay until the next optimize or rebuild of {', '.join(names)}, since {harm}"
    return note(Reason.OTHER_WORK_FIRST, why)


def drop_entries(index: Index) -> None:
    """A merge also indexes the new rows. Where that exposes a bug, a rebuild leaves them out.

    That of a vector index is trained again, which takes long and changes its results, so no rule does it unasked.
    Nor are old values taken out that way: an older Lance finds the phrases of those fragments only through them.
    """
    job, ds = index.job, index.ds
    if index.new_rows and exposure.forbids(exposure.of_optimize(job, ds, index.description)):
        is_vector = descriptions.is_vector(descriptions.type_of(index.description))
        if ds.has_stable_row_ids and (job.request.by_name or not is_vector):
            rebuild(index)
        return
    if index.new_rows and exposure.prefers_rebuild(job, ds, index.description) and rebuild(index):
        return
    try:
        index.optimize(len(index.segments))
    except UnindexableError:  # its fragments stay
        return
    except OSError as error:
        if not errors.is_conflict(error) and not errors.says(error, errors.TRAINED_APART):
            raise


def rebuild(index: Index) -> bool:
    """Return False if that is impossible."""
    try:
        rebuilds.run(index.job, index.name)
    except rebuilds.ObstacleError:
        return False
    except rebuilds.OvertakenError:
        pass
    index.ds.checkout_latest()
    index.read()
    return True


def with_rows_of(table: Table, ds: LanceDataset, earlier: LanceDataset | None) -> tuple[LanceDataset, int]:
    """Return a handle with the indexes of one version and the fragments of an earlier one, and the version of its rows.

    On a busy table, no version has indexes that lack all of its own deleted rows. The handle must not commit.
    """
    if earlier is None or earlier.version == ds.version:
        return ds, ds.version
    if earlier.lance_schema != ds.lance_schema or history.is_gone(ds, earlier.version):
        return ds, ds.version
    return sources.handle_with(table, ds, sources.fragments_of(earlier)), earlier.version


def cache_key(segment: IndexSegmentDescription, fragment: LanceFragment) -> tuple[str, int, int]:
    return segment.uuid, fragment.fragment_id, fragment.num_deletions


def fragments_of(ds: LanceDataset, segments: list[IndexSegmentDescription]) -> list[LanceFragment]:
    covered = {number for segment in segments for number in segment.fragment_ids}
    return [f for f in ds.get_fragments() if f.fragment_id in covered]


def batch_size(deleted: pa.Table) -> int:
    """Each batch is compared with all deleted rows, so smaller batches would take quadratic time."""
    return max(entries.BATCH, len(deleted))


def deleted_ids(ds: LanceDataset, fragments: list[LanceFragment], covered: list[LanceFragment]) -> pa.Table:
    """Return the id and the fragment of each row that was deleted from these fragments.

    An update moves a row with its id. If it lives in a covered fragment, the segment is right to have that id.
    """
    parts = []
    for fragment in fragments:
        ids = physical_ids(fragment)
        live = fragment.to_table(columns=[], with_row_id=True)["_rowid"]
        ids = ids.filter(pc.invert(pc.is_in(ids, live)))
        parts.append(pa.table({"id": ids, "fragment": pa.repeat(fragment.fragment_id, len(ids))}))
    deleted = pa.concat_tables(parts).combine_chunks()
    scanner = ds.scanner(columns=[], with_row_id=True, fragments=covered, batch_size=batch_size(deleted))
    for batch in scanner.to_batches():
        deleted = deleted.filter(pc.invert(pc.is_in(deleted["id"], batch["_rowid"])))
    return deleted


def physical_ids(fragment: LanceFragment) -> pa.Array:
    """Return the ids of all rows of a fragment. No scan tells those of deleted rows."""
    stored = fragment.metadata.row_id_meta
    if stored is None:
        raise entries.UnknownFormatError
    try:
        return RowIdSequence.from_inline_metadata(stored).to_pyarrow()
    except (NotImplementedError, ValueError) as error:  # the table spills them to its data files
        raise entries.UnknownFormatError from error


def has_one_entry_a_row(ds: LanceDataset, index: IndexDescription) -> bool:
    """Say whether the statistics of an index count just the live rows that it covers."""
    return entries.count(ds, index.name) == sum(f.count_rows() for f in fragments_of(ds, index.segments))
