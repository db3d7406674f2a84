"""Leaves an index to an application whose own optimize(), with a Lance before 9, would break it after ours.

That call mishandles the small fragments that we have indexed. A full-text search fails once deletes have emptied one,
or the call itself panics. With stable row ids, it hides updated rows; see maintenance/moved.py. A rebuild covers the
same fragments, so it is no cure.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.job import Job
from engine.lancelib import descriptions, manifest, protobuf, transactions
from engine.lancelib.history import LOOK_BACK
from engine.lancelib.table import Table
from engine.lancelib.transactions import Operation
from engine.message import Message, Reason
from engine.safety import compatibility, partial_upserts, readers
from engine.safety.features import Features

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

FIXED_IN = (9, 0)
FIXED_WITHOUT_STABLE_IDS = (8, 0)
REPLACE_REMOVES_SINCE = 6  # from this Lance on, the commit of a replaced index looks like that of an optimized one
FORGOTTEN_AFTER = 31 * 86_400  # seconds; a tag, or a cleanup as its witness, may keep such a version forever
REMOVED_INDEXES = 2  # the field of CreateIndex


def not_to_extend(job: Job, ds: LanceDataset) -> dict[str, Message]:
    """Return the indexes that an optimize must leave alone, each with the reason."""
    fixed = FIXED_IN if ds.has_stable_row_ids else FIXED_WITHOUT_STABLE_IDS
    if compatibility.reader(job.request) >= fixed:
        return {}
    names = [index.name for index in ds.describe_indices() if is_at_risk(job, ds, index)]
    version = last_call(job.table, ds) if names else 0
    if not version:
        return {}
    why = (
        f"{readers.used_with(job.request)}, whose own optimize(), as in version {version}, can break this index "
        f"after ours; that is fixed in Lance {fixed[0]}.0"
    )
    cure = f"{readers.UPGRADE}, or stop calling optimize()"
    return dict.fromkeys(names, Message(Reason.EXPOSES_BUG, why, cure))


def is_at_risk(job: Job, ds: LanceDataset, index: IndexDescription) -> bool:
    index_type = descriptions.type_of(index)
    if partial_upserts.applies(job.request, index_type) and Features.of(ds, index).rewritten_columns:
        return False  # it may find rows twice already, which an optimize cures
    return index_type == "INVERTED" or ds.has_stable_row_ids


def last_call(table: Table, ds: LanceDataset) -> int:
    """Return a version that such an optimize() has made, or 0. Look at the newest, and where each index was written."""
    versions = set(range(max(ds.version - LOOK_BACK, 0) + 1, ds.version + 1))
    for segment in manifest.stored(table, ds.version)[1].segments():
        versions |= {segment.read_version, segment.read_version + 1}  # the call compacts, and then indexes
    existing = versions.intersection(ref["version"] for ref in ds.version_refs())
    return next((version for version in sorted(existing, reverse=True) if is_call(table, version)), 0)


def is_call(table: Table, version: int) -> bool:
    """The barrier of a cleanup names the application's Lance too, and only looks like a compaction."""
    try:
        stored = manifest.stored(table, version)[1]
        if stored.writer_major >= FIXED_IN[0] or stored.committed < time.time() - FORGOTTEN_AFTER:
            return False
        operation, content = transactions.effect_of(manifest.transaction(table.files, stored))
        if operation == Operation.CREATE_INDEX and stored.writer_major < REPLACE_REMOVES_SINCE:
            return REMOVED_INDEXES in dict(protobuf.fields(content))
    except (FileNotFoundError, LookupError, TypeError, ValueError):  # it was cleaned up, or is damaged
        return False
    return operation == Operation.REWRITE
