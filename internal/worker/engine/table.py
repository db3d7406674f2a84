"""Opens a table and its files. A client of an object store costs as much CPU as a small job, so jobs share them."""

from __future__ import annotations

import bisect
import contextlib
import functools
import queue
import re
import shutil
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeVar

import lance
import pyarrow as pa
from lance import LanceDataset
from lance.file import LanceFileReader, LanceFileSession, LanceFileWriter

from engine import budget
from engine.outcome import DENIED, UNREACHABLE, Failure, Outcome, brief
from engine.safety import disk, durability, store

OPEN_TIMEOUT = 60  # seconds; Lance itself would ask a silent store for a quarter of an hour
LARGEST = 1 << 40  # bytes of a file

T = TypeVar("T")


def new_session(index_cache: int = 0) -> lance.Session:
    """Make a session whose caches fit the budget. Only one that serves queries needs to cache much of an index."""
    small = budget.current().cache // 4
    indexes = min(index_cache or small, budget.current().largest_cache)
    return lance.Session(index_cache_size_bytes=indexes, metadata_cache_size_bytes=small)


class Sessions:
    """Lends one Lance session, with its connections, to the jobs of this process.

    A session also caches metadata by table and version, which is wrong once a table is re-created. So none serves the
    same table in two jobs.
    """

    def __init__(self) -> None:
        self._session = new_session()
        self._served: set[str] = set()
        self.last: LanceDataset | None = None  # a session drops a client that no dataset uses

    def lend(self, uri: str) -> lance.Session:
        if uri in self._served:
            self._session, self._served, self.last = new_session(), set(), None
        self._served.add(uri)
        return self._session


SESSIONS = Sessions()


class Table:
    def __init__(self, address: str, options: dict[str, str] | None) -> None:
        self.address = address.rstrip("/")  # to open and commit
        self.uri = store.plain(self.address)  # of its files
        self.options = options
        self._session: lance.Session | None = None
        self._syncer: durability.Syncer | None = None

    @contextlib.contextmanager
    def durable(self) -> Iterator[None]:
        """Keep a local table on disk while a job changes it, and before the job is reported."""
        path, options = disk.local(self.uri), self.options or {}
        if not path or options.get(durability.OPTION, "").lower() == "false":
            yield
            return
        self._syncer = durability.Syncer(path)
        with self.synced(), self._syncer.following():
            if durability.syncs_folders(path):
                self.options = options | {durability.OPTION: "true"}
            yield

    @contextlib.contextmanager
    def synced(self) -> Iterator[None]:
        """Sync around a commit or a deletion: first what it relies on, then the commits that Lance rebased it on."""
        if not self._syncer:
            yield
            return
        self._syncer.sync()
        try:
            yield
        except BaseException:
            with contextlib.suppress(OSError):  # the first error tells whether a commit may have landed
                self._syncer.sync()
            raise
        self._syncer.sync()

    def cache(self) -> None:
        """Let the opens of this job share what they read. A job that proves something from the history must not."""
        self._session = SESSIONS.lend(self.uri)

    def open(self, session: lance.Session | None = None) -> LanceDataset:
        """Open the newest version."""
        session = session or self._session or new_session()
        read = functools.partial(lance.dataset, self.address, storage_options=self.options, session=session)
        path = disk.local(self.uri)
        try:
            ds = read() if path else self.bounded(read)
        except (OSError, ValueError) as error:
            # Without the folder around it, a disk may be missing.
            if re.search("was not found|NoSuchBucket", str(error)) and (not path or listable(path)):
                raise Failure(Outcome.STALE, f"the table is gone: {brief(error)}") from error
            raise
        if session is self._session:
            SESSIONS.last = ds
        if self._syncer:
            self._syncer.include(durability.bases(ds))
        return ds

    def branch(self, name: str) -> Table:
        """Return a branch as a table of its own. Lance finds it by its unescaped name."""
        address, mark, query = self.address.partition("?")
        return Table(f"{disk.local(address) or address}/tree/{name}{mark}{query}", self.options)

    def bounded(self, read: Callable[[], T]) -> T:
        """Make the first request to an object store."""
        answers: queue.SimpleQueue[T | BaseException] = queue.SimpleQueue()

        def ask() -> None:
            try:
                answers.put(read())
            except BaseException as error:  # a panic in Lance is no Exception
                answers.put(error)

        threading.Thread(target=ask, daemon=True).start()
        try:
            answer = answers.get(timeout=OPEN_TIMEOUT)
        except queue.Empty:
            raise TimeoutError(f"opening the table timed out after {OPEN_TIMEOUT} s") from None
        if isinstance(answer, BaseException):
            raise answer
        return answer

    def discard(self, folder: str) -> None:
        """Remove a folder that no commit has named. What stays goes with a later cleanup."""
        with contextlib.suppress(OSError, ValueError):
            if path := disk.local(self.uri):
                shutil.rmtree(path / folder)
            else:
                for file in self.files.under(folder):
                    self.files.delete(file)

    @functools.cached_property
    def files(self) -> Files:
        parent, _, name = self.uri.rpartition("/")
        # Lance escapes other characters differently in a URI and in a path below it.
        if "://" in parent and not disk.local(self.uri) and re.fullmatch(r"[\w.-]+", name, re.ASCII):
            return Files(client(parent, tuple((self.options or {}).items())), f"{name}/")
        return Files(LanceFileSession(self.uri, storage_options=self.options), "")


def listable(path: Path) -> bool:
    """Say whether the folder around a table exists. Lance calls a table that it may not read missing; this raises."""
    try:
        next((path / "_versions").iterdir(), None)
    except (FileNotFoundError, NotADirectoryError):
        return path.parent.is_dir()
    return True


@functools.lru_cache(maxsize=8)
def client(folder: str, options: tuple[tuple[str, str], ...]) -> LanceFileSession:
    return LanceFileSession(folder, storage_options=dict(options))


class Files:
    """The files of a table, by their paths in it."""

    def __init__(self, session: LanceFileSession, prefix: str) -> None:
        self._session, self._prefix = session, prefix

    def under(self, folder: str) -> list[str]:
        return [path.removeprefix(self._prefix) for path in self._session.list(self._prefix + folder)]

    def contains(self, path: str) -> bool:
        try:
            return self._session.contains(self._prefix + path)
        except (OSError, RuntimeError) as error:
            # To those who may list only some prefixes, S3 answers 403 for a missing key.
            if "403 Forbidden" in str(error) and path not in self.under(path.rpartition("/")[0]):
                return False
            raise

    def size(self, path: str) -> int:
        if hasattr(self._session, "size"):
            return self._session.size(self._prefix + path)
        # Before pylance 15, only a read tells where a file ends.
        return bisect.bisect_left(range(LARGEST), True, key=lambda offset: self._ends_before(path, offset))

    def _ends_before(self, path: str, offset: int) -> bool:
        try:
            return not self.read(path, offset, 1)
        except OSError as error:
            if re.search(f"{DENIED}|{UNREACHABLE}|Not found", str(error)):
                raise
            return True

    def read(self, path: str, offset: int, length: int) -> bytes:
        return self._session.read_range(self._prefix + path, offset, length)

    def reader(self, path: str) -> LanceFileReader:
        return self._session.open_reader(self._prefix + path)

    def writer(self, path: str, schema: pa.Schema, version: str) -> LanceFileWriter:
        return self._session.open_writer(self._prefix + path, schema=schema, version=version)

    def delete(self, path: str) -> None:
        self._session.delete_file(self._prefix + path)

    def download(self, path: str, to: Path) -> None:
        self._session.download_file(self._prefix + path, to)

    def upload(self, source: Path, path: str) -> None:
        self._session.upload_file(source, self._prefix + path)
