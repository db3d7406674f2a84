"""Frees the space of dropped columns, which stay in their data files. No size tier would rewrite a large one."""

from __future__ import annotations

from dataclasses import replace
from itertools import groupby

from lance import LanceDataset

from engine.damage import gates
from engine.job import Job
from engine.lancelib import fields
from engine.maintenance import compaction, purge
from engine.maintenance.blobs import Blobs
from engine.maintenance.report import report
from engine.outcome import Outcome
from engine.protocol import Result


def compact(job: Job) -> Result:
    """Compact the table. A reclaim that finds nothing else to merge rewrites the files with dropped columns."""
    result = compaction.compact(job)
    if not job.request.get("reclaim") or result["outcome"] != Outcome.NOTHING_TO_DO:
        return result
    ds = job.table.open()
    blobs = Blobs(job.table, ds)
    run = compaction.Run(job, ds, blobs, groups(job, ds, blobs))
    gates.check_compaction(job, ds, set().union(*run.groups))
    while run.groups:
        run.step()
        for ids in purge.stale(job, run.ds).values() if run.groups else ():  # others have deleted rows meanwhile
            run.leave_out(ids & set().union(*run.groups))
    if not run.removed:
        return result
    return report(job, run.ds, [f"rewrote {run.removed:,} fragments without their dropped columns"], "", run.written)


def groups(job: Job, ds: LanceDataset, blobs: Blobs) -> list[set[int]]:
    """Return the runs of neighbours that Lance can merge, and of which one has a dropped column."""
    current = set().union(*map(fields.ids, ds.lance_schema.fields()))
    stored = compaction.metadata(ds)
    wasteful = {f.id for f in stored.values() if any(not current.issuperset(file.fields) for file in f.files)}
    held = set().union(*purge.stale(job, ds).values())
    described = compaction.describe(ds, blobs, compaction.own_bases(job.table, ds))
    movable = [replace(f, placed=f.placed or f.id in held) for f in described]
    runs = [{f.id for f in run} for (stays, _), run in groupby(movable, lambda f: (f.placed, f.segments)) if not stays]
    return [run for run in runs if run & wasteful]
