"""Shows a table as it will be, without a commit to it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING

from lance import Index, LanceDataset, LanceOperation

from engine.attempts import Attempts
from engine.job import Job
from engine.lancelib import flat
from engine.lancelib.clone import cloned, previewed
from engine.lancelib.descriptions import spoiled, type_of
from engine.lancelib.table import Table
from engine.lancelib.transactions import stub
from engine.quality.exam import TEXT
from engine.quality.vectors import cache_for, cache_size

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

    Preview = tuple[LanceDataset, IndexDescription]


@contextlib.contextmanager
def with_segments(
    job: Job, ds: LanceDataset, segments: list[Index], index_type: str, partitions: int = 0
) -> Iterator[Preview]:
    """Preview the commit of a new index."""
    size = sum(file.size_bytes for segment in segments for file in segment.files or [])
    segment = segments[0]
    old = Attempts(job).segments(ds)
    for index in ds.describe_indices():  # a full-text query cannot name its index, so the column keeps no other
        if index.name != job.index and index.fields == segment.fields and type_of(index) == index_type == TEXT:
            old += [stub(s.uuid, index.name) for s in index.segments]
    operation = LanceOperation.CreateIndex(segments, old)
    with previewed(job.table, ds, operation, cache_size(index_type, size, partitions)) as clone:
        yield described(clone, segment.name)


@contextlib.contextmanager
def optimized(table: Table, ds: LanceDataset, index: IndexDescription) -> Iterator[Preview]:
    """Preview an index with all rows. Unindexed ones are searched exactly, which flatters it until an optimize."""
    with cloned(table, ds, cache_for(ds, index)) as clone:
        is_exact = flat.is_unsplit(type_of(index), index.details or {})
        if index.num_rows_indexed < ds.count_rows() and index.name not in spoiled(ds) and not is_exact:
            clone.optimize.optimize_indices(index_names=[index.name], num_indices_to_merge=0)
        yield described(clone, index.name)


def described(ds: LanceDataset, name: str) -> Preview:
    return ds, next(index for index in ds.describe_indices() if index.name == name)
