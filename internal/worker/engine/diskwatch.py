"""Stops a job that is about to fill a disk although its estimate fitted, and removes what it wrote in vain."""

from __future__ import annotations

import contextlib
import fcntl
import os
import resource
import shutil
import stat
import threading
from collections.abc import Iterator
from pathlib import Path

import lance

import disk
from outcome import UNKNOWN, Failure

POLL = 0.01  # seconds
HELD = 100  # files; those of a long job's earlier steps are committed anyway

Inode = tuple[int, int]


@contextlib.contextmanager
def watched(uri: str, since: int) -> Iterator[None]:
    """Watch the work on a table. None of its commits is older than the version since."""
    watch = Watch()
    try:
        with watch.running():
            yield
    except BaseException as error:  # a panic in Lance is no Exception
        if isinstance(error, Failure) and error.code == UNKNOWN:  # its commit may still land, and need the files
            raise
        if not watch.stopped and not disk.is_full(str(error)):
            raise
        if table := disk.local(uri):
            with contextlib.suppress(OSError, ValueError):  # then a cleanup removes them after 7 days
                discard(table, since, set(watch.written))
        raise disk.full(uri) from error
    finally:
        for fd in watch.written.values():
            os.close(fd)


class Watch:
    """Follows the files that this process writes, in the table and in the temporary folder."""

    def __init__(self) -> None:
        self.written: dict[Inode, int] = {}  # held open, so that no file of the application gets the same inode
        self.stopped = False
        self._before = set(writing())
        self._limits = resource.getrlimit(resource.RLIMIT_FSIZE)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        done = threading.Event()

        def run() -> None:
            while not done.wait(POLL):
                with contextlib.suppress(OSError):
                    self.poll()

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
            resource.setrlimit(resource.RLIMIT_FSIZE, self._limits)

    def poll(self) -> None:
        for file, fd in writing().items():
            if file not in self._before and file not in self.written:
                copy = os.dup(fd)
                if writable(copy) == file:  # another thread may have reused the descriptor meanwhile
                    self.written[file] = copy
                else:
                    os.close(copy)
        for fd in {device: fd for (device, _), fd in self.written.items()}.values():
            space = os.fstatvfs(fd)
            if space.f_bavail * space.f_frsize < disk.reserve(space.f_blocks * space.f_frsize) // 2:
                # Lance cannot be interrupted. This fails its next write, and it removes the unfinished file.
                self.stopped = True
                resource.setrlimit(resource.RLIMIT_FSIZE, (0, self._limits[1]))
        for file, fd in list(self.written.items()):
            if len(self.written) > HELD or not os.fstat(fd).st_nlink:
                os.close(self.written.pop(file))


def writing() -> dict[Inode, int]:
    """Find the files that this process has open for writing, and a descriptor of each."""
    descriptors = [int(entry.name) for entry in Path("/dev/fd").iterdir()]
    return {file: fd for fd in descriptors if (file := writable(fd))}


def writable(fd: int) -> Inode | None:
    with contextlib.suppress(OSError):  # it was closed
        if fcntl.fcntl(fd, fcntl.F_GETFL) & os.O_ACCMODE != os.O_RDONLY:
            file = os.fstat(fd)
            return inode(file) if stat.S_ISREG(file.st_mode) else None
    return None


def inode(file: os.stat_result) -> Inode:
    return file.st_dev, file.st_ino


def discard(table: Path, since: int, written: set[Inode]) -> None:
    """Remove the data files and index segments that this process wrote and that no version has."""
    files = {file.name for file in table.glob("data/*.lance") if inode(file.stat()) in written}
    segments = {file.parent.name for file in table.glob("_indices/*/[!.]*") if inode(file.stat()) in written}
    ds = lance.dataset(table)
    for ref in ds.version_refs():
        if (files or segments) and ref["version"] >= min(since, ds.version):
            version = ds.checkout_version(ref["version"])
            files -= {file.path for fragment in version.get_fragments() for file in fragment.data_files()}
            segments -= {segment.uuid for index in version.describe_indices() for segment in index.segments}
    for name in files:
        (table / "data" / name).unlink()
    for name in segments:
        shutil.rmtree(table / "_indices" / name)
