"""Reads and edits what pylance does not show of a manifest, such as feature flags and ignored index segments."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import json
import struct
import uuid
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any
from weakref import WeakKeyDictionary

from lance import LanceDataset

from engine.lancelib.files import Store
from engine.lancelib.private import bitmap, serialized_manifest
from engine.lancelib.protobuf import delimited, fields, mapped, numbers, numeric, padded, repeated, replaced
from engine.lancelib.table import Table

# Fields of the protobuf message Manifest.
SCHEMA = 1
FRAGMENTS = 2
VERSION = 3
SCHEMA_METADATA = 5
INDEX_SECTION = 6
TIMESTAMP = 7
READER_FLAGS = 9
WRITER_FLAGS = 10
LAST_FRAGMENT = 11  # the highest id that was ever used
TRANSACTION_FILE = 12
WRITER = 13
NEXT_ROW_ID = 14
DATA_FORMAT = 15
CONFIG = 16
BASES = 18
TABLE_METADATA = 19
BRANCH = 20
FRAGMENT_TREE = 22
TRANSACTION_SECTION = 23
TRANSACTION_SECTIONS = (21, TRANSACTION_SECTION)
CLUSTERING = 25
# Of DataFragment and its parts, and of BasePath.
FRAGMENT_ID = 1
FILES = 2
DELETIONS = 3
PHYSICAL_ROWS = 4
OVERLAYS = 11
OVERLAY_FILE = 1
DELETIONS_BASE = 7
FILE_PATH = 1
FILE_MAJOR = 4
FILE_MINOR = 5
FILE_SIZE = 6
FILE_BASE = 7
BASE_ID = 1
BASE_NAME = 2
BASE_IS_TABLE = 3
BASE_PATH = 4
# Of DeletionFile.
DELETIONS_TYPE = 1
DELETIONS_READ_VERSION = 2
DELETIONS_ID = 3
DELETIONS_COUNT = 4
DELETIONS_PATH = 5
DELETIONS_INLINE = 8
# Of Field.
COLUMN = (2, 3, 4, 5, 6)  # its name, id, parent, type and nullability
FIELD_TYPE = 5
FIELD_DICTIONARY = 8
PRIMARY_KEY = 12
# Of IndexMetadata.
SEGMENT_ID = 1
SEGMENT_FIELDS = 2
SEGMENT_NAME = 3
SEGMENT_READ_VERSION = 4
SEGMENT_COVERAGE = 5
SEGMENT_DETAILS = 6
SEGMENT_VERSION = 7
SEGMENT_BASE = 9
SEGMENT_FILES = 10
SEGMENT_COVERING = 11

LENGTH = 4  # bytes before each message of the file
SECTIONS = 3  # of a file: the indexes, the transaction and the manifest
FOOTER = 16  # bytes
MAGIC = b"LANC"
NEWEST_FOOTER = (0, 2)  # the major and minor version of a manifest file
DETACHED = 2**63  # the bit of such a version's number
LAST_VERSION = 2**64 - 1
LATEST = "_latest.manifest"  # a copy of the newest one, which is all that Lance before 0.10 reads
HINT = "_versions/latest_version_hint.json"
# A version number alone is no identity, since a table can be created again.
IDENTITY = (VERSION, TIMESTAMP, TRANSACTION_FILE, READER_FLAGS, WRITER_FLAGS)

_last_read: WeakKeyDictionary[Table, tuple[str, ManifestFile]] = WeakKeyDictionary()


@dataclass(frozen=True)
class Flags:
    """The features that a library must know to read a table, and to write it."""

    reader: int = 0
    writer: int = 0

    def __or__(self, other: Flags) -> Flags:
        return Flags(self.reader | other.reader, self.writer | other.writer)

    def __sub__(self, other: Flags) -> Flags:
        return Flags(self.reader & ~other.reader, self.writer & ~other.writer)


DELETION_FILES = Flags(1, 1)
HAS_CONFIG = Flags(writer=1 << 3)
STABLE_ROW_IDS = 1 << 1  # of the reader flags
MIXED_FILE_FORMATS = 1 << 8  # of the reader flags: a data file may have another format than the table
MANAGED_BLOBS = 1 << 14  # of the reader flags: only the rows tell which blobs are in use
BASE_PATHS = Flags(1 << 4, 1 << 4)  # each clone has it
# Each commit of pylance 15 derives this from the table's indexes, also from those that Lance 14 maintains without it.
ROW_ADDRESS_INDEXES = Flags(writer=1 << 18)
SETS_ROW_ADDRESS_INDEXES = 15  # the first Lance that does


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
    section = stored_for(table, ds)[1].index_section() if table.cached else read_section(table, ds.version, offset)
    found = [dict(fields(entry)) for number, entry in fields(section) if number == 1]
    return {str(uuid.UUID(bytes=dict(fields(e[SEGMENT_ID]))[1])): e for e in found}


def read_section(table: Table, version: int, offset: int) -> bytes:
    path = f"_versions/{LAST_VERSION - version:020}.manifest"
    try:
        length = table.files.read(path, offset, LENGTH)
    except OSError as error:
        older = f"_versions/{version}.manifest"  # the first naming scheme
        if not table.files.contains(older):
            raise error from None
        path = older
        length = table.files.read(path, offset, LENGTH)
    size = int.from_bytes(length, "little")
    return table.files.read(path, offset + LENGTH, size) if size else b""


def top(ds: LanceDataset) -> Mapping[int, Any]:
    return last_values(serialized_manifest(ds))


@functools.lru_cache(maxsize=1)
def last_values(message: bytes) -> Mapping[int, Any]:
    """Several guards ask about the same manifest, which may have many fragments."""
    return dict(fields(message))


def with_setting(ds: LanceDataset, key: str, value: str) -> bytes:
    """Return the manifest with one more entry in its config."""
    return serialized_manifest(ds) + setting(key, value)


def setting(key: str, value: str) -> bytes:
    return delimited(CONFIG, delimited(1, key.encode()) + delimited(2, value.encode()))


def with_files_in(ds: LanceDataset, folder: str, sizes: dict[str, int]) -> bytes:
    """Return the manifest with some data files, given by their new sizes, in another base. The last value counts."""
    base = max(ds.base_paths(), default=0) + 1

    def moved(file: bytes) -> bytes:
        size = sizes.get(dict(fields(file))[FILE_PATH].decode())
        return file if size is None else file + numeric(FILE_SIZE, size) + numeric(FILE_BASE, base)

    changed = mapped(serialized_manifest(ds), FRAGMENTS, lambda fragment: mapped(fragment, FILES, moved))
    return changed + delimited(BASES, numeric(BASE_ID, base) + delimited(BASE_PATH, folder.encode()))


def paths_for(version: int) -> tuple[str, str]:
    """Return where the manifest of a version is in the newer naming scheme, and in the older one."""
    return f"_versions/{LAST_VERSION - version}.manifest", f"_versions/{version}.manifest"


def version_of(path: str) -> int:
    number = int(path.removeprefix("_versions/").removesuffix(".manifest"))
    return min(number, 2**64 - 1 - number)  # newer writers count down


def hinted(store: Store, prefix: str = "") -> int:
    """Return the version that the hint of a table or a branch names, or 0."""
    if not store.contains(prefix + HINT):  # most object stores have none, and pylance tries a failing read four times
        return 0
    try:
        return int(json.loads(store.content(prefix + HINT) or b"")["version"])
    except (FileNotFoundError, KeyError, TypeError, json.JSONDecodeError, UnicodeDecodeError):
        return 0  # Lance does without it, too


def format_of(footer: bytes) -> tuple[int, int] | None:
    """Return the major and minor version at the end of a file of Lance."""
    return struct.unpack("<HH", footer[-8:-4]) if len(footer) >= FOOTER and footer.endswith(MAGIC) else None


def path_like(other: str, version: int) -> str:
    """Return the path of a manifest, in the folder and the naming scheme of another."""
    folder, _, name = other.rpartition("/")
    counts_down = int(name.removesuffix(".manifest")) > LAST_VERSION // 2
    return f"{folder}/{LAST_VERSION - version if counts_down else version}.manifest"


@dataclass(frozen=True)
class StoredSegment:
    id: str
    name: str
    base: int | None
    read_version: int
    fields: tuple[int, ...]  # of which it holds values, its key first
    fragments: frozenset[int]
    files: dict[str, int]  # with their sizes; old writers list none
    type_url: str  # of its details; old writers have none

    @classmethod
    def parse(cls, entry: bytes) -> StoredSegment:
        found = dict(fields(entry))
        listed = [dict(fields(file)) for file in repeated(entry, SEGMENT_FILES)]
        sizes = {file[1].decode(): file.get(2, 0) for file in listed}
        return cls(
            id=str(uuid.UUID(bytes=dict(fields(found[SEGMENT_ID]))[1])),
            name=found.get(SEGMENT_NAME, b"").decode(),
            base=found.get(SEGMENT_BASE),
            read_version=found.get(SEGMENT_READ_VERSION, 0),
            fields=tuple(dict.fromkeys(numbers(found.get(SEGMENT_FIELDS, b"") + found.get(SEGMENT_COVERING, b"")))),
            fragments=frozenset(bitmap(found[SEGMENT_COVERAGE]) if found.get(SEGMENT_COVERAGE) else []),
            files=sizes or external_details(found.get(SEGMENT_DETAILS, b"")),
            type_url=dict(fields(found.get(SEGMENT_DETAILS, b""))).get(1, b"").decode(),
        )


def external_details(details: bytes) -> dict[str, int]:
    """Return the file, with its size, in which a large fragment reuse index keeps its details."""
    packed = dict(fields(details))  # a protobuf Any
    if not packed.get(1, b"").endswith(b"FragmentReuseIndexDetails"):
        return {}
    content = dict(fields(packed.get(2, b"")))
    file = dict(fields(content.get(2, b"")))  # its path, offset and size
    return {file[1].decode(): file.get(2, 0) + file.get(3, 0)} if file else {}


class ManifestFile:
    """The bytes of a manifest: its sections, then the message that has their offsets, then the footer."""

    def __init__(self, content: bytes) -> None:
        self.content = content
        self._start = int.from_bytes(content[-FOOTER:-8], "little")
        self.message = self._section(self._start)
        self.fields = dict(fields(self.message))

    def _section(self, offset: int | None) -> bytes:
        if offset is None:
            return b""
        start = offset + LENGTH
        return self.content[start : start + int.from_bytes(self.content[offset:start], "little")]

    @property
    def version(self) -> int:
        return int(self.fields.get(VERSION, 0))

    @property
    def flags(self) -> Flags:
        return Flags(self.fields.get(READER_FLAGS, 0), self.fields.get(WRITER_FLAGS, 0))

    @property
    def committed(self) -> float:
        """Return when it was committed, by the writer's clock."""
        stamp = dict(fields(self.fields.get(TIMESTAMP, b"")))
        return float(stamp.get(1, 0) + ctypes.c_int32(stamp.get(2, 0)).value / 1e9)  # protobuf drops the other bits

    @property
    def writer(self) -> str:
        """Return the version of Lance that wrote it. The oldest ones note none."""
        return str(dict(fields(self.fields.get(WRITER, b""))).get(2, b"").decode())

    @property
    def writer_major(self) -> int:
        return int(self.writer.partition(".")[0] or 0)

    @property
    def transaction_file(self) -> str:
        return str(self.fields.get(TRANSACTION_FILE, b"").decode())

    def inline_transaction(self) -> bytes:
        """Return the copy of the transaction file that newer writers include."""
        return next((self._section(self.fields[n]) for n in TRANSACTION_SECTIONS if n in self.fields), b"")

    def fragments(self) -> list[bytes]:
        return repeated(self.message, FRAGMENTS)

    def fragment_ids(self) -> set[int]:
        return {dict(fields(fragment)).get(FRAGMENT_ID, 0) for fragment in self.fragments()}

    @property
    def schema_metadata(self) -> dict[bytes, bytes]:
        entries = [dict(fields(entry)) for entry in repeated(self.message, SCHEMA_METADATA)]
        return {entry.get(1, b""): entry.get(2, b"") for entry in entries}

    def index_section(self) -> bytes:
        return self._section(self.fields.get(INDEX_SECTION))

    def index_entries(self) -> list[bytes]:
        return repeated(self.index_section(), 1)

    def segments(self) -> list[StoredSegment]:
        return [StoredSegment.parse(entry) for entry in self.index_entries()]

    def own_paths(self) -> list[str]:
        """Return what it names beside the files of its fragments, in whichever base that is."""
        return [f"_transactions/{self.transaction_file}", *self.index_paths()]

    def index_paths(self) -> list[str]:
        return [f"_indices/{segment.id}" for segment in self.segments()]

    def columns(self) -> list[tuple[Any, ...]]:
        """Return what gives the columns of a data file their meaning."""
        return [tuple(map(dict(fields(column)).get, COLUMN)) for column in repeated(self.message, SCHEMA)]

    def has_primary_key(self) -> bool:
        return any(dict(fields(column)).get(PRIMARY_KEY) for column in repeated(self.message, SCHEMA))

    def with_message(self, message: bytes) -> ManifestFile:
        return assembled(self.content[: self._start], message, self.content[-8:])

    def with_fields(self, values: Mapping[int, int | bytes | None]) -> ManifestFile:
        return self.with_message(replaced(self.message, values))

    def with_fragments(self, fragments: Mapping[int, bytes]) -> ManifestFile:
        """Lance keeps them in the order of their ids."""
        listed = b"".join(delimited(FRAGMENTS, fragments[number]) for number in sorted(fragments))
        return self.with_message(replaced(self.message, {FRAGMENTS: None}) + listed)

    def without_transaction(self) -> ManifestFile:
        """Remove the bytes of its copy too. In the remains of a damaged manifest, they would name the wrong commit."""
        sections = self.content[: self._start]
        if copy := self.inline_transaction():
            before, _, after = sections.rpartition(len(copy).to_bytes(LENGTH, "little") + copy)
            sections = before + bytes(LENGTH + len(copy)) + after if after else before
        message = replaced(self.message, dict.fromkeys((TRANSACTION_FILE, *TRANSACTION_SECTIONS)))
        return assembled(sections, message, self.content[-8:])

    def with_schema_metadata(self, metadata: Mapping[bytes, bytes]) -> ManifestFile:
        message = replaced(self.message, {SCHEMA_METADATA: None})
        for key, value in metadata.items():
            message += delimited(SCHEMA_METADATA, replaced(b"", {1: key or None, 2: value or None}))
        return self.with_message(message)

    def with_index_entries(self, entries: list[bytes]) -> ManifestFile:
        """Add another index section. The old one stays, so that the offsets of the other sections do."""
        if entries == self.index_entries():
            return self
        section = b"".join(delimited(1, entry) for entry in entries)
        before = self.content[: self._start] + len(section).to_bytes(LENGTH, "little") + section
        return assembled(before, replaced(self.message, {INDEX_SECTION: self._start}), self.content[-8:])

    def with_flags(self, new: Flags) -> ManifestFile:
        return self.with_fields({READER_FLAGS: new.reader or None, WRITER_FLAGS: new.writer or None})

    def without_flags(self, unwanted: Flags) -> ManifestFile:
        """Clear writer flags. The file keeps its size, which readers may have seen."""
        others = replaced(self.message, {WRITER_FLAGS: None})
        field = numeric(WRITER_FLAGS, (self.flags - unwanted).writer)
        return self.with_message(others + padded(field, len(self.message) - len(others)))


def paths_of(fragment: bytes, *, in_bases: bool = True) -> list[str]:
    """Return the files of a fragment, with or without those in the table's other bases."""
    files = repeated(fragment, FILES)
    for overlay in repeated(fragment, OVERLAYS):
        files += repeated(overlay, OVERLAY_FILE)
    described = [dict(fields(file)) for file in files]
    paths = [f"data/{file[FILE_PATH].decode()}" for file in described if in_bases or FILE_BASE not in file]
    found = dict(fields(fragment))
    deletions = dict(fields(found.get(DELETIONS, b"")))
    is_own_file = DELETIONS_BASE not in deletions and DELETIONS_INLINE not in deletions
    if DELETIONS in found and (in_bases or is_own_file):
        paths.append(deletion_path(found.get(FRAGMENT_ID, 0), deletions))
    return paths


def deletion_path(fragment: int, deletions: dict[int, Any]) -> str:
    if DELETIONS_PATH in deletions:
        return str(deletions[DELETIONS_PATH].decode())
    name = f"{fragment}-{deletions.get(DELETIONS_READ_VERSION, 0)}-{deletions.get(DELETIONS_ID, 0)}"
    return f"_deletions/{name}.{'bin' if deletions.get(DELETIONS_TYPE) else 'arrow'}"


def split(content: bytes) -> tuple[bytes, bytes]:
    """Return the sections and the message of a manifest, or raise if they do not add up to its size."""
    start = int.from_bytes(content[-FOOTER:-8], "little")
    length = int.from_bytes(content[start : start + LENGTH], "little")
    if not format_of(content) or start + LENGTH + length + FOOTER != len(content):
        raise ValueError("it is cut off or overwritten")
    return content[:start], content[start + LENGTH : -FOOTER]


def assembled(sections: bytes, message: bytes, file_format: bytes) -> ManifestFile:
    length = len(message).to_bytes(LENGTH, "little")
    return ManifestFile(sections + length + message + len(sections).to_bytes(8, "little") + file_format)


def beginning_of(remains: bytes, like: ManifestFile) -> ManifestFile | None:
    """Return a manifest whose end is damaged, if it is whole up to its time and has the fragments of another.

    Lance writes the fields in the order of their numbers, so that includes the schema metadata and the indexes.
    """
    start = 0
    for _ in range(SECTIONS):
        end = start + LENGTH + int.from_bytes(remains[start : start + LENGTH], "little")
        parts: list[bytes] = []
        with contextlib.suppress(IndexError, KeyError, TypeError, ValueError):
            for number, value in fields(remains[start + LENGTH : end]):
                if number == TIMESTAMP:
                    found = assembled(remains[:start], b"".join(parts), like.content[-8:])
                    if (found.version, found.fragment_ids()) == (like.version, like.fragment_ids()):
                        found.segments()  # they must decode
                        return found
                parts.append(replaced(b"", {number: value}))
        start = end
    return None


def of(ds: LanceDataset) -> ManifestFile:
    """Return the manifest of an open version, without its sections."""
    return assembled(b"", serialized_manifest(ds), struct.pack("<HH", *NEWEST_FOOTER) + MAGIC)


def stored(table: Table, version: int) -> tuple[str, ManifestFile]:
    """Read the manifest of a version, and return its path too."""
    for path in paths_for(version):
        if content := table.files.content(path):
            return path, ManifestFile(content)
    raise FileNotFoundError(f"the manifest of version {version} is gone")


def stored_for(table: Table, ds: LanceDataset) -> tuple[str, ManifestFile]:
    """Read the manifest of an open version. A job that caches reads it only once, if it is that very commit."""
    known = _last_read.get(table) if table.cached else None
    if known and all(known[1].fields.get(field) == top(ds).get(field) for field in IDENTITY):
        return known
    _last_read[table] = stored(table, ds.version)
    return _last_read[table]


def is_at(files: Store, path: str, known: ManifestFile) -> bool:
    """Say whether a file is the manifest of this very commit. Its time tells that, with one short read."""
    if stamp := known.fields.get(TIMESTAMP):
        with contextlib.suppress(OSError, RuntimeError, ValueError):  # it is gone, or shorter
            return bool(files.read(path, known.content.rindex(stamp), len(stamp)) == stamp)
    return files.content(path) == known.content


def transaction(files: Store, of: ManifestFile) -> bytes:
    """Return nothing if it is gone."""
    if inline := of.inline_transaction():
        return inline
    return (files.content(f"_transactions/{of.transaction_file}") if of.transaction_file else None) or b""
