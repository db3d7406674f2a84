"""Creates or replaces an index."""

from __future__ import annotations

import contextlib

from lance import Index, LanceDataset, LanceOperation, Transaction

from engine import commit, figures
from engine.attempts import Attempts, success
from engine.commit import Change
from engine.indexes import checkpoint, overtaken
from engine.indexes.build import check_files, folders
from engine.indexes.parameters import column_of
from engine.indexes.verified import Verifier
from engine.job import ROUNDS, Job
from engine.lancelib.descriptions import is_vector
from engine.lancelib.transactions import added, kind, removed, stub
from engine.outcome import Failure, Outcome, size
from engine.protocol import Measurement, Result
from engine.quality import vectors
from engine.request import BuildRequest, CreateRequest
from engine.safety import exposure
from engine.safety.drafts import Drafts

# A finished index can be committed after these. After others it could give wrong answers.
HARMLESS = {"Append", "Delete", "CreateIndex", "Barrier"}
FINAL = (Outcome.REJECTED, Outcome.UNSUPPORTED, Outcome.REFUSED, Outcome.NOTHING_TO_DO)
SHORT, LONG = 10, 300  # seconds


def create(job: Job[BuildRequest]) -> Result:
    """Create or replace the index. Its checkpoint stays for as long as another attempt or job could use it."""
    try:
        with contextlib.closing(Drafts.of_build(job)) as drafts:
            result = rounds(job, drafts)
    except Failure as failure:
        if job.checkpointed and failure.outcome in FINAL:
            checkpoint.end(job)
        raise
    if job.checkpointed or job.request.attempt > 1:
        checkpoint.end(job, committed=True)
    return result


def abandon(job: Job) -> Result:
    checkpoint.end(job)
    return {"outcome": Outcome.DONE, "message": "removed the checkpoint"}


def rounds(job: Job[BuildRequest], drafts: Drafts) -> Result:
    """When others win the commit, restart, but build only what has to be built."""
    attempts = Attempts(job)
    segments: list[Index] = []
    built = 0
    for _ in range(ROUNDS):
        ds = job.table.open()  # before the look at the history: the other order lets two attempts land
        attempts.check_history(ds)
        if end := attempts.end(ds, job.admitted):
            if added(end[1]):
                return committed(job, ds, "an earlier attempt has committed the index", *end)
            raise Failure(Outcome.STALE, "the job was ended before this attempt began")
        if isinstance(job.request, CreateRequest) and attempts.segments(ds):
            raise Failure(Outcome.STALE, f"an index {job.index!r} exists already")
        if subject(job, ds) != subject(job, ds.checkout_version(job.admitted)):
            why = f"the column or the index {job.index!r} changed after the job was submitted"
            raise Failure(Outcome.STALE, why).then("submit it again")
        commit.check(job, ds, Change())
        exposure.check_rebuild(job, ds)
        if not segments or not fits(attempts, ds, built):
            segments, built = Verifier(job, ds).build(drafts), ds.version
        tx = attempt(attempts, ds, segments)
        try:
            send = commit.prepare(job, ds, tx, indexes_of=ds if repairs_search(job) else None)
        finally:
            attempts.check_history(job.table.open())
        check_files(job, segments)
        job.supervisor.ready()
        drafts.offer(ds.version, index=job.index)  # it stands after a conflict, which may be with its own commit
        if version := attempts.commit(tx, send):
            drafts.settle(folders(segments))
            resumed = f"; resumed at {int(100 * job.resumed)} %" if job.resumed else ""
            return committed(job, ds, summary(job.measurements[0]) + resumed, version, tx)
        job.supervisor.again()
    raise Failure(Outcome.CONFLICT, f"others changed the indexed rows during each of {ROUNDS} builds", retry=True)


def repairs_search(job: Job[BuildRequest]) -> bool:
    """Say whether the job rebuilds a damaged vector or full-text index. Any new flag then stems from the others."""
    kind = job.request.index_type
    return bool(job.damaged) and (is_vector(kind) or kind == "INVERTED")


def attempt(attempts: Attempts, ds: LanceDataset, segments: list[Index]) -> Transaction:
    old = [*attempts.segments(ds), stub(attempts.guard, attempts.job.index)]
    return Transaction(ds.version, LanceOperation.CreateIndex(segments, old), uuid=attempts.ids[-1])


def fits(attempts: Attempts, ds: LanceDataset, built: int) -> bool:
    """Say whether an index that was built on an older version is right for this one."""
    commits = attempts.commits(ds, built)
    for tx in commits.values():
        dropped = {index.name for index in removed(tx)} - {index.name for index in added(tx)}
        if kind(tx) not in HARMLESS or attempts.job.index in dropped:
            return False
    return len(commits) == ds.version - built  # or one of them cannot be read


def subject(job: Job[BuildRequest], ds: LanceDataset) -> tuple[object, ...]:
    """Describe what the request was checked against: the column, and the index of that name with its parameters."""
    column = column_of(job, ds)
    index = [(d.index_type, d.fields, dict(d.details or {})) for d in ds.describe_indices() if d.name == job.index]
    for _, _, details in index:
        details.pop("runtime_hints", None)
    return column.id(), str(column.to_arrow().type), index


def summary(found: Measurement) -> str:
    seconds = found["build_seconds"] + found["verify_seconds"]
    took = (
        f"{seconds:.2g} s" if seconds < SHORT else f"{seconds:.0f} s" if seconds < LONG else f"{seconds / 60:.0f} min"
    )
    recall = f"{vectors.summary(found)}, " if "recall" in found else ""
    return f"built {found['index']} ({found['type']}) in {took}, {recall}{size(found['bytes'])}"


def committed(job: Job, ds: LanceDataset, message: str, version: int, tx: Transaction) -> Result:
    """Complete and report the commit of an index, whichever attempt made it."""
    if overtaken.applies(job, ds):
        overtaken.catch_up(job, tx.read_version)
    with contextlib.suppress(OSError, ValueError):  # the commit stands all the same
        after = ds.checkout_version(version)
        covered = {number for segment in added(tx) for number in segment.fragment_ids}
        rows = sum(f.count_rows() for f in after.get_fragments() if f.fragment_id in covered)
        figures.count(job, figures.segments_before(after, figures.segments(ds)), figures.segments(after), rows=rows)
    return success(message, version, tx)
