"""Keeps compaction from spreading damage, and cleanup from removing what a repair would need."""

from __future__ import annotations

from collections.abc import Iterable

from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine.damage import REPAIR
from engine.integrity.flaws import CorruptError, File, Flaw, inspect
from engine.integrity.lines import Line, Roots, Version
from engine.integrity.reading import Reader
from engine.integrity.survey import each
from engine.job import Job
from engine.outcome import Failure, Outcome


def check_compaction(job: Job, ds: LanceDataset, fragments: set[int]) -> None:
    """Check the files that a compaction would copy. It decodes them itself, but trusts their sizes and deletions."""
    if fragments and (version := Line(Roots(job.table)).at(ds.version)):
        refuse(version, structure(version, (version.fragments[number] for number in sorted(fragments))), "")


def check_cleanup(job: Job, ds: LanceDataset, going: set[int]) -> None:
    """Check the newest version, and decode its files that came with the versions that go.

    Afterwards no version is left from before those files. So each is decoded once in its life.
    """
    line = Line(Roots(job.table))
    head, oldest = line.at(ds.version), line.at(min(going))
    if not head:
        return
    first_kept = next(filter(None, map(line.at, (n for n in line.whole if n > max(going)))), head)
    came = files(first_kept) - files(oldest)
    flaws = structure(head, head.fragments.values())
    if not flaws:
        job.supervisor.progress("reading data")
        reader = Reader(head)
        fresh = [f for f in head.fragments.values() if came.intersection(head.data_files(f))]
        flaws = measure_blobs(reader, fresh) or reader.check(fresh)
    refuse(head, flaws, "no version was removed: ")


def measure_blobs(reader: Reader, fragments: list[FragmentMetadata]) -> dict[File, Flaw]:
    """The reader needs the sizes of blobs to bound its batches."""
    for fragment in fragments:
        try:
            reader.blob_files(fragment)
        except CorruptError as error:
            return {reader.version.data_files(fragment)[0]: error.flaw()}
    return {}


def files(version: Version | None) -> set[File]:
    return {file for f in version.fragments.values() for file in version.data_files(f)} if version else set()


def structure(version: Version, fragments: Iterable[FragmentMetadata]) -> dict[File, Flaw]:
    roots = version.line.roots
    wanted = [file for fragment in fragments for file in version.files_of(fragment)]
    found = each(roots.own, wanted, lambda file: inspect(roots[file.root], file))
    return {file: flaw for file, flaw in zip(wanted, found, strict=True) if flaw}


def refuse(version: Version, flaws: dict[File, Flaw], before: str) -> None:
    if not flaws:
        return
    line = Line(version.line.roots)  # others may have replaced and cleaned up a file meanwhile
    head = line.at(max(line.whole)) or version
    needed = {file for fragment in head.fragments.values() for file in head.files_of(fragment)}
    for file, flaw in flaws.items():
        if file in needed:
            damage = f"{file.root}/{file.path} is damaged: {flaw.detail}"
            raise Failure(Outcome.DAMAGED, f"{before}{damage}; {REPAIR}")
