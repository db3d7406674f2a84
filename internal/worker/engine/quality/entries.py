"""Tests an exact index that is too large to search in the job's memory, by comparing its files with the table."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from engine.lancelib import fieldpaths, flat, reuse
from engine.lancelib.table import Table
from engine.message import Reason, note
from engine.protocol import Measurement
from engine.quality import columns
from engine.quality.space import Space

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription, IndexSegmentDescription

ROWS = 50  # of each segment
BATCH = 1 << 16  # row ids
EPSILONS = 4  # by which two ways to normalize a vector may differ


def applies(space: Space, index: IndexDescription) -> bool:
    return flat.is_too_large(index) and space.exhaustive


def measure(table: Table, space: Space, index: IndexDescription) -> Measurement:
    """A search compares all entries, so it finds every neighbour if those are right."""
    if not comparable(space):
        return columns.untested("it exceeds the job's memory, and its rows have moved")
    found: Measurement = {"queries": ROWS * len(index.segments)}
    if fault := wrong(table, space, index.segments):
        return found | {"wrong": fault}
    what = "a search of the index exceeds the job's memory, so its entries were compared with the table instead"
    notice = note(Reason.NOT_CHECKED, what)
    exact: Measurement = {"recall": 1, "recall_error": 0, "distance_error": 0}
    return found | exact | {"cold_bytes": index.total_size_bytes or 0, "notices": [notice]}


def comparable(space: Space) -> bool:
    """After a compaction with a deferred remap, an index has the row ids from before it."""
    return all(index.name != reuse.NAME for index in space.ds.describe_indices())


def wrong(table: Table, space: Space, segments: Iterable[IndexSegmentDescription]) -> str:
    """Describe what a sample of each segment's rows shows to be wrong, or nothing."""
    faults = (wrong_in(table, space, segment) for segment in segments if comparable(space))
    return next(filter(None, faults), "")


def wrong_in(table: Table, space: Space, segment: IndexSegmentDescription) -> str:
    covered = [fragment for fragment in space.ds.get_fragments() if fragment.fragment_id in segment.fragment_ids]
    sample = columns.sample(space.ds, fieldpaths.quoted(space.column), ROWS, covered)
    if not len(sample):
        return ""
    wanted = flat.as_stored(sample, space.metric).sort_by(flat.ROW_ID)
    files = flat.files_of(table, space.ds, segment.uuid, segment.base_id)
    places, start = [], 0
    for batch in files.reader(flat.ROWS_FILE, [flat.ROW_ID]).read_all(batch_size=BATCH).to_batches():
        places += (start + np.flatnonzero(pc.is_in(batch[flat.ROW_ID], wanted[flat.ROW_ID]))).tolist()
        start += len(batch)
    if len(places) != len(wanted):
        return f"a vector search would {'miss rows' if len(places) < len(wanted) else 'return a row twice'}"
    if not places:
        return ""
    stored = files.reader(flat.ROWS_FILE).take_rows(places).to_table().sort_by(flat.ROW_ID)
    has, should = values(stored), values(wanted)
    tolerance = EPSILONS * np.finfo(should.dtype).eps if space.metric == "cosine" else 0
    is_same = stored[flat.ROW_ID].equals(wanted[flat.ROW_ID]) and np.allclose(has, should, rtol=0, atol=tolerance)
    return "" if is_same else "a vector search would find a row by a vector that it does not have"


def values(rows: pa.Table) -> np.ndarray:
    return np.asarray(rows[flat.VECTOR].combine_chunks().flatten())
