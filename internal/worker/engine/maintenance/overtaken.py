"""Indexes the rows that an update has moved while a job wrote a search index.

With stable row ids, an update adds its new fragment to the segments that have the rows. A segment that is committed
after it has the rows too, but not that fragment. Lance before 10 then finds them twice: in the index, and by a scan.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from lance import LanceDataset

from engine.job import ROUNDS, Job
from engine.lancelib import descriptions, transactions
from engine.maintenance.segments import Index
from engine.safety import compatibility, readers
from engine.safety.features import Features

FIXED_IN = (10, 0)


@contextlib.contextmanager
def caught_up(job: Job, ds: LanceDataset) -> Iterator[None]:
    """Run a job that begins at `ds`. Its outcome stands whatever happens here, and the next optimize does the rest."""
    try:
        yield
    finally:
        if ds.has_stable_row_ids and compatibility.reader(job.request) < FIXED_IN and job.figures.get("bytes_written"):
            with contextlib.suppress(BaseException):  # a panic in Lance is no Exception
                catch_up(job, ds)


def catch_up(job: Job, before: LanceDataset) -> None:
    for _ in range(ROUNDS):
        after = job.table.open()
        names = overtaken(before, after) - descriptions.spoiled(after).keys()
        if not names:
            return
        for name in sorted(names):
            index = Index(job, job.table.open(), name)
            kind = descriptions.type_of(index.description)
            unsafe = readers.objection(job.request, "optimize", kind, Features.of(index.ds, index.description), {})
            if index.new_rows and job.index in ("", name) and not unsafe:
                index.merge(len(index.segments))
        before = after


def overtaken(before: LanceDataset, after: LanceDataset) -> set[str]:
    """Return the search indexes with new segments, if rows were updated between the two versions."""
    old = {segment.uuid for index in before.describe_indices() for segment in index.segments}
    names = set()
    for index in after.describe_indices():
        kind = descriptions.type_of(index)
        if (kind == "INVERTED" or descriptions.is_vector(kind)) and any(s.uuid not in old for s in index.segments):
            names.add(index.name)
    commits = (transactions.read(after, version) for version in range(after.version, before.version, -1))
    return names if names and "Update" in map(transactions.kind, commits) else set()
