"""Finds the rows that a compaction has copied wrongly, for as long as a version has its sources, and puts those back.

The sources are not written again, since that would meet the same bug of Lance. They return as new fragments, without
the rows that were deleted since, and with the columns that were written since.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Iterator
from dataclasses import dataclass, field

import numpy as np
from lance import LanceOperation
from lance.fragment import FragmentMetadata

from engine.damage import misread
from engine.damage.archive import Archive
from engine.damage.reading import Reader
from engine.damage.structure import CorruptError, Damage, File, decoding
from engine.damage.versions import History, Version
from engine.integrity import backfills, carried, lineage, trail
from engine.integrity.comparison import Part, compared, field_ids, fields_at_risk
from engine.integrity.swap import Swap
from engine.integrity.trail import Offsets, Step
from engine.lancelib import transactions
from engine.lancelib.deletions import OFFSET
from engine.message import Message, Reason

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
    proven: bool  # else a file may have changed on its disk, and that may be a source
    columns: set[int]  # the ids of the fields that the rows have kept through each compaction
    copies: dict[int, Copies] = field(default_factory=dict)  # by the fragment that has them now
    later: set[int] = field(default_factory=set)  # the ids of the fields that were written beside some of them since
    evidence: set[int] = field(default_factory=set)  # the versions that show all this

    @property
    def rows(self) -> int:
        return sum(len(copies.offsets) for copies in self.copies.values())

    def __str__(self) -> str:
        what = "has copied rows wrongly" if self.proven else "differs from its sources"
        return f"the compaction of version {self.version} {what}: {self.why}"

    def damages(self, head: Version) -> dict[File, Damage]:
        files = (file for number in self.copies for file in head.data_files(head.fragments[number]))
        copied = {name for copies in self.copies.values() for name in copies.files}
        wrong = [file for file in files if file.path.rpartition("/")[2] in copied]
        return dict.fromkeys(wrong, Damage("corrupt", str(self), decoded=True))

    def obstacle(self, head: Version) -> Message | None:
        """Say why no repair can put the sources back."""
        source = f"version {self.source.number}, which stays until then"
        if not self.proven:
            what = f"{self}. Lance does not repeat that, so one of the two may have changed on its disk"
            return Message(Reason.ROWS_RECOVERABLE, what, f"write those rows again, after a look at {source}")
        if not backfills.can_move(head.ds, self.later):
            what = f"{self}. No repair can put their sources back beside the columns that were written since"
            return Message(Reason.ROWS_RECOVERABLE, what, f"write them again from {source}")
        return None


@dataclass(frozen=True)
class Move:
    """Where one group of a compaction has taken its rows from."""

    before: Step
    after: Step
    group: LanceOperation.RewriteGroup

    def evidence(self) -> set[int]:
        """Return the versions from which it has read, in which it has reserved its ids, and in which it has landed."""
        made = self.after.version
        tx = made.transaction()
        first = min(carried.rows_of(made) or made.number, tx.read_version if tx else made.number, self.before.number)
        return set(range(first - 1, made.number + 1))

    def origins(self) -> Iterator[tuple[int, Offsets]]:
        """Yield each new fragment, with the former address of each of its rows."""
        read = trail.sources(self.before, self.after, self.group)
        kept = [trail.addresses(number, np.delete(np.arange(count), dropped)) for number, count, dropped in read]
        addresses = np.concatenate(kept)
        for number, count in trail.new_fragments(self.before, self.after, self.group):
            yield number, addresses[:count]
            addresses = addresses[count:]


class Search:
    """Compares the compactions of a branch with their sources, until it has read so many bytes."""

    def __init__(self, head: Version, most_bytes: float, archive: Archive) -> None:
        self._archive = archive
        self._head = head
        self._columns = field_ids(head.ds)  # the others no longer matter
        self._left = most_bytes
        self.found: list[Miscopy] = []
        self.unchecked: list[int] = []  # versions

    def run(self, versions: list[int], until: float = math.inf) -> Search:
        """`versions` are those that have replaced fragments. The oldest come first, since a cleanup takes those.

        Only the compactions whose sources are in a version up to `until` are compared.
        """
        is_done = not fields_at_risk(self._head.ds, self._columns)
        for number in sorted(versions):
            if is_done and not self.found:
                break
            is_done = number > until  # a later one has read a later version
            for move in moves_of(self._head.history, number):
                with contextlib.suppress(CorruptError), self._archive.skipping():  # the way of its rows is not known
                    self._follow(move)
                    self._compare(move, until)
        for miscopy in self.found:
            self._settle(miscopy)
        self.found = [miscopy for miscopy in self.found if miscopy.rows]
        return self

    def _compare(self, move: Move, until: float) -> None:
        """Rows that are known to be wrong stay with their first compaction, whose sources are the right ones."""
        made = move.after.version
        source = made.history.at(carried.rows_of(made) or move.before.number)
        fields = fields_at_risk(source.ds, self._columns) if source else []
        if not source or source.number > until or not fields or not is_in_order(made, move.group):
            return
        old = [source.fragments[number] for number, _, _ in trail.sources(move.before, move.after, move.group)]
        new = [number for number, _ in trail.new_fragments(move.before, move.after, move.group)]
        with decoding():  # a damaged source proves nothing
            wrong, what = misread.fragments(source, old, fields)
            sizes = [Reader(source).size(fragment) for fragment in old]
        why = f"it has misread {what}" if wrong and made.manifest.writer_major in MISREADING else ""
        proven = True
        if not why and self._left <= 0:
            self.unchecked.append(made.number)
        elif not why:
            self._left -= sum(sizes)
            width = max(size // max(1, fragment.physical_rows) for size, fragment in zip(sizes, old, strict=True))
            part = Part(source.history.locate(source.number), [fragment.id for fragment in old], self._columns, width)
            why, proven = compared(part, made.history.locate(made.number), new)
        if why:
            columns = field_ids(source.ds) & field_ids(made.ds)
            copies = dict(self._unclaimed(move))
            self.found.append(Miscopy(source, made.number, why, proven, columns, copies, evidence=move.evidence()))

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
                miscopy.later |= written_beside(old, copies)
                miscopy.evidence |= move.evidence()
                miscopy.columns &= field_ids(move.after.version.ds)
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
                miscopy.later |= written_beside(fragment, copies)
                alive[number] = Copies(copies.files, copies.offsets[kept], copies.origins[kept])
        miscopy.copies = alive
        # A compaction frees the ids of dropped columns. A new one that has taken such an id would get their values.
        stored = {n for fragment in miscopy.source.fragments.values() for file in fragment.files for n in file.fields}
        miscopy.later = (miscopy.later | (stored - miscopy.columns)) & self._columns


def written_beside(fragment: FragmentMetadata, copies: Copies) -> set[int]:
    return {number for file in fragment.files if file.path not in copies.files for number in file.fields}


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


def put_back(miscopies: list[Miscopy], head: Version, swap: Swap) -> None:
    """Add to a commit that the sources replace the copies. This writes their deletion files and later columns."""
    gone: dict[int, list[int]] = {}
    for miscopy in miscopies:
        for number, copies in miscopy.copies.items():
            gone.setdefault(number, []).extend(copies.offsets.tolist())
        origins = np.concatenate([copies.origins for copies in miscopy.copies.values()])
        now = np.concatenate([trail.addresses(number, copies.offsets) for number, copies in miscopy.copies.items()])
        for number in np.unique(origins >> 32).tolist():
            fragment, opened = miscopy.source.fragments[number], miscopy.source.ds.get_fragment(number)
            is_here = origins >> 32 == number
            alive = origins[is_here] & OFFSET
            dead = np.setdiff1d(np.arange(fragment.physical_rows), alive).tolist()
            masked = opened.delete_rows(dead) if opened and len(alive) < fragment.num_rows else None
            filled = backfills.moved(head, miscopy.later, now[is_here], masked or fragment, alive)
            swap.added.append((miscopy.source, filled))
    for number, offsets in gone.items():
        opened = head.ds.get_fragment(number)
        if opened and len(offsets) < head.fragments[number].num_rows and (rest := opened.delete_rows(sorted(offsets))):
            swap.changed.append(rest)
        else:
            swap.removed.append(number)
