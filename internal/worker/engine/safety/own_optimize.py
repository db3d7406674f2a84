"""Finds the calls of optimize() by an application with an older Lance, for exposure.py.

That call mishandles the small fragments that we have indexed. Before Lance 4, a full-text search fails once deletes
have emptied one. With stable row ids, its merge of them leaves deleted rows in the index, unless it also finds new rows
to index; see maintenance/purge.py. Before Lance 9, that merge can hide updated rows too; see maintenance/moved.py.
"""

from __future__ import annotations

import time

from lance import LanceDataset

from engine.job import Job
from engine.lancelib import manifest, protobuf, transactions
from engine.lancelib.history import LOOK_BACK
from engine.lancelib.table import Table
from engine.lancelib.transactions import Operation

FIXED_IN = (15, 0)
REPLACE_REMOVES_SINCE = 6  # from this Lance on, the commit of a replaced index looks like that of an optimized one
FORGOTTEN_AFTER = 31 * 86_400  # seconds; a tag, or a cleanup as its witness, may keep such a version forever
REMOVED_INDEXES = 2  # the field of CreateIndex


def evidence(job: Job, ds: LanceDataset) -> str:
    version = last_call(job.table, ds)
    return f"version {version} is from such a call, or from its own compaction" if version else ""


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
