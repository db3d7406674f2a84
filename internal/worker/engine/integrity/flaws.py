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
SECOND_FORMAT = (0, 3)  # the first version in its footer
TRANSACTION_ID = 2  # its field in a Transaction
# What Lance says of a format that it does not know.
NEWER = "[Pp]lease upgrade|cannot be read by this version|Unknown Lance storage version"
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
    of_rows: int | None = field(default=None, compare=False)  # that its fragment has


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
    if file.kind in ("deletion", "transaction") or file.path.endswith(".binpb"):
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
        if file.kind == "deletion":
            return _deletions(file, deleted_rows(file.path, content))
        with decoding():
            message = dict(manifest.fields(content))
        if 0 in message or (file.kind == "transaction" and TRANSACTION_ID not in message):
            raise CorruptError("it is not a valid message")
    except CorruptError as error:
        return Flaw("corrupt", f"it is cut off or overwritten: {error}")
    return None


def _deletions(file: File, offsets: Collection[int]) -> Flaw | None:
    if file.rows and len(offsets) != file.rows:
        return Flaw("corrupt", f"it deletes {len(offsets):,} rows instead of {file.rows:,}")
    if file.of_rows and (last := max(offsets, default=0)) >= file.of_rows:
        return Flaw("corrupt", f"it deletes row {last:,} of a fragment with {file.of_rows:,}")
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


def format_of(footer: bytes) -> tuple[int, int] | None:
    """Return the major and minor version at the end of a file of Lance."""
    return struct.unpack("<HH", footer[-8:-4]) if len(footer) >= FOOTER and footer.endswith(MAGIC) else None


def stands_alone(place: Place, path: str) -> bool:
    """Say whether a file is of Lance's second format, which can be read without its table."""
    size = place.size(path) or 0
    found = format_of(place.read(path, size - FOOTER, FOOTER)) if size >= FOOTER else None
    return found is not None and found >= SECOND_FORMAT


def unlisted_files(place: Place, folder: File) -> list[File]:
    """Return the files that an index segment of an old writer has or must have."""
    paths = set(place.under(folder.path))
    index, auxiliary = f"{folder.path}/index.idx", f"{folder.path}/auxiliary.idx"
    if auxiliary in paths or (index in paths and stands_alone(place, index)):
        paths |= {index, auxiliary}  # without one of them, pylance ignores the vector index, so no query shows it
    return [File(folder.root, path, folder.kind) for path in sorted(paths)]


def bitmap(content: bytes) -> Collection[int]:
    """Decode a Roaring bitmap. The module is new in pylance 15, and older ones must be able to import this one."""
    return lance.bitmap.Bitmap._from_bytes(content)  # type: ignore[attr-defined, no-any-return]
