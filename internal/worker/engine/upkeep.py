"""Keeps a table healthy: folds new rows into its indexes, rewrites small fragments, removes old versions.

To repeat this is harmless. So a job has no guard here, and asks for no leave to commit. It can be stopped at any time,
and what it has done stays.
"""

from __future__ import annotations

from lance.file import LanceFileSession

import compaction
import engine
import readers
import retention
from engine import Job
from outcome import NOT_FOUND, OK, REJECTED, STALE, Failure
from segments import update

SYSTEM = "__lance"  # begins the names of Lance's own indexes


def optimize(job: Job) -> dict:
    """Fold new rows into the index, or into each index of the table."""
    there = {d.name for d in job.open().describe_indices() if not d.name.startswith(SYSTEM)}
    if job.index and job.index not in there:
        raise Failure(STALE, f"the table has no index {job.index!r}")
    names, done = [job.index] if job.index else sorted(there - broken(job)), []
    unsafe = readers.unreadable(job.request, job.open())
    skipped = [f"skipped {name}: {unsafe[name]}" for name in names if name in unsafe]
    names = [name for name in names if name not in unsafe]
    for i, name in enumerate(names):
        job.supervisor.progress(f"optimizing {name}", i, len(names), "indexes")
        rows, segments = look(job, name)
        update(job, name)
        rows_now, segments_now = look(job, name)
        job.work["amount"] = max(job.work.get("amount", 0), rows_now - rows)
        if rows_now > rows:
            done.append(f"folded {rows_now - rows:,} rows into {name}")
        elif segments_now != segments:
            done.append(f"rewrote {name}, which had {len(segments)} segments and has {len(segments_now)}")
    if skipped and not done:
        raise Failure(REJECTED, "; ".join(skipped))
    return finish(job, done + skipped, "no index misses rows")


def look(job: Job, name: str) -> tuple[int, set[str]]:
    """Return how many rows an index covers, and the ids of its segments."""
    found = [d for d in job.open().describe_indices() if d.name == name]
    return sum(d.num_rows_indexed for d in found), {s.uuid for d in found for s in d.segments}


def compact(job: Job) -> dict:
    readers.check_foreign_indexes(job, "would point to wrong rows after a compaction")
    for name, why in readers.unreadable(job.request, job.open()).items():
        raise Failure(REJECTED, f"a compaction would rewrite {name}: {why}")
    idle = "nothing to compact: no neighbouring fragments of similar size are in the same index segments"
    return finish(job, compaction.compact(job), idle)


def cleanup(job: Job) -> dict:
    readers.check_foreign_indexes(job, "a cleanup would delete it")
    return finish(job, *retention.clean(job))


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
