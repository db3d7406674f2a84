"""Keeps new rows out of an index where they would expose an older application to a bug of its Lance.

Each bug takes a certain call of the application, and nothing foretells the first one. So the rows are indexed only
for a writer that is known not to make it, or if the rule accepts the bug, and never once the table shows such a call.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from lance import LanceDataset, LanceFragment

from engine.job import Job
from engine.lancelib import descriptions, entries, fieldpaths, manifest, rowids
from engine.lancelib.descriptions import Parameters
from engine.lancelib.kinds import KINDS
from engine.message import Message, Reason, Severity, note
from engine.outcome import Failure, Outcome
from engine.request import BuildRequest, CreateRequest
from engine.safety import applications, compatibility, own_optimize, partial_upserts, readers
from engine.safety.activity import Activity, Kind
from engine.safety.compatibility import Version

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

FINDS_UPDATED_TEXT_ONCE = (8, 0)
SPARK_MARKS = (b"arrow.fixed-size-list.size", b"arrow:large-var-char")  # in the metadata of fields


class Bug(NamedTuple):
    harm: str
    evidence: Callable[[Job, LanceDataset], str]  # says how the table shows the call, if it does
    fixed_in: Version
    since: Version = ()


DOUBLE_HITS = "the application's merge_insert of only some columns can make searches return rows twice"
STALE_TEXT = Bug(DOUBLE_HITS, partial_upserts.evidence, partial_upserts.FIXED_FOR_TEXT_IN)
STALE_VECTORS = Bug(DOUBLE_HITS, partial_upserts.evidence, partial_upserts.FIXED_IN)
FAILED_UPSERTS = Bug(
    "the application's merge_insert of only some columns can make its later ones fail or add rows twice",
    partial_upserts.evidence,
    partial_upserts.FIXED_FOR_KEYS_IN,
)
FAILED_SEARCHES = Bug(
    "the application's optimize() can make searches fail", own_optimize.evidence, fixed_in=(4, 0), since=(3, 0)
)
HIDDEN_ROWS = Bug(
    "the application's optimize() can hide rows from searches", own_optimize.evidence, own_optimize.FIXED_IN
)


def bugs_of(job: Job, ds: LanceDataset, name: str, index_type: str) -> list[Bug]:
    """Return the bugs to which more fragments in an index would expose the application."""
    reader = compatibility.reader(job.request)
    if index_type in ("BTREE", "BITMAP") and reader < FAILED_UPSERTS.fixed_in:
        return [FAILED_UPSERTS] if partial_upserts.is_safe_key_index(job, ds, name) else []
    if index_type == "INVERTED":
        bugs = [STALE_TEXT, FAILED_SEARCHES]
    elif descriptions.is_vector(index_type):
        bugs = [STALE_VECTORS]
    else:
        return []
    if ds.has_stable_row_ids:
        bugs.append(HIDDEN_ROWS)
    return [bug for bug in bugs if bug.since <= reader < bug.fixed_in]


def check_rebuild(job: Job, ds: LanceDataset) -> None:
    """A rule's rebuild indexes new rows just as its optimize does. A person may rebuild in any case."""
    old = next((index for index in ds.describe_indices() if index.name == job.index), None)
    if job.damaged or job.request.by_name or not old:
        return
    why = of_optimize(job, ds, old)
    if why and forbids(why):
        raise Failure(Outcome.REFUSED, why)


def forbids(why: Message | None) -> bool:
    return why is not None and why.severity != Severity.NOTE


def prefers_rebuild(job: Job, ds: LanceDataset, index: IndexDescription) -> bool:
    """Say whether a job that is not for new rows should cure updated ones by a rebuild, which adds no others.

    For the readers in question, no vector index may be rebuilt.
    """
    if descriptions.type_of(index) != "INVERTED" or not ds.has_stable_row_ids or job.request.accepts_client_bugs:
        return False
    return of_optimize(job, ds, index) is not None


def of_optimize(job: Job, ds: LanceDataset, index: IndexDescription) -> Message | None:
    """Return a warning if the index must not be optimized, or a note if it is despite a bug."""
    index_type = descriptions.type_of(index)
    bugs = bugs_of(job, ds, index.name, index_type)
    unindexed = {f.fragment_id for f in ds.get_fragments()}.difference(*(s.fragment_ids for s in index.segments))
    if not bugs or (not unindexed and len(index.segments) <= 1):
        return None
    if any(bug.harm == DOUBLE_HITS for bug in bugs) and partial_upserts.is_stale(ds, index):
        return None  # it finds rows twice already, which an optimize cures
    # Once a segment has several fragments, a refusal no longer makes partial upserts safe.
    avoidable = [bug for bug in bugs if bug.harm != DOUBLE_HITS or partial_upserts.is_harmless(ds, index)]
    for bug in avoidable:
        if evidence := bug.evidence(job, ds):
            return Message(Reason.EXPOSES_BUG, f"{described(job, index.name, [bug])}; {evidence}", upgrade([bug]))
    bugs = within_reach(job, ds, bugs)
    if not bugs:
        return None
    if job.request.accepts_client_bugs or with_updated_rows(job, ds, index):
        return note(Reason.EXPOSES_BUG, described(job, index.name, bugs), f"avoid such calls, or {upgrade(bugs)}")
    return refusal(job, index.name, bugs)


def within_reach(job: Job, ds: LanceDataset, bugs: list[Bug]) -> list[Bug]:
    """Leave out the bugs whose call the table's writer is known not to make."""
    if applications.of(ds).get("whole_rows"):
        bugs = [bug for bug in bugs if bug.evidence is not partial_upserts.evidence]
    return [] if not bugs or is_written_by_engine(job, ds) else bugs


def is_written_by_engine(job: Job, ds: LanceDataset) -> bool:
    """Spark's statements write whole rows, and it has no optimize() of LanceDB's."""
    if any(mark in (field.metadata or {}) for field in ds.schema for mark in SPARK_MARKS):
        return True
    activity = Activity(job.table)
    activity.update()
    return bool(activity.of(Kind.STATEMENT)) and not activity.of(Kind.UPDATE)


def refusal(job: Job, index: str, bugs: list[Bug]) -> Message:
    cure = f"{upgrade(bugs)}, or if it never makes such calls, give the rule --accept-client-bugs"
    return Message(Reason.EXPOSES_BUG, described(job, index, bugs), cure)


def described(job: Job, index: str, bugs: list[Bug]) -> str:
    harms = ", and ".join(bug.harm for bug in bugs)
    return f"{readers.used_with(job.request)}, and once more rows are in {index}, {harms}"


def upgrade(bugs: list[Bug]) -> str:
    fixed = max(bug.fixed_in for bug in bugs)
    release = next(r for r in compatibility.table()["releases"] if compatibility.version(r["lance"]) >= fixed)
    return f"{readers.UPGRADE} to {compatibility.name(release)}"


def with_updated_rows(job: Job, ds: LanceDataset, index: IndexDescription) -> set[int]:
    """Return the unindexed fragments into which updates have moved rows of a search index.

    With stable row ids, an older Lance finds such a row twice, and by its old values too. To index it is the cure.
    """
    kind = descriptions.type_of(index)
    fixed = FINDS_UPDATED_TEXT_ONCE if kind == "INVERTED" else rowids.FINDS_MOVED_ROWS_ONCE
    is_search = kind == "INVERTED" or descriptions.is_vector(kind)
    if not is_search or not ds.has_stable_row_ids or compatibility.reader(job.request) >= fixed:
        return set()
    covered = {number for segment in index.segments for number in segment.fragment_ids}
    unindexed = [f for f in ds.get_fragments() if f.fragment_id not in covered]
    if len(unindexed) in (0, len(ds.get_fragments())):  # Lance ignores an index without fragments
        return set()
    try:
        return entries.fragments_in(job.table, ds, index, unindexed)
    except entries.UnknownFormatError:
        numbers = {f.fragment_id for f in unindexed}
        return numbers if rowids.LiveIds(ds).overlap_with_earlier(numbers) else set()


def kept_coverage(job: Job, ds: LanceDataset, name: str, index_type: str) -> set[int] | None:
    """Return the fragments of an index if an erasure or a repair must add no others, which nobody has asked it to."""
    if job.coverage:
        return job.coverage.intersection(f.fragment_id for f in ds.get_fragments())
    if not bugs_of(job, ds, name, index_type):
        return None
    segments = manifest.stored(job.table, ds.version)[1].segments()
    covered = {number for segment in segments if segment.name == name for number in segment.fragments}
    return covered.intersection(f.fragment_id for f in ds.get_fragments())


def fragments_to_index(job: Job[BuildRequest], ds: LanceDataset, index_type: str, settings: Parameters) -> list[int]:
    """Return the fragments for a build: all, or those of the old index, or the largest, which exposes no bug."""
    fragments = ds.get_fragments()
    ids = [f.fragment_id for f in fragments]
    if job.damaged and index_type == "FM":  # through it, a negated filter finds each NULL
        return [f.fragment_id for f in fragments if with_value(job, ds, [f]) == f.count_rows()] or ids
    kept = kept_coverage(job, ds, job.index, index_type) if job.damaged and len(ids) > 1 else None
    bugs = bugs_of_first_build(job, ds, index_type) if len(ids) > 1 else []
    if bugs:
        kept = set()
    if kept is None or len(kept) == len(ids):
        return ids
    least = max(KINDS[index_type].rows, settings.get("num_partitions", 0), 1)
    for choice in ([f for f in fragments if f.fragment_id in kept], [max(fragments, key=lambda f: f.count_rows())]):
        if choice and with_value(job, ds, choice) >= least:
            return [f.fragment_id for f in choice]
    if bugs:
        raise Failure(Outcome.REFUSED, refusal(job, job.index, bugs))
    return ids


def with_value(job: Job[BuildRequest], ds: LanceDataset, fragments: list[LanceFragment]) -> int:
    """Count the rows that have a value in the job's column, without an index, which may be the damaged one."""
    where = f"{fieldpaths.path(ds, job.request.column_name)} IS NOT NULL"
    return int(ds.scanner([], where, with_row_id=True, fragments=fragments, use_scalar_index=False).count_rows())


def bugs_of_first_build(job: Job[BuildRequest], ds: LanceDataset, index_type: str) -> list[Bug]:
    """Return those to which a rule's new index would expose the application, if it had several fragments."""
    request = job.request
    if not isinstance(request, CreateRequest) or request.by_name or request.accepts_client_bugs or job.damaged:
        return []
    bugs = bugs_of(job, ds, job.index, index_type)
    return [bug for bug in bugs if bug.evidence(job, ds)] or within_reach(job, ds, bugs)
