"""Protects the writers of a MemWAL. None can start while an index that it maintains is missing or of the wrong kind."""

from __future__ import annotations

import uuid

from lance import LanceDataset, LanceOperation

from engine.job import Job
from engine.lancelib import errors
from engine.lancelib.clone import previewed
from engine.lancelib.errors import brief
from engine.message import Reason
from engine.outcome import Refusal

NAME = "__lance_mem_wal"  # of the index that records which of its rows are merged into the table


def check(
    job: Job, newest: LanceDataset, ds: LanceDataset | None, operation: LanceOperation.BaseOperation | None
) -> None:
    """Refuse an operation on `ds` after which no writer could go on. Optimize and compaction keep the kinds."""
    if ds is None or not operation:
        return
    details = newest.mem_wal_index_details()
    if not details:
        return
    if NAME not in segments(ds):
        ds = newest
    before = segments(ds)
    with previewed(job.table, ds, operation) as clone:
        after = segments(clone)
        if after.get(NAME) != before.get(NAME):
            why = "the table's MemWAL has changed since that version, and its writers would lose their position"
            raise Refusal(Reason.MEM_WAL, why, "use --from COPY or --strategy drop-fragments")
        # A MemWAL that maintains all indexes names none, and skips those that it cannot maintain.
        for name in details.get("maintained_indexes", []):
            if name in before and name not in after:  # these writers make no commits, so their version is unknown
                raise Refusal(
                    Reason.MEM_WAL,
                    f"the table's MemWAL maintains {name}, and without it a writer on Lance 12 or older cannot start",
                    "if all writers are newer, drop it with Lance itself",
                )
            if after.get(name) != before.get(name):
                start_writer(clone, name)


def segments(ds: LanceDataset) -> dict[str, set[str]]:
    return {index.name: {s.uuid for s in index.segments} for index in ds.describe_indices()}


def start_writer(clone: LanceDataset, index: str) -> None:
    try:
        clone.mem_wal_writer(str(uuid.uuid4())).close()
    except (OSError, ValueError) as error:
        if errors.about_storage(error):
            raise
        raise Refusal(
            Reason.MEM_WAL,
            f"the table's MemWAL maintains {index}, and the new index would lock out the writers ({brief(error)})",
            "keep its type and column, or give the new index another name",
        ) from error
