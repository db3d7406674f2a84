"""Shows a table as it will be, without a commit to it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

from lance import Index, LanceDataset, LanceOperation, Transaction

from engine.clone import cloned
from engine.commit import Guard, stub
from engine.indexes.definition import type_of
from engine.job import Job
from engine.maintenance.optimize import spoiled
from engine.quality.exam import TEXT
from engine.quality.vectors import cache_for, cache_size
from engine.table import Table

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

    Preview = tuple[LanceDataset, IndexDescription]


@contextlib.contextmanager
def with_segment(job: Job, ds: LanceDataset, segment: Index, index_type: str, partitions: int = 0) -> Iterator[Preview]:
    """Preview the commit of a new index."""
    size = sum(file.size_bytes for file in segment.files or [])
    with cloned(job.table, ds, cache_size(index_type, size, partitions)) as clone:
        (source,) = clone.base_paths().keys() - ds.base_paths().keys()
        # A full-text query cannot name its index, so the column keeps no other.
        rivals = [
            d for d in clone.describe_indices() if d.fields == segment.fields and type_of(d) == index_type == TEXT
        ]
        old = Guard(job).segments(ds) + [
            stub(s.uuid, d.name) for d in rivals if d.name != job.index for s in d.segments
        ]
        operation = LanceOperation.CreateIndex([replace(segment, base_id=source)], old)
        yield described(LanceDataset.commit(clone, Transaction(clone.version, operation)), segment.name)


@contextlib.contextmanager
def optimized(table: Table, ds: LanceDataset, index: IndexDescription) -> Iterator[Preview]:
    """Preview an index with all rows. Unindexed ones are searched exactly, which flatters it until an optimize."""
    with cloned(table, ds, cache_for(ds, index)) as clone:
        if index.num_rows_indexed < ds.count_rows() and index.name not in spoiled(ds):
            clone.optimize.optimize_indices(index_names=[index.name], num_indices_to_merge=0)
        yield described(clone, index.name)


def described(ds: LanceDataset, name: str) -> Preview:
    return ds, next(index for index in ds.describe_indices() if index.name == name)
