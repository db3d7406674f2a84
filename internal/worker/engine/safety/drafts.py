"""Lists a job's uncommitted files in the table, so that they can be deleted after it was killed.

They can be as large as the table, and hold values that an erasure is to remove. Nothing proves that their owner is
dead, so it is made unable to commit them. Beside its list it has a claim. The owner notes an offer in the list, and
commits only if the claim is there after that. Whoever deletes the files removes the claim first, and then reads the
list. So either the owner stops, or the list shows the offer. Offered files stay until their commit can no longer land.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import re
import threading
import time
import uuid
from collections.abc import Collection, Iterable, Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

from lance import LanceDataset

from engine.job import Job
from engine.lancelib import disk, durability, transactions, watchers
from engine.lancelib.files import birth_time
from engine.lancelib.table import Table
from engine.outcome import Failure, Outcome
from engine.safety import diskwatch, links
from engine.safety.discard import ERRORS, NEVER_OFFERED, discard, named

FOLDER = "_lancemaster"
FILE = re.compile(rf"({FOLDER}/drafts-[0-9a-f]{{32}})\.(json|claim)")
# A data file, which stands for its blobs too, one that Lance is still writing, or an index segment.
DRAFT = re.compile(r"data/(\w+\.lance(#\d+)?|\.tmp\w+)|_indices/[0-9a-f-]{36}", re.ASCII)
TEMPORARY = re.compile(r"(_transactions|_versions)/\.tmp[0-9a-f]{32}")  # see LocalStore
SHARED = 24  # characters with which the ids of the transactions of one list begin
ABANDONED = 86_400  # seconds without a new file, after which any compaction takes the drafts in an object store


@dataclass
class Listing:
    """The content of a list."""

    table: str
    job: str
    since: int  # no earlier version can name the files
    written: float = 0
    paths: list[str] = field(default_factory=list)
    births: list[list[float]] = field(default_factory=list)  # inodes and times of files that Lance is to rename
    offered: int = 0  # the version that a commit has read, while that may land
    groups: list[list[int]] = field(default_factory=list)  # of the fragments that it replaces
    index: str = ""  # or the index


class Drafts:
    """The files of one commit. Those that are neither kept nor in doubt are discarded at the end."""

    def __init__(self, job: Job, *, listed: bool = True) -> None:
        self._job, self._table = job, job.table
        self._name = f"{FOLDER}/drafts-{uuid.uuid4().hex}"
        self.claim = f"{self._name}.claim"
        self._listing = Listing(job.table.uri, job.request.job_uuid, job.admitted)
        self._first_offer = NEVER_OFFERED  # the version that it has read
        self._listed = listed
        self._claimed = False
        self._open_files = contextlib.ExitStack()
        self._lock = threading.Lock()

    @classmethod
    def of_build(cls, job: Job) -> Drafts:
        """Only an erasure cannot leave the files of a killed build to a cleanup, and it resumes none."""
        return cls(job, listed=job.erasure is not None)

    def transaction_id(self) -> str:
        """Return a new id, by which the files of a commit are known to belong to this list."""
        return mark_of(self._name) + str(uuid.uuid4())[SHARED:]

    def add(self, paths: Iterable[str]) -> None:
        with self._lock:
            if new := sorted(set(paths).difference(self._listing.paths)):
                self._job.own.update(new)
                self._listing.paths += new
                self._listing.births += filter(None, (birth(self._table, path) for path in new if "/.tmp" in path))
                self._save()

    @contextlib.contextmanager
    def watching(self, *, is_small: bool = False) -> Iterator[None]:
        """Add the files that Lance is writing into a local table, until it returns and tells their names.

        A small file is finished before a poll would see it, so that work is watched only if it takes long after all.
        """
        root = disk.local(self._table.uri)
        if not root or not self._listed:
            yield
            return
        self._claim()
        known = set(self._listing.paths)
        before = set(diskwatch.writing())

        def poll() -> float:
            with contextlib.suppress(OSError):  # a file that is missed goes with a later cleanup
                new = {file: fd for file, fd in diskwatch.writing().items() if file not in before}
                self.add(drafts_among(root, new))
            return diskwatch.POLL

        with watchers.watching(poll, watchers.MOMENT if is_small else diskwatch.POLL):
            yield
        self._strike(set(self._listing.paths) - known)

    def offer(self, version: int, *, groups: Iterable[list[int]] = (), index: str = "") -> None:
        """Precede a commit that has read a version, and replaces some groups of fragments or an index."""
        self._first_offer = min(self._first_offer, version)
        earlier = self._listing.offered
        self._listing.offered = version
        self._listing.groups = list(groups)
        self._listing.index = index
        try:
            self._confirm()
        except BaseException:
            self._listing.offered = earlier
            raise

    def settle(self, committed: Collection[str] = ()) -> None:
        """Note that the offered commit has landed with some files, or never will."""
        self._strike(committed)
        self._listing.offered = 0

    def release(self, paths: Collection[str]) -> None:
        """Give up some files that another list has taken over."""
        self._strike(paths)
        self._confirm()

    def discard(self, paths: Collection[str]) -> set[str]:
        """Return those that stay."""
        left = set(paths) if self._listing.offered else discard(self._table, paths, self._first_offer)
        self._strike(set(paths) - left)
        return left

    def close(self) -> None:
        """Leave the list for the next compaction, if that may be able to delete more."""
        with self._open_files, contextlib.suppress(*ERRORS):
            self.discard(existing(self._table, self._listing.paths))
            if self._claimed:
                self._job.supervisor.drafts([])
                if not self._listing.offered and not existing(self._table, self._listing.paths):
                    self._table.files.remove(f"{self._name}.json", synced=False)
                self._table.files.remove(self.claim, synced=False)

    def _strike(self, paths: Collection[str]) -> None:
        self._listing.paths = [path for path in self._listing.paths if path not in paths]

    def _claim(self) -> None:
        if self._claimed:
            return
        self._job.supervisor.drafts([self._name])
        self._claimed = True
        self._job.own.add(f"{self._name}.json")
        self._table.files.touch(self.claim)
        if root := disk.local(self._table.uri):
            file = self._open_files.enter_context((root / self.claim).open("rb"))
            with contextlib.suppress(OSError):  # some network file systems have no locks
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)

    def _save(self) -> None:
        if self._listed:
            self._claim()
            self._listing.written = time.time()
            self._table.files.write(f"{self._name}.json", json.dumps(asdict(self._listing)).encode())

    def _confirm(self) -> None:
        self._save()
        if self._listed and not self._table.files.contains(self.claim):
            raise Failure(Outcome.CONFLICT, "another job is deleting the new files of this one", retry=True)


def birth(table: Table, path: str) -> list[float]:
    """Identify a local file under any name. Its inode alone may be used again."""
    root = disk.local(table.uri)
    found = durability.status(root / path) if root else None
    born = birth_time(root / path) if root else 0
    return [found.st_ino, born] if found and born else []


def renamed(table: Table, listing: Listing) -> list[str]:
    """Return the data files that Lance has finished after they were listed."""
    paths = filter(DRAFT.fullmatch, table.files.under("data")) if listing.births else ()
    return [path for path in paths if birth(table, path) in listing.births]


def mark_of(name: str) -> str:
    return str(uuid.UUID(name.rpartition("-")[2]))[:SHARED]


def drafts_among(root: Path, descriptors: dict[diskwatch.Inode, int]) -> Iterator[str]:
    """Yield the drafts to which some open files belong. Only Linux tells their paths."""
    folders = {name: (root / name).resolve() for name in ("data", "_indices")}
    for inode, fd in descriptors.items():
        file = Path(f"/proc/self/fd/{fd}").readlink()
        if diskwatch.inode(file.stat()) != inode:  # another thread has reused the descriptor
            continue
        for name, folder in folders.items():
            if file.is_relative_to(folder):
                first, *inner = file.relative_to(folder).parts
                path = f"data/{first}.lance" if inner and name == "data" else f"{name}/{first}"
                if DRAFT.fullmatch(path):
                    yield path


def existing(table: Table, paths: list[str]) -> list[str]:
    def exists(path: str) -> bool:
        is_file = not path.startswith("_indices/")
        if is_file and table.files.contains(path):
            return True
        if root := disk.local(table.uri):
            return (root / path.removesuffix(".lance")).is_dir()
        return bool(table.files.under(path.removesuffix(".lance")))

    return [path for path, found in zip(paths, table.files.each(paths, exists), strict=True) if found]


def sweep(job: Job) -> None:
    """Delete the drafts of dead attempts. What stays after an error goes with a later cleanup."""
    with contextlib.suppress(*ERRORS):
        files = filter(None, map(FILE.fullmatch, job.table.files.under(FOLDER)))
        for name in sorted({file[1] for file in files}):
            if not seems_alive(job, name):
                take(job, name)


def seems_alive(job: Job, name: str) -> bool:
    """Keep two masters from stopping each other's jobs in turn. A wrong answer costs work or space, but no data."""
    if not job.table.files.contains(f"{name}.claim"):
        return False
    if root := disk.local(job.table.uri):
        with (root / f"{name}.claim").open("rb") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except OSError as error:
                return isinstance(error, BlockingIOError)
        return False
    listing = read(job.table, name)
    if not listing or job.erasure is not None or listing.job == job.request.job_uuid:
        return False
    return listing.written > time.time() - ABANDONED


def take(job: Job, name: str) -> None:
    """Stop the owner of a list, and delete its drafts unless a commit of them can still land."""
    table = job.table
    if table.files.remove_all([f"{name}.claim"]):
        return
    listing = read(table, name)
    # Through a link, a copy of a table would delete what the original has committed since.
    if listing and (listing.table == table.uri or not links.linked(job)):
        newest = table.open()  # before the versions are read
        drafts = {*existing(table, list(filter(DRAFT.fullmatch, listing.paths))), *renamed(table, listing)}
        paths = drafts.union(files_of_commits(table, name))
        left = {path for path in paths if is_for_next_version(path, newest)}
        if drafts and may_land(listing, newest):
            left |= drafts
        left |= discard(table, paths - left, listing.since)
        if left - named(table, left, listing.since).keys():
            return
    table.files.remove_all([f"{name}.json"])


def files_of_commits(table: Table, name: str) -> list[str]:
    """Return the transactions of a list, and the temporary files that were to become those or their manifests."""
    mark, files = mark_of(name), table.files
    paths = files.under("_transactions") + (files.under("_versions") if disk.local(table.uri) else [])
    temporary = [path for path in paths if TEMPORARY.fullmatch(path) and mark.encode() in (files.content(path) or b"")]
    return [path for path in paths if mark in path] + temporary


def is_for_next_version(path: str, newest: LanceDataset) -> bool:
    """A transaction of a list becomes the version after the one that it has read, or none."""
    name = transactions.parse_name(path)
    return name is not None and name[0] >= newest.version


def may_land(listing: Listing, newest: LanceDataset) -> bool:
    """Say whether an offered commit could still land. It conflicts with one that has done the same work."""
    if not listing.offered:
        return False
    if listing.index:
        later = (ref["version"] for ref in newest.version_refs() if listing.offered < ref["version"] <= newest.version)
        commits = filter(None, (transactions.read(newest, version) for version in later))
        return not any(index.name == listing.index for tx in commits for index in transactions.added(tx))
    live = {fragment.fragment_id for fragment in newest.get_fragments()}
    return all(map(live.intersection, listing.groups))


def read(table: Table, name: str) -> Listing | None:
    """Return nothing for a list that is gone or damaged."""
    content = table.files.content(f"{name}.json")
    try:
        return Listing(**json.loads(content or b""))
    except (TypeError, ValueError):
        return None
