"""Checks the structure of one file, and tells errors that prove damage from those that do not."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

import pyarrow as pa

from engine.lancelib import protobuf, transactions
from engine.lancelib.errors import NO_DAMAGE, READER_BUGS, brief, proves_damage
from engine.lancelib.files import Store
from engine.lancelib.manifest import FOOTER, MAGIC, format_of
from engine.lancelib.private import bitmap
from engine.message import Reason
from engine.outcome import Failure, Refusal
from engine.report import counted

WITH_FOOTER = (".lance", ".idx", ".manifest")
SECOND_FORMAT = (0, 3)  # the first version in its footer


@dataclass(frozen=True)
class File:
    """A file that a version needs."""

    root: str  # the URI of the table, or of another base
    path: str
    kind: str = field(compare=False)
    size: int | None = field(default=None, compare=False)  # as the manifest has it
    rows: int | None = field(default=None, compare=False)  # that a deletion file deletes
    of_rows: int | None = field(default=None, compare=False)  # that its fragment has


@dataclass(frozen=True)
class Damage:
    problem: str
    detail: str
    decoded: bool = False  # the file's structure is whole
    offsets: frozenset[int] | None = None  # of the rows in their fragment, if it is known that only they are affected
    proven: bool = True  # or else the file could not be checked


class CorruptError(Exception):
    """The bytes of a file cannot be decoded."""

    def __init__(self, detail: str, proven: bool = True) -> None:
        super().__init__(detail)
        self.proven = proven

    def damage(self) -> Damage:
        return Damage("corrupt", str(self), decoded=True, proven=self.proven)


def unchecked(name: str, why: str) -> Failure:
    if re.search(READER_BUGS, why):
        what = f"{name} is whole, but a bug of our Lance keeps it from being read: {why}"
        return Refusal(Reason.WORKER_OUTDATED, what, "keep the file, and read its rows with a Lance after 15")
    return Refusal(
        Reason.WORKER_OUTDATED,
        f"{name} could not be checked: {why}",
        "upgrade lancemaster and its pylance if the application can read it, "
        "or else repair with --from COPY, or move the file away and repair",
    )


@contextmanager
def decoding(only: str = "") -> Iterator[None]:
    """Blame an error on the bytes that are being read, unless it has another cause, or does not match `only`."""
    try:
        yield
    except (Failure, CorruptError, KeyboardInterrupt, SystemExit, MemoryError):
        raise
    except BaseException as error:  # a panic in Lance is no Exception
        if re.search(NO_DAMAGE, str(error)) or getattr(error, "errno", None):
            raise
        if isinstance(error, Exception) and not re.search(only, str(error)):
            raise
        raise CorruptError(brief(error), proves_damage(error)) from error


def inspect(store: Store, file: File) -> Damage | None:
    """Check the size and the footer of a large file, and all of a small one."""
    try:
        return _inspect(store, file)
    except (OSError, RuntimeError, ValueError):
        if store.size(file.path) is not None:
            raise
    return Damage("missing", "it is missing")  # since its size was read


def _ends_as_listed(store: Store, file: File) -> bool:
    """Prove the size and the footer of a whole file with one request: a read of one more byte returns just that."""
    if not file.size or file.size < FOOTER or file.kind == "blob" or not file.path.endswith(WITH_FOOTER):
        return False
    with suppress(OSError, RuntimeError, ValueError):
        return _footer(file, store.read(file.path, file.size - FOOTER, FOOTER + 1)) is None
    return False


def _inspect(store: Store, file: File) -> Damage | None:
    if _ends_as_listed(store, file):
        return None
    size = store.size(file.path)
    if not size:
        return Damage("missing", "it is missing") if size is None else Damage("empty", "it is empty")
    # A blob file has no format, and only its least size is known.
    if file.size and (size < file.size or (size > file.size and file.kind != "blob")):
        return Damage("truncated" if size < file.size else "corrupt", f"it has {size:,} bytes instead of {file.size:,}")
    if file.kind in ("deletion", "transaction") or file.path.endswith(".binpb"):
        return _small(file, store.read(file.path, 0, size))
    if file.path.endswith(WITH_FOOTER):
        return _footer(file, store.read(file.path, max(size - FOOTER, 0), min(size, FOOTER)))
    return None


def _footer(file: File, footer: bytes) -> Damage | None:
    if len(footer) == FOOTER and footer.endswith(MAGIC):
        return None
    if not any(footer):
        return Damage("zeroed", "it ends in zeros")
    return (
        Damage("corrupt", "its footer is overwritten")
        if file.size
        else Damage("truncated", "it is cut off or overwritten")
    )


def _small(file: File, content: bytes) -> Damage | None:
    if not any(content):
        return Damage("zeroed", "it holds only zeros")
    try:
        if file.kind == "deletion":
            return _deletions(file, deleted_rows(file.path, content))
        with decoding():
            message = dict(protobuf.fields(content))
        if 0 in message or (file.kind == "transaction" and transactions.ID not in message):
            raise CorruptError("it is not a valid message")
    except CorruptError as error:
        return Damage("corrupt", f"it is cut off or overwritten: {error}")
    return None


def _deletions(file: File, offsets: Collection[int]) -> Damage | None:
    if file.rows and len(offsets) != file.rows:
        return Damage("corrupt", f"it deletes {counted(len(offsets), 'row')} instead of {file.rows:,}")
    if file.of_rows and (last := max(offsets, default=0)) >= file.of_rows:
        return Damage("corrupt", f"it deletes row {last:,} of a fragment with {file.of_rows:,}")
    return None


def deleted_rows(path: str, content: bytes) -> Collection[int]:
    """Decode a deletion file."""
    with decoding():
        if path.endswith(".arrow"):
            offsets = pa.ipc.open_file(content).read_all().column("row_id")
            offsets.validate(full=True)
            if offsets.type != pa.uint32() or offsets.null_count:
                raise CorruptError("it holds no row offsets")
            return set(offsets.to_pylist())
        return bitmap(content)


def stands_alone(store: Store, path: str) -> bool:
    """Say whether a file is of Lance's second format, which can be read without its table."""
    size = store.size(path) or 0
    found = format_of(store.read(path, size - FOOTER, FOOTER)) if size >= FOOTER else None
    return found is not None and found >= SECOND_FORMAT


def unlisted_files(store: Store, folder: File) -> list[File]:
    """Return the files that an index segment of an old writer has or must have."""
    paths = set(store.under(folder.path))
    index, auxiliary = f"{folder.path}/index.idx", f"{folder.path}/auxiliary.idx"
    if auxiliary in paths or (index in paths and stands_alone(store, index)):
        paths |= {index, auxiliary}  # without one of them, pylance ignores the vector index, so no query shows it
    return [File(folder.root, path, folder.kind) for path in sorted(paths)]
