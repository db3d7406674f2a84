"""An ext4 file system of the test's own, whose power can be cut. It needs Linux and root."""

from __future__ import annotations

import fcntl
import os
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from robustness.processes import run, wait

SIZE = 256 << 20  # bytes; the image is sparse
BUSY = 32  # a status of umount
SHUTDOWN, NO_FLUSH = 0x8004587D, 2  # EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH


class FileSystem:
    """An image on a loop device. Its files are in root, also after a reboot."""

    def __init__(self, folder: Path) -> None:
        self.root = folder.resolve() / "mount"
        self._image = folder.resolve() / "image"

    def format(self) -> None:
        self.root.mkdir()
        with self._image.open("xb") as image:
            image.truncate(SIZE)
        run("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=1,lazy_journal_init=1", self._image)

    def mount(self) -> None:
        run("mount", "-o", "loop,noinit_itable", self._image, self.root)

    def unmount(self) -> None:
        """A killed process holds its files for a moment."""
        wait(lambda: self.root.is_mount() and run("umount", self.root, statuses=(0, BUSY)).stderr, 0.05)

    def flush(self) -> None:
        """Write everything to the image."""
        run("sync", "--file-system", self.root)

    def commit_journal(self) -> None:
        """Store the names of all new files but not their contents, as ext4 does every 5 s by itself."""
        with (self.root / ".tick").open("ab", buffering=0) as file:
            file.write(b".")
            os.fsync(file.fileno())

    @staticmethod
    def write_back(file: Path) -> None:
        """Store the contents of one file, as the kernel does about 30 s after it was written."""
        with suppress(FileNotFoundError), file.open("rb") as opened:
            os.fdatasync(opened.fileno())

    def cut(self) -> None:
        """Lose all that is not on disk. Every later access fails, until the reboot."""
        fd = os.open(self.root, os.O_RDONLY | os.O_DIRECTORY)
        try:
            # On any other file system the call would stop the machine's own disk.
            device = os.fstat(fd).st_dev
            backing = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
            if not backing.exists() or backing.read_text().rstrip("\n") != str(self._image):
                raise RuntimeError(f"{self.root} is not the mount of {self._image}, so it is not cut")
            fcntl.ioctl(fd, SHUTDOWN, struct.pack("I", NO_FLUSH))
        finally:
            os.close(fd)

    def reboot(self) -> None:
        """Mount what the cut has left. The processes that used the files must have been ended."""
        self.unmount()
        copy = self._image.with_suffix(".copy")  # shares no cache with the old loop device
        run("cp", "--sparse=always", self._image, copy)
        copy.replace(self._image)
        self.mount()


@contextmanager
def mounted(folder: Path) -> Iterator[FileSystem]:
    """Make an empty file system in a folder. The image stays there."""
    system = FileSystem(folder)
    system.format()
    system.mount()
    try:
        yield system
    finally:
        system.unmount()
