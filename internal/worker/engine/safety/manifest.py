"""Reads what pylance does not show of a manifest: its feature flags, and the index segments that pylance ignores."""

from __future__ import annotations

import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from lance import LanceDataset

from engine.table import Table

# Fields of Lance's protobuf messages.
INDEX_SECTION, READER_FLAGS, WRITER_FLAGS = 6, 9, 10  # of Manifest
FRAGMENTS, CONFIG, BASES = 2, 16, 18  # of Manifest
FILES = 2  # of DataFragment
FILE_PATH, FILE_SIZE, FILE_BASE = 1, 6, 7  # of DataFile
BASE_ID, BASE_PATH = 1, 4  # of BasePath
SEGMENT_ID, SEGMENT_NAME = 1, 3  # of IndexMetadata
VARINT, DELIMITED, WIDTHS = 0, 2, {1: 8, 5: 4}  # wire types
LENGTH = 4  # bytes before each message of the file
LAST_VERSION = 2**64 - 1


@dataclass(frozen=True)
class Flags:
    """The features that a library must know to read a table, and to write it."""

    reader: int = 0
    writer: int = 0

    def __or__(self, other: Flags) -> Flags:
        return Flags(self.reader | other.reader, self.writer | other.writer)

    def __sub__(self, other: Flags) -> Flags:
        return Flags(self.reader & ~other.reader, self.writer & ~other.writer)


def flags(ds: LanceDataset) -> Flags:
    found = top(ds)
    return Flags(found.get(READER_FLAGS, 0), found.get(WRITER_FLAGS, 0))


def segments(table: Table, ds: LanceDataset) -> dict[str, str]:
    """Return the name of the index for the id of each segment."""
    return {uid: entry.get(SEGMENT_NAME, b"").decode() for uid, entry in entries(table, ds).items()}


def entries(table: Table, ds: LanceDataset) -> dict[str, dict[int, Any]]:
    """Return the fields of the IndexMetadata for the id of each segment."""
    offset = top(ds).get(INDEX_SECTION)
    if offset is None:
        return {}
    path = f"_versions/{LAST_VERSION - ds.version:020}.manifest"
    try:
        length = table.files.read(path, offset, LENGTH)
    except OSError as error:
        older = f"_versions/{ds.version}.manifest"  # the first naming scheme
        if not table.files.contains(older):
            raise error from None
        path = older
        length = table.files.read(path, offset, LENGTH)
    size = int.from_bytes(length, "little")
    section = table.files.read(path, offset + LENGTH, size) if size else b""
    found = [dict(fields(entry)) for number, entry in fields(section) if number == 1]
    return {str(uuid.UUID(bytes=dict(fields(e[SEGMENT_ID]))[1])): e for e in found}


def top(ds: LanceDataset) -> dict[int, Any]:
    return dict(fields(ds._ds.serialized_manifest()))


def with_setting(ds: LanceDataset, key: str, value: str) -> bytes:
    """Return the manifest with one more entry in its config."""
    return ds._ds.serialized_manifest() + delimited(CONFIG, delimited(1, key.encode()) + delimited(2, value.encode()))


def with_files_in(ds: LanceDataset, folder: str, sizes: dict[str, int]) -> bytes:
    """Return the manifest with some data files, given by their new sizes, in another base. The last value counts."""
    base = max(ds.base_paths(), default=0) + 1

    def moved(file: bytes) -> bytes:
        size = sizes.get(dict(fields(file))[FILE_PATH].decode())
        return file if size is None else file + numeric(FILE_SIZE, size) + numeric(FILE_BASE, base)

    changed = mapped(ds._ds.serialized_manifest(), FRAGMENTS, lambda fragment: mapped(fragment, FILES, moved))
    return changed + delimited(BASES, numeric(BASE_ID, base) + delimited(BASE_PATH, folder.encode()))


def mapped(message: bytes, number: int, change: Callable[[bytes], bytes]) -> bytes:
    """Change each value of one field, in a message without fields of a fixed width."""
    return b"".join(
        numeric(n, value) if isinstance(value, int) else delimited(n, change(value) if n == number else value)
        for n, value in fields(message)
    )


def numeric(number: int, value: int) -> bytes:
    return encoded(8 * number + VARINT) + encoded(value)


def delimited(number: int, value: bytes) -> bytes:
    return encoded(8 * number + DELIMITED) + encoded(len(value)) + value


def encoded(number: int) -> bytes:
    more, bits = divmod(number, 128)
    return bytes([128 + bits]) + encoded(more) if more else bytes([bits])


def fields(message: bytes) -> Iterator[tuple[int, Any]]:
    """Yield the number and the value of each field, which is an integer or bytes."""
    at = 0
    while at < len(message):
        tag, at = varint(message, at)
        number, wire = divmod(tag, 8)
        if wire == VARINT:
            value, at = varint(message, at)
            yield number, value
            continue
        length, at = varint(message, at) if wire == DELIMITED else (WIDTHS[wire], at)
        if at + length > len(message):
            raise ValueError("a field of the message ends after it")
        yield number, message[at : at + length]
        at += length


def numbers(packed: bytes) -> list[int]:
    """Read a repeated field of integers."""
    found, at = [], 0
    while at < len(packed):
        number, at = varint(packed, at)
        found.append(number)
    return found


def varint(message: bytes, at: int) -> tuple[int, int]:
    """Return the number at an offset, and the offset after it."""
    value = shift = 0
    while True:
        more, bits = divmod(message[at], 128)
        value |= bits << shift
        shift += 7
        at += 1
        if not more:
            return value, at
