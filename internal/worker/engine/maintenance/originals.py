"""Keeps a cleanup from removing the only right values of rows that a compaction has copied wrongly."""

from __future__ import annotations

import contextlib
import math

from lance import LanceDataset

from engine.damage import gates, sandbox
from engine.damage.archive import Archive
from engine.damage.structure import CorruptError
from engine.damage.versions import History, Roots
from engine.integrity import comparison, miscopies
from engine.job import Job
from engine.message import Message


def check(job: Job, ds: LanceDataset, going: set[int], rewrites: list[int]) -> dict[int, Message]:
    """Compare the compactions whose sources go. Refuse if one needs a repair, and return the versions that stay."""
    if not going or not rewrites or not comparison.fields_at_risk(ds, comparison.field_ids(ds)):
        return {}
    head = History(Roots(job.table)).at(ds.version)
    if not head:
        return {}
    job.supervisor.progress("comparing compactions")
    kept: dict[int, Message] = {}
    with sandbox.used(), contextlib.suppress(CorruptError):  # the cleanup's other checks name the file
        for miscopy in miscopies.Search(head, math.inf, Archive()).run(rewrites, until=max(going)).found:
            if obstacle := miscopy.obstacle(head):
                kept |= dict.fromkeys(going & miscopy.evidence, obstacle)
            else:
                gates.refuse(head, miscopy.damages(head), "no version was removed: ")
    return kept
