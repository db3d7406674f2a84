"""Keeps compaction from spreading damage, and cleanup from removing what a repair would need."""

from __future__ import annotations

import bisect
from collections.abc import Callable, Iterable

from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine.damage.archive import Archive, in_the_way
from engine.damage.diagnosis import described
from engine.damage.reading import Reader
from engine.damage.structure import CorruptError, Damage, File, inspect, unchecked
from engine.damage.versions import History, Roots, Version
from engine.job import Job
from engine.lancelib.files import Store
from engine.message import Message
from engine.outcome import Failure, Outcome
from engine.report import counted

Check = Callable[[Store, File], Damage | None]


def check_compaction(job: Job, ds: LanceDataset, fragments: set[int], archive: Archive) -> set[int]:
    """Check the files that a compaction would copy. It decodes them itself, but trusts their sizes and deletions.

    Return the fragments that it must leave out, since they have an archived file.
    """
    if not fragments or not (version := History(Roots(job.table)).at(ds.version)):
        return set()
    live = [version.fragments[number] for number in sorted(fragments & version.fragments.keys())]
    refuse(version, structure(version, live, archive.inspect), "")
    return {fragment.id for fragment in live if archive.is_needed_by(version, fragment)}


def check_cleanup(job: Job, ds: LanceDataset, going: set[int]) -> dict[int, Message]:
    """Check the newest version, and decode its files that came with the versions that go.

    Afterwards no version is left from before those files. So each is decoded once in its life. An archived file
    cannot be, so if it has replaced others, the last version with those must stay. Return such versions.
    """
    history = History(Roots(job.table))
    head = history.at(ds.version)
    if not head:
        return {}
    later = history.whole[bisect.bisect_right(history.whole, max(going, default=ds.version)) :]
    first_kept = next(filter(None, map(history.at, later)), head)
    span = [number for number in history.whole if min(going, default=ds.version) <= number <= first_kept.number]
    archive = Archive()
    damages = structure(head, head.fragments.values(), archive.inspect)
    if not damages:
        job.supervisor.progress("reading data")
        oldest = min(going - sources_of(archive.unread, history, span), default=first_kept.number)
        came = files(first_kept) - files(history.at(oldest))
        reader = Reader(head)
        fresh = [f for f in head.fragments.values() if came.intersection(head.data_files(f))]
        damages = archive.decode(head, fresh, lambda some: measure_blobs(reader, some) or reader.check(some))
    refuse(head, damages, "no version was removed: ")
    sources = going.intersection(sources_of(archive.unread, history, span))
    if not sources:
        return {}
    lead = f"kept {counted(len(sources), 'version')} with the sources of rows that cannot be checked: "
    return dict.fromkeys(sources, in_the_way(archive.paths).after(lead))


def sources_of(wanted: set[File], history: History, span: list[int]) -> set[int]:
    """Return the versions of a span whose successors have replaced data files with one of the wanted."""
    if not wanted or not span[1:]:
        return set()
    first, last = files(history.at(span[0])), files(history.at(span[-1]))
    came = wanted & last - first
    if not span[2:]:
        return {span[0]} if came and first - last else set()
    middle = len(span) // 2
    return sources_of(came, history, span[: middle + 1]) | sources_of(came, history, span[middle:])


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


def structure(version: Version, fragments: Iterable[FragmentMetadata], check: Check = inspect) -> dict[File, Damage]:
    roots = version.history.roots
    wanted = [file for fragment in fragments for file in version.files_of(fragment)]
    found = roots.own.each(wanted, lambda file: check(roots[file.root], file))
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
