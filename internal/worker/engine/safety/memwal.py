"""Protects the writers of a MemWAL. None can start while an index that it maintains is missing or of the wrong kind."""

from __future__ import annotations

import uuid

from lance import Index, LanceDataset

from engine import faults
from engine.job import Job
from engine.outcome import Failure, Outcome, brief
from engine.quality import preview


def maintains(ds: LanceDataset, index: str) -> bool:
    """Say whether the MemWAL names an index. One that maintains all indexes skips those that it cannot."""
    return index in (ds.mem_wal_index_details() or {}).get("maintained_indexes", [])


def check_drop(job: Job, ds: LanceDataset) -> None:
    """These writers make no commits, so the table does not show their version."""
    if maintains(ds, job.index):
        raise Failure(
            Outcome.REFUSED,
            f"the table's MemWAL maintains {job.index}, and without it a writer on Lance 12 or older cannot start; "
            "if all writers are newer, drop it with Lance itself",
        )


def check_segment(job: Job, ds: LanceDataset, segment: Index) -> None:
    """Start a writer in a preview of the new index. If that fails, delete the index's files and refuse the job."""
    if not maintains(ds, job.index):
        return
    kind = job.measurements[0]["type"]
    with preview.with_segment(job, ds, segment, kind) as (clone, _):
        try:
            clone.mem_wal_writer(str(uuid.uuid4())).close()
        except (OSError, ValueError) as error:
            if faults.about_storage(error):
                raise
            objection = brief(error)
        else:
            return
    job.table.discard(f"_indices/{segment.uuid}")
    raise Failure(
        Outcome.REFUSED,
        f"the table's MemWAL maintains {job.index}, and as {kind} it would lock out the writers; "
        f"keep its type and column, or give the new index another name ({objection})",
    )
