"""Follows the rows of a late delete through the later versions; see lancelib/late.py.

A compaction keeps the order of rows, so a row's new place is its rank among those that were copied. Any program can
commit a Rewrite, so the values at both places are compared too. A row whose way is not proven is left behind in doubt.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable
from dataclasses import dataclass, field, replace

import numpy as np
import pyarrow as pa
from lance import LanceOperation
from numpy.typing import NDArray

from engine.damage.structure import CorruptError, decoding
from engine.damage.versions import History, Version
from engine.integrity import carried
from engine.lancelib import deletions, late, manifest, protobuf, transactions
from engine.lancelib.conflicts import NEW_FRAGMENTS
from engine.lancelib.deletions import Deletions
from engine.lancelib.fields import has_blobs
from engine.lancelib.late import Delete
from engine.lancelib.sources import fragments_in, same
from engine.lancelib.staging import is_placeholder
from engine.lancelib.transactions import Operation

BATCH = 1024  # rows that are compared at once
GONE = "the versions that show where its rows went are gone"

Offsets = NDArray[np.int64]  # ascending
Places = dict[int, Offsets]  # by fragment


@dataclass(frozen=True)
class State:
    """Where the rows are in one version. Deleted ones are among them, since a later commit may bring them back."""

    places: Places = field(default_factory=dict)
    doubtful: int = 0  # rows, at most
    doubts: tuple[str, ...] = ()
    taken_back: bool = False  # a restore has undone the commit as a whole

    def doubting(self, rows: int, why: str) -> State:
        return replace(self, doubtful=self.doubtful + rows, doubts=(*self.doubts, why)) if rows else self


class Step:
    """A version, with its fragments and its transaction as they are stored."""

    def __init__(self, version: Version) -> None:
        self.version = version
        self.number = version.number
        self.fragments = fragments_in(version.manifest.message)
        self._deletions = Deletions(version.history.table, version.ds)

    @functools.cached_property
    def transaction(self) -> bytes:
        return manifest.transaction(self.version.history.roots.own, self.version.manifest)

    @functools.cached_property
    def effect(self) -> tuple[int, bytes]:
        with decoding():
            return transactions.effect_of(self.transaction)

    def deleted(self, number: int, fragment: bytes = b"") -> Offsets:
        """Read the deletion file of one of its fragments, or that of another state of this fragment."""
        with decoding():
            try:
                offsets = self._deletions.of({number: fragment or self.fragments[number]})[number]
            except FileNotFoundError as error:
                raise CorruptError(f"a deletion file of fragment {number} is gone") from error
        return np.fromiter(offsets, np.int64, len(offsets))

    def alive(self, number: int, offsets: Offsets) -> Offsets:
        return np.setdiff1d(offsets, self.deleted(number), assume_unique=True)


class Trail:
    """The rows of one late delete."""

    def __init__(self, history: History, delete: Delete) -> None:
        self.history = history
        self.delete = delete
        self.compaction = 0  # the first version that has replaced one of its fragments
        self.ours = False  # a job of ours has replaced one
        self.restored = False  # a person may have meant to keep the rows
        self.last_copies = False  # or to keep them in place of those that have replaced them; see twins.py
        self.uncounted = False  # nothing says how many rows it has removed with a whole fragment
        self.alive: Places = {}  # in the last version that was followed
        self._state = State()
        self._past: dict[int, State] = {}  # for restores
        self._starts: dict[int, Places] = {}  # by the version in which the writer saw them
        self._lost = State()  # the rows that have no start
        self._last: Step | None = None
        self._find_starts()

    @property
    def rows(self) -> int:
        """Count the rows that are proven to be still there."""
        return sum(map(len, self.alive.values()))

    @property
    def doubtful(self) -> int:
        return self._state.doubtful + self._lost.doubtful

    @property
    def doubts(self) -> list[str]:
        return [] if self._state.taken_back else list(dict.fromkeys((*self._lost.doubts, *self._state.doubts)))

    def _find_starts(self) -> None:
        """Go back to the commits that have taken its fragments out of the table."""
        wanted = {*self.delete.masked, *self.delete.removed}
        after = self.history.at(self.delete.version)
        while wanted and after and (before := self.history.at(after.number - 1)):
            if is_placeholder(before.manifest):  # the lost version may have had the fragments
                wanted -= self.delete.removed
            if found := wanted & before.fragments.keys():
                self._start(found, Step(before), Step(after))
                wanted -= found
            after = before
        for number in wanted:
            self._lose(number, GONE)

    def _lose(self, number: int, why: str) -> None:
        self.uncounted |= number in self.delete.removed
        rows = deletions.count(self.delete.masked.get(number, b""))
        self._lost = State({}, self._lost.doubtful + rows, (*self._lost.doubts, why))

    def _start(self, ids: set[int], before: Step, after: Step) -> None:
        for number in ids:
            try:
                if not after.effect[0]:
                    raise CorruptError(f"the transaction of version {after.number} is gone")
                if after.effect[0] != Operation.REWRITE:  # those rows went with another write
                    continue
                self.compaction = min(self.compaction or after.number, after.number)
                self.ours |= transactions.is_our_compaction(after.transaction)
                seen, offsets = self._as_seen(number, before)
                self._starts.setdefault(seen.number, {})[number] = seen.alive(number, offsets)
            except CorruptError as error:
                self._lose(number, str(error))

    def _as_seen(self, number: int, last: Step) -> tuple[Step, Offsets]:
        """Return the version that the writer has read, or else the last one with the fragment, and the rows to go."""
        named = self.delete.masked.get(number)
        if not named:
            return last, np.arange(last.version.fragments[number].physical_rows)
        if not set(manifest.paths_of(named)).intersection(data_paths(last.fragments[number])):
            raise CorruptError(f"fragment {number} had other files when it was compacted")
        read = dict(protobuf.fields(late.deletions_of(named))).get(manifest.DELETIONS_READ_VERSION, 0)
        is_traceable = read <= last.number and set(range(read, last.number)).issubset(self.history.whole)
        seen = self.history.at(read) if is_traceable else None
        return Step(seen) if seen and number in seen.fragments else last, last.deleted(number, named)

    def follow(self, newest: int) -> Trail:
        """Go on to a version."""
        first = self._last.number + 1 if self._last else min(self._starts, default=newest + 1)
        certain = max(self.delete.version, self.delete.last_restore)
        for number in range(first, newest + 1):
            if not (self._state.places or self._state.doubts or number <= certain):
                break
            version = self.history.at(number)
            step = Step(version) if version else None
            try:
                if not step:
                    raise CorruptError(f"version {number} is gone")
                state = self._after(self._last, step) if self._last else self._state
            except CorruptError as error:
                state = self._abandoned(str(error))
            self._state = self._past[number] = replace(state, places=state.places | self._starts.get(number, {}))
            self._last = step or self._last
        try:
            self.alive = self._alive()
        except CorruptError as error:
            self._state, self.alive = self._abandoned(str(error)), {}
        return self

    def _alive(self) -> Places:
        last = self._last
        found = {number: last.alive(number, offsets) for number, offsets in self._state.places.items()} if last else {}
        return {number: offsets for number, offsets in found.items() if len(offsets)}

    def _abandoned(self, why: str) -> State:
        try:
            places = self._alive()
        except CorruptError:
            places = self._state.places
        return replace(self._state, places={}).doubting(sum(map(len, places.values())), why)

    def _after(self, before: Step, after: Step) -> State:
        kind, operation = after.effect
        if kind == Operation.RESTORE:
            return self._restore(after.number, dict(protobuf.fields(operation)).get(1, 0))
        if kind == Operation.OVERWRITE:
            raise CorruptError(f"version {after.number} has overwritten the table")
        state = self._state
        for group in transactions.compacted(after.version.transaction()) if kind == Operation.REWRITE else []:
            if state.places.keys() & {f.id for f in group.old_fragments}:
                state = compacted(state, before, after, group)
        for number in state.places.keys() & before.fragments.keys():
            if after.fragments.get(number) != before.fragments[number]:
                state = written(state, before, after, number)
        return state

    def _restore(self, number: int, target: int) -> State:
        if target < self.delete.version < number:
            return State(taken_back=True)
        if target not in self._past:
            raise CorruptError(f"version {number} has restored version {target}")
        self.restored = True
        return self._past[target]


def data_paths(fragment: bytes) -> list[str]:
    return [path for path in manifest.paths_of(fragment) if path.startswith("data/")]


def written(state: State, before: Step, after: Step, number: int) -> State:
    """Follow the rows of a fragment through a commit that has changed or removed it."""
    kind, operation = after.effect
    offsets = state.places[number]
    were_alive = before.alive(number, offsets)
    stays = number in after.fragments
    are_alive = after.alive(number, were_alive) if stays else were_alive[:0]
    only_deletes = kind == Operation.DELETE or (
        kind == Operation.UPDATE and not protobuf.repeated(operation, NEW_FRAGMENTS)
    )
    changed = were_alive[:0] if only_deletes else np.setdiff1d(were_alive, are_alive)
    if stays and not same(before.fragments[number], after.fragments[number], but_deletions=True):
        at = addresses(number, are_alive)
        changed = np.union1d(changed, are_alive[~equal(before, at, after, at)])
    places = {n: other for n, other in state.places.items() if n != number}
    if stays:
        places[number] = np.setdiff1d(offsets, changed)
    return replace(state, places=places).doubting(len(changed), f"version {after.number} has written them again")


def compacted(state: State, before: Step, after: Step, group: LanceOperation.RewriteGroup) -> State:
    """Follow the rows of some fragments into those that replace them."""
    places = dict(state.places)
    olds, ranks = [], []
    start = 0
    for number, rows, dropped in sources(before, after, group):
        if number in places and number in before.fragments:
            copied = np.setdiff1d(before.alive(number, places.pop(number)), dropped)
            olds.append(addresses(number, copied))
            ranks.append(start + copied - np.searchsorted(dropped, copied))
        start += rows - len(dropped)
    new = new_fragments(before, after, group)
    if start != sum(rows for _, rows in new):
        raise CorruptError(f"the compaction of version {after.number} has not kept the number of rows")
    old, rank = np.concatenate(olds), np.concatenate(ranks)
    start = 0
    for number, rows in new:
        within = (rank >= start) & (rank < start + rows)
        offsets = rank[within] - start
        if len(after.alive(number, offsets)) < len(offsets):
            raise CorruptError(f"the compaction of version {after.number} has deleted rows")
        if not equal(before, old[within], after, addresses(number, offsets)).all():
            raise CorruptError(f"the compaction of version {after.number} has changed the order or the values of rows")
        places |= {number: offsets} if len(offsets) else {}
        start += rows
    return replace(state, places=places)


def sources(before: Step, after: Step, group: LanceOperation.RewriteGroup) -> Iterable[tuple[int, int, Offsets]]:
    """Yield the fragments as a compaction has read them: the id, the number of rows, and those that it left out."""
    read = before
    ids = [f.id for f in group.old_fragments]
    if rows_of := carried.rows_of(after.version):
        version = after.version.history.at(rows_of)
        if not version:
            raise CorruptError(GONE)
        read = Step(version)
        ids = [f.id for f in carried.sources(version, after.version, group)]
    for number in ids:
        if number not in read.fragments:
            raise CorruptError(f"the compaction of version {after.number} names a fragment that was gone")
        yield number, read.version.fragments[number].physical_rows, read.deleted(number)


def new_fragments(before: Step, after: Step, group: LanceOperation.RewriteGroup) -> list[tuple[int, int]]:
    """Return their ids and numbers of rows. A transaction need not have the ids, so they are known by their files."""
    added = {f.files[0].path: f for f in after.version.fragments.values() if f.id not in before.fragments}
    found = [added.get(f.files[0].path) for f in group.new_fragments]
    if not all(found):
        raise CorruptError(f"the compaction of version {after.number} has not added the fragments that it names")
    return [(f.id, f.physical_rows) for f in found if f]


def addresses(fragment: int, offsets: Offsets) -> Offsets:
    return offsets + (fragment << 32)


def equal(one: Step, these: Offsets, other: Step, those: Offsets) -> NDArray[np.bool_]:
    """Say for pairs of live rows whether they have the same values, in the columns of both versions, without blobs."""
    found = np.zeros(len(these), bool)
    blobs = {f.name() for step in (one, other) for f in step.version.ds.lance_schema.fields() if has_blobs(f)}
    types = {f.name: f.type for f in other.version.ds.schema}
    columns = [f.name for f in one.version.ds.schema if f.name not in blobs and types.get(f.name) == f.type]
    for start in range(0, len(these) if columns else 0, BATCH):
        part = slice(start, start + BATCH)
        left, right = take(one, these[part], columns), take(other, those[part], columns)
        # A NaN is not equal to itself, but its text is.
        found[part] = left.equals(right) or [
            repr(a) == repr(b) for a, b in zip(left.to_pylist(), right.to_pylist(), strict=True)
        ]
    return found


def take(step: Step, at: Offsets, columns: list[str]) -> pa.Table:
    """Read live rows by their addresses, which are grouped by fragment. Lance counts only the live rows of one."""
    version = step.version
    names = ["`" + name.replace("`", "``") + "`" for name in columns]
    parts = []
    for run in np.split(at, np.flatnonzero(np.diff(at >> 32)) + 1):
        number, offsets = int(run[0] >> 32), run & deletions.OFFSET
        ranks = offsets - np.searchsorted(step.deleted(number), offsets)
        fragment = version.ds.get_fragment(number)
        try:
            with decoding():
                parts.append(fragment.take(ranks.tolist(), names) if fragment else None)
        except CorruptError as error:  # its text could quote a value
            raise CorruptError(f"fragment {number} of version {version.number} cannot be read") from error
    return pa.concat_tables(parts)
