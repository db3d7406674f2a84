"""Refuses a table that needs a newer Lance. internal/lance/newer.go gives the same verdict before there is a job."""

from __future__ import annotations

import functools
import json
from pathlib import Path

import lance
from lance import LanceDataset

from engine.job import Job
from engine.lancelib import manifest
from engine.lancelib.manifest import Flags, ManifestFile
from engine.message import Message, Reason
from engine.outcome import Refusal


def too_new(why: str) -> Refusal:
    """The master adds the next step, which is the same for all."""
    return Refusal(Reason.LANCE_TOO_NEW, why)


@functools.cache
def accepted_flags() -> int:
    """In the source tree the file is a link. A worker writes its own copy there."""
    return sum(1 << bit for bit in json.loads(Path(__file__).with_suffix(".json").read_text())["flags"])


def check_flags(flags: Flags, where: str = "the table") -> None:
    """Lance looks at the writer flags only when it commits, and cleanups and repairs also work without that."""
    if unknown := (flags.reader | flags.writer) & ~accepted_flags():
        bits = ", ".join(str(bit) for bit in range(unknown.bit_length()) if unknown >> bit & 1)
        raise too_new(f"{where} has feature flag {bits}, which pylance {lance.__version__} lacks")


def check_manifest(path: str, stored: ManifestFile) -> None:
    """Refuse a version of which it is not known which files it needs."""
    check_flags(stored.flags, path)
    if manifest.FRAGMENT_TREE in stored.fields:
        raise too_new(f"{path} lists its fragments in other files")


def unwritable(ds: LanceDataset) -> dict[str, Message]:
    """Return the indexes that this pylance reads, but cannot write."""
    why = too_new(f"it holds further columns, which pylance {lance.__version__} cannot write").message
    return {d.name: why for d in ds.describe_indices() if any(segment.covering_fields for segment in d.segments)}


def readable_segments(ds: LanceDataset) -> set[str]:
    """Return their ids. Lance ignores those of an unknown type or format."""
    return {segment.uuid for index in ds.describe_indices() for segment in index.segments}


def check_segments(job: Job, ds: LanceDataset) -> None:
    """Refuse a table with index segments that this pylance ignores. A commit beside one can make searches fail."""
    seen = readable_segments(ds) | job.damaged
    if hidden := sorted({name for uid, name in job.stored_segments(ds).items() if uid not in seen}):
        raise too_new(f"pylance {lance.__version__} cannot read all of {', '.join(hidden)}")
