"""Removes the files that no version names. Lance's cleanup waits 7 days for that, or else takes even the newest.

A write that is still in flight has just such files, so only their age tells them apart. In any doubt, all stay.
internal/lance/space.go predicts the same.
"""

from __future__ import annotations

import re
import time
from datetime import timedelta

from lance import LanceDataset

from engine import commit
from engine.damage.versions import History, Roots, Version
from engine.indexes import shelf
from engine.job import Job
from engine.lancelib import disk, manifest
from engine.lancelib.files import Entry
from engine.safety import branches
from engine.safety.writers import open_elsewhere

AGE = timedelta(days=7)  # as in Lance
LISTED = ("data/*", "data/*/*", "_deletions/*", "_indices/*/*", "_indices/*/*/*", "_transactions/*", "_versions/*")
OF_LANCE = re.compile(
    r"""data/[^/]+\.lance | data/[^/]+/[^/]+\.blob | _deletions/[^/]+\.(arrow|bin) | _transactions/[^/]+\.txn
    | _indices/[0-9a-f-]{36}/.+ | (data|_deletions)/(\.tmp[^/]+ | [^/]+\#\d+)""",
    re.VERBOSE,
)
UNLISTED_VERSION = re.compile(r"_versions/(d\d+\.manifest|\d+\.manifest-.+)")  # detached, or staged for DynamoDB


def sweep(job: Job, retention: timedelta) -> int:
    """Remove the orphans that are as old as the request says, and return their bytes."""
    ds = job.table.open()
    files = list(job.table.files.listing(ds, *LISTED))  # before the versions, which then include all that name them
    if any(UNLISTED_VERSION.fullmatch(file.path) for file in files):
        return 0
    now = time.time()
    expired = now - max(AGE, retention).total_seconds()
    quiet = now - job.request["orphan_age_ms"] / 1000
    units = unnamed(job, ds, candidates(ds, files), max(quiet, expired))
    # A long write has old files and new ones. A commit that has lost leaves a transaction behind, and is over.
    writing = any(written(group) > quiet for name, group in units.items() if not name.startswith("_transactions/"))
    limit = expired if writing else max(quiet, expired)
    going = [file for group in units.values() if written(group) <= limit and not in_use(job, group) for file in group]
    if not going:
        return 0
    commit.remove_orphans(job, job.table.open(), [file.path for file in going])
    freed = sum(file.size for file in going)
    job.count(bytes_freed=freed)
    return freed


def unit(path: str) -> str:
    """Name what a file is kept with: an index segment is one unit, and so are a data file and its blobs."""
    return "/".join(path.split("/")[:2]).removesuffix(".lance")


def written(files: list[Entry]) -> float:
    return max(file.modified for file in files)


def candidates(ds: LanceDataset, files: list[Entry]) -> dict[str, list[Entry]]:
    """Group the files that Lance writes by their units. Checkpoints of builds have a sweep of their own."""
    notes = filter(None, (shelf.NOTE.fullmatch(file.path) for file in files))
    checkpoints = {f"_indices/{name}" for note in notes for name in (note[1], note[3])}
    managed = manifest.flags(ds).reader & manifest.MANAGED_BLOBS
    units: dict[str, list[Entry]] = {}
    for file in files:
        maybe_used = unit(file.path) in checkpoints or (managed and file.path.endswith(".blob"))
        if OF_LANCE.fullmatch(file.path) and not maybe_used:
            units.setdefault(unit(file.path), []).append(file)
    return units


def unnamed(job: Job, ds: LanceDataset, units: dict[str, list[Entry]], before: float) -> dict[str, list[Entry]]:
    """Return the units that no version names, unless all of those were written after some time."""
    old = {name for name, group in units.items() if written(group) <= before}
    if not old:
        return {}
    history = History(Roots(job.table))
    needed = {*branches.forks(ds), *job.request.get("keep_versions", [])}
    if history.hint > history.whole[-1] or not needed.issubset(history.whole):
        return {}  # a manifest is lost, and a repair, a branch or a clone may need its files
    named: set[str] = set()
    for number in [history.whole[-1], *history.whole[:-1]]:  # the newest and the oldest name most
        version = history.at(number)
        if not version:
            return {}
        named |= units_of(version)
        if old <= named:
            return {}
    for batch in job.table.open().tracked_files():  # Lance may know of kinds of files that we do not
        named.update(map(unit, batch["path"].unique().to_pylist()))
    return {name: group for name, group in units.items() if name not in named}


def units_of(version: Version) -> set[str]:
    """Ignore in which base a file is: a base may be another spelling of the table's own folder."""
    paths = [f"_indices/{segment.id}" for segment in version.segments]
    paths.append(f"_transactions/{version.manifest.transaction_file}")
    for fragment in version.fragments.values():
        paths += [f"data/{file.path}" for file in (*fragment.files, *(o.data_file for o in fragment.overlays))]
        if deletions := version.deletion_file(fragment):
            paths.append(f"_deletions/{deletions.path.rpartition('/')[2]}")
    return set(map(unit, paths))


def in_use(job: Job, files: list[Entry]) -> bool:
    """Say whether a process has one of the files open for writing, or whether a link leads to them."""
    folder = disk.local(job.table.uri)
    if not folder:
        return False
    linked = any((folder / inner).is_symlink() for file in files for inner in below_top(file.path))
    return linked or any(open_elsewhere(folder / file.path) for file in files)


def below_top(path: str) -> list[str]:
    parts = path.split("/")
    return ["/".join(parts[:length]) for length in range(2, len(parts) + 1)]
