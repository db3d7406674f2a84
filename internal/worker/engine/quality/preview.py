"""Shows a table as it will be, without writing to it: a shallow clone in memory, which reads the table's files."""

from __future__ import annotations

import uuid
from dataclasses import replace
from typing import TYPE_CHECKING

import lance
from lance import Index, LanceDataset, LanceOperation, Transaction

from engine.commit import stub
from engine.indexes.definition import type_of
from engine.quality.vectors import cache_size

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription


def with_segment(ds: LanceDataset, segment: Index, index_type: str) -> tuple[LanceDataset, IndexDescription]:
    """Preview the commit of a new index."""
    clone = cloned(ds, cache_size(index_type, sum(file.size_bytes for file in segment.files or [])))
    (table,) = clone.base_paths().keys() - ds.base_paths().keys()
    old = [stub(s.uuid, d.name) for d in clone.describe_indices() if d.name == segment.name for s in d.segments]
    operation = LanceOperation.CreateIndex([replace(segment, base_id=table)], old)
    return described(LanceDataset.commit(clone, Transaction(clone.version, operation)), segment.name)


def optimized(ds: LanceDataset, index: IndexDescription) -> tuple[LanceDataset, IndexDescription]:
    """Preview an index with all rows. Unindexed ones are searched exactly, which flatters it until its next optimize."""
    clone = cloned(ds, cache_size(type_of(index), index.total_size_bytes or 0))
    if index.num_rows_indexed < ds.count_rows():
        clone.optimize.optimize_indices(index_names=[index.name], num_indices_to_merge=0)
    return described(clone, index.name)


def cloned(ds: LanceDataset, cache: int) -> LanceDataset:
    session = lance.Session(index_cache_size_bytes=cache)
    clone = ds.shallow_clone(f"memory://{uuid.uuid4()}", ds.version, storage_options={}, session=session)
    # The clone has the table's settings, and its commits must not set off a cleanup.
    clone.delete_config_keys([key for key in clone.config() if key.startswith("lance.auto_cleanup.")])
    return clone


def described(ds: LanceDataset, name: str) -> tuple[LanceDataset, IndexDescription]:
    return ds, next(index for index in ds.describe_indices() if index.name == name)
