"""Keeps new rows out of a search index where they would expose an older application to a bug of its Lance.

Each bug takes a certain call of the application, and nothing foretells the first one. So the rows are indexed only if
the owner has asked for that index, and not even then once the table shows such a call.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from lance import LanceDataset

from engine.job import Job
from engine.lancelib import descriptions, fieldpaths, manifest, rowids
from engine.lancelib.descriptions import Parameters
from engine.lancelib.kinds import KINDS
from engine.message import Message, Reason, Severity, note
from engine.safety import compatibility, own_optimize, partial_upserts, readers

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription


class Bug(NamedTuple):
    harm: str
    fixed_in: compatibility.Version
    evidence: Callable[[Job, LanceDataset], str]  # says how the table shows the call, if it does


DOUBLE_HITS = "its partial upsert of the column can double hits"
STALE_TEXT = Bug(DOUBLE_HITS, (6, 0), partial_upserts.evidence)
STALE_VECTORS = Bug(DOUBLE_HITS, partial_upserts.FIXED_IN, partial_upserts.evidence)
FAILED_SEARCHES = Bug("its optimize() can make searches fail", (4, 0), own_optimize.evidence)
HIDDEN_ROWS = Bug("its optimize() can hide rows from searches", own_optimize.FIXED_IN, own_optimize.evidence)


def bugs_of(reader: compatibility.Version, ds: LanceDataset, index_type: str) -> list[Bug]:
    """Return the bugs to which more fragments in an index would expose the application."""
    if index_type == "INVERTED":
        bugs = [STALE_TEXT, FAILED_SEARCHES]
    elif descriptions.is_vector(index_type):
        bugs = [STALE_VECTORS]
    else:
        return []
    if ds.has_stable_row_ids:
        bugs.append(HIDDEN_ROWS)
    return [bug for bug in bugs if reader < bug.fixed_in]


def of_optimize(job: Job, ds: LanceDataset, index: IndexDescription) -> Message | None:
    """Return a warning if the index must not be optimized, or a note if it is despite a bug."""
    index_type = descriptions.type_of(index)
    bugs = bugs_of(compatibility.reader(job.request), ds, index_type)
    unindexed = {f.fragment_id for f in ds.get_fragments()}.difference(*(s.fragment_ids for s in index.segments))
    if not bugs or (not unindexed and len(index.segments) <= 1):
        return None
    if any(bug.harm == DOUBLE_HITS for bug in bugs) and partial_upserts.is_stale(ds, index):
        return None  # it finds rows twice already, which an optimize cures
    fixed = max(bug.fixed_in for bug in bugs)[0]
    why = (
        f"{readers.used_with(job.request)}, and after an optimize of {index.name}, "
        f"{', and '.join(bug.harm for bug in bugs)}; that is fixed in Lance {fixed}.0"
    )
    # Once a segment has several fragments, a refusal no longer makes partial upserts safe.
    avoidable = [bug for bug in bugs if bug.harm != DOUBLE_HITS or partial_upserts.is_harmless(ds, index)]
    if evidence := evidence_of(job, ds, avoidable):
        return Message(Reason.EXPOSES_BUG, f"{why}, and {evidence}", readers.UPGRADE)
    column = index.field_names[0]
    is_submitted = job.request.get("by_name") and job.request["mutation_type"] == "OPTIMIZE"
    if is_submitted or is_requested(job, column) or has_stale_rows(job, ds, unindexed):
        return note(Reason.EXPOSES_BUG, why, f"avoid such calls, or {readers.UPGRADE}")
    entry = shlex.quote(f"{column}:{index_type.lower()}")
    cure = f"{readers.UPGRADE}, or if it never makes such calls, add --index {entry} to the rule"
    return Message(Reason.EXPOSES_BUG, why, cure)


def forbids(verdict: Message | None) -> bool:
    return verdict is not None and verdict.severity != Severity.NOTE


def evidence_of(job: Job, ds: LanceDataset, bugs: list[Bug]) -> str:
    return next(filter(None, (bug.evidence(job, ds) for bug in bugs)), "")


def is_requested(job: Job, column: str) -> bool:
    """Say whether the table's rule asks for an index on a column. As in Lance, quotes and case do not matter."""
    requested = [name.replace("`", "").lower() for name in job.request.get("requested_columns", [])]
    return column.replace("`", "").lower() in requested


def has_stale_rows(job: Job, ds: LanceDataset, unindexed: set[int]) -> bool:
    """With stable row ids, an older Lance can find an updated row by its old values too, which an optimize cures."""
    if not ds.has_stable_row_ids or compatibility.reader(job.request) >= rowids.FINDS_MOVED_ROWS_ONCE:
        return False
    return bool(unindexed) and rowids.LiveIds(ds).overlap_with_earlier(unindexed)


def fragments_to_index(job: Job, ds: LanceDataset, index_type: str, settings: Parameters) -> list[int]:
    """Return the fragments for a build: all, or those of the old index, or the largest if those are too few."""
    fragments = ds.get_fragments()
    ids = [f.fragment_id for f in fragments]
    bugs = bugs_of(compatibility.reader(job.request), ds, index_type)
    if len(ids) <= 1 or may_add_fragments(job, ds, bugs):
        return ids
    segments = manifest.stored(job.table, ds.version)[1].segments()
    covered = {number for s in segments if s.name == job.index for number in s.fragments}
    least = max(KINDS[index_type].rows, settings.get("num_partitions", 0), 1)
    has_value = f"{fieldpaths.path(ds, job.request['column_name'])} IS NOT NULL"
    for choice in ([f for f in fragments if f.fragment_id in covered], [max(fragments, key=lambda f: f.count_rows())]):
        if len(choice) == len(ids) or sum(f.count_rows(has_value) for f in choice) >= least:
            return [f.fragment_id for f in choice]
    return ids


def may_add_fragments(job: Job, ds: LanceDataset, bugs: list[Bug]) -> bool:
    """Somebody has asked for each new index. Nobody has asked an erasure or a repair to index more than there was."""
    if not bugs or job.request["mutation_type"] == "CREATE":
        return True
    if job.damaged:
        return False
    is_submitted = job.request.get("by_name", False)
    return is_submitted or (is_requested(job, job.request["column_name"]) and not evidence_of(job, ds, bugs))
