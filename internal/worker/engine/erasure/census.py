"""Lists a table's folder, and finds the files that have no reason to be free of removed values.

A file has one if its kind holds no values, or if it belongs to a version of the table or of a branch. remnants.py
judges those versions. That a cleanup keeps a file is no reason.
"""

from __future__ import annotations

import enum
import re
import time

from engine.erasure import kept, retries
from engine.erasure.commits import Commit
from engine.erasure.ledger import Original, Removal
from engine.integrity.record import Past
from engine.lancelib import manifest, transactions
from engine.lancelib.files import Entry
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.references import References
from engine.lancelib.table import Table
from engine.safety import writers
from engine.safety.plan import Plan
from engine.safety.units import BRANCH_MANIFEST, MEM_WAL, OF_LANCE, stored_units, unit

IN_FLIGHT = 60  # seconds for which an uncommitted file is likely to be that of a running write
BUSY_WAITS = 5  # times the usual patience with such a file, on a table that others are seen to write
WITH_VALUES = ("data/", "_indices/")
WITHOUT_VALUES = re.compile(
    r"""_deletions/([\d-]+\.(arrow|bin)(\#\d+)? | \.tmp[^/]+) | _refs/(tags|branches)/.+\.json
    | _versions/latest_version_hint\.json | \.lance-(reserved|deregistered) | (.*/)?\.DS_Store
    | _lancemaster/((erasure|jobs|statements|uploads|last-hold)\.json | (holds|erasures)/[^/]+)
    | _lancemaster/(drafts-\w+\.(json|claim) | \.tmp\w+)
    | _lancemaster/repairs/[^/]+/record\.json | _lancemaster_probe/.+""",
    re.VERBOSE,
)
UNLISTED = re.compile(r"(tree/.+/)?_versions/(d\d+\.manifest|\d+\.manifest-.+)")
OF_OTHER_PROGRAMS = re.compile(rf"{MEM_WAL.pattern}|_indices/(?![0-9a-f-]{{36}}/)[^/]+/")  # or of Tantivy
INDEX_FILES = (".lance", ".idx")


class Kind(enum.Enum):
    """What a file without such a reason is."""

    UNLISTED = enum.auto()  # the manifest of a detached or staged version, or a file that only such a one names
    SET_ASIDE = enum.auto()
    RECOVERABLE = enum.auto()  # a repair has dropped its rows, and another could bring them back
    UNREAD = enum.auto()  # a blob that stays because some rows cannot be read
    UNCOMMITTED = enum.auto()
    UNSWEPT = enum.auto()  # it lies where a known program writes, and no cleanup deletes
    UNKNOWN = enum.auto()


class Census:
    def __init__(self, plan: Plan, versions: list[int], copies: dict[str, Original]) -> None:
        """`versions` are those that the cleanup has left. Others may have written since it listed the files."""
        self._plan = plan
        self.copies = copies  # it adds those that it finds
        self._newest = newest_units(plan)
        self._table = table = plan.table
        self.files = table.files.inventory(plan.ds)
        self.unlisted: dict[str, set[str]] = {}  # the units of each detached or staged manifest with values of its own
        self._references = References(table, self.files)
        self._units: set[str] = set()
        self._branches: set[str] = set()  # folders
        self._counted = max(versions)
        self._count(versions)
        self._segments = manifest.stored(table, plan.ds.version)[1].segments()
        self._dropped = set(map(unit, Past.of(table.files).dropped))
        self._read_other_manifests()
        self.unproven = {path: self._kind_of(path) for path in self._unproven()}

    def _count(self, versions: list[int]) -> None:
        self._references.read_versions(versions)
        self._units.update(map(unit, self._references.paths(versions)))

    def _read_other_manifests(self) -> None:
        table = self._table
        for path in filter(BRANCH_MANIFEST.fullmatch, self.files):
            self._units |= {path, *stored_units(table, path)}
            self._branches.add(path.rpartition("_versions/")[0])
        for path in filter(UNLISTED.fullmatch, self.files):
            commit = commit_at(table, path)
            units = {path, *(stored_units(table, path) if commit else ())}
            if has_values(table, path, commit, self._newest):
                self.unlisted[path] = units
            else:
                self._units |= units
        if manifest.LATEST in self.files:
            commit = commit_at(table, manifest.LATEST)
            if commit and not (commit.stored.inline_transaction() and commit.quotes_values):
                self._units.add(manifest.LATEST)

    def _unproven(self) -> list[str]:
        files = [file for path, file in self.files.items() if not self._has_reason(path)]
        files = after_running_writes(self._plan, files, self.files, self.copies)
        self._count(sorted(version for version in self._plan.manifests if version > self._counted))
        return [file.path for file in files if not self._has_reason(file.path)]

    def is_later(self, path: str, removal: Removal) -> bool:
        """Say whether an uncommitted file has only what was written after an erasure began, or what the table has."""
        if original := self.copies.get(path):
            return original.version > removal.until or unit(original.path) in self._newest
        name = transactions.parse_name(path) if path.startswith("_transactions/") else None
        return bool(name and removal.until <= name[0] <= self._plan.ds.version)

    def _has_reason(self, path: str) -> bool:
        inner = self._inner(path)
        if not self.files[path].size or WITHOUT_VALUES.fullmatch(inner) or path in self._units:
            return True
        if unit(inner) in self._units:
            return not inner.startswith("_indices/") or self._is_index_file(inner)
        return inner.startswith(("data/", "_blobs/")) and inner.endswith(".blob") and self._plan.blobs.names(inner)

    def _inner(self, path: str) -> str:
        """Return the path of a branch's file below the folder of that branch."""
        return path.removeprefix(max(filter(path.startswith, self._branches), key=len, default=""))

    def _is_index_file(self, path: str) -> bool:
        """A cleanup keeps the whole folder of a segment, whatever was put into it. Older writers list no files."""
        segment = next((s for s in self._segments if unit(path) == f"_indices/{s.id}"), None)
        if not segment or path.endswith(INDEX_FILES):
            return True
        return path.removeprefix(f"{unit(path)}/") in segment.files

    def _kind_of(self, path: str) -> Kind:
        if self.unlisted_with(path):
            return Kind.UNLISTED
        if kept.is_set_aside(path):
            return Kind.SET_ASIDE
        if unit(path) in self._dropped:
            return Kind.RECOVERABLE
        inner = self._inner(path)
        if not OF_LANCE.fullmatch(inner) or unit(inner) in self._units:
            return Kind.UNSWEPT if OF_OTHER_PROGRAMS.match(inner) else Kind.UNKNOWN
        if inner != path or self._plan.may_be_logged(path):
            return Kind.UNSWEPT
        return Kind.UNREAD if path.endswith(".blob") and self._plan.blobs.unreadable else Kind.UNCOMMITTED

    def unlisted_with(self, path: str) -> list[str]:
        """Return the detached and staged manifests that keep a file."""
        name = unit(self._inner(path))
        return [root for root, units in self.unlisted.items() if root == path or name in units]


def after_running_writes(
    plan: Plan, unnamed: list[Entry], listing: dict[str, Entry], copies: dict[str, Original]
) -> list[Entry]:
    """Give ordinary writes the time to commit, and return the files that are still there. Add to the known copies."""
    began, version = time.monotonic(), plan.ds.version
    waiting = {file for file in unnamed if file.modified > time.time() - IN_FLIGHT}
    gone: set[Entry] = set()
    while unnamed:
        plan.catch_up()
        gone |= {file for file in waiting if not plan.table.files.contains(file.path)}
        committed = plan.named([file.path for file in waiting])
        waiting = {file for file in waiting - gone if file.path not in committed}
        copies |= retries.originals(plan, [file for file in waiting if file.path not in copies], listing)
        patience = writers.PATIENCE * (BUSY_WAITS if plan.ds.version > version else 1)
        if all(file.path in copies for file in waiting) or time.monotonic() - began >= patience:
            break
        time.sleep(writers.PATIENCE / 3)
    return [file for file in unnamed if file not in gone]


def commit_at(table: Table, path: str) -> Commit | None:
    """Return None for a manifest that is gone or damaged."""
    content = table.files.content(path) or b""
    try:
        manifest.split(content)
        return Commit.read(table.files, ManifestFile(content), path.rpartition("_versions/")[0])
    except (LookupError, TypeError, ValueError):
        return None


def has_values(table: Table, path: str, commit: Commit | None, newest: set[str]) -> bool:
    """Say whether a version has values beyond those in some files, which are the units of the newest one."""
    if not commit or commit.quotes_values:
        return True
    return any(name.startswith(WITH_VALUES) for name in stored_units(table, path) - newest)


def newest_units(plan: Plan) -> set[str]:
    return stored_units(plan.table, plan.manifests[plan.ds.version])
