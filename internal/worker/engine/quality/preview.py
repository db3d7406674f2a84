"""Shows a table as it will be with a new index, without writing to it."""

from __future__ import annotations

import uuid
from dataclasses import replace

import lance
from lance import Index, LanceDataset, LanceOperation, Transaction

from engine.commit import stub


def preview(ds: LanceDataset, segment: Index, cache: int) -> LanceDataset:
    """Commit the segment to a shallow clone in memory, which reads all files from the table."""
    session = lance.Session(index_cache_size_bytes=cache)
    clone = ds.shallow_clone(f"memory://{uuid.uuid4()}", ds.version, storage_options={}, session=session)
    (table,) = clone.base_paths().keys() - ds.base_paths().keys()
    old = [stub(s.uuid, d.name) for d in clone.describe_indices() if d.name == segment.name for s in d.segments]
    return LanceDataset.commit(
        clone, Transaction(clone.version, LanceOperation.CreateIndex([replace(segment, base_id=table)], old))
    )
