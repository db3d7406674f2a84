"""Indexes the rows that an upsert has overwritten while a job wrote a search index.

With stable row ids, Lance before 10 finds such a row by its old values too, and only a merge removes those. Each later
upsert has the same effect, so one merge is all that pays. For rows that keep their values, see indexes/overtaken.py.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from lance import LanceDataset, LanceOperation, Transaction

from engine.indexes import overtaken
from engine.job import Job
from engine.lancelib import descriptions, errors, transactions
from engine.maintenance.segments import Index
from engine.safety import compatibility, exposure, formats, readers
from engine.safety.features import Features

TRIES = 3  # of a merge that loses its commit


@contextlib.contextmanager
def caught_up(job: Job, *, is_compaction: bool = False) -> Iterator[None]:
    """Run a job. Its outcome stands whatever happens here, and the next optimize does the rest.

    A merge adds all new rows. A compaction has indexed none, so it does without the merge where that exposes a bug.
    """
    before = None
    if compatibility.reader(job.request) < overtaken.FIXED_IN:
        with contextlib.suppress(BaseException):  # it may be damaged, and a panic in Lance is no Exception
            before = job.table.open()
    try:
        yield
    finally:
        if before is not None and before.has_stable_row_ids:
            with contextlib.suppress(BaseException):
                catch_up(job, before, is_compaction=is_compaction)


def catch_up(job: Job, before: LanceDataset, *, is_compaction: bool) -> None:
    after = job.table.open()
    names = outdated(before, after)
    if not names:
        return
    readers.check_maintenance(job, after)  # a repair and an undo have not passed it
    unsafe = descriptions.spoiled(after) | formats.unwritable(after)
    if is_compaction:
        names -= {index.name for index in after.describe_indices() if exposure.prefers_rebuild(job, after, index)}
    for name in sorted(names - unsafe.keys()):
        for _ in range(TRIES):
            if merge(job, name):
                break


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


def outdated(before: LanceDataset, after: LanceDataset) -> set[str]:
    """Return the search indexes with new segments and unindexed rows, if rows were updated between the two versions."""
    old = {segment.uuid for index in before.describe_indices() for segment in index.segments}
    fragments = {fragment.fragment_id for fragment in after.get_fragments()}
    names = set()
    for index in after.describe_indices():
        kind = descriptions.type_of(index)
        is_new = any(segment.uuid not in old for segment in index.segments)
        unindexed = fragments.difference(*(segment.fragment_ids for segment in index.segments))
        if (kind == "INVERTED" or descriptions.is_vector(kind)) and is_new and unindexed:
            names.add(index.name)
    commits = (transactions.read(after, version) for version in range(after.version, before.version, -1))
    return names if names and any(map(moves_rows, commits)) else set()


def moves_rows(tx: Transaction | None) -> bool:
    """The swap of a repair is an Update too, but keeps no index for its new fragments."""
    operation = tx.operation if tx else None
    return isinstance(operation, LanceOperation.Update) and operation.update_mode == "rewrite_rows"
