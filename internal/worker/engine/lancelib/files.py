"""Reads and writes the files below a folder or URI. Only a file that is certainly absent counts as missing."""

from __future__ import annotations

import bisect
import contextlib
import ctypes
import errno
import functools
import itertools
import os
import posixpath
import re
import shutil
import stat
import struct
import tempfile
import time
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import TypeVar
from urllib.parse import quote

import pyarrow as pa
from lance import LanceDataset
from lance.file import LanceFileReader, LanceFileSession, LanceFileWriter

from engine.lancelib import access, disk, durability, errors, relative
from engine.outcome import Failure, Outcome

# Patterns for a listing.
DATA = "data/*"
BLOBS = "data/*/*"
INDEXES = "_indices/*/*"

LARGEST = 1 << 40  # bytes of a file
LARGEST_WHOLE = 1 << 31
CHUNK = 4 << 20  # bytes that are compared at once
UNDER_WAY = 10  # seconds within which a put that has made ours fail is expected to end
MULTIPART = 5 << 20  # bytes from which a file may have been uploaded in parts
LONGEST_UPLOAD = 86_400  # seconds; a writer uploads a file while it computes the rows
THREADS = 32  # for an object store
# What file systems without hard links answer, unless they deny them.
NO_LINKS = (errno.EXDEV, errno.EMLINK, errno.EOPNOTSUPP, *durability.UNSUPPORTED)

# Of statx(2).
AT_FDCWD = -100
STATX_BTIME = 0x800
STATX = struct.Struct("=I76xqI164x")  # the mask and the birth time

T = TypeVar("T")
R = TypeVar("R")
ConditionalPut = Callable[[str, str], Mapping[str, object]]  # Supervisor.create_object


@dataclass(frozen=True)
class Entry:
    path: str
    size: int
    modified: float
    arrived: float  # here, at the latest; a copy can backdate only the other time


def open_store(uri: str, options: dict[str, str] | None, upload: ConditionalPut | None = None) -> Store:
    folder = disk.local(relative.source_of(uri) or uri)
    return LocalStore(uri, options, folder) if folder else Store(uri, options, upload)


@functools.lru_cache(maxsize=8)
def client(folder: str, options: tuple[tuple[str, str], ...]) -> LanceFileSession:
    """Return a shared client, since a new one costs as much CPU as a small job."""
    return LanceFileSession(folder, **access.arguments(dict(options)))


class Store:
    """A prefix in an object store, where each write is atomic and durable."""

    def __init__(self, uri: str, options: dict[str, str] | None, upload: ConditionalPut | None = None) -> None:
        self.uri = uri
        self.options = options
        self._upload = upload

    def _at(self, path: str) -> tuple[LanceFileSession, str]:
        """Return a client, and the path below it. Lance takes a URI as it is, but escapes a path again."""
        if not re.fullmatch(r"[\w./-]*", path, re.ASCII):
            return LanceFileSession(f"{self.uri}/{quote(path)}", **access.arguments(self.options)), ""
        parent, _, name = self.uri.rpartition("/")
        options = tuple((self.options or {}).items())
        if "://" in parent and re.fullmatch(r"[\w.-]+", name, re.ASCII):
            return client(parent, options), f"{name}/{path}"
        return client(self.uri, options), path

    def each(self, items: list[T], work: Callable[[T], R]) -> Iterator[R]:
        """Map with as many threads as pay for work that waits for this store."""
        if len(items) <= 1:
            yield from map(work, items)
            return
        pool = ThreadPoolExecutor(THREADS)
        try:
            yield from pool.map(work, items)
        finally:
            pool.shutdown(cancel_futures=True)

    def under(self, folder: str) -> list[str]:
        session, inner = self._at(folder)
        return [str(PurePosixPath(folder, path.removeprefix(inner).lstrip("/"))) for path in session.list(inner)]

    def listing(self, ds: LanceDataset, *patterns: str) -> Iterator[Entry]:
        """List files of the table, committed or not."""
        for file in self._entries(ds):
            if any(PurePosixPath(f"/{file.path}").match(f"/{pattern}") for pattern in patterns):
                yield file

    def inventory(self, ds: LanceDataset) -> dict[str, Entry]:
        """Return all files of the table by their paths."""
        return {file.path: file for file in self._entries(ds)}

    def _entries(self, ds: LanceDataset) -> Iterator[Entry]:
        """Only a dataset tells the times of files."""
        for batch in ds.all_files():
            for row in batch.to_pylist():
                stored = row["last_modified"].timestamp()
                yield Entry(row["path"], row["size_bytes"], stored, stored)

    def completed(self, file: Entry) -> float:
        """Return when a file was complete, at the latest. S3 dates an upload in parts by its start."""
        in_parts = self.uri.startswith("s3") and file.size >= MULTIPART
        return file.modified + LONGEST_UPLOAD if in_parts else file.modified

    def contains(self, path: str) -> bool:
        session, inner = self._at(path)
        try:
            return session.contains(inner)
        except (OSError, RuntimeError) as error:
            # To those who may list only some prefixes, S3 answers 403 for a missing key.
            if errors.says(error, errors.FORBIDDEN) and path not in self.under(path.rpartition("/")[0]):
                return False
            raise

    def size(self, path: str) -> int | None:
        session, inner = self._at(path)
        try:
            if hasattr(session, "size"):
                return session.size(inner)
            # Before pylance 15, only a read tells where a file ends.
            return bisect.bisect_left(range(LARGEST), True, key=lambda offset: self._ends_before(path, offset))
        except (OSError, RuntimeError, ValueError):
            if self.contains(path):
                raise
        return None

    def _ends_before(self, path: str, offset: int) -> bool:
        try:
            return not self.read(path, offset, 1)
        except OSError as error:
            if errors.says(error, errors.DENIED, errors.UNREACHABLE, errors.NO_FILE):
                raise
            return True

    def folder_size(self, folder: str) -> int:
        return sum(self.size(path) or 0 for path in self.under(folder))

    def read(self, path: str, offset: int, length: int) -> bytes:
        session, inner = self._at(path)
        return session.read_range(inner, offset, length) if length else b""

    def reader(self, path: str, columns: list[str] | None = None) -> LanceFileReader:
        session, inner = self._at(path)
        return session.open_reader(inner, columns)

    def writer(self, path: str, schema: pa.Schema, version: str) -> LanceFileWriter:
        session, inner = self._at(path)
        return session.open_writer(inner, schema=schema, version=version)

    def content(self, path: str) -> bytes | None:
        """Read a file, mostly with one request. Return None if it is missing."""
        try:
            if len(content := self.whole(path)) < LARGEST_WHOLE:
                return content
        except (OSError, RuntimeError, ValueError):  # also for an empty file
            if not self.contains(path):
                return None
        size = self.size(path)
        return None if size is None else self.read(path, 0, size)

    def whole(self, path: str) -> bytes:
        """Read a file that is not empty with one request. One that is missing raises."""
        return self.read(path, 0, LARGEST_WHOLE)

    @contextlib.contextmanager
    def fetched(self, path: str) -> Iterator[Path]:
        """Yield a local file with the same content."""
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "file")
            file.touch()
            if self.size(path):
                session, inner = self._at(path)
                session.download_file(inner, file)
            yield file

    def put(self, path: str, source: Path) -> None:
        session, inner = self._at(path)
        session.upload_file(source, inner)

    def write(self, path: str, content: bytes) -> None:
        with tempfile.NamedTemporaryFile() as file:
            file.write(content)
            file.flush()
            self.put(path, Path(file.name))

    def touch(self, path: str) -> None:
        """Write an empty file that means nothing after a power cut, and so need not survive one."""
        self.write(path, b"")

    def create(self, path: str, content: bytes) -> None:
        """Write a new file. Raise FileExistsError only if another's is there; after any other error, ours may come.

        A put or a link can land and still report an error, so the content decides. The caller syncs a local table.
        """
        try:
            self._create(path, content)
        except FileExistsError:
            found = self._await(path)
            if found != content:
                raise
        except (Failure, OSError) as error:
            found = None
            with contextlib.suppress(OSError, RuntimeError, ValueError):  # the first error tells more
                found = self.content(path)
            if found is None:
                raise
            if found != content:
                raise FileExistsError(path) from error

    def _create(self, path: str, content: bytes) -> None:
        """The worker sends the conditional put, which pylance lacks."""
        if not self._upload:
            raise NotImplementedError("only the table of a job has a conditional put")
        with tempfile.NamedTemporaryFile() as file:
            file.write(content)
            file.flush()
            answer = self._upload(f"{self.uri}/{path}", file.name)
        if error := answer.get("error"):
            why = f"{path} could not be written: {error}"
            raise disk.NoSpace(why) if errors.is_full(why) else Failure(Outcome.UNREACHABLE, why, retry=True)
        if not answer.get("created"):
            raise FileExistsError(path)

    def _await(self, path: str) -> bytes:
        """A store also refuses a put while another is under way, and that may be our own first one."""
        deadline = time.monotonic() + UNDER_WAY
        while True:
            try:
                if (content := self.content(path)) is not None:
                    return content
                why = "does not have it"
            except (OSError, RuntimeError, ValueError) as error:
                why = f"cannot read it: {errors.brief(error)}"
            if time.monotonic() > deadline:
                raise Failure(Outcome.UNREACHABLE, f"the store has refused {path}, but {why}", retry=True)
            time.sleep(UNDER_WAY / 100)

    def adopt(self, folder: str, source: Path) -> None:
        """Take over the files of a local folder. For a local table, that is on the same disk."""
        for file in source.rglob("*"):
            if file.is_file():
                self.put(f"{folder}/{file.relative_to(source)}", file)

    def duplicate(self, path: str, to: str) -> None:
        with self.fetched(path) as file:
            self.put(to, file)

    def move(self, path: str, to: str, size: int | None = None) -> None:
        """Rename a small file, whose size may be known. If this is cut short, the file has both names."""
        content = self.read(path, 0, size) if size else self.content(path)
        if content is None:
            raise FileNotFoundError(path)
        self.write(to, content)
        self.remove(path)

    def remove_all(self, paths: list[str]) -> set[str]:
        """Remove files, and return those for which that is denied."""
        return set(itertools.compress(paths, self.each(paths, self._resists_removal)))

    def _resists_removal(self, path: str) -> bool:
        """Remove a file, or say that this is denied."""
        try:
            self._unlink(path)
        except (OSError, RuntimeError, ValueError) as error:
            if errors.says(error, errors.DENIED):
                return True
            if not isinstance(error, FileNotFoundError) and self.contains(path):
                raise
        return False

    def _unlink(self, path: str) -> None:
        self.remove(path)

    def remove(self, path: str, *, synced: bool = True) -> None:
        session, inner = self._at(path)
        session.delete_file(inner)

    def remove_folder(self, folder: str) -> None:
        """Remove a folder that was never meant for a commit; see safety/discard.py. What stays goes with a cleanup."""
        with contextlib.suppress(OSError, ValueError):
            for path in self.under(folder):
                self.remove(path)


class LocalStore(Store):
    """A local folder. Its writes are made atomic and durable here.

    What is done for each file takes its path as text, since a Path costs more than the system call.
    """

    def __init__(self, uri: str, options: dict[str, str] | None, folder: Path) -> None:
        super().__init__(uri, options)
        self.folder = folder
        self._prefix = f"{folder}/"

    def _at(self, path: str) -> tuple[LanceFileSession, str]:
        file = self.folder / path
        return LanceFileSession(str(file.parent), **access.arguments(self.options)), file.name

    def each(self, items: list[T], work: Callable[[T], R]) -> Iterator[R]:
        return map(work, items)

    def under(self, folder: str) -> list[str]:
        def unless_missing(error: OSError) -> None:
            if not isinstance(error, FileNotFoundError | NotADirectoryError):
                raise error

        self._check_links(folder)
        paths = []
        for parent, _, names in os.walk(self._prefix + folder, onerror=unless_missing, followlinks=True):
            inner = parent.removeprefix(self._prefix)
            paths += [posixpath.join(inner, name) for name in names]
        return paths

    def listing(self, ds: LanceDataset, *patterns: str) -> Iterator[Entry]:
        """List the temporary files of older writers, too, which Lance would hide."""
        for pattern in patterns:
            yield from self._described(self._matching(pattern))

    def _matching(self, pattern: str) -> list[str]:
        """Expand each * among the parts of a pattern."""
        found = [""]
        for part in pattern.split("/"):
            parents = [f"{path}/" if path else "" for path in found]
            found = [parent + name for parent in parents for name in (self._names(parent) if part == "*" else [part])]
        return found

    def _names(self, folder: str) -> list[str]:
        try:
            return os.listdir(self._prefix + folder)
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ENOTDIR, errno.EACCES, errno.ELOOP):
                raise
        return []

    def _entries(self, ds: LanceDataset) -> Iterator[Entry]:
        return self._described(self.under(""))

    def _described(self, paths: Iterable[str]) -> Iterator[Entry]:
        for path in paths:
            found = durability.status(self._prefix + path)
            if found and stat.S_ISREG(found.st_mode):
                yield Entry(path, found.st_size, found.st_mtime, max(found.st_mtime, found.st_ctime))

    def contains(self, path: str) -> bool:
        return self.size(path) is not None

    def size(self, path: str) -> int | None:
        try:
            return os.stat(self._prefix + path).st_size
        except (FileNotFoundError, NotADirectoryError):
            self._check_links(path)
        return None

    def _check_links(self, path: str) -> None:
        parts = path.split("/") if path else []
        for length in range(len(parts), -1, -1):
            link = "/".join([str(self.folder), *parts[:length]])
            if os.path.islink(link) and not Path(link).exists():
                why = f"{link} links to {os.readlink(link)}, which is not there"
                raise Failure(Outcome.UNREACHABLE, why).then("mount it, or remove the link")

    def read(self, path: str, offset: int, length: int) -> bytes:
        fd = os.open(self._prefix + path, os.O_RDONLY)
        try:
            length = min(length, os.fstat(fd).st_size - offset)
            content = b""
            while len(content) < length and (more := os.pread(fd, length - len(content), offset + len(content))):
                content += more
            return content
        finally:
            os.close(fd)

    def adopt(self, folder: str, source: Path) -> None:
        for path in (*source.rglob("*"), source):
            sync(path)
        source.rename(self.folder / folder)
        sync((self.folder / folder).parent)

    def modified(self, path: str) -> float:
        """Return when a file was last written, or 0 if it is missing."""
        found = durability.status(self.folder / path)
        return found.st_mtime if found else 0

    def created(self, path: str) -> float:
        """Return when a file came to this disk, or 0 if it is missing. No copy can backdate that."""
        found = durability.status(self.folder / path)
        if not found:
            return 0
        return birth_time(self.folder / path) or getattr(found, "st_birthtime", found.st_ctime)

    @contextlib.contextmanager
    def fetched(self, path: str) -> Iterator[Path]:
        yield self.folder / path

    def put(self, path: str, source: Path) -> None:
        with self._replacing(path) as temporary:
            disk.require(self.uri, source.stat().st_size)
            shutil.copyfile(source, temporary)

    def write(self, path: str, content: bytes) -> None:
        with self._replacing(path) as temporary:
            temporary.write_bytes(content)

    def touch(self, path: str) -> None:
        self._make_parent(path).touch()

    def _create(self, path: str, content: bytes) -> None:
        with self._drafting(path, link) as temporary:
            temporary.write_bytes(content)

    def duplicate(self, path: str, to: str) -> None:
        with self._replacing(to) as temporary:
            try:
                os.link(self.folder / path, temporary)
            except OSError:  # not every file system has hard links
                shutil.copyfile(self.folder / path, temporary)

    def move(self, path: str, to: str, size: int | None = None) -> None:
        """Leave the sync to the caller, which moves many."""
        os.rename(self._prefix + path, self._prefix + to)

    def remove_all(self, paths: list[str]) -> set[str]:
        denied = set(durability.in_threads(paths, lambda part: list(filter(self._resists_removal, part))))
        for segment in {path.split("/")[1] for path in paths if path.startswith("_indices/") and path.count("/") > 1}:
            self._remove_if_empty(f"_indices/{segment}")
        return denied

    def _remove_if_empty(self, folder: str) -> None:
        """Remove a folder that has only empty ones left. Lance leaves such a one in a full-text index."""
        with contextlib.suppress(OSError):
            if not any(files for _, _, files in os.walk(self._prefix + folder)):
                for _, folders, _, fd in os.fwalk(self._prefix + folder, topdown=False):
                    for name in folders:
                        os.rmdir(name, dir_fd=fd)
                os.rmdir(self._prefix + folder)

    def _unlink(self, path: str) -> None:
        """Follow no link below a folder of the table: this may be root, at work in the folder of another user."""
        top, *inner, name = path.split("/")
        if not inner:
            os.unlink(self._prefix + path)
            return
        with contextlib.ExitStack() as opened:
            folders = [os.open(self._prefix + top, os.O_RDONLY | os.O_DIRECTORY)]
            opened.callback(os.close, folders[-1])
            for part in inner:
                folders.append(os.open(part, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=folders[-1]))
                opened.callback(os.close, folders[-1])
            os.unlink(name, dir_fd=folders[-1])
            with contextlib.suppress(OSError):  # it is not empty yet
                for part, parent in reversed(list(zip(inner, folders, strict=False))):
                    os.rmdir(part, dir_fd=parent)

    def remove(self, path: str, *, synced: bool = True) -> None:
        (self.folder / path).unlink(missing_ok=True)
        if synced:
            sync((self.folder / path).parent)

    def remove_folder(self, folder: str) -> None:
        shutil.rmtree(self.folder / folder, ignore_errors=True)

    @contextlib.contextmanager
    def _replacing(self, path: str) -> Iterator[Path]:
        with self._drafting(path, Path.replace) as temporary:
            yield temporary
        sync((self.folder / path).parent)

    @contextlib.contextmanager
    def _drafting(self, path: str, name: Callable[[Path, Path], object]) -> Iterator[Path]:
        """Yield a temporary file to write, sync it, and have `name` give it its name."""
        target = self._make_parent(path)
        temporary = target.with_name(f".tmp{uuid.uuid4().hex}")
        try:
            yield temporary
            sync(temporary)
            inode = temporary.stat().st_ino
            name(temporary, target)
        finally:
            with contextlib.suppress(OSError):  # a cleanup takes it
                temporary.unlink()
        durability.remember_own(target, inode)

    def _make_parent(self, path: str) -> Path:
        """Return where a file is to be written."""
        target = self.folder / path
        if not target.parent.is_dir():
            target.parent.mkdir(parents=True, exist_ok=True)
            for parent in Path(path).parent.parents:
                sync(self.folder / parent)
        return target


def link(source: Path, target: Path) -> None:
    """Give a file a name that must be free."""
    try:
        os.link(source, target)
    except OSError as error:
        if error.errno not in NO_LINKS and not isinstance(error, PermissionError):  # the link may be made
            raise
        claim_and_replace(source, target)


def claim_and_replace(source: Path, target: Path) -> None:
    """Rename a file to a name that must be free. An empty file takes the name first."""
    os.close(os.open(target, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o666))
    try:
        source.replace(target)
    except OSError:
        if source.exists():  # or the rename was made all the same
            target.unlink()
        raise


def sync(path: Path) -> None:
    try:
        with durability.opened(path) as fd:
            os.fsync(fd)
    except OSError as error:
        if error.errno not in (errno.ENOENT, *durability.UNSUPPORTED):
            raise


def birth_time(path: Path) -> float:
    """Ask Linux, where Python's stat lacks it. Return 0 if the file system keeps none."""
    statx = getattr(durability.LIBC, "statx", None)
    buffer = ctypes.create_string_buffer(STATX.size)
    if not statx or statx(AT_FDCWD, bytes(path), 0, STATX_BTIME, buffer):
        return 0
    mask, seconds, nanoseconds = STATX.unpack(buffer)
    return float(seconds + nanoseconds / 1e9) if mask & STATX_BTIME else 0


def has_same_bytes(store: Store, file: Entry, other: str) -> bool:
    parts = ((offset, min(CHUNK, file.size - offset)) for offset in range(0, file.size, CHUNK))
    try:
        return all(store.read(file.path, *part) == store.read(other, *part) for part in parts)
    except FileNotFoundError:
        return False
