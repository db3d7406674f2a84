"""Keeps a table healthy: folds new rows into its indexes, rewrites small fragments, removes old versions.

To repeat this is harmless. So a job has no guard here, and asks for no leave to commit. It can be stopped at any time,
and what it has done stays.
"""

from __future__ import annotations

import re
from datetime import datetime, timedelta

from lance import LanceDataset
from lance.commit import CommitConflictError
from lance.file import LanceFileSession
from lance.optimize import Compaction, CompactionTask

import engine
from engine import ROUNDS, Job
from outcome import CONFLICT, NOT_FOUND, OK, REJECTED, STALE, Failure, size

MANY = 10  # segments of an index; more are merged
SYSTEM = "__lance"  # begins the names of Lance's own indexes


def optimize(job: Job) -> dict:
    """Fold new rows into the index, or into each index of the table."""
    there = {d.name for d in job.open().describe_indices() if not d.name.startswith(SYSTEM)}
    if job.index and job.index not in there:
        raise Failure(STALE, f"the table has no index {job.index!r}")
    names, done = [job.index] if job.index else sorted(there - broken(job)), []
    for i, name in enumerate(names):
        job.supervisor.progress(f"optimizing {name}", i, len(names), "indexes")
        rows, segments = look(job, name)
        fold(job, name)
        rows_now, segments_now = look(job, name)
        job.work["amount"] = max(job.work.get("amount", 0), rows_now - rows)
        if rows_now > rows:
            done.append(f"folded {rows_now - rows:,} rows into {name}")
        elif segments_now != segments:
            done.append(f"rewrote {name}, which had {len(segments)} segments and has {len(segments_now)}")
    return finish(job, done, "no index misses rows")


def look(job: Job, name: str) -> tuple[int, set[str]]:
    """Return how many rows an index covers, and the ids of its segments."""
    found = [d for d in job.open().describe_indices() if d.name == name]
    return sum(d.num_rows_indexed for d in found), {s.uuid for d in found for s in d.segments}


def fold(job: Job, name: str) -> None:
    for _ in range(ROUNDS):
        try:
            _, segments = look(job, name)
            if len(segments) > MANY:
                job.open().optimize.optimize_indices(index_names=[name], num_indices_to_merge=len(segments))
            # Only the plain call also splits the partitions that have grown too large.
            job.open().optimize.optimize_indices(index_names=[name])
            return
        except BaseException as error:
            if not lost(error):
                raise
    raise Failure(CONFLICT, f"others changed the table during each of {ROUNDS} tries to optimize {name}", retry=True)


def compact(job: Job) -> dict:
    """Rewrite the small fragments that are there now, and those with many deleted rows.

    Each task of the plan is committed alone. On a busy table they would never all get through at once. A compaction
    that loses leaves its files for 7 days. So it is not repeated, and what changed since the job's admission is left
    out.
    """
    ds = job.open()
    if any(d.name == f"{SYSTEM}_frag_reuse" for d in ds.describe_indices()):
        raise Failure(
            REJECTED, "somebody compacted with defer_index_remap; replace all indexes, then drop __lance_frag_reuse"
        )
    first, busy, removed, added = {f.fragment_id for f in ds.get_fragments()}, changing(job, ds), 0, 0
    while tasks := plan(ds, first - busy):
        fragments = tasks[0].fragments
        job.supervisor.progress("compacting", removed, removed + sum(len(t.fragments) for t in tasks), "fragments")
        try:
            metrics = Compaction.commit(job.open(), [tasks[0].execute(ds)])
            removed, added = removed + metrics.fragments_removed, added + metrics.fragments_added
            job.work["amount"] = removed
            ds = job.open()
        except BaseException as error:
            if not lost(error):
                raise
            wasted = sum(file.file_size_bytes or 0 for f in fragments for file in f.files)
            job.work["wasted"] = job.work.get("wasted", 0) + wasted
            ds = job.open()
            now = [f.metadata for f in ds.get_fragments()]
            busy.update([f.id for f in fragments if f not in now] or [f.id for f in fragments])
    if busy and not removed:
        raise Failure(CONFLICT, f"others were changing {len(busy):,} fragments; try again when the table is less busy")
    done = [f"rewrote {removed:,} fragments into {added:,}"] if removed else []
    if busy:
        done.append(f"left out {len(busy):,} that others were changing")
    return finish(job, done, "nothing can be compacted; if there are small fragments, optimize the indexes first")


def changing(job: Job, ds: LanceDataset) -> set[int]:
    """Find the fragments that others changed since the job was admitted."""
    if not any(ref["version"] == job.admitted for ref in ds.version_refs()):
        return set()
    then = {f.fragment_id: f.metadata for f in ds.checkout_version(job.admitted).get_fragments()}
    return {f.fragment_id for f in ds.get_fragments() if then.get(f.fragment_id, f.metadata) != f.metadata}


def plan(ds: LanceDataset, fragments: set[int]) -> list[CompactionTask]:
    """Plan the compaction of some fragments. New ones wait for the next job, or this one might never end."""
    others = [f.fragment_id for f in ds.get_fragments() if f.fragment_id not in fragments]
    return Compaction.plan(ds, {"excluded_fragment_ids": others}).tasks


def cleanup(job: Job) -> dict:
    """Remove old versions, and old files that no version has.

    Unfinished jobs need all from the admitted version on. Readers may have opened what was the newest version within
    the given time, however old it is.
    """
    ds = job.open()
    job.supervisor.progress("cleaning up")
    age = timedelta(milliseconds=job.request["older_than_ms"])
    newest = newest_at(ds, datetime.now().astimezone() - age)
    old = [ref["version"] for ref in ds.version_refs() if ref["version"] < job.admitted and ref["version"] != newest]
    stats = ds.cleanup_old_versions(
        age,
        versions=[0, *old],  # which must not be empty; no version has the number 0
        error_if_tagged_old_versions=False,
    )
    job.work["amount"] = stats.bytes_removed
    done = f"freed {size(stats.bytes_removed)} in {stats.old_versions:,} versions"
    return finish(job, [done] if stats.bytes_removed else [], "nothing is old enough")


def newest_at(ds: LanceDataset, moment: datetime) -> int:
    return max((v["version"] for v in ds.versions() if v["timestamp"].astimezone() <= moment), default=0)


def lost(error: BaseException) -> bool:
    """Say whether others won the commit, or removed the version that was read. Then nothing was committed."""
    told = re.search(r"Retryable commit conflict|/_versions/\S+ was not found", str(error))
    return isinstance(error, CommitConflictError) or told is not None


def broken(job: Job) -> set[str]:
    """Find the indexes that have lost their files, since a cleanup took them too early. Queries fail then."""
    found = set()
    for d in job.open().describe_indices():
        for segment in d.segments:
            folder = LanceFileSession(f"{job.uri}/_indices/{segment.uuid}", storage_options=job.options)
            if segment.size_bytes and segment.base_id is None and not folder.list():
                found.add(d.name)
    return found


def finish(job: Job, done: list[str], idle: str) -> dict:
    """End the job, and tell of broken indexes."""
    if names := broken(job):
        gone = f"the files of {', '.join(sorted(names))} are gone; create the index anew with --replace"
        raise Failure(REJECTED, "; ".join([*done, gone]))
    if done:
        return {"code": OK, "message": "; ".join(done)}
    return {"code": NOT_FOUND, "message": idle}


engine.OPERATIONS.update(OPTIMIZE=optimize, COMPACT=compact, CLEANUP=cleanup)
