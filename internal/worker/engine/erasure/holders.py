"""Names what may still have removed values after a cleanup. Whatever is not proven free of them counts."""

from __future__ import annotations

import functools
import glob
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise

import pyarrow as pa
import pyarrow.compute as pc

from engine.erasure import kept, ledger
from engine.erasure.commits import Commit
from engine.erasure.ledger import Removal
from engine.integrity.record import FOLDER, Past
from engine.job import Job
from engine.lancelib import disk, fields, manifest
from engine.lancelib.files import open_store
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.table import Table, own_bases
from engine.lancelib.transactions import Operation
from engine.message import TABLE, Message, Reason, lancemaster, note
from engine.report import counted
from engine.safety import liveness, writers
from engine.safety.liveness import Liveness, unit

SKEW = 60  # seconds by which the clock of a store may be ahead
IN_FLIGHT = 60  # seconds for which an uncommitted file is likely to be that of a running write
MOST_LEFTOVERS = 1000  # that a removal notes; while there are more, each such file counts
NAMED = 3  # of a kind of holders, in one message
MANAGED = 4  # the kind of a blob that no compaction moves
WITH_VALUES = ("data/", "_indices/", "_blobs/")
WITHOUT_VALUES = ("_versions/", "_deletions/", "_refs/", "_lancemaster", "tree/")  # or they are looked at elsewhere


def holder(what: str, cure: str) -> Message:
    """Name one that stays until a person acts."""
    return Message(Reason.NOT_ERASED, what, cure)


def passing(what: str, cure: str, *command: str) -> Message:
    """Name one that goes by itself in time."""
    return note(Reason.NOT_ERASED, what, cure, lancemaster(*command) if command else ())


def listed(kind: str, names: list[str]) -> str:
    more = f" and {len(names) - NAMED:,} more" if len(names) > NAMED else ""
    return f"{kind} {', '.join(sorted(names)[:NAMED])}{more}"


@dataclass(frozen=True)
class Kept:
    """Why a cleanup has kept the versions that nobody has named."""

    retained: int  # this one and the later ones are within the retention
    for_columns: int = 0  # see witnesses.py
    postponed: Message | None = None  # why others stay


def has_values(table: Table, path: str, commit: Commit | None, newest: set[str]) -> bool:
    """Say whether a version has values beyond those in some files, which are the units of the newest one."""
    if not commit or commit.quotes_values:
        return True
    return any(name.startswith(WITH_VALUES) for name in liveness.stored_units(table, path) - newest)


def version_has_values(live: Liveness, version: int, newest: set[str]) -> bool:
    return has_values(live.table, live.manifests[version], ledger.read(live.table, version), newest)


def newest_units(live: Liveness) -> set[str]:
    return liveness.stored_units(live.table, live.manifests[live.ds.version])


class Holders:
    """Looks at the files that a cleanup has left."""

    def __init__(self, job: Job, live: Liveness, removed: set[str], why: Kept) -> None:
        self.job = job
        self.live = live
        self.why = why
        self.files = {path: file for path, file in live.files.items() if path not in removed}
        self.versions = sorted(version for version, path in live.manifests.items() if path not in removed)
        self.newest = newest_units(live)
        self.branches = self._read_branches()

    def of(self, removal: Removal) -> list[Message]:
        """Return those of a removal that the newest version is free of, the most lasting first.

        Once no version has its values, the removal notes the files that are left.
        """
        versions = list(self.of_versions(removal))
        if not versions and not removal.released_at and len(self.unversioned) <= MOST_LEFTOVERS:
            removal.released_at = time.time()
            removal.leftovers = sorted(self.unversioned)
        return [
            *versions,
            *self.in_managed_blobs(),
            *self.in_other_bases(),
            *self.in_files(removal),
            *self.in_bucket(removal),
        ]

    @functools.cached_property
    def unversioned(self) -> dict[str, bool]:
        """Return the files with values that belong to no version, and for each whether it is an uncommitted one."""
        live = self.live
        unnamed = [file for file in live.dead()[1] if file.path in self.files]
        if any(file.modified > time.time() - IN_FLIGHT for file in unnamed):
            time.sleep(writers.PATIENCE)  # an ordinary write commits within that
            live.catch_up()
        released, uncommitted = ({file.path for file in files} for files in live.dead())
        paths = (path for path in self.files if not path.startswith("_deletions/"))
        others = released | set(filter(kept.is_set_aside, self.files)) | set(filter(self.is_foreign, self.files))
        return {path: path in uncommitted for path in paths if path in uncommitted or path in others}

    def of_versions(self, removal: Removal) -> Iterator[Message]:
        ds, request = self.live.ds, self.job.request
        old = [version for version in self.versions if version < removal.free_from]
        expired = [v for v in old if v < self.why.retained]
        named = liveness.pinned(ds).union(request.get("keep_versions", []), expired).intersection(old)
        holding = {v for v in named if version_has_values(self.live, v, self.newest)}
        tags = {name: tag["version"] for name, tag in ds.tags.list().items() if not tag.get("branch")}
        if names := [name for name, version in tags.items() if version in holding]:
            yield holder(
                f"{listed('the tag', names)} may keep removed values", "delete it, or move it to a new version"
            )
        if names := [name for name, (path, first) in self.bases() if self.inherits(removal, path, first)]:
            yield holder(f"{listed('the branch', names)} may keep removed values", "delete it")
        unpinned = holding - liveness.pinned(ds)
        lent = holding.intersection(request.get("keep_versions", []))  # the master also keeps those of branches
        names = [str(disk.local(uri) or uri) for uri in (self.job.erasure or {}).get("clones", [])]
        if lent and (names or lent & unpinned):
            clones = listed("the clone or permutation", names) if names else "a clone or permutation"
            yield holder(f"{clones} may keep removed values", "delete it, or copy its rows into a table of their own")
        yield from self.of_protections(unpinned - lent)
        if any(version_has_values(self.live, v, self.newest) for v in old if v >= self.why.retained):
            cure = "they go when it has passed, or now with"
            what = "the retention keeps versions with removed values"
            yield passing(what, cure, "reclaim", TABLE, "--erase", "--ignore-rules")

    def of_protections(self, versions: set[int]) -> Iterator[Message]:
        files, request = self.job.table.files, self.job.request
        maybe_tagged = max(Past.of(files).lost_tags(files).values(), default=0) if versions else 0
        found: dict[str, Message] = {}
        for version in sorted(versions):
            if version <= maybe_tagged:
                who = "a tag that a repair has set aside"
                cure = f"create it again and delete it, or remove the repair's record from {FOLDER}"
            elif version == self.why.for_columns:
                who = "the protection of clients before Lance 15 after a change of columns"
                cure = "restart the writers, and remove the table's _lancemaster/columns-replaced"
            elif version >= (self.job.erasure or {}).get("handles_from", version + 1):
                who = "the protection of open handles"
                cure = "if the application refreshes them, give the rule --fresh-handles"
            elif version >= request.get("keep_from_version", self.job.admitted):
                who = "a job that is unfinished, or has lost its worker,"
                cure = "wait for it, or cancel it"
            else:
                who = "the conflict check of stale handles"
                cure = f"try again later, since {self.why.postponed.detail}" if self.why.postponed else "try again"
            named = holder if version <= maybe_tagged or version == self.why.for_columns else passing
            found.setdefault(who, named(f"{who} keeps version {version}, which may have removed values", cure))
        yield from found.values()

    def _read_branches(self) -> dict[str, list[tuple[str, Commit]]]:
        """Return the manifests of each branch, by its folder."""
        store = self.job.table.files
        found = defaultdict(list)
        for path in filter(liveness.BRANCH_MANIFEST.fullmatch, self.files):
            folder = path.rpartition("_versions/")[0]
            if content := store.content(path):
                found[folder].append((path, Commit.read(store, ManifestFile(content), folder)))
        return {
            folder.removeprefix("tree/").rstrip("/"): sorted(commits, key=lambda one: one[1].stored.version)
            for folder, commits in found.items()
        }

    def bases(self) -> Iterator[tuple[str, tuple[str, Commit]]]:
        return ((name, commits[0]) for name, commits in self.branches.items())

    def inherits(self, removal: Removal, path: str, first: Commit) -> bool:
        """A branch begins with the number of the version that it was made from."""
        version = first.stored.version
        if version >= removal.free_from:
            return False
        forked = ledger.read(self.job.table, version) if version in self.versions else None
        return has_values(self.job.table, path, first, self.newest) or bool(forked and forked.quotes_values)

    def in_branches(self) -> Iterator[tuple[float, Message]]:
        """Yield the branches with removals of their own, each with the time of its first. No job changes a branch."""
        for name, manifests in self.branches.items():
            commits = [commit for _, commit in manifests]
            times = [] if commits[0].operation == Operation.CLONE else [commits[0].stored.committed]
            for before, commit in pairwise(commits):
                if commit.stored.version > before.stored.version + 1 or commit.removes(before.stored):
                    times.append(commit.stored.committed)
            if times:
                yield times[0], holder(f"the branch {name} may keep values that were removed in it", "delete it")

    def in_managed_blobs(self) -> Iterator[Message]:
        """Small managed blobs share a file, which stays for as long as one of them is in use."""
        ds = self.live.ds
        if not manifest.flags(ds).reader & manifest.MANAGED_BLOBS:
            return
        places = [
            blobs.filter(pc.equal(blobs["kind"], MANAGED)).select(["blob_uri", "position", "size"])
            for blobs in fields.blob_descriptors(ds, ds.get_fragments())
        ]
        used: Counter[str] = Counter()
        if places:
            for blob in pa.concat_tables(places).group_by(["blob_uri", "position", "size"]).aggregate([]).to_pylist():
                used[blob["blob_uri"]] += blob["size"]
        if names := [path for path, size in used.items() if path in self.files and size < self.files[path].size]:
            what = f"{listed('the file', names)} has managed blobs of removed rows beside those of others"
            yield holder(what, "write the blobs again that have this blob_uri")

    def in_other_bases(self) -> Iterator[Message]:
        ds = self.live.ds
        for number in sorted(own_bases(self.job.table, ds)):
            base = ds.base_paths()[number]
            paths = open_store(base.path, self.job.table.options).under("data" if base.is_dataset_root else "")
            if any(unit(f"data/{path.removeprefix('data/')}") not in self.newest for path in paths):
                what = f"the base {base.path} has files that the newest version does not name"
                yield holder(what, "delete those that are this table's, since no cleanup reaches them")

    def in_files(self, removal: Removal) -> Iterator[Message]:
        """Name the files that belong to no version."""
        left = {path: uncommitted for path, uncommitted in self.unversioned.items() if removal.may_be_in(path)}
        if any(map(kept.is_set_aside, left)):
            what = "the retention keeps what a repair has set aside"
            yield passing(
                what, "it goes when that has passed, or now with", "reclaim", TABLE, "--erase", "--ignore-rules"
            )
        if paths := [path for path, uncommitted in left.items() if uncommitted]:
            what = f"{counted(len(paths), 'uncommitted file')}, such as {min(paths)}, may have removed values"
            cure = "if no write or build is in flight, delete them with"
            yield passing(what, cure, "reclaim", TABLE, "--erase", "--orphan-age", "1s")
        others = (path for path, uncommitted in left.items() if not uncommitted and not kept.is_set_aside(path))
        if names := sorted({"/".join(path.split("/")[:2]) for path in others} | self.set_aside_tables()):
            what = f"no cleanup deletes {listed('the path', names)}, which may have removed values"
            yield holder(what, "delete it once the program that wrote it does not need it")

    def is_foreign(self, path: str) -> bool:
        """Such as the files of a Tantivy index, or of a MemWAL."""
        if "/" not in path or path.startswith(WITHOUT_VALUES) or path.rpartition("/")[2].startswith("."):
            return False
        return not self.live.is_alive(path) and not path.endswith(".blob")

    def set_aside_tables(self) -> set[str]:
        """A repair moves a table that is beyond repair next to its place."""
        folder = disk.local(self.job.table.uri)
        return set(map(str, folder.parent.glob(f".{glob.escape(folder.name)}.*.aside"))) if folder else set()

    def in_bucket(self, removal: Removal) -> Iterator[Message]:
        if disk.local(self.job.table.uri):
            return
        answer = self.job.supervisor.noncurrent((removal.released_at or time.time()) + SKEW)
        if error := answer.get("error"):
            yield holder(f"the bucket may keep versions of deleted files: {error}", "")
        elif answer.get("found"):
            cure = "delete the noncurrent versions below the table, or have a lifecycle rule expire them"
            yield passing("the bucket keeps versions of deleted files", cure)
