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
        self._before = {inode(os.fstat(fd)) for fd in writing()}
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
        for fd in writing():
            file, space = inode(os.fstat(fd)), os.fstatvfs(fd)
            if file in self._before:
                continue
            if file not in self.written:
                self.written[file] = os.dup(fd)
            if space.f_bavail * space.f_frsize < disk.reserve(space.f_blocks * space.f_frsize) // 2:
                # Lance cannot be interrupted. This fails its next write, and it removes the unfinished file.
                self.stopped = True
                resource.setrlimit(resource.RLIMIT_FSIZE, (0, self._limits[1]))
        for file, fd in list(self.written.items()):
            if len(self.written) > HELD or not os.fstat(fd).st_nlink:
                os.close(self.written.pop(file))


def writing() -> Iterator[int]:
    """Yield a copy of each descriptor that is open to write a file. Other threads may close the originals."""
    for entry in Path("/dev/fd").iterdir():
        try:
            fd = os.dup(int(entry.name))
        except OSError:
            continue
        try:
            if stat.S_ISREG(os.fstat(fd).st_mode) and fcntl.fcntl(fd, fcntl.F_GETFL) & os.O_ACCMODE != os.O_RDONLY:
                yield fd
        finally:
            os.close(fd)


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
