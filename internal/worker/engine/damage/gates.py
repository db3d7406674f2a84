"""Keeps compaction from spreading damage, and cleanup from removing what a repair would need."""

from __future__ import annotations

import bisect
from collections.abc import Iterable

from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine.damage.diagnosis import described
from engine.damage.reading import Reader
from engine.damage.structure import CorruptError, Damage, File, inspect, unchecked
from engine.damage.versions import History, Roots, Version
from engine.job import Job
from engine.outcome import Failure, Outcome


def check_compaction(job: Job, ds: LanceDataset, fragments: set[int]) -> None:
    """Check the files that a compaction would copy. It decodes them itself, but trusts their sizes and deletions."""
    if fragments and (version := History(Roots(job.table)).at(ds.version)):
        live = sorted(fragments & version.fragments.keys())
        refuse(version, structure(version, (version.fragments[number] for number in live)), "")


def check_cleanup(job: Job, ds: LanceDataset, going: set[int]) -> None:
    """Check the newest version, and decode its files that came with the versions that go.

    Afterwards no version is left from before those files. So each is decoded once in its life.
    """
    history = History(Roots(job.table))
    head, oldest = history.at(ds.version), history.at(min(going, default=ds.version))
    if not head:
        return
    later = history.whole[bisect.bisect_right(history.whole, max(going, default=ds.version)) :]
    first_kept = next(filter(None, map(history.at, later)), head)
    came = files(first_kept) - files(oldest)
    damages = structure(head, head.fragments.values())
    if not damages:
        job.supervisor.progress("reading data")
        reader = Reader(head)
        fresh = [f for f in head.fragments.values() if came.intersection(head.data_files(f))]
        damages = measure_blobs(reader, fresh) or reader.check(fresh)
    refuse(head, damages, "no version was removed: ")


def measure_blobs(reader: Reader, fragments: list[FragmentMetadata]) -> dict[File, Damage]:
    """The reader needs the sizes of blobs to bound its batches."""
    for fragment in fragments:
        try:
            reader.blob_files(fragment)
        except CorruptError as error:
            return {reader.version.data_files(fragment)[0]: error.damage()}
    return {}


def files(version: Version | None) -> set[File]:
    return {file for f in version.fragments.values() for file in version.data_files(f)} if version else set()


def structure(version: Version, fragments: Iterable[FragmentMetadata]) -> dict[File, Damage]:
    roots = version.history.roots
    wanted = [file for fragment in fragments for file in version.files_of(fragment)]
    found = roots.own.each(wanted, lambda file: inspect(roots[file.root], file))
    return {file: damage for file, damage in zip(wanted, found, strict=True) if damage}


def refuse(version: Version, damages: dict[File, Damage], before: str) -> None:
    if not damages:
        return
    history = History(version.history.roots)  # others may have replaced and cleaned up a file meanwhile
    head = history.at(max(history.whole)) or version
    needed = {file for fragment in head.fragments.values() for file in head.files_of(fragment)}
    for file, damage in damages.items():
        if file in needed:
            if not damage.proven:
                raise unchecked(before + file.path, damage.detail)
            raise Failure(Outcome.DAMAGED, described(file, damage).after(before))
