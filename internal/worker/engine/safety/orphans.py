"""Chooses which of the files that no version names may go.

A write or a copy that is still in flight has just such files, so only their age tells them apart. In any doubt, all
stay. internal/lance/liveness/liveness.go predicts the same.
"""

from __future__ import annotations

import time
from collections import defaultdict
from datetime import timedelta

from engine.job import Job
from engine.lancelib import disk, durability, manifest
from engine.lancelib.files import Entry
from engine.safety import liveness
from engine.safety.diskwatch import open_elsewhere
from engine.safety.liveness import Liveness, unit

AGE = timedelta(days=7)  # as in Lance


def expired(job: Job, live: Liveness, unnamed: list[Entry], retention: timedelta) -> list[Entry]:
    """Return the orphans that are as old as the request says, or else a week and the retention."""
    if not unnamed or may_lack_a_version(job, live):
        return []
    units = defaultdict(list)
    for file in unnamed:
        units[unit(file.path)].append(file)
    now = time.time()
    limit = now - max(AGE, retention).total_seconds()
    if job.request.orphan_age_ms is not None:
        quiet = now - job.request.orphan_age_ms / 1000
        # A long write has old files and new ones. A commit that has lost leaves a transaction behind, and is over.
        if all(file.arrived <= quiet or file.path.startswith("_transactions/") for file in unnamed):
            limit = max(limit, quiet)
    old = [file for files in units.values() if max(f.arrived for f in files) <= limit for file in files]
    return [] if old and is_being_written(job, unnamed, now - AGE.total_seconds()) else old


def may_lack_a_version(job: Job, live: Liveness) -> bool:
    """Say whether a manifest is lost. A repair, a tag or a clone may need its files."""
    newest = max(live.manifests)
    roots = liveness.roots(job.table)
    tagged, forks = ({ref.on_main for ref in roots if ref.kind == kind} - {0} for kind in ("tag", "branch"))
    needed = tagged | (set(job.request.keep_versions) - forks)
    return manifest.hinted(job.table.files) > newest or not needed.issubset(live.manifests)


def is_being_written(job: Job, unnamed: list[Entry], abandoned: float) -> bool:
    """Say whether a process has one of the files open for writing. Any of the others may be from the same write."""
    folder = disk.local(job.table.uri)
    if not folder:
        return False
    for file in unnamed:
        is_open = open_elsewhere(folder / file.path)
        may_be_open = is_open is None and file.arrived > abandoned and durability.unfinished(file.path.split("/")[-1])
        if is_open or may_be_open:
            return True
    return False
