"""Removes old versions of a table, and old files that no version has."""

from __future__ import annotations

import contextlib
import os
import re
from datetime import datetime, timedelta
from typing import cast

from lance import LanceDataset

from engine import commit
from engine.damage import gates
from engine.indexes import shelf
from engine.integrity.record import Past
from engine.job import Job
from engine.lancelib import disk
from engine.lancelib.errors import DENIED
from engine.lancelib.table import Table
from engine.maintenance import marker, orphans
from engine.maintenance.report import report
from engine.outcome import Failure, Outcome, Reason, Refusal, size
from engine.protocol import Result
from engine.safety.branches import forks

FOLDERS = ("_versions", "_transactions", "data", "_deletions", "_indices", "_blobs")


def cleanup(job: Job) -> Result:
    ds = job.table.open()
    return report(job, ds, *clean(job, ds))


def clean(job: Job, ds: LanceDataset) -> tuple[list[str], str]:
    """Clean up. Return what was done, and what to say if that is nothing.

    The master names the versions that jobs and clones need. Readers may have opened what was the newest version within
    the retention, however old it is.
    """
    job.supervisor.progress("cleaning up")
    files = job.table.files.under("")
    check_no_table_inside(files)
    age = timedelta(milliseconds=job.request["older_than_ms"])
    end = newest_at(ds, datetime.now().astimezone() - age)
    expired = {ref["version"] for ref in ds.version_refs() if ref["version"] < end}
    keep_from, keep = job.request.get("keep_from_version", job.admitted), job.request.get("keep_versions", [])
    going = {version for version in expired if version < keep_from}.difference(keep)
    maybe_tagged = max(Past.of(job.table.files).lost_tags(job.table.files).values(), default=0)
    going = {version for version in going if version > maybe_tagged}
    if going:
        check_deletes(job)
    if unpinned := going - pinned(ds):
        gates.check_cleanup(job, ds, unpinned)
    parts = shelf.sweep(job.table, ds, files)
    with marker.kept(job, files) if going else contextlib.nullcontext():
        stats = commit.cleanup(job, ds, age, going)
    job.count(bytes_freed=stats.bytes_removed + parts)
    orphaned = orphans.sweep(job, age) if "orphan_age_ms" in job.request and not stats.failed_deletes else 0
    done = [f"freed {size(stats.bytes_removed)} in {stats.old_versions:,} versions"] if stats.bytes_removed else []
    if parts:
        done.append(f"removed {size(parts)} of abandoned builds")
    if orphaned:
        done.append(f"removed {size(orphaned)} in files that no version names")
    if stats.failed_deletes:
        job.table.open()  # raises if the cause is a store that went down
        failed = f"{stats.failed_deletes:,} files could not be deleted; allow the worker to delete in {job.table.uri}"
        raise Failure(Outcome.DENIED, "; ".join([*done, failed]))
    if left := len(expired) - stats.old_versions:
        spared = f"spared {left:,} old versions for open handles, tags, branches, clones or jobs"
        return [*done, spared] if done else [], spared
    return done, "nothing is old enough"


def check_no_table_inside(files: list[str]) -> None:
    """Lance takes each old file whose path begins with "data" for its own, and deletes it if no version has it."""
    for path in files:
        inner, found, _ = path.partition("/_versions/")
        if found and inner.startswith("data"):
            raise Refusal(
                Reason.FOREIGN_FILES,
                f"a cleanup would delete the files of the table {inner!r} in this one's folder; move that table out",
            )


def check_deletes(job: Job) -> None:
    """Fail before a version goes whose files would stay: the next cleanup would no longer know of them."""
    for name in FOLDERS:
        if denies_deletes(job.table, name):
            folder = f"{job.table.uri}/{name}"
            raise Failure(
                Outcome.DENIED, f"no version was removed, as deletes are denied; allow the worker to delete in {folder}"
            )


def denies_deletes(table: Table, folder: str) -> bool:
    if path := disk.local(f"{table.uri}/{folder}"):
        return path.is_dir() and not os.access(path, os.W_OK | os.X_OK, effective_ids=True)
    try:
        table.files.remove(f"{folder}/nothing")
    except (OSError, ValueError) as error:
        return re.search(DENIED, str(error)) is not None
    return False


def newest_at(ds: LanceDataset, moment: datetime) -> int:
    written = {v["version"]: cast(datetime, v["timestamp"]).astimezone() for v in ds.versions()}
    return max((version for version, at in written.items() if at <= moment), default=0)


def pinned(ds: LanceDataset) -> set[int]:
    """Return the versions that a cleanup leaves for tags and branches."""
    return forks(ds) | {tag["version"] for tag in ds.tags.list().values() if not tag.get("branch")}
