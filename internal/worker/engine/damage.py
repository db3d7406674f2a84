"""Finds damaged files. Lance's errors often name none, so after one the files of the newest version are inspected.

A file that only older versions have is never damage: a cleanup may have taken it while the job was reading.
"""

from __future__ import annotations

import contextlib
import re
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TypeVar

from lance import LanceDataset
from lance.fragment import FragmentMetadata, LanceFragment

from engine.outcome import DENIED, UNREACHABLE, Failure, Outcome, brief
from engine.table import Table

# What Lance says of bytes that it cannot decode, and of files that it cannot read.
UNDECODABLE = (
    r"corrupt file|Parser error|failed to decode|Invalid format|invalid magic|out of range for slice"
    r"|file size is too small|for object of size 0 bytes"
)
SIGNS = rf"{UNDECODABLE}|Not found: |failed to fill whole buffer|invalid seek|416 Range Not Satisfiable"

ENDINGS = {"lance": b"LANC", "idx": b"LANC", "arrow": b"ARROW1"}  # the last bytes of a file, by its extension
SEARCH_TIME = 30  # seconds, for each of the two searches
THREADS = 8
REPAIR = "see what can be done with: lancemaster repair"

T = TypeVar("T")


@dataclass(frozen=True)
class File:
    path: str
    size: int | None = None  # as the manifest has it
    index: str = ""  # that it belongs to


def find(table: Table, index: str | None, error: BaseException) -> str | None:
    """Describe the damage behind an error, if there is any.

    The job has read the data and this index. An empty name stands for all indexes, and None for the manifest alone.
    """
    try:
        ds = table.open()
        if index is None:
            return None
        suspects = sorted(files(table, ds, index), key=lambda file: file.path not in str(error))
        found = first(suspects, lambda file: flaw(table, file))
        if not found and (re.search(SIGNS, str(error)) or not isinstance(error, Exception)):
            found = named(suspects, error) or first(reversed(ds.get_fragments()), undecodable)
            found = found or first([file for file in suspects if file.index], lambda file: unreadable(table, file))
        if not found:
            return None
        file, why = found
        if file not in files(table, table.open(), index):
            return None
    except BaseException as again:  # a panic in Lance is no Exception
        return manifest(table, again)
    advice = f"rebuild {file.index} with --replace, or with: lancemaster repair" if file.index else REPAIR
    return f"{table.uri}/{file.path} is damaged: {why}; {advice}"


def files(table: Table, ds: LanceDataset, index: str) -> Iterator[File]:
    """List the files that a job on an index reads, newest first. Those of a clone's source are left out."""
    for d in ds.describe_indices():
        for segment in d.segments if index in ("", d.name) else []:
            if segment.base_id is None:
                folder = f"_indices/{segment.uuid}"
                paths = table.files.under(folder) or ([folder] if segment.size_bytes else [])
                yield from (File(path, index=d.name) for path in paths)
    for fragment in reversed(ds.get_fragments()):
        yield from files_of(fragment.metadata)


def files_of(fragment: FragmentMetadata) -> list[File]:
    found = [File(f"data/{f.path}", f.file_size_bytes) for f in fragment.files if f.base_id is None]
    deletions = fragment.deletion_file
    if deletions and deletions.base_id is None and (path := deletions.path(fragment.id)):
        found.append(File(path))
    return found


def first(items: Iterable[T], check: Callable[[T], tuple[File, str] | None]) -> tuple[File, str] | None:
    end = time.monotonic() + SEARCH_TIME
    pool = ThreadPoolExecutor(THREADS)
    try:
        return next(filter(None, pool.map(lambda item: check(item) if time.monotonic() < end else None, items)), None)
    finally:
        pool.shutdown(cancel_futures=True)


def flaw(table: Table, file: File) -> tuple[File, str] | None:
    """Check the size and the last bytes of a file."""
    if not table.files.contains(file.path):
        return file, "it is missing"
    size, ending = table.files.size(file.path), ENDINGS.get(file.path.rpartition(".")[2])
    if not size:
        return file, "it is empty"
    if file.size and size != file.size:
        return file, f"it has {size:,} bytes instead of {file.size:,}"
    if ending and (size < len(ending) or table.files.read(file.path, size - len(ending), len(ending)) != ending):
        return file, "it is truncated or overwritten"
    return None


def named(suspects: list[File], error: BaseException) -> tuple[File, str] | None:
    """Find the file that an error names, or else the index segment."""
    text = str(error)
    exact = [file for file in suspects if file.path in text and re.search(UNDECODABLE, text)]
    segment = [file for file in suspects if file.index and file.path.split("/")[1] in text]
    return next(((file, brief(error)) for file in exact + segment), None)


def undecodable(fragment: LanceFragment) -> tuple[File, str] | None:
    try:
        for _ in fragment.to_batches():
            pass
    except BaseException as error:  # a panic in Lance is no Exception
        if not re.search(f"{DENIED}|{UNREACHABLE}", str(error)) and (own := files_of(fragment.metadata)):
            return next((file for file in own if file.path in str(error)), own[0]), brief(error)
    return None


def unreadable(table: Table, file: File) -> tuple[File, str] | None:
    """Decode an index file. Those in formats that this reader does not know pass."""
    try:
        for _ in table.files.reader(file.path).read_all().to_batches():
            pass
    except BaseException as error:  # a panic in Lance is no Exception
        if re.search(UNDECODABLE, str(error)) and file.path.rpartition(".")[2] in ENDINGS:
            return file, brief(error)
    return None


def manifest(table: Table, error: BaseException) -> str | None:
    """Describe a table that does not open because its newest manifest cannot be decoded."""
    if isinstance(error, Exception) and not re.search(UNDECODABLE, str(error)):
        return None
    with contextlib.suppress(OSError, ValueError):
        if paths := [path for path in table.files.under("_versions") if re.search(r"/\d+\.manifest$", path)]:
            return f"{table.uri}/{max(paths, key=version_of)} is damaged: {brief(error)}; {REPAIR}"
    return None


def version_of(path: str) -> int:
    number = int(path.removeprefix("_versions/").removesuffix(".manifest"))
    return min(number, 2**64 - 1 - number)  # newer writers count down


def check_indexes(table: Table, ds: LanceDataset, index: str = "", sound: Iterable[str] = ()) -> None:
    """Fail if an index has lost its files, as when a cleanup took them too early. Sound segments are not looked at."""
    known = set(sound)
    segments = {
        s.uuid: d.name
        for d in ds.describe_indices()
        for s in d.segments
        if index in ("", d.name) and s.size_bytes and s.base_id is None and s.uuid not in known
    }
    if lost := {uuid for uuid in segments if not table.files.under(f"_indices/{uuid}")}:
        lost &= {s.uuid for d in table.open().describe_indices() for s in d.segments}
    if lost:
        names = ", ".join(sorted({segments[uuid] for uuid in lost}))
        where = f"{table.uri}/_indices/{min(lost)}"
        raise Failure(Outcome.DAMAGED, f"the files of {names} are missing, as in {where}; rebuild with --replace")
