"""Stops a job that is about to fill a disk although its estimate fitted, and removes what it wrote in vain."""

from __future__ import annotations

import contextlib
import fcntl
import os
import resource
import signal
import stat
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from engine.lancelib import disk, errors, watchers
from engine.lancelib.table import Table
from engine.outcome import Failure, Outcome
from engine.safety.discard import discard

POLL, SLOW_POLL = 0.01, 0.05  # seconds
LONG_JOB = 10  # seconds, after which it is polled slowly: the polls took a tenth of its CPU
AMPLE = 4 * disk.GB  # bytes of room that no job fills within a moment
MOST_OPEN = 100  # files; those of a long job's earlier steps are committed anyway

Inode = tuple[int, int]


@contextlib.contextmanager
def watched(uri: str, since: int) -> Iterator[None]:
    """Watch the work on a table. None of its commits is older than the version since."""
    watch = Watch()
    try:
        with watch.running(disk.local(uri)):
            yield
    except BaseException as error:  # a panic in Lance is no Exception
        if (
            isinstance(error, Failure) and error.outcome == Outcome.UNKNOWN
        ):  # its commit may still land, and need the files
            raise
        if not watch.stopped and not errors.is_full(str(error)):
            raise
        if table := disk.local(uri):
            with contextlib.suppress(OSError, ValueError):  # then a cleanup removes them after 7 days
                discard(Table(uri, None), drafts_in(table, set(watch.written)), since)
        raise disk.full(uri) from error
    finally:
        for fd in watch.written.values():
            os.close(fd)


class Watch:
    """Follows the files that this process writes, in the table and in the temporary folder."""

    def __init__(self) -> None:
        self.written: dict[Inode, int] = {}  # held open, so that no file of the application gets the same inode
        self.stopped = False
        self._table: Path | None = None
        self._before = set(writing())
        self._limits = resource.getrlimit(resource.RLIMIT_FSIZE)

    @contextlib.contextmanager
    def running(self, table: Path | None) -> Iterator[None]:
        self._table = table
        began = time.monotonic()

        def poll() -> float:
            with contextlib.suppress(OSError):
                self.poll()
            return POLL if time.monotonic() - began < LONG_JOB else SLOW_POLL

        is_ample = False
        with contextlib.suppress(OSError):  # the job says what is wrong with the table
            self.limit(0)
            is_ample = all(room_on(os.statvfs(folder)) >= AMPLE for folder in (table, tempfile.gettempdir()) if folder)
        try:
            with watchers.watching(poll, max(POLL, watchers.MOMENT if is_ample else 0)):
                yield
        finally:
            resource.setrlimit(resource.RLIMIT_FSIZE, self._limits)

    def poll(self) -> None:
        growing = writing(but=self.written.values())
        for file, fd in growing.items():
            if file not in self._before and file not in self.written:
                copy = os.dup(fd)
                if writable(copy) == file:  # another thread may have reused the descriptor meanwhile
                    self.written[file] = copy
                else:
                    os.close(copy)
        self.limit(max((os.fstat(self.written[file]).st_size for file in growing if file in self.written), default=0))
        for file, fd in list(self.written.items()):
            if len(self.written) > MOST_OPEN or not os.fstat(fd).st_nlink:
                os.close(self.written.pop(file))

    def limit(self, largest: int) -> None:
        """Let no file grow into the last half of the reserve, however late the next poll is.

        Lance cannot be interrupted. The limit fails its next write, and it removes the unfinished file.
        """
        disks = [os.fstatvfs(fd) for fd in {device: fd for (device, _), fd in self.written.items()}.values()]
        disks += [os.statvfs(self._table)] if self._table else []
        rooms = [room_on(found) for found in disks if found.f_blocks]
        if not rooms:
            return
        self.stopped |= min(rooms) < 0 and bool(self.written)
        most = 0 if self.stopped else max(largest + min(rooms), 0)
        soft, hard = self._limits
        resource.setrlimit(resource.RLIMIT_FSIZE, (most if soft == resource.RLIM_INFINITY else min(most, soft), hard))


def room_on(found: os.statvfs_result) -> int:
    """Return the free bytes of a disk before the last half of its reserve."""
    return found.f_bavail * found.f_frsize - disk.reserve(found.f_blocks * found.f_frsize) // 2


def writing(but: Iterable[int] = ()) -> dict[Inode, int]:
    """Find the files that this process has open for writing, and a descriptor of each."""
    descriptors = set(map(int, os.listdir("/dev/fd"))).difference(but)  # noqa: PTH208 - Paths would double each poll
    return {file: fd for fd in descriptors if (file := writable(fd))}


def writable(fd: int) -> Inode | None:
    with contextlib.suppress(OSError):  # it was closed
        if fcntl.fcntl(fd, fcntl.F_GETFL) & os.O_ACCMODE != os.O_RDONLY:
            file = os.fstat(fd)
            return inode(file) if stat.S_ISREG(file.st_mode) else None
    return None


def inode(file: os.stat_result) -> Inode:
    return file.st_dev, file.st_ino


def drafts_in(table: Path, written: set[Inode]) -> set[str]:
    """Return the data files and index segments of which this process has written a part."""
    files = {file.name for file in table.glob("data/*.lance") if inode(file.stat()) in written}
    # A data file that ran out of space is gone, and its blobs are not.
    files |= {f"{file.parent.name}.lance" for file in table.glob("data/*/*.blob") if inode(file.stat()) in written}
    segments = {file.parent.name for file in table.glob("_indices/*/[!.]*") if inode(file.stat()) in written}
    return {f"data/{name}" for name in files} | {f"_indices/{name}" for name in segments}


def open_elsewhere(path: Path) -> bool | None:
    """Say whether another process has a file open for writing, or None if that cannot be told.

    Linux refuses a read lease on such a file, whichever container the writer is in.
    """
    if sys.platform != "linux":
        return None
    try:
        with path.open("rb") as file:
            if inode(os.fstat(file.fileno())) in writing():
                return False
            fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # ignored, where the default would end this process
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
    except BlockingIOError:
        return True
    except OSError:
        return None
    return False
