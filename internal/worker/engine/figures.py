"""Measures the bytes that a commit has written and replaced. The master's space budget rests on them.

Also counts the requests of a job, for the master's account.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator

from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine.job import Job
from engine.lancelib import disk
from engine.lancelib.private import data_path, store_requests
from engine.lancelib.table import Table

# Index segments and data files by their paths in the table, with their sizes. Old writers noted none.
Sizes = dict[str, int | None]


def segments(ds: LanceDataset) -> Sizes:
    return {f"_indices/{s.uuid}": s.size_bytes for d in ds.describe_indices() for s in d.segments}


def segments_over(ds: LanceDataset, fragments: set[int]) -> Sizes:
    found = (s for d in ds.describe_indices() for s in d.segments if fragments.intersection(s.fragment_ids))
    return {f"_indices/{s.uuid}": s.size_bytes for s in found}


def data(fragments: Iterable[FragmentMetadata]) -> Sizes:
    return {f"data/{data_path(file)}": file.file_size_bytes for f in fragments for file in f.files}


def segments_before(ds: LanceDataset, fallback: Sizes) -> Sizes:
    """Return the segments of the previous version. Others may have committed since the job read the fallback."""
    with contextlib.suppress(OSError, ValueError):
        return segments(ds.checkout_version(ds.version - 1))
    return fallback


def count(job: Job, before: Sizes, after: Sizes, **more: int) -> None:
    """Add the difference that one commit made to the figures of its job."""
    written = total(job.table, {path: size for path, size in after.items() if path not in before})
    replaced = total(job.table, {path: size for path, size in before.items() if path not in after})
    job.count(bytes_written=written, bytes_replaced=replaced, **more)


def total(table: Table, sizes: Sizes) -> int:
    def measure(path: str) -> int:
        with contextlib.suppress(OSError, ValueError):  # the commit stands all the same
            return table.files.folder_size(path) if path.startswith("_indices/") else table.files.size(path) or 0
        return 0

    known = sum(size or 0 for size in sizes.values())
    return known + sum(table.files.each([path for path, size in sizes.items() if not size], measure))


@contextlib.contextmanager
def counting_requests(job: Job) -> Iterator[None]:
    """Add the requests to object stores to the figures. A process does one job at a time."""
    if disk.local(job.table.uri):
        yield
        return
    before = store_requests()
    try:
        yield
    finally:
        if made := store_requests() - before:
            job.figures["requests"] = made
