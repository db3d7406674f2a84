"""Makes a local table survive a power cut.

With the option local_fsync, Lance syncs each file that it writes before anything refers to it. The application seldom
sets it, yet our commits refer to its files. Moreover, any fsync makes ext4 and XFS store the names of all new files,
but not their contents. So a job also syncs whatever is new in the table, and follows the commits of others.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import fcntl
import os
import stat
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from lance import LanceDataset

from engine.lancelib import disk, retired, watchers

OPTION = "local_fsync"
WRITEBACK = 600  # seconds that the kernel gets to write a file once that is due
COARSE_TICK, FINE_TICK = 2, 0.03  # seconds, on file systems without and with fractions of a second in their times
PASSES = 3  # of one sync, while others keep writing
POLL = 0.01  # seconds between two checks for new commits
QUIET = 2  # seconds without a commit, after which none is expected during a short job
THREADS = 16  # the kernel merges their cache flushes
FILES_PER_THREAD = 50
WRITE, WRITE_AND_WAIT = 2, 7  # flags of sync_file_range(2)
UNSUPPORTED = (errno.EINVAL, errno.ENOTSUP, errno.ENOSYS)
VERSIONS = "/_versions"
TRANSIENT = "_lancemaster/holds"  # its files stand for running processes, which a power cut ends
REMEMBERED = 100_000  # files and folders

Stamp = tuple[int, int]  # inode and ctime
Content = tuple[int, int, int, int]  # device, inode, ctime and a hash of the name; any write gives another ctime

# What this process has synced, since a table's jobs follow each other. Names would not do: a table can be replaced.
_synced: set[Content] = set()


def syncs_folders(table: Path) -> bool:
    """Some network and FUSE file systems cannot, and there the option would fail each of Lance's writes."""
    try:
        with opened(table) as fd:
            os.fsync(fd)
    except OSError as error:
        return error.errno not in UNSUPPORTED
    return True


def bases(ds: LanceDataset) -> set[Path]:
    """Return the other local folders where a table has files, such as the source of a clone."""
    registered = ds.base_paths()
    if not registered:
        return set()
    # A base that only holds external blobs can be a tree of any size, and Lance has not written it.
    used = {file.base_id for fragment in ds.get_fragments() for file in fragment.data_files()}
    folders = [disk.local(base.path) for number, base in registered.items() if base.is_dataset_root or number in used]
    return {folder for folder in folders if folder and folder.is_absolute()}


@dataclass
class Folder:
    """What is known to be durable in a folder."""

    stamp: Stamp | None = None
    settled: bool = False  # any further change gives it another stamp
    files: set[str] = field(default_factory=set)
    folders: set[str] = field(default_factory=set)


class Syncer:
    """Syncs the files of a table. It skips those that it has synced, and those that the kernel wrote long ago."""

    def __init__(self, table: Path) -> None:
        self._table = table
        self._roots = {table}
        self._known: dict[str, Folder] = {}
        self._delay = longest_delay()
        self._lock = threading.Lock()
        self._failure: OSError | None = None  # the kernel reports a lost write only once

    def include(self, folders: set[Path]) -> None:
        self._roots = self._roots | folders  # not in place, since a sync may be running

    def sync(self) -> None:
        """Make all files durable that are there now."""
        with self._lock:
            if self._failure:
                raise self._failure
            try:
                for _ in range(PASSES):  # a pass stores the names of files that arrive during it
                    if not self._sync_changes():
                        return
            except OSError as error:
                self._failure = error
                raise

    def _sync_changes(self) -> bool:
        changes = Changes(self._known, self._delay)
        for root in self._roots:
            changes.collect(root)
        found = changes.sync()
        self._known = changes.folders
        return found

    @contextlib.contextmanager
    def following(self) -> Iterator[None]:
        """Sync in the background after each commit, whoever makes it."""
        versions = self._known.get(f"{self._table}{VERSIONS}")
        # It is from before a sync, whose last pass can list a new manifest and miss its data.
        seen = versions.stamp if versions and versions.settled else None

        def follow() -> float:
            nonlocal seen
            began = time.monotonic()
            with contextlib.suppress(OSError):  # the job's own next sync reports it
                stamp = stamp_of((self._table / "_versions").stat())
                if stamp != seen:
                    seen = stamp
                    self.sync()
            return POLL + time.monotonic() - began  # leaves half of the time to a busy application

        is_quiet = seen is not None and seen[1] < time.time_ns() - QUIET * 10**9
        with watchers.watching(follow, POLL + (watchers.MOMENT if is_quiet else 0)):
            yield


class Changes:
    """The files and folders that may not be on disk yet. Paths are text, since a Path costs more than a stat call."""

    def __init__(self, known: dict[str, Folder], delay: float) -> None:
        self.files: dict[str, Content | None] = {}  # None: it is so new that a write might leave its ctime
        self.folders: dict[str, Folder] = {}  # all of them, as they are once this is synced
        self._known = known
        self._changed: dict[str, Content | None] = {}  # folders, like the files
        self._visited: set[tuple[int, int]] = set()  # links may lead in circles
        self._now = time.time()
        self._horizon = self._now - delay

    def collect(self, root: Path) -> None:
        self._walk(str(root))
        if str(root) not in self._known:  # the table itself may be new
            for parent in map(str, root.parents):
                if (found := status(parent)) and self._recent(found):
                    self._changed[parent] = self._content(parent, found)

    def _is_settled(self, found: os.stat_result) -> bool:
        """Say whether any further change gives a file or a folder another ctime."""
        return found.st_ctime < self._now - tick_of(found)

    def _content(self, name: str, found: os.stat_result) -> Content | None:
        content = content_of(name, found)
        return content if content in _synced or self._is_settled(found) else None

    def _recent(self, found: os.stat_result | None) -> bool:
        return found is not None and found.st_ctime >= self._horizon  # unlike mtime, a copy cannot backdate it

    def _walk(self, path: str) -> None:
        found = status(path)
        if not found or (found.st_dev, found.st_ino) in self._visited:
            return
        self._visited.add((found.st_dev, found.st_ino))
        folder = self._known.get(path, Folder())
        if not folder.settled or folder.stamp != stamp_of(found):
            with contextlib.suppress(FileNotFoundError, NotADirectoryError, PermissionError):
                folder = self._list(path, found, folder)
        self.folders[path] = folder
        for name in folder.folders:
            if not (inner := f"{path}/{name}").endswith(TRANSIENT):
                self._walk(inner)

    def _list(self, path: str, found: os.stat_result, before: Folder) -> Folder:
        """Note what is new in a folder. Lance replaces only JSON files: tags, branches and the version hint."""
        with os.scandir(path) as listing:
            entries = list(listing)
        after = Folder(stamp_of(found), settled=self._is_settled(found))
        after.folders = {entry.name for entry in entries if entry.is_dir()}
        after.files = {entry.name for entry in entries} - after.folders
        if not self._recent(found):
            return after
        if (after.stamp, after.files, after.folders) == (before.stamp, before.files, before.folders):
            return after
        self._changed[path] = self._content(path, found)
        for name in after.files:
            if name.startswith(retired.NAME):  # it was synced under its former name
                continue
            if (name not in before.files or name.endswith(".json")) and not unfinished(name):
                file = status(f"{path}/{name}")
                if file and stat.S_ISREG(file.st_mode) and self._recent(file):
                    self.files[f"{path}/{name}"] = self._content(name, file)
        return after

    def sync(self) -> bool:
        """Write all contents before the first fsync stores the names, and sync manifests after what they refer to.

        Say whether any file needed that.
        """
        files = [path for path, content in self.files.items() if content not in _synced]
        folders = [path for path, content in self._changed.items() if content not in _synced]
        if not files and not folders:
            return False
        if sys.platform == "linux" and len(files) > 1:
            each(files, lambda fd: write_back(fd, WRITE))
            each(files, lambda fd: write_back(fd, WRITE_AND_WAIT))
        done = []
        for manifests in (False, True):
            done += each([file for file in files if file.rpartition("/")[0].endswith(VERSIONS) == manifests], os.fsync)
            done += each([folder for folder in folders if folder.endswith(VERSIONS) == manifests], os.fsync)
        if sys.platform == "darwin":  # its fsync leaves the data in the drive's cache
            each((folders or files)[:1], lambda fd: fcntl.fcntl(fd, fcntl.F_FULLFSYNC))
        remember(filter(None, map((self.files | self._changed).get, done[:REMEMBERED])))
        return bool(files)


def remember(contents: Iterable[Content]) -> None:
    if len(_synced) > REMEMBERED:
        _synced.clear()
    _synced.update(contents)


def remember_own(path: Path, inode: int) -> None:
    """Note that this process has synced a file before it gave it its name. Nobody writes into such a file."""
    found = status(path)
    if found and found.st_ino == inode:  # or another has replaced it already
        remember([content_of(path.name, found)])


def content_of(name: str, found: os.stat_result) -> Content:
    """The name tells two files apart that have had the same inode within one tick of the clock."""
    return found.st_dev, *stamp_of(found), hash(name)


def unfinished(name: str) -> bool:
    """Say whether Lance is still writing a file. No version can refer to it under this name."""
    return name.startswith(".tmp") or ("#" in name and name.rpartition("#")[2].isdigit())


def longest_delay() -> float:
    """Return the seconds after which the kernel has written a file by itself."""
    try:
        expiry = int(Path("/proc/sys/vm/dirty_expire_centisecs").read_text())
        interval = int(Path("/proc/sys/vm/dirty_writeback_centisecs").read_text())
    except (OSError, ValueError):
        return WRITEBACK
    return WRITEBACK + (expiry + interval) / 100 if interval else float("inf")


def status(path: Path | str) -> os.stat_result | None:
    try:
        return os.stat(path)
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ENOTDIR, errno.EACCES, errno.ELOOP, errno.ESTALE):
            raise
    return None


def tick_of(found: os.stat_result) -> float:
    """Return for how long a file or a folder can change and keep its ctime."""
    return FINE_TICK if found.st_ctime_ns % 10**9 else COARSE_TICK


def stamp_of(found: os.stat_result) -> Stamp:
    return found.st_ino, found.st_ctime_ns


@contextlib.contextmanager
def opened(path: Path | str) -> Iterator[int]:
    fd = os.open(path, os.O_RDONLY)
    try:
        yield fd
    finally:
        os.close(fd)


def each(paths: list[str], call: Callable[[int], object]) -> list[str]:
    """Make a system call on files, and return those on which it has succeeded.

    One that was deleted meanwhile, or that this user may not read, is left out.
    """

    def work(part: list[str]) -> list[str]:
        done = []
        for path in part:
            try:
                fd = os.open(path, os.O_RDONLY)
                try:
                    call(fd)
                finally:
                    os.close(fd)
                done.append(path)
            except OSError as error:
                if error.errno not in (errno.ENOENT, errno.EACCES, errno.ESTALE, *UNSUPPORTED):
                    raise OSError(error.errno, f"cannot sync {path} to disk: {error.strerror}") from error
        return done

    return in_threads(paths, work)


def in_threads(paths: list[str], work: Callable[[list[str]], list[str]]) -> list[str]:
    """Divide many files among threads, for calls that wait for the disk. Join what they return."""
    threads = min(len(paths) // FILES_PER_THREAD, THREADS)
    if threads <= 1:
        return work(paths)
    with ThreadPoolExecutor(threads) as pool:
        return [path for done in pool.map(work, [paths[i::threads] for i in range(threads)]) for path in done]


LIBC = ctypes.CDLL(None, use_errno=True)


def write_back(fd: int, flags: int) -> None:
    """Write a file's contents without committing the file system's journal."""
    if LIBC.sync_file_range(fd, ctypes.c_int64(0), ctypes.c_int64(0), flags):
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
