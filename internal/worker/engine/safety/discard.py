"""Deletes the files that a job has written in vain. Nothing goes that a version names.

What a commit has returned proves nothing: a link or a put can land and still report an error. So the manifests are read
just before each deletion. Only the caller knows whether a commit is still on its way, and then it discards nothing.
"""

from __future__ import annotations

import contextlib
import re
import time
from collections.abc import Collection

from engine.lancelib import manifest
from engine.lancelib.table import Table
from engine.outcome import Failure, Outcome, Refusal
from engine.safety.units import stored_units, unit

NEVER_OFFERED = manifest.LAST_VERSION  # in place of a version: only the newest one is read
READS = 3
PAUSE = 0.1  # seconds between them
ERRORS = (Failure, OSError, RuntimeError, ValueError)
# The manifest of a version, also one that is retired or staged for DynamoDB.
MANIFEST = re.compile(r"_versions/(?:retired\.(?P<retired>\d+)|(?P<number>\d+)\.manifest(?:-[^/]+)?)")


class NoVersion(Failure):
    """The table was dropped, or moved away."""


def discard(table: Table, paths: Collection[str], since: int) -> set[str]:
    """Delete files and index segments, unless a version names them. Return those that stay.

    No version before `since` can name them. What stays after an error goes with a later cleanup.
    """
    left = set(paths)
    with contextlib.suppress(*ERRORS):
        unnamed = set(paths)
        # The manifest of a newer Lance cannot be read, but only a commit of ours could have told it these names.
        # And no cleanup would ever come for the rows that a job has written into the folder of a dropped table.
        with contextlib.suppress(*([Refusal, NoVersion] if since == NEVER_OFFERED else [])):
            unnamed -= named(table, paths, since).keys()
        # Rows refer to a managed blob by name, and may outlive the data file beside which it was written.
        with_blobs = any(map(is_data_file, unnamed)) and not has_managed_blobs(table)
        for path in sorted(unnamed):
            if path.startswith("_indices/"):
                table.files.remove_folder(path)
            elif with_blobs and is_data_file(path):
                table.files.remove_folder(unit(path))
        files = [path for path in unnamed if not path.startswith("_indices/")]
        left -= unnamed - (table.files.remove_all(files) if files else set())
    return left


def named(table: Table, paths: Collection[str], since: int) -> dict[str, int]:
    """Return those of some files that the newest version names, or any from one on, each with the first that does."""
    if not paths:
        return {}
    for _ in range(READS - 1):
        with contextlib.suppress(*ERRORS):
            return read(table, paths, since)
        time.sleep(PAUSE)
    return read(table, paths, since)


def read(table: Table, paths: Collection[str], since: int) -> dict[str, int]:
    versions = manifests(table)
    newest = max((version for path, version in versions.items() if path.endswith(".manifest")), default=0)
    if not newest:
        raise NoVersion(Outcome.STALE, "the table has no version")
    wanted = sorted((path for path in versions if versions[path] >= min(since, newest)), key=versions.__getitem__)
    found: dict[str, int] = {}
    for file, units in zip(wanted, table.files.each(wanted, lambda file: stored_units(table, file)), strict=True):
        if not units:  # it may have another name now, or a successor that was not listed
            raise Failure(Outcome.CONFLICT, "somebody else is cleaning up the table", retry=True)
        found = {path: versions[file] for path in paths if unit(path) in units} | found
    return found


def manifests(table: Table) -> dict[str, int]:
    """Return the version of each manifest."""
    names = filter(None, map(MANIFEST.fullmatch, table.files.under("_versions")))
    return {name[0]: manifest.version_of(name["number"] or name["retired"]) for name in names}


def is_data_file(path: str) -> bool:
    return path.startswith("data/") and path.endswith(".lance")


def has_managed_blobs(table: Table) -> bool:
    return bool(manifests(table) and manifest.flags(table.open()).reader & manifest.MANAGED_BLOBS)
