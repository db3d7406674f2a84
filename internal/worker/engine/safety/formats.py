"""Refuses a table that needs another Lance. internal/lance/newer.go gives the same verdict before there is a job."""

from __future__ import annotations

import contextlib
import functools
import json
import re
from pathlib import Path
from typing import Any

import lance
from lance import LanceDataset

from engine import pin
from engine.job import Job
from engine.lancelib import manifest, protobuf
from engine.lancelib.manifest import Flags, ManifestFile
from engine.message import Message, Reason
from engine.outcome import Refusal
from engine.safety import compatibility

LOOK_BACK = 256  # versions, among which a newer writer of an unstable format is looked for


def too_new(why: str) -> Refusal:
    """The master adds the next step, which is the same for all."""
    return Refusal(Reason.LANCE_TOO_NEW, why)


@functools.cache
def measured() -> dict[str, Any]:
    """In the source tree the file is a link. A worker writes its own copy there."""
    return dict(json.loads(Path(__file__).with_suffix(".json").read_text()))


@functools.cache
def accepted_flags() -> int:
    return sum(1 << bit for bit in measured()["flags"])


def check_table(job: Job, ds: LanceDataset) -> None:
    """Refuse a table whose newest version this pylance would misread, or write in a way that its application does."""
    check_flags(manifest.flags(ds))
    head = manifest.of(ds)
    name = unstable_format(head)
    if not name:
        return
    check_older(name, min(release_of(head), compatibility.reader(job.request)))
    earlier = [ref["version"] for ref in ds.version_refs() if ref["version"] < ds.version][-LOOK_BACK:]

    def check_version(version: int) -> None:
        with contextlib.suppress(FileNotFoundError, LookupError, TypeError, ValueError):  # it is gone, or damaged
            path, stored = manifest.stored(job.table, version)
            check_newer(stored, path)

    check_newer(head, "the table")
    list(job.table.files.each(earlier, check_version))  # a commit of another program may have followed its files


def unstable_format(stored: ManifestFile) -> str:
    """Return a version of the file format that a manifest uses, if each release of Lance changes it under that name."""
    names = {dict(protobuf.fields(stored.fields.get(manifest.DATA_FORMAT, b""))).get(2, b"").decode()}
    if stored.flags.reader & manifest.MIXED_FILE_FORMATS:
        files = (file for fragment in stored.fragments() for file in protobuf.repeated(fragment, manifest.FILES))
        described = (dict(protobuf.fields(file)) for file in files)
        names |= {f"{file.get(manifest.FILE_MAJOR, 0)}.{file.get(manifest.FILE_MINOR, 0)}" for file in described}
    return min(names.intersection(measured()["unstable"]), default="")


def release_of(stored: ManifestFile) -> compatibility.Version:
    """Return the Lance that has written a manifest. One that does not say counts as ours."""
    release = re.match(r"\d+\.\d+", stored.writer)
    return compatibility.version(release[0] if release else pin.PYLANCE)


def check_newer(stored: ManifestFile, where: str) -> None:
    if release_of(stored) > compatibility.version(pin.PYLANCE) and (name := unstable_format(stored)):
        why = f"{where} has the unstable file format {name} as Lance {stored.writer} writes it"
        raise too_new(f"{why}, which pylance {lance.__version__} may misread")


def check_older(name: str, release: compatibility.Version) -> None:
    """Refuse an unstable format, if there is one, for an older application."""
    if name and release < compatibility.version(pin.PYLANCE):
        raise Refusal(
            Reason.READER_TOO_OLD,
            f"the table has the unstable file format {name}, which differs between its application's Lance "
            f"{'.'.join(map(str, release))} and pylance {lance.__version__}",
            "copy its rows into a table with a stable format",
        )


def check_flags(flags: Flags, where: str = "the table") -> None:
    """Lance looks at the writer flags only when it commits, and cleanups and repairs also work without that."""
    if unknown := (flags.reader | flags.writer) & ~accepted_flags():
        bits = ", ".join(str(bit) for bit in range(unknown.bit_length()) if unknown >> bit & 1)
        raise too_new(f"{where} has feature flag {bits}, which pylance {lance.__version__} lacks")


def check_manifest(path: str, stored: ManifestFile) -> None:
    """Refuse a version of which it is not known which files it needs. For blobs, only its rows tell that."""
    check_flags(stored.flags, path)
    check_newer(stored, path)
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
    if hidden := sorted({name for uid, name in manifest.segments(job.table, ds).items() if uid not in seen}):
        raise too_new(f"pylance {lance.__version__} cannot read all of {', '.join(hidden)}")
