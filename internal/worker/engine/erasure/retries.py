"""Recognizes the data files that the first attempt of a retried update or upsert leaves behind.

A write that races with a compaction or a barrier starts over, and writes the same bytes again. No transaction names
its first file. That file has no value beyond those of the committed one. Nothing proves that no commit will name it,
so it stays until it is as old as other orphans.
"""

from __future__ import annotations

import bisect
import functools
from collections.abc import Iterable

from engine.erasure import ledger
from engine.erasure.ledger import Original
from engine.lancelib.files import Entry, has_same_bytes
from engine.safety.plan import Plan

COMMITS = 64  # after a file was written, among which its second attempt is looked for


def originals(plan: Plan, uncommitted: Iterable[Entry], files: dict[str, Entry]) -> dict[str, Original]:
    """Return for some of the files the committed one with the same bytes. `files` is the listing that they are from."""
    listed = [(files[path].modified, version) for version, path in plan.manifests.items() if path in files]
    newest = max((version for _, version in listed), default=0)
    commits = sorted(listed) + [(float("inf"), version) for version in plan.manifests if version > newest]

    @functools.cache
    def added_by(version: int) -> dict[str, int | None]:
        commit = ledger.read(plan.table, version)
        paths = commit.updated_rows() if commit else ()
        return {path: files[path].size if path in files else plan.table.files.size(path) for path in paths}

    def original_of(file: Entry) -> Original | None:
        first = bisect.bisect_left(commits, (file.modified, 0))
        for _, version in commits[first : first + COMMITS]:
            for path, size in added_by(version).items():
                if size == file.size and path != file.path and has_same_bytes(plan.table.files, file, path):
                    return Original(path, version)
        return None

    data = (file for file in uncommitted if file.path.startswith("data/") and file.path.endswith(".lance"))
    return {file.path: original for file in data if (original := original_of(file))}
