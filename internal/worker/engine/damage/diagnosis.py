"""Finds the damaged file behind an error. Lance's errors often name none, so the newest version is inspected.

A file that only older versions have is never damage: a cleanup may have taken it while the job was reading.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterable

from lance import LanceDataset

from engine.damage.reading import Reader, check_file
from engine.damage.structure import CorruptError, Damage, File, inspect, unlisted_files
from engine.damage.versions import History, Roots, Version
from engine.lancelib import errors
from engine.lancelib.errors import brief
from engine.lancelib.table import Table
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import Failure, Outcome, Refusal

SEARCH_TIME = 30  # seconds, for each of the two searches


Found = tuple[File, Damage]


def find(table: Table, index: str | None, error: BaseException) -> Message | None:
    """Describe the damage behind an error, or the newer format that looks like damage.

    The job has read the data and this index. An empty name stands for all indexes, and None for the manifest alone.
    """
    with contextlib.suppress(BaseException):  # the first error stands; a panic in Lance is no Exception
        roots = Roots(table)
        history = table.bounded(lambda: History(roots))
        newest = history.manifests[max(history.manifests)]
        if damage := inspect(roots.own, newest):
            return described(newest, damage)
        try:
            head = history.newest()
        except CorruptError as corrupt:
            return described(newest, corrupt.damage())
        except Refusal as refusal:
            return refusal.message if refusal.message.code == Reason.LANCE_TOO_NEW else None
        if index is None:
            return None
        suspects = files_read(head, index)
        found = in_structure(roots, list(suspects), error) or by_decoding(head, list(suspects), error)
        if found and found[1].proven and found[0] in files_read(History(roots).newest(), index):
            return described(*found, suspects[found[0]])
    return None


def described(file: File, damage: Damage, index: str = "") -> Message:
    action = f"rebuild {index} with --replace, or with" if index else "see what can be done with"
    what = f"{file.root}/{file.path} is damaged: {damage.detail}"
    return Message(Reason.TABLE_DAMAGED, what, action, lancemaster("repair", TABLE))


def files_read(head: Version, index: str) -> dict[File, str]:
    """List the table's own files that a job on an index reads, newest first, each with the name of its index."""
    roots = head.history.roots
    found: dict[File, str] = {}
    for segment in head.segments:
        if index in ("", segment.name):
            files = segment.listed or unlisted_files(roots[segment.folder.root], segment.folder)
            found |= dict.fromkeys(files, segment.name)
    for fragment in reversed(head.fragments.values()):
        found |= dict.fromkeys(head.files_of(fragment), "")
    return {file: name for file, name in found.items() if file.root == roots.own.uri}


def in_structure(roots: Roots, suspects: list[File], error: BaseException) -> Found | None:
    deadline = time.monotonic() + SEARCH_TIME
    files = sorted(suspects, key=lambda file: file.path not in str(error))
    for file, damage in zip(files, roots.own.each(files, lambda file: inspect(roots.own, file)), strict=True):
        if damage:
            return file, damage
        if time.monotonic() > deadline:
            break
    return None


def by_decoding(head: Version, suspects: list[File], error: BaseException) -> Found | None:
    if isinstance(error, Exception) and not errors.says(error, errors.SIGNS):
        return None
    deadline = time.monotonic() + SEARCH_TIME
    indexes = [file for file in suspects if file.kind == "index"]
    named = [file for file in suspects if file.path in str(error) and errors.says(error, errors.UNDECODABLE)]
    named += [file for file in indexes if file.path.split("/")[1] in str(error)]
    if named:
        return named[0], Damage("corrupt", brief(error), decoded=True, proven=errors.proves_damage(error))
    for fragment in reversed(head.fragments.values()):
        if time.monotonic() < deadline and (found := Reader(head).check([fragment])):
            return found.popitem()
    for file in indexes:
        if time.monotonic() < deadline and (damage := check_file(head.history.roots, file)) and damage.proven:
            return file, damage
    return None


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
        why = f"the files of {names} are missing, as in {where}"
        raise Failure(Outcome.DAMAGED, why).then("rebuild with --replace")
