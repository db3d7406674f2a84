"""Shows a table as it will be, without a commit to it: a private shallow clone, which reads the table's files."""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

import lance
from lance import Index, LanceDataset, LanceOperation, Transaction

from engine.commit import stub
from engine.indexes.definition import type_of
from engine.maintenance.optimize import spoiled
from engine.quality.exam import TEXT
from engine.quality.vectors import cache_size
from engine.table import Table

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

    Preview = tuple[LanceDataset, IndexDescription]

# An older pylance writes a clone through the store of its source, whatever the clone's address says.
CLONES_ACROSS_STORES = int(lance.__version__.split(".")[0]) >= 15  # noqa: PLR2004


@contextlib.contextmanager
def with_segment(table: Table, ds: LanceDataset, segment: Index, index_type: str) -> Iterator[Preview]:
    """Preview the commit of a new index."""
    with cloned(table, ds, cache_size(index_type, sum(file.size_bytes for file in segment.files or []))) as clone:
        (source,) = clone.base_paths().keys() - ds.base_paths().keys()
        # A full-text query cannot name its index, so the column keeps no other.
        rivals = [
            d for d in clone.describe_indices() if d.fields == segment.fields and type_of(d) == index_type == TEXT
        ]
        gone = [d for d in clone.describe_indices() if d.name in {segment.name, *(rival.name for rival in rivals)}]
        old = [stub(s.uuid, d.name) for d in gone for s in d.segments]
        operation = LanceOperation.CreateIndex([replace(segment, base_id=source)], old)
        yield described(LanceDataset.commit(clone, Transaction(clone.version, operation)), segment.name)


@contextlib.contextmanager
def optimized(table: Table, ds: LanceDataset, index: IndexDescription) -> Iterator[Preview]:
    """Preview an index with all rows. Unindexed ones are searched exactly, which flatters it until an optimize."""
    with cloned(table, ds, cache_size(type_of(index), index.total_size_bytes or 0)) as clone:
        if index.num_rows_indexed < ds.count_rows() and index.name not in spoiled(ds):
            clone.optimize.optimize_indices(index_names=[index.name], num_indices_to_merge=0)
        yield described(clone, index.name)


@contextlib.contextmanager
def cloned(table: Table, ds: LanceDataset, cache: int) -> Iterator[LanceDataset]:
    """Clone into memory, or else into what looks like an uncommitted index, so that a cleanup removes leftovers."""
    name, clone = uuid.uuid4(), None
    if table.address != table.uri:  # the clone would commit through the table's DynamoDB, too
        ds = lance.dataset(table.uri, ds.version, storage_options=table.options)

    def clone_to(uri: str, options: dict[str, str] | None) -> LanceDataset:
        return ds.shallow_clone(uri, ds.version, options, session=lance.Session(index_cache_size_bytes=cache))

    with contextlib.ExitStack() as stack:
        if CLONES_ACROSS_STORES:
            clone = clone_to(f"memory://{name}", {})
        # From another store, Lance cannot open the vector indexes of old writers.
        if clone is None or len(clone.describe_indices()) < len(ds.describe_indices()):
            stack.callback(table.discard, f"_indices/{name}")
            clone = clone_to(f"{table.uri}/_indices/{name}", table.options)
        if inherited := [key for key in clone.config() if key.startswith("lance.auto_cleanup.")]:
            clone.delete_config_keys(inherited)  # its commits must not set off a cleanup
        yield clone


def described(ds: LanceDataset, name: str) -> Preview:
    return ds, next(index for index in ds.describe_indices() if index.name == name)
