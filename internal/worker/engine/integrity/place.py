"""Reads and writes the files of a folder or URI as bytes. Only a file that is certainly absent counts as missing."""

from __future__ import annotations

import contextlib
import errno
import os
import re
import shutil
import tempfile
import uuid
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

from lance.file import LanceFileSession

from engine.outcome import Failure, Outcome
from engine.safety import disk, durability
from engine.table import Files, Table


def place(uri: str, options: dict[str, str] | None) -> Place:
    folder = disk.local(uri)
    return Folder(uri, folder) if folder else Place(uri, options)


class Place:
    """A prefix in an object store, where each write is atomic and durable."""

    def __init__(self, uri: str, options: dict[str, str] | None) -> None:
        self.uri = uri
        self._table = Table(uri, options)

    def _at(self, path: str) -> tuple[Files, str]:
        """Lance escapes a path again, as that of a branch with a slash in its name. It takes a URI as it is."""
        if re.fullmatch(r"[\w./-]*", path, re.ASCII):
            return self._table.files, path
        return Files(LanceFileSession(f"{self.uri}/{quote(path)}", storage_options=self._table.options), ""), ""

    def under(self, folder: str) -> list[str]:
        files, inner = self._at(folder)
        found = self._table.bounded(lambda: files.under(inner))
        return found if inner == folder else [f"{folder}/{path}" for path in found]

    def size(self, path: str) -> int | None:
        files, inner = self._at(path)
        try:
            return files.size(inner)
        except (OSError, RuntimeError, ValueError):
            if files.contains(inner):
                raise
        return None

    def read(self, path: str, offset: int, length: int) -> bytes:
        files, inner = self._at(path)
        return files.read(inner, offset, length) if length else b""

    def content(self, path: str) -> bytes | None:
        size = self.size(path)
        return None if size is None else self.read(path, 0, size)

    @contextlib.contextmanager
    def fetched(self, path: str) -> Iterator[Path]:
        """Yield a local file with the same content."""
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "file")
            file.touch()
            if self.size(path):
                files, inner = self._at(path)
                files.download(inner, file)
            yield file

    def put(self, path: str, source: Path) -> None:
        files, inner = self._at(path)
        files.upload(source, inner)

    def write(self, path: str, content: bytes) -> None:
        with tempfile.NamedTemporaryFile() as file:
            file.write(content)
            file.flush()
            self.put(path, Path(file.name))

    def duplicate(self, path: str, to: str) -> None:
        with self.fetched(path) as file:
            self.put(to, file)

    def remove(self, path: str) -> None:
        files, inner = self._at(path)
        files.delete(inner)


class Folder(Place):
    """A local folder. Its writes are made atomic and durable here."""

    def __init__(self, uri: str, folder: Path) -> None:
        self.uri, self.folder = uri, folder

    def under(self, folder: str) -> list[str]:
        def unless_missing(error: OSError) -> None:
            if not isinstance(error, FileNotFoundError | NotADirectoryError):
                raise error

        self._check_links(folder)
        walk = os.walk(self.folder / folder, onerror=unless_missing)
        return [f"{Path(at).relative_to(self.folder).as_posix()}/{name}" for at, _, names in walk for name in names]

    def size(self, path: str) -> int | None:
        try:
            return (self.folder / path).stat().st_size
        except (FileNotFoundError, NotADirectoryError):
            self._check_links(path)
        return None

    def _check_links(self, path: str) -> None:
        for part in (Path(path), *Path(path).parents):
            link = self.folder / part
            if link.is_symlink() and not link.exists():
                why = f"{link} links to {link.readlink()}, which is not there; mount it, or remove the link"
                raise Failure(Outcome.UNREACHABLE, why)

    def read(self, path: str, offset: int, length: int) -> bytes:
        with (self.folder / path).open("rb") as file:
            file.seek(offset)
            return file.read(length)

    def modified(self, path: str) -> float:
        """Return when a file was last written, or 0 if it is missing."""
        found = durability.status(self.folder / path)
        return found.st_mtime if found else 0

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

    def duplicate(self, path: str, to: str) -> None:
        with self._replacing(to) as temporary:
            try:
                os.link(self.folder / path, temporary)
            except OSError:  # not every file system has hard links
                shutil.copyfile(self.folder / path, temporary)

    def remove(self, path: str) -> None:
        (self.folder / path).unlink(missing_ok=True)
        sync((self.folder / path).parent)

    @contextlib.contextmanager
    def _replacing(self, path: str) -> Iterator[Path]:
        target = self.folder / path
        target.parent.mkdir(parents=True, exist_ok=True)
        temporary = target.with_name(f".tmp{uuid.uuid4().hex}")
        try:
            yield temporary
            sync(temporary)
            temporary.replace(target)
        finally:
            temporary.unlink(missing_ok=True)
        for parent in Path(path).parents:
            sync(self.folder / parent)


def sync(path: Path) -> None:
    try:
        with durability.opened(path) as fd:
            os.fsync(fd)
    except OSError as error:
        if error.errno not in (errno.ENOENT, *durability.UNSUPPORTED):
            raise
