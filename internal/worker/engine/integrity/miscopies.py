"""Finds the rows that a compaction has copied wrongly, for as long as a version has its sources, and puts those back.

The sources are not written again, since that would meet the same bug of Lance. They return as new fragments, without
the rows that were deleted since.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import numpy as np
import pyarrow as pa
from lance import LanceDataset, LanceOperation

from engine.damage import misread, sandbox
from engine.damage.archive import Archive
from engine.damage.reading import Reader
from engine.damage.structure import CorruptError, decoding
from engine.damage.versions import History, Location, Version
from engine.integrity import carried, lineage, trail
from engine.integrity.swap import Swap
from engine.integrity.trail import Offsets, Step
from engine.lancelib import manifest, protobuf, sources, transactions
from engine.lancelib.deletions import OFFSET
from engine.lancelib.table import Table
from engine.readback import rows
from engine.readback.rows import Rows

MISREADING = range(9, 16)  # the major versions of Lance that have the bugs of damage/misread.py


@dataclass(frozen=True)
class Copies:
    """Some rows of one fragment, and the address of each in the sources."""

    files: set[str]
    offsets: Offsets
    origins: Offsets


@dataclass
class Miscopy:
    """The rows of one group of a compaction."""

    source: Version
    version: int  # of the compaction
    why: str
    copies: dict[int, Copies] = field(default_factory=dict)  # by the fragment that has them now
    patched: bool = False  # columns were written beside some of them since, which the sources lack

    @property
    def rows(self) -> int:
        return sum(len(copies.offsets) for copies in self.copies.values())

    def __str__(self) -> str:
        return f"the compaction of version {self.version} has copied rows wrongly: {self.why}"


@dataclass(frozen=True)
class Move:
    """Where one group of a compaction has taken its rows from."""

    before: Step
    after: Step
    group: LanceOperation.RewriteGroup

    def origins(self) -> Iterator[tuple[int, Offsets]]:
        """Yield each new fragment, with the former address of each of its rows."""
        read = trail.sources(self.before, self.after, self.group)
        kept = [trail.addresses(number, np.delete(np.arange(count), dropped)) for number, count, dropped in read]
        addresses = np.concatenate(kept)
        for number, count in trail.new_fragments(self.before, self.after, self.group):
            yield number, addresses[:count]
            addresses = addresses[count:]


def fields_at_risk(ds: LanceDataset) -> list[Any]:  # the stub of LanceField is incomplete
    """Lance's known bugs are in nested columns, in blobs, in vectors with NULLs, and in the legacy format."""

    def is_at_risk(column: Any) -> bool:
        is_vector = pa.types.is_fixed_size_list(column.to_arrow().type)
        return bool(column.children()) or (is_vector and ds.data_storage_version == "2.3")

    return [column for column in ds.lance_schema.fields() if is_at_risk(column) or ds.data_storage_version == "0.1"]


class Search:
    """Compares the compactions of a branch with their sources, until it has read so many bytes."""

    def __init__(self, head: Version, most_bytes: float, archive: Archive) -> None:
        self._archive = archive
        self._head = head
        self._left = most_bytes
        self.found: list[Miscopy] = []
        self.unchecked: list[int] = []  # versions

    def run(self, versions: list[int]) -> Search:
        """`versions` are those that have replaced fragments. The oldest come first, since a cleanup takes those."""
        for number in sorted(versions):
            for move in moves_of(self._head.history, number):
                with contextlib.suppress(CorruptError), self._archive.skipping():  # the way of its rows is not known
                    self._follow(move)
                    self._compare(move)
        for miscopy in self.found:
            self._settle(miscopy)
        self.found = [miscopy for miscopy in self.found if miscopy.rows]
        return self

    def _compare(self, move: Move) -> None:
        """Rows that are known to be wrong stay with their first compaction, whose sources are the right ones."""
        made = move.after.version
        source = made.history.at(carried.rows_of(made) or move.before.number)
        fields = fields_at_risk(source.ds) if source else []
        if not source or not fields or not is_in_order(made, move.group):
            return
        old = [source.fragments[number] for number, _, _ in trail.sources(move.before, move.after, move.group)]
        new = [number for number, _ in trail.new_fragments(move.before, move.after, move.group)]
        wrong, what = misread.fragments(source, old)
        why = f"it has misread {what}" if wrong and made.manifest.writer_major in MISREADING else ""
        sizes = [Reader(source).size(fragment) for fragment in old]
        if not why and self._left <= 0:
            self.unchecked.append(made.number)
        elif not why:
            self._left -= sum(sizes)
            width = max(size // max(1, fragment.physical_rows) for size, fragment in zip(sizes, old, strict=True))
            why = compared(source, [fragment.id for fragment in old], made, new, width)
        if why:
            self.found.append(Miscopy(source, made.number, why, dict(self._unclaimed(move))))

    def _unclaimed(self, move: Move) -> Iterator[tuple[int, Copies]]:
        for number, origins in move.origins():
            claimed = [one.copies[number].offsets for one in self.found if number in one.copies]
            offsets = np.setdiff1d(np.arange(len(origins)), np.concatenate([*claimed, origins[:0]]))
            yield number, Copies(lineage.paths(move.after.version.fragments[number]), offsets, origins[offsets])

    def _follow(self, move: Move) -> None:
        """Follow the wrong rows through a later compaction."""
        for miscopy in self.found:
            for old in move.group.old_fragments:
                copies = miscopy.copies.get(old.id)
                if (
                    not copies
                    or not copies.files & lineage.paths(old)
                    or not is_in_order(move.after.version, move.group)
                ):
                    continue
                miscopy.patched |= copies.files != lineage.paths(old)
                del miscopy.copies[old.id]
                addresses = trail.addresses(old.id, copies.offsets)
                for number, origins in move.origins():
                    _, places, offsets = np.intersect1d(addresses, origins, assume_unique=True, return_indices=True)
                    files = lineage.paths(move.after.version.fragments[number])
                    add(miscopy.copies, number, Copies(files, offsets, copies.origins[places]))

    def _settle(self, miscopy: Miscopy) -> None:
        """Keep the rows that the newest version still has."""
        head, alive = self._head, {}
        for number, copies in miscopy.copies.items():
            fragment = head.fragments.get(number)
            if not fragment or not copies.files & lineage.paths(fragment):
                continue
            kept = ~np.isin(copies.offsets, Step(head).deleted(number))
            if kept.any():
                miscopy.patched |= copies.files != lineage.paths(fragment)
                alive[number] = Copies(copies.files, copies.offsets[kept], copies.origins[kept])
        miscopy.copies = alive


def add(found: dict[int, Copies], number: int, more: Copies) -> None:
    if had := found.get(number):
        more = Copies(more.files, np.append(had.offsets, more.offsets), np.append(had.origins, more.origins))
    found[number] = more


def moves_of(history: History, number: int) -> list[Move]:
    made, before = history.at(number), history.at(number - 1)
    if not made or not before:
        return []
    return [Move(Step(before), Step(made), group) for group in transactions.compacted(made.transaction())]


def is_in_order(made: Version, group: LanceOperation.RewriteGroup) -> bool:
    """Any program can commit a rewrite, and sort the rows. Only Lance's own compaction is known not to."""
    new = {file.path for fragment in group.new_fragments for file in fragment.files}
    number = next((f.id for f in made.fragments.values() if new & lineage.paths(f)), None)
    is_sorted = any(fragment.clustering_id is not None for fragment in group.new_fragments)
    return number is not None and not is_sorted and not lineage.doubt_of(made, number)


def compared(source: Version, old: list[int], made: Version, new: list[int], width: int) -> str:
    """Say how some fragments differ from their sources. Sources that cannot be read prove nothing."""
    before, after = (version.history.locate(version.number) for version in (source, made))
    try:
        return sandbox.call(difference, before, old, after, new, width)
    except CorruptError as error:
        sandbox.call(difference, before, old, None, old, width)
        return f"the copy cannot be read: {error}"


def difference(before: Location, old: list[int], after: Location | None, new: list[int], width: int) -> str:
    """Without a later version, only read the sources. The copies count with the rows that were deleted meanwhile."""
    source = copy = before.open()
    if after:
        stored = sources.fragments_of(copy := after.open())
        whole = {number: protobuf.replaced(stored[number], {manifest.DELETIONS: None}) for number in new}
        copy = sources.handle_with(Table(after.address, after.options), copy, whole)
    with decoding():
        return rows.difference(Rows.of(source, old, width), Rows.of(copy, new, width), fields_at_risk(source))


def put_back(miscopies: list[Miscopy], head: Version, swap: Swap) -> None:
    """Add to a commit that the sources replace the copies. This writes their deletion files."""
    gone: dict[int, list[int]] = {}
    for miscopy in miscopies:
        for number, copies in miscopy.copies.items():
            gone.setdefault(number, []).extend(copies.offsets.tolist())
        origins = np.concatenate([copies.origins for copies in miscopy.copies.values()])
        for number in np.unique(origins >> 32).tolist():
            fragment, opened = miscopy.source.fragments[number], miscopy.source.ds.get_fragment(number)
            alive = origins[origins >> 32 == number] & OFFSET
            dead = np.setdiff1d(np.arange(fragment.physical_rows), alive).tolist()
            masked = opened.delete_rows(dead) if opened and len(alive) < fragment.num_rows else None
            swap.added.append((miscopy.source, masked or fragment))
    for number, offsets in gone.items():
        opened = head.ds.get_fragment(number)
        if opened and len(offsets) < head.fragments[number].num_rows and (rest := opened.delete_rows(sorted(offsets))):
            swap.changed.append(rest)
        else:
            swap.removed.append(number)
