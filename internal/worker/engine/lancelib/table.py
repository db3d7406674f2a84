"""Opens a table and its files. A client of an object store costs as much CPU as a small job, so jobs share them."""

from __future__ import annotations

import contextlib
import functools
import queue
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeVar

import lance
from lance import LanceDataset

from engine import budget
from engine.lancelib import access, disk, durability, errors
from engine.lancelib.errors import brief
from engine.lancelib.files import ConditionalPut, Store, open_store
from engine.message import Reason
from engine.outcome import Failure, Outcome, Refusal

OPEN_TIMEOUT = 60  # seconds; Lance itself would ask a silent store for a quarter of an hour
OPEN_STEPS = 10
DYNAMODB = "s3+ddb://"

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
            self._session = new_session()
            self._served = set()
            self.last = None
        self._served.add(uri)
        return self._session


SESSIONS = Sessions()


class Table:
    def __init__(self, address: str, options: dict[str, str] | None, upload: ConditionalPut | None = None) -> None:
        self.address = address.rstrip("/")  # to open and commit
        self.uri = plain(self.address)  # of its files
        self.options = options
        self.branch_name = ""  # if it is a branch of the job's table
        self._upload = upload
        self._session: lance.Session | None = None
        self._syncer: durability.Syncer | None = None
        self._opened: LanceDataset | None = None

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
        self.sync()
        try:
            yield
        except BaseException:
            with contextlib.suppress(OSError):  # the first error tells whether a commit may have landed
                self.sync()
            raise
        self.sync()

    def sync(self) -> None:
        if self._syncer:
            self._syncer.sync()

    def cache(self) -> None:
        """Let the opens of this job share what they read. A job that proves something from the history must not."""
        self._session = SESSIONS.lend(self.uri)

    @property
    def through_dynamodb(self) -> bool:
        return self.address != self.uri

    @property
    def cached(self) -> bool:
        return self._session is not None

    def open(self, session: lance.Session | None = None) -> LanceDataset:
        """Open the newest version."""
        session = session or self._session or new_session()
        read = functools.partial(access.dataset, self.address, self.options, session=session)
        path = disk.local(self.uri)
        try:
            ds = self.bounded(read)
        except (OSError, ValueError) as error:
            # Without the folder around it, a disk may be missing.
            if errors.says(error, errors.NO_TABLE) and (not path or listable(path)):
                raise Failure(Outcome.STALE, f"the table is gone: {brief(error)}") from error
            if errors.says(error, errors.NEWER):
                raise Refusal(Reason.LANCE_TOO_NEW, brief(error)) from error
            raise
        if session is self._session:
            SESSIONS.last = self._opened = ds
        if self._syncer:
            self._syncer.include(durability.bases(ds))
        return ds

    def opened(self) -> LanceDataset:
        """Return the version that a job which caches has last opened, for a step that does not move the handle."""
        return self.open() if self._opened is None else self._opened

    def branch(self, name: str) -> Table:
        """Return a branch as a table of its own. Lance finds it by its unescaped name."""
        address, mark, query = self.address.partition("?")
        branch = Table(f"{disk.local(address) or address}/tree/{name}{mark}{query}", self.options, self._upload)
        branch.branch_name = name
        branch._syncer = self._syncer
        return branch

    def bounded(self, read: Callable[[], T]) -> T:
        """Make the first request to an object store."""
        if disk.local(self.uri):
            return read()
        answers: queue.SimpleQueue[T | BaseException] = queue.SimpleQueue()

        def ask() -> None:
            try:
                answers.put(read())
            except BaseException as error:  # a panic in Lance is no Exception
                answers.put(error)

        threading.Thread(target=ask, daemon=True).start()
        for _ in range(OPEN_STEPS):
            try:
                answer = answers.get(timeout=OPEN_TIMEOUT / OPEN_STEPS)
            except queue.Empty:
                access.current(self.options)  # the wait for a key does not count
                continue
            if isinstance(answer, BaseException):
                raise answer
            return answer
        raise TimeoutError(f"opening the table timed out after {OPEN_TIMEOUT} s")

    @functools.cached_property
    def files(self) -> Store:
        return open_store(self.uri, self.options, self._upload)


def listable(path: Path) -> bool:
    """Say whether the folder around a table exists. Lance calls a table that it may not read missing; this raises."""
    try:
        next((path / "_versions").iterdir(), None)
    except (FileNotFoundError, NotADirectoryError):
        return path.parent.is_dir()
    return True


def plain(address: str) -> str:
    """Return where the files of a table are, without the way in which it is committed."""
    if address.startswith(DYNAMODB):
        return "s3://" + address.removeprefix(DYNAMODB).partition("?")[0]
    return address


def own_bases(table: Table, ds: LanceDataset) -> set[int]:
    """Return the bases that hold the own files of a table. The others are tables, such as the source of a clone."""

    def is_table(path: str) -> bool:
        try:
            Table(path, table.options).open()
        except (Failure, OSError, ValueError) as error:
            return errors.says(error, errors.DENIED)  # so it may be another table
        return True

    return {number for number, base in ds.base_paths().items() if not (base.is_dataset_root and is_table(base.path))}
