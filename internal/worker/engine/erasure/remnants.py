"""Names what may still have removed values after a cleanup. Whatever is not proven free of them counts."""

from __future__ import annotations

import functools
import glob
import math
import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from itertools import pairwise

from engine.erasure import external, ledger, packs
from engine.erasure.census import Census, Kind, has_values, newest_units
from engine.erasure.commits import Commit
from engine.erasure.ledger import Original, Removal
from engine.integrity.record import FOLDER, Past
from engine.job import Job
from engine.lancelib import disk, managed
from engine.lancelib.files import Store, open_store
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.refs import Ref
from engine.lancelib.table import own_bases
from engine.lancelib.transactions import Operation
from engine.message import TABLE, Message, Reason, lancemaster, note
from engine.report import counted, some
from engine.request import CleanupRequest, Erasure
from engine.safety import units
from engine.safety.plan import Plan
from engine.safety.units import BRANCH_MANIFEST, unit

SKEW = 60  # seconds by which the clock of a store may be ahead
MOST_LEFTOVERS = 1000  # that a removal notes; while there are more, each such file counts
NAMED = 3  # of a kind of remnants, in one message
SOME_ROWS = "until then, reclaim --erase --where takes chosen rows out of all tags and branches"
CURES = {
    "the tag": f"delete the tag, or move it to a new version; {SOME_ROWS}",
    "the pin": f"release it; {SOME_ROWS}",
    "the branch": f"delete it; {SOME_ROWS}",
}


def lasting(what: str, cure: str) -> Message:
    """Name a remnant that stays until a person acts."""
    return Message(Reason.NOT_ERASED, what, cure)


def passing(what: str, cure: str, *command: str) -> Message:
    """Name a remnant that expires by itself."""
    return note(Reason.NOT_ERASED, what, cure, lancemaster(*command) if command else ())


def keeps(who: str, version: int) -> str:
    return f"{who} keeps version {version}, which may have removed values"


def listed(kind: str, names: list[str]) -> str:
    more = f" and {len(names) - NAMED:,} more" if len(names) > NAMED else ""
    return f"{kind} {', '.join(sorted(names)[:NAMED])}{more}"


@dataclass(frozen=True)
class Kept:
    """Why a cleanup has kept the versions that nobody has named."""

    retained: int  # this one and the later ones are within the retention
    for_columns: int = 0  # see witnesses.py
    postponed: Message | None = None  # why others stay
    for_recovery: dict[int, Message] = field(default_factory=dict)  # see recoverable.py and evidence.py
    undeleted: list[tuple[float, Message]] = field(default_factory=list)  # open late deletes, with their times
    returned: dict[str, Message] = field(default_factory=dict)  # files of dropped rows, which outlast a tag of theirs


def version_has_values(plan: Plan, version: int, newest: set[str]) -> bool:
    return has_values(plan.table, plan.manifests[version], ledger.read(plan.table, version), newest)


class Remnants:
    """Looks at the files that a cleanup has left."""

    def __init__(
        self, job: Job[CleanupRequest], plan: Plan, removed: set[str], why: Kept, copies: dict[str, Original]
    ) -> None:
        self.job = job
        self.plan = plan
        self.why = why
        self.erasure = job.erasure or Erasure()
        self.copies = copies
        self.files = {path: file for path, file in plan.files.items() if path not in removed}
        self.versions = sorted(version for version, path in plan.manifests.items() if path not in removed)
        self.newest = newest_units(plan)
        self.branches = self._read_branches()
        self.recoveries_named: list[Message] = []  # with the versions of the present removal
        self.external_bases: list[str] = []  # that were seen to have files which Lance has not written

    def of(self, removal: Removal) -> list[Message]:
        """Return those of a removal that the newest version is free of, the most lasting first.

        Once no version has its values, the removal notes the files that are left.
        """
        versions = list(self.of_versions(removal))
        if not versions and not removal.released_at and len(self.census.unproven) <= MOST_LEFTOVERS:
            removal.released_at = time.time()
            removal.leftovers = sorted(self.census.unproven)
        return [
            *versions,
            *self.in_managed_blobs(removal),
            *self.in_other_bases(),
            *self.in_files(removal),
            *self.in_bucket(removal),
        ]

    @functools.cached_property
    def roots(self) -> list[Ref]:
        return units.roots(self.job.table)

    @functools.cached_property
    def census(self) -> Census:
        return Census(self.plan, self.versions, self.copies)

    @functools.cached_property
    def other_bases(self) -> dict[str, tuple[Store, list[str]]]:
        """Return for each of the table's own bases its store, and the files with values that Lance may have written."""
        ds = self.plan.ds
        found = {}
        for number in sorted(own_bases(self.job.table, ds)):
            base = ds.base_paths()[number]
            store = open_store(base.path, self.job.table.options)
            if base.is_dataset_root:  # Lance allows no external blobs here
                found[base.path] = store, store.under("data") + store.under("_blobs")
                continue
            paths = store.under("")
            own = list(filter(external.OF_LANCE.fullmatch, paths))
            if len(own) < len(paths):
                self.external_bases.append(base.path)
            found[base.path] = store, own
        return found

    def left_alone(self) -> list[Message]:
        """Say that an erasure does not reach external blobs, if it has seen some."""
        if not self.external_bases:
            return []
        what = f"the external blobs in {listed('the base', self.external_bases)} are not the table's files, and stay"
        return [note(Reason.NOT_CHECKED, what, "delete those of removed rows yourself")]

    def of_roots(self, before: int, clean: set[str], deadline: float) -> Iterator[Message]:
        """Name the tags, pins, branches and clones that keep more than some clean units, by a version before another.

        Under a deadline they share a message, since a table's status has only one.
        """
        lent = set(self.job.request.keep_versions)  # the master also keeps those of branches
        pinned = {ref.on_main for ref in self.roots}
        old = (pinned | lent).intersection(version for version in self.versions if version < before)
        with_values = {version for version in old if version_has_values(self.plan, version, clean)}
        tags = [ref for ref in self.roots if ref.kind == "tag" and ref.on_main in with_values]
        pins = [ref for ref in tags if ref.expires < math.inf]
        named = {
            "the tag": [ref.name for ref in tags if ref not in pins],
            "the pin": [ref.name for ref in pins if ref.expires > deadline],
            "the branch": [name for name, (path, first) in self.bases() if self.inherits(before, clean, path, first)],
        }
        found = [(listed(kind, names), CURES[kind]) for kind, names in named.items() if names]
        clones = [str(disk.local(uri) or uri) for uri in self.erasure.clones]
        if lent & with_values and (clones or lent & with_values - pinned):
            who = listed("the clone or permutation", clones) if clones else "a clone or permutation"
            found.append((who, "delete it, or copy its rows into a table of their own"))
        if deadline and found[1:]:
            found = [(" and ".join(who for who, _ in found), f"delete or release them; {SOME_ROWS}")]
        yield from (lasting(f"{who} may keep removed values", cure) for who, cure in found)
        if names := [ref.name for ref in pins if ref.expires <= deadline]:
            yield passing(f"{listed('the pin', names)} may keep removed values until it expires", "")

    def of_versions(self, removal: Removal) -> Iterator[Message]:
        request = self.job.request
        yield from self.of_roots(removal.free_from, self.newest, self.erasure.deadline(removal.at))
        old = [version for version in self.versions if version < removal.free_from]
        expired = [v for v in old if v < self.why.retained]
        pinned = {ref.on_main for ref in self.roots}
        named = pinned.union(request.keep_versions, expired).intersection(old)
        with_values = {v for v in named if version_has_values(self.plan, v, self.newest)}
        unpinned = with_values - pinned
        lent = with_values.intersection(request.keep_versions)
        recoveries = self.why.for_recovery
        self.recoveries_named = [recoveries[version] for version in sorted(with_values & recoveries.keys())]
        for why in dict.fromkeys(self.recoveries_named):
            yield replace(why, code=Reason.NOT_ERASED).after("old versions stay, since the cleanup has ")
        yield from self.of_protections(unpinned - lent - recoveries.keys(), with_values)
        if any(version_has_values(self.plan, v, self.newest) for v in old if v >= self.why.retained):
            cure = "they go when it has passed, or now with"
            what = "the retention keeps versions with removed values"
            yield passing(what, cure, "reclaim", TABLE, "--erase", "--ignore-rules")

    def of_protections(self, unexplained: set[int], with_values: set[int]) -> Iterator[Message]:
        """Those that only a person can lift are named even behind another remnant."""
        files, request = self.job.table.files, self.job.request
        maybe_tagged = max(Past.of(files).lost_tags(files).values(), default=0) if with_values else 0
        tagged = {version for version in with_values if version <= maybe_tagged}
        if tagged:
            cure = f"create it again at the newest version, or remove the repair's record from {FOLDER}"
            yield lasting(keeps("a tag that a repair has set aside", min(tagged)), cure)
        if self.why.for_columns in with_values:
            who = "the protection of clients before Lance 15 after a change of columns"
            cure = "restart the writers, and remove the table's folder _lancemaster/columns-replaced"
            if min(self.versions) < self.why.for_columns:
                cure += " once no older version is left, such as that of a tag"
            yield lasting(keeps(who, self.why.for_columns), cure)
        found: dict[str, Message] = {}
        for version in sorted(unexplained - tagged - {self.why.for_columns}):
            if self.erasure.handles_from is not None and version >= self.erasure.handles_from:
                who = "the protection of open handles"
                cure = "if the application refreshes them, give the rule --fresh-handles"
            elif version >= request.keep_from_version:
                who = "a job that is unfinished, or has lost its worker,"
                cure = "wait for it, or cancel it"
            else:
                who = "the conflict check of stale handles"
                cure = f"try again later, since {self.why.postponed.detail}" if self.why.postponed else "try again"
            found.setdefault(who, passing(keeps(who, version), cure))
        yield from found.values()

    def _read_branches(self) -> dict[str, list[tuple[str, Commit]]]:
        """Return the manifests of each branch, by its folder."""
        store = self.job.table.files
        found = defaultdict(list)
        for path in filter(BRANCH_MANIFEST.fullmatch, self.files):
            folder = path.rpartition("_versions/")[0]
            if content := store.content(path):
                found[folder].append((path, Commit.read(store, ManifestFile(content), folder)))
        return {
            folder.removeprefix("tree/").rstrip("/"): sorted(commits, key=lambda one: one[1].stored.version)
            for folder, commits in found.items()
        }

    def bases(self) -> Iterator[tuple[str, tuple[str, Commit]]]:
        return ((name, commits[0]) for name, commits in self.branches.items())

    def inherits(self, before: int, clean: set[str], path: str, first: Commit) -> bool:
        """A branch begins with the number of the version that it was made from."""
        version = first.stored.version
        if version >= before:
            return False
        forked = ledger.read(self.job.table, version) if version in self.versions else None
        return has_values(self.job.table, path, first, clean) or bool(forked and forked.quotes_values)

    def in_branches(self) -> Iterator[tuple[float, Message]]:
        """Yield the branches with removals of their own, each with the time of its first. No job changes a branch."""
        for name, manifests in self.branches.items():
            commits = [commit for _, commit in manifests]
            times = [] if commits[0].operation == Operation.CLONE else [commits[0].stored.committed]
            for before, commit in pairwise(commits):
                if commit.stored.version > before.stored.version + 1 or commit.removes(before.stored):
                    times.append(commit.stored.committed)
            if times:
                yield times[0], lasting(f"the branch {name} may keep values that were removed in it", "delete it")

    def in_managed_blobs(self, removal: Removal) -> Iterator[Message]:
        """Go by the oldest version after the removal, which keeps a shared file even if its other rows go later."""
        sizes = {path: file.size for path, file in self.census.files.items() if path.endswith(".blob")}
        for base, (store, paths) in self.other_bases.items():
            sizes |= {f"{base}/{path}": store.size(path) or 0 for path in paths if path.endswith(".blob")}
        if not any(map(self.plan.blobs.names, sizes)):
            return
        oldest = min((v for v in self.versions if v >= removal.free_from), default=self.plan.ds.version)
        used = packs.bytes_in_use(self.plan.ds.checkout_version(oldest))
        if names := [path for path, size in sizes.items() if used.get(managed.name_of(path), size) < size]:
            what = f"{listed('the file', names)} has managed blobs of removed rows beside those of others"
            yield lasting(what, "write the blobs again that have this blob_uri")

    def in_other_bases(self) -> Iterator[Message]:
        for base, (_, paths) in self.other_bases.items():
            others = [path for path in paths if unit(f"data/{path.removeprefix('data/')}") not in self.newest]
            others = [path for path in others if not self.plan.blobs.names(path)]
            if others := external.unreferenced(self.plan.ds, base, others):
                what = f"the base {base} has files that the newest version does not name: {some(others)}"
                yield lasting(what, "delete those that are this table's, since no cleanup reaches them")

    def in_files(self, removal: Removal) -> Iterator[Message]:
        """Name the files that have no reason to be clean. A new unknown one may be an old one that was renamed."""
        left = defaultdict(list)
        for path, kind in self.census.unproven.items():
            if kind == Kind.UNCOMMITTED and self.census.is_later(path, removal):
                continue
            if kind == Kind.UNKNOWN or removal.may_be_in(path):
                left[kind].append(path)
        left[Kind.UNKNOWN] = external.unreferenced(self.plan.ds, self.job.table.uri, left[Kind.UNKNOWN])
        if roots := {root for path in left[Kind.UNLISTED] for root in self.census.unlisted_with(path)}:
            what = f"{listed('the detached or staged version', list(roots))} may keep removed values"
            yield lasting(what, "delete that manifest once no program needs it, and erase again with --orphan-age 1s")
        returned = [path for path, why in self.why.returned.items() if why not in self.recoveries_named]
        if paths := sorted({*left[Kind.RECOVERABLE], *filter(removal.may_be_in, returned)}):
            what = f"{listed('the file', paths)} has rows that a repair has dropped"
            yield lasting(what, "read those that you need, and then delete it")
        if paths := left[Kind.UNREAD]:
            root, error = min(self.plan.blobs.unreadable.items())
            what = f"{listed('the blob', paths)} may have removed values, and stays while {root} is unreadable: {error}"
            yield lasting(what, "repair the table, or give up that version")
        if left[Kind.SET_ASIDE]:
            what = "the retention keeps what a repair has set aside"
            yield passing(
                what, "it goes when that has passed, or now with", "reclaim", TABLE, "--erase", "--ignore-rules"
            )
        if paths := left[Kind.UNCOMMITTED]:
            what = f"{counted(len(paths), 'uncommitted file')}, such as {min(paths)}, may have removed values"
            cure = "beside a writer, give an age above its longest write, or if nothing writes, delete them with"
            yield passing(what, cure, "reclaim", TABLE, "--erase", "--orphan-age", "1s")
        if names := sorted(self.joined(left[Kind.UNSWEPT] + left[Kind.UNKNOWN]) | self.set_aside_tables()):
            what = f"no cleanup deletes {listed('the path', names)}, which may have removed values"
            yield lasting(what, "delete it once the program that wrote it does not need it")

    def joined(self, paths: list[str]) -> set[str]:
        """Put a folder in the place of its files, unless it has others too: the reader is told to delete it."""
        folders = {path: "/".join(path.split("/")[:2]) for path in self.census.files}
        shared = {folders[path] for path in folders.keys() - paths if self.census.files[path].size}
        return {path if folders[path] in shared else folders[path] for path in paths}

    def set_aside_tables(self) -> set[str]:
        """A repair moves a table that is beyond repair next to its place."""
        folder = disk.local(self.job.table.uri)
        return set(map(str, folder.parent.glob(f".{glob.escape(folder.name)}.*.aside"))) if folder else set()

    def in_bucket(self, removal: Removal) -> Iterator[Message]:
        if disk.local(self.job.table.uri):
            return
        answer = self.job.supervisor.noncurrent((removal.released_at or time.time()) + SKEW)
        if error := answer.get("error"):
            yield lasting(f"the bucket may keep versions of deleted files: {error}", "")
        elif answer.get("found"):
            cure = "delete the noncurrent versions below the table, or have a lifecycle rule expire them"
            yield passing("the bucket keeps versions of deleted files", cure)
