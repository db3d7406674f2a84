"""The one answer to which files of a table are alive. Each deletion is checked against it.

A file is alive if a root names it. Each manifest in the table's folder is a root, unless its version was chosen to go.
The master names the versions that hold the files of clones. internal/lance/liveness/liveness.go predicts the same.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from datetime import timedelta

from lance import LanceDataset

from engine.job import Job
from engine.lancelib import managed, manifest, refs
from engine.lancelib.clocks import Dates
from engine.lancelib.files import Entry
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.references import MANIFEST, References
from engine.lancelib.refs import Ref
from engine.lancelib.table import Table
from engine.message import TABLE, lancemaster
from engine.outcome import Failure, Outcome
from engine.safety.formats import check_flags, check_manifest

# The files that manifests or rows can name, and the temporary files that become such.
OF_LANCE = re.compile(
    r"""data/[^/]+\.lance | data/[^/]+/[^/]+\.blob | _deletions/[^/]+\.(arrow|bin) | _transactions/[^/]+\.txn
    | _indices/[0-9a-f-]{36}/.+ | _blobs/[0-9a-f-]{36}\.blob
    | (data|data/[^/]+|_blobs|_deletions|_transactions|_versions)/(\.tmp[^/]+ | [^/]+\#\d+)""",
    re.VERBOSE,
)
MEM_WAL = re.compile(r"_([^/]+_)?mem_wal/")  # the folder of a MemWAL, which has an id from Lance 15 on
# Of the table, of a branch, or of a table inside it, which may be a clone. A MemWAL's own tables borrow only blobs.
ANY_MANIFEST = re.compile(
    rf"(?!{MEM_WAL.pattern}|_lancemaster)"
    r"(?P<folder>.+/)?_versions/(?P<detached>d)?(?P<number>\d+)\.manifest(?P<staged>-[^/]+)?"
)
# What a sync tool or a person has made of a manifest. It may be another machine's commit of that version.
COPY = re.compile(r"(tree/.+/)?_versions/(?!d?\d+\.manifest($|[-#]))[^./][^/]*\.manifest[^/]*")
BRANCH_MANIFEST = re.compile(r"tree/.+/_versions/\d+\.manifest")


def unit(path: str) -> str:
    """Name what a file is kept with: an index segment is one unit, and so are a data file and its blobs."""
    if path.startswith("_indices/"):
        return "/".join(path.split("/", 2)[:2])
    if path.endswith(".blob") and not path.startswith(managed.FOLDER):
        return path.rpartition("/")[0]
    return path.removesuffix(".lance")


def roots(table: Table) -> list[Ref]:
    """Read the tags and the branches. A damaged one may need any version."""
    found = refs.read_all(table.files)
    if damaged := next((ref for ref in found if not ref.content), None):
        why = f"{table.uri}/{damaged.path} is damaged, so it is not known which version the {damaged.kind} needs"
        raise Failure(Outcome.DAMAGED, why).then("see what can be done with", lancemaster("repair", TABLE))
    return found


def pinned_versions(table: Table) -> set[int]:
    """Return the versions that tags name, and those at which branches begin."""
    return {ref.on_main for ref in roots(table)} - {0}


@dataclass(frozen=True)
class Candidate:
    """A file that Lance's own cleanup would delete."""

    file: Entry
    released: bool  # Lance has seen it in a version that goes


class Liveness:
    """Sorts the files of a table, given the versions that go. Where a file is does not count: its name is random."""

    def __init__(
        self, job: Job, files: dict[str, Entry], going: Collection[int], references: References | None = None
    ) -> None:
        """The files were listed before, so each version that can name one of them is seen here."""
        self.table = job.table
        self.files = files
        self.going = set(going)
        self._references = references or References(job.table, files, check_manifest)
        self.manifests = self._references.manifests  # by version
        self.retired = self._references.retired
        self.location = self._references.location
        self.listed: Collection[str] = files  # has the manifests that were there at the last look
        self.transactions = self._references.transactions
        self._counted = 0  # the newest version whose files are in the two sets
        self._alive: set[str] = set()  # units
        self._named: set[str] = set()
        self._other_roots: set[str] = set()  # manifests
        self._managed_blobs = False
        self.logs = sorted({folder[0] for folder in map(MEM_WAL.match, files) if folder})  # of MemWALs
        self.blobs = managed.BlobReferences(job.table, files)  # of the roots
        self.ds = self._read_versions()
        self.retired_earlier = frozenset(self.retired)  # so their files may be gone
        self._read_other_roots()
        self._going_blobs = managed.BlobReferences(job.table, files)  # the first dead() reads them
        self._going_blobs.add(map(self.location, sorted(self.going)))

    def catch_up(self) -> LanceDataset:
        """Take in the roots that have come since the last call, and return the newest version."""
        self.listed = {*self.table.files.under("_versions"), *self.table.files.under("tree")}
        self._read_versions()
        self._read_other_roots()
        return self.ds

    def _read_versions(self) -> LanceDataset:
        self.ds = self.table.open()
        flags = manifest.flags(self.ds)
        check_flags(flags)
        self._managed_blobs |= bool(flags.reader & manifest.MANAGED_BLOBS)
        if self.ds.version not in self.manifests:
            self._references.read(self.ds)
        if self.ds.version not in self.manifests or self.ds.version in self.going:
            raise Failure(Outcome.CONFLICT, "the table was replaced while its versions were read", retry=True)
        self._count_versions()
        self.going &= self.manifests.keys()
        self.keep(pinned_versions(self.table) if self.going else ())
        return self.ds

    def _count_versions(self) -> None:
        new = [version for version in self.manifests if version > self._counted]
        if not new:
            return
        self.going |= self.retired.intersection(new)
        self._named.update(map(unit, self._references.paths(new)))
        self._alive.update(map(unit, self._references.paths([version for version in new if version not in self.going])))
        self._alive |= tracked_units(self.ds, self.ds.version)  # a second opinion, where a mistake would cost most
        self.blobs.add(self.manifests[version] for version in new if version not in self.going)
        self._counted = new[-1]

    def _read_other_roots(self) -> None:
        """Go by the folders. A branch has no file in _refs yet while it is created, and may have lost it."""
        paths = sorted(set(filter(self._is_other_root, self.listed)) - self._other_roots)
        for units in self.table.files.each(paths, lambda path: stored_units(self.table, path)):
            self._alive |= units
        self.blobs.add(paths)
        self._other_roots.update(paths)

    def _is_other_root(self, path: str) -> bool:
        """A manifest that is staged for DynamoDB has won or lost once its number is taken."""
        if ".manifest" not in path:
            return False
        name = ANY_MANIFEST.fullmatch(path)
        if not name:
            return bool(COPY.fullmatch(path))
        undecided = name["staged"] and manifest.version_of(name["number"]) > self.ds.version
        return bool(name["folder"] or name["detached"] or undecided)

    def keep(self, versions: Iterable[int]) -> None:
        """Let some of the versions stay after all."""
        if kept := sorted(self.going.intersection(versions)):
            self.keep_files(self._references.paths(kept))
            self.blobs.add(self.manifests[version] for version in kept)
            self.going.difference_update(kept)

    def keep_files(self, paths: Iterable[str]) -> None:
        self._alive.update(map(unit, paths))

    def keeps_nothing(self, version: int) -> bool:
        """Say whether all rows and indexes of a version are in files that stay anyway."""
        own = stored_units(self.table, self.manifests[version]) - self._alive
        if self._managed_blobs:  # other rows than the newest version's may have other blobs
            then, now = (manifest.stored(self.table, number)[1] for number in (version, self.ds.version))
            if (then.fragments(), then.columns()) != (now.fragments(), now.columns()):
                return False
        return not any(name.startswith(("data/", "_indices/")) for name in own)

    def is_named(self, path: str) -> bool:
        """Say whether the manifest of a root names a file."""
        return unit(path) in self._alive

    def is_alive(self, path: str) -> bool:
        return self.is_named(path) or self.may_be_logged(path) or (path.endswith(".blob") and self.blobs.may_need(path))

    def may_be_logged(self, path: str) -> bool:
        """Say whether a row that a MemWAL has acknowledged may need a file.

        From Lance 17 on, its blobs lie among the table's. No flag says so, and no version names them before a merge.
        """
        return bool(self.logs) and path.startswith(managed.FOLDER)

    def dates(self) -> Dates:
        return self._references.dates()

    def dead(self) -> tuple[list[Entry], list[Entry]]:
        """Return the files that only the versions which go have named, and those that no version names."""
        released, unnamed = [], []
        for path, file in self.files.items():
            if self.is_alive(path):
                continue
            if self._was_named(path):
                released.append(file)
            elif OF_LANCE.fullmatch(path):
                unnamed.append(file)
        return released, unnamed

    def _was_named(self, path: str) -> bool:
        if unit(path) in self._named:
            return not path.endswith(".manifest")
        return bool(managed.FILE.fullmatch(path)) and self._going_blobs.names(path)


def candidates(
    ds: LanceDataset, files: dict[str, Entry], age: timedelta, versions: list[int] | None
) -> list[Candidate]:
    """Ask Lance which of the files its own cleanup would delete."""
    explained = ds.explain_cleanup_old_versions(
        age, versions=versions, error_if_tagged_old_versions=False, include_files=True, max_files=2**31
    )
    found = []
    for candidate in explained.candidate_files:
        parts = candidate.path.split("/")  # from the root of the store
        ends = ("/".join(parts[start:]) for start in range(len(parts)))
        if path := next((end for end in ends if end in files), None):
            found.append(Candidate(files[path], released=not candidate.unverified))
    return found


def tracked_units(ds: LanceDataset, first: int) -> set[str]:
    """Ask Lance what the versions from one on name.

    A base that is no table has its data files at the top. It may be the table's own data folder.
    """
    paths = (path for batch in ds.tracked_files(min_version=first) for path in batch["path"].to_pylist())
    return {unit(path if "/" in path else f"data/{path}") for path in paths}


def stored_units(table: Table, path: str) -> set[str]:
    """Read what a manifest names. Lance would leave out a branch's inherited indexes, and needs its ref."""
    content = table.files.content(path)
    if content is None or (COPY.fullmatch(path) and not manifest.format_of(content)):
        return set()
    try:
        if not manifest.format_of(content):
            raise ValueError("it has no footer")
        stored = ManifestFile(content)
        units = set(map(unit, stored.own_paths())).union(*map(fragment_units, stored.fragments()))
    except (AttributeError, LookupError, TypeError, ValueError) as error:
        why = f"nothing was removed: {table.uri}/{path} is damaged, so it is not known which files it needs"
        failure = Failure(Outcome.DAMAGED, why)
        if MANIFEST.fullmatch(path) or BRANCH_MANIFEST.fullmatch(path):
            raise failure.then("see what can be done with", lancemaster("repair", TABLE)) from error
        raise failure.then("restore it, or delete it if nobody needs that version") from error
    check_manifest(path, stored)
    return units


@functools.lru_cache(maxsize=1 << 14)
def fragment_units(fragment: bytes) -> tuple[str, ...]:
    """Most fragments are the same in many manifests."""
    return tuple(map(unit, manifest.paths_of(fragment)))
