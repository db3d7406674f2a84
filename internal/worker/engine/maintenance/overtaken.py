"""Indexes the rows that an update has moved while a job wrote a search index.

With stable row ids, an update adds its new fragment to the segments that have the rows. A segment that is committed
after it has the rows too, but not that fragment. Lance before 10 then finds them twice: in the index, and by a scan.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from lance import LanceDataset, LanceOperation, Transaction

from engine.job import Job
from engine.lancelib import descriptions, errors, transactions
from engine.maintenance.segments import Index
from engine.safety import compatibility, formats, readers
from engine.safety.features import Features

FIXED_IN = (10, 0)
MERGES = 3


@contextlib.contextmanager
def caught_up(job: Job) -> Iterator[None]:
    """Run a job. Its outcome stands whatever happens here, and the next optimize does the rest."""
    before = None
    if compatibility.reader(job.request) < FIXED_IN:
        with contextlib.suppress(BaseException):  # it may be damaged, and a panic in Lance is no Exception
            before = job.table.open()
    try:
        yield
    finally:
        if before is not None and before.has_stable_row_ids:
            with contextlib.suppress(BaseException):
                catch_up(job, before)


def catch_up(job: Job, before: LanceDataset) -> None:
    """Updates can overtake each merge again."""
    for _ in range(MERGES):
        after = job.table.open()
        names = overtaken(before, after)
        if not names:
            return
        readers.check_maintenance(job, after)  # a repair and an undo have not passed it
        unsafe = descriptions.spoiled(after) | formats.unwritable(after)
        merged = [merge(job, name) for name in sorted(names - unsafe.keys())]
        if all(merged):
            before = after


def merge(job: Job, name: str) -> bool:
    """Return False if it has lost its commit."""
    index = Index(job, job.table.open(), name)
    kind = descriptions.type_of(index.description)
    unsafe = readers.objection(job.request, "optimize", kind, Features.of(index.ds, index.description), {})
    try:
        if index.new_rows and job.index in ("", name) and not unsafe:
            index.merge(len(index.segments))
    except OSError as error:
        if not errors.is_conflict(error):
            raise
        return False
    return True


def overtaken(before: LanceDataset, after: LanceDataset) -> set[str]:
    """Return the search indexes with new segments, if rows were updated between the two versions."""
    old = {segment.uuid for index in before.describe_indices() for segment in index.segments}
    names = set()
    for index in after.describe_indices():
        kind = descriptions.type_of(index)
        if (kind == "INVERTED" or descriptions.is_vector(kind)) and any(s.uuid not in old for s in index.segments):
            names.add(index.name)
    commits = (transactions.read(after, version) for version in range(after.version, before.version, -1))
    return names if names and any(map(moves_rows, commits)) else set()


def moves_rows(tx: Transaction | None) -> bool:
    """The swap of a repair is an Update too, but keeps no index for its new fragments."""
    operation = tx.operation if tx else None
    return isinstance(operation, LanceOperation.Update) and operation.update_mode == "rewrite_rows"
