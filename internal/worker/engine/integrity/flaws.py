"""Checks the structure of one file, and tells errors that prove damage from those that do not."""

from __future__ import annotations

import re
import struct
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

import lance
import pyarrow as pa

from engine.integrity.place import Place
from engine.outcome import DENIED, THROTTLED, UNREACHABLE, Failure, brief
from engine.safety import manifest

WITH_FOOTER = (".lance", ".idx", ".manifest")
FOOTER, MAGIC = 16, b"LANC"  # its length, and its last bytes
TRANSACTION_ID = 2  # its field in a Transaction
NEWER = "[Pp]lease upgrade|cannot be read by this version"  # what Lance says of a format that it does not know
# That, and errors of the store or the process. The numbers are those of a missing file and of a read beyond its end.
NO_DAMAGE = (
    rf"{NEWER}|{DENIED}|{UNREACHABLE}|{THROTTLED}|Resources exhausted"
    r"|status code: (?!404|416)\d{3}|os error (?!2\)|22\))\d+"
)


@dataclass(frozen=True)
class File:
    """A file that a version needs."""

    root: str  # the URI of the table, or of another base
    path: str
    kind: str = field(compare=False)
    size: int | None = field(default=None, compare=False)  # as the manifest has it
    rows: int | None = field(default=None, compare=False)  # that a deletion file deletes


@dataclass(frozen=True)
class Flaw:
    problem: str
    detail: str
    decoded: bool = False  # the file's structure is whole
    offsets: frozenset[int] | None = None  # of the rows in their fragment, if it is known that only they are affected


class CorruptError(Exception):
    """The bytes of a file cannot be decoded."""

    def flaw(self) -> Flaw:
        return Flaw("corrupt", str(self), decoded=True)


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
        raise CorruptError(brief(error)) from error


def inspect(place: Place, file: File) -> Flaw | None:
    """Check the size and the footer of a large file, and all of a small one."""
    try:
        return _inspect(place, file)
    except (OSError, RuntimeError, ValueError):
        if place.size(file.path) is not None:
            raise
    return Flaw("missing", "it is missing")  # since its size was read


def _inspect(place: Place, file: File) -> Flaw | None:
    size = place.size(file.path)
    if not size:
        return Flaw("missing", "it is missing") if size is None else Flaw("empty", "it is empty")
    # A blob file has no format, and only its least size is known.
    if file.size and (size < file.size or (size > file.size and file.kind != "blob")):
        return Flaw("truncated" if size < file.size else "corrupt", f"it has {size:,} bytes instead of {file.size:,}")
    if file.kind in ("deletion", "transaction"):
        return _small(file, place.read(file.path, 0, size))
    if file.path.endswith(WITH_FOOTER):
        return _footer(file, place.read(file.path, max(size - FOOTER, 0), min(size, FOOTER)))
    return None


def _footer(file: File, footer: bytes) -> Flaw | None:
    if len(footer) == FOOTER and footer.endswith(MAGIC):
        return None
    if not any(footer):
        return Flaw("zeroed", "it ends in zeros")
    return (
        Flaw("corrupt", "its footer is overwritten") if file.size else Flaw("truncated", "it is cut off or overwritten")
    )


def _small(file: File, content: bytes) -> Flaw | None:
    if not any(content):
        return Flaw("zeroed", "it holds only zeros")
    try:
        if file.kind == "transaction":
            with decoding():
                if TRANSACTION_ID not in dict(manifest.fields(content)):
                    raise CorruptError("it holds no transaction")
        elif (count := len(deleted_rows(file.path, content))) != (file.rows or count):
            return Flaw("corrupt", f"it deletes {count:,} rows instead of {file.rows:,}")
    except CorruptError as error:
        return Flaw("corrupt", f"it is cut off or overwritten: {error}")
    return None


def deleted_rows(path: str, content: bytes) -> Collection[int]:
    """Decode a deletion file."""
    with decoding():
        if path.endswith(".arrow"):
            return set(pa.ipc.open_file(content).read_all().column(0).to_pylist())
        return bitmap(content)


def format_of(footer: bytes) -> tuple[int, int] | None:
    """Return the major and minor version at the end of a file of Lance."""
    return struct.unpack("<HH", footer[-8:-4]) if len(footer) >= FOOTER and footer.endswith(MAGIC) else None


def bitmap(content: bytes) -> Collection[int]:
    """Decode a Roaring bitmap. The module is new in pylance 15, and older ones must be able to import this one."""
    return lance.bitmap.Bitmap._from_bytes(content)  # type: ignore[attr-defined, no-any-return]
