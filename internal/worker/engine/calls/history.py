"""Reads the shapes of the application's recent writes.

Without an index on its key, an upsert of some columns commits just what one of all columns does. So only its values
tell what it has sent: a column that has changed in a matched row, or has a value in a new one. Whole rows may look the
same, unless the application's log has proven them; see logged.py.
"""

from __future__ import annotations

import bisect
import contextlib
import copy
import itertools
import math
import pickle
import random
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

import pyarrow as pa
from lance import LanceDataset, Transaction

from engine import budget
from engine.calls import logged, miniature
from engine.keys.faults import indexed_keys
from engine.keys.upserts import rewritten
from engine.lancelib import errors, sources, transactions
from engine.lancelib.deletions import Deletions
from engine.lancelib.table import Table
from engine.request import WholeUpserts

LOOK_BACK, PAGE = 1024, 128  # versions
UPSERTS, INSERTS = 32, 8  # that are read; the latter have matched no row
LARGEST, PROVEN = 4, 8  # that are read too, however old they are
DELETES, KINDS = 3, 4  # that are played
LOOKALIKES = 3  # upserts, for which one of whole rows vouches
KEYS, FRAGMENTS = 1 << 16, 256  # of one upsert; beyond these, its new rows are not told from the others
COMPARED, COMPARED_BYTES = 32, 4 * budget.MB  # rows of one upsert
SEARCHED, BLOCK, ENOUGH = 1 << 15, 16, 64  # rewritten rows: among which, how many at once, and up to how many changed
LONGEST = 1 << 18  # characters of a predicate


@dataclass(frozen=True)
class Upsert:
    sent: frozenset[str]  # the columns that it is known to have had
    matched: int
    inserted: int
    stretches: int = 1  # of neighbouring rows, in which the matched ones lie
    fragments: int = 1  # in which they lie
    kept: frozenset[str] = frozenset()  # the columns that have stayed the same in a row that it has changed
    nulls: frozenset[str] = frozenset()  # those that have no value in a row that it has inserted
    deletes: bool = False  # rows that it does not match
    null_keys: bool = False
    in_place: bool = False  # it has rewritten columns, so it had no others
    proven: bool = False  # a log shows that it had all columns


class Writes:
    def __init__(self, table: Table, ds: LanceDataset) -> None:
        self.table, self.ds = table, ds
        self.predicates: list[str] = []  # of deletes; they hold the application's values
        self.updates: dict[int, Any] = {}  # that may be upserts, by their versions, the newest first
        self.is_whole = ds.version <= LOOK_BACK  # no write is unknown
        restored = ds.version  # a rollback has discarded the later versions
        for version, tx in self._foreign(range(ds.version, max(ds.version - LOOK_BACK, 1), -1)):
            operation: Any = tx.operation
            if version > restored:
                continue
            if transactions.kind(tx) == "Restore":
                restored = operation.version
            elif self._may_be_upsert(tx):
                self.updates[version] = operation
            elif transactions.kind(tx) == "Delete" and len(self.predicates) < PAGE:
                self.predicates += [operation.predicate] if len(operation.predicate) <= LONGEST else []

    def _foreign(self, versions: range) -> Iterator[tuple[int, Transaction]]:
        """Yield the commits that are not ours, until a whole page of them is gone."""
        for start in range(0, len(versions), PAGE):
            page = list(versions[start : start + PAGE])
            found = list(self.table.files.each(page, self._transaction))
            if not any(found):
                return
            for version, tx in zip(page, found, strict=True):
                if tx and not transactions.is_ours(f"-{tx.uuid}.txn"):
                    yield version, tx

    def _transaction(self, version: int) -> Transaction | None:
        with self._unless_cleaned_up():
            return transactions.read(copy.copy(self.ds), version)  # pylance lets only one thread read through a handle
        return None

    @contextlib.contextmanager
    def _unless_cleaned_up(self) -> Iterator[None]:
        try:
            yield
        except (OSError, ValueError) as error:
            if not isinstance(error, FileNotFoundError) and not errors.says(error, errors.NO_FILE):
                raise
            self.is_whole = False

    def _may_be_upsert(self, tx: Transaction) -> bool:
        if transactions.kind(tx) != "Update":
            return False
        operation: Any = tx.operation
        written = {n for f in operation.new_fragments for file in f.files for n in file.fields}
        listed = operation.fields_for_preserving_frag_bitmap  # update() lists those that it sets
        return not listed or len(listed) >= min(len(written), len(self.ds.schema))

    def _proven(self, seen: WholeUpserts | None) -> tuple[dict[int, Any], int]:
        """Return the updates that a log has shown to send whole rows, the oldest first, and how many may be strays."""
        updates = {}

        def upserts(versions: range) -> Iterator[int]:
            for version, tx in self._foreign(versions):
                if self._may_be_upsert(tx):
                    updates[version] = tx.operation
                    yield version

        was_whole = self.is_whole
        proof = logged.find(self.ds, seen, upserts) if seen else logged.Proof()
        self.is_whole = was_whole
        return {version: updates[version] for version in proof.versions}, proof.strays

    def _matching(self) -> list[int]:
        return [version for version, one in self.updates.items() if one.updated_fragments or one.removed_fragment_ids]

    def deletes_by(self, name: str) -> tuple[str, ...]:
        return tuple([where for where in self.predicates if name.lower() in where.lower()][:DELETES])

    def upserts(self, key: Sequence[str], seen: WholeUpserts | None = None) -> list[list[Upsert]]:
        """Return some, by kind. Those from before the columns last changed count only until there are newer ones."""
        proven, strays = self._proven(seen)
        updates = self.updates | proven
        in_place = [version for version, update in self.updates.items() if update.fields_modified]
        largest = sorted(self._matching(), key=lambda version: -rows_written(updates[version]))[:LARGEST]
        read = {*self._matching()[:UPSERTS], *itertools.islice(self.updates, INSERTS), *in_place[:KINDS], *largest}
        read.update(list(proven)[-PROVEN:])
        found = []
        names: list[str] = []
        current = set(self.ds.schema.names)
        for version in sorted(read, reverse=True):
            with self._unless_cleaned_up():
                before, after = self.ds.checkout_version(version - 1), self.ds.checkout_version(version)
                names = names or after.schema.names
                is_renamed = set(names) - current and current - set(names)
                if after.schema.names != names or is_renamed or not set(key) <= set(names):
                    self.is_whole = False
                    break
                if upsert := Commit(self.table, before, after, updates[version], key).upsert():
                    found.append(replace(upsert, proven=version in proven and not upsert.in_place))
        return kinds(found, frozenset(names), strays)


def rows_written(update: Any) -> int:
    return sum(f.physical_rows for f in update.new_fragments)


class Commit:
    """An Update, and the positions of the rows that it has removed and written."""

    def __init__(self, table: Table, before: LanceDataset, after: LanceDataset, update: Any, key: Sequence[str]):
        self.table, self.before, self.after, self.update, self.key = table, before, after, update, key
        self.touched = {*(f.id for f in update.updated_fragments), *update.removed_fragment_ids}
        self.written = rows_written(update)
        self.gained = after.count_rows() - before.count_rows()

    def upsert(self) -> Upsert | None:
        if columns := rewritten(self.before, self.after, self.update):
            if not set(self.key) <= {*columns, *indexed_keys(self.before)}:  # a backfill
                return None
            matched = max(len(self.touched), self._changed(columns))
            return Upsert(frozenset({*self.key, *columns}), matched, 0, fragments=len(self.touched), in_place=True)
        return self._by_row() if self.written else None

    def _changed(self, columns: list[str]) -> int:
        """Estimate in how many rows some rewritten columns differ. No commit tells of matches that changed nothing."""
        spans, start = [], 0
        for fragment in self.before.get_fragments():
            rows = fragment.count_rows()
            spans += [range(start, start + rows)] if fragment.fragment_id in self.touched else []
            start += rows
        total = sum(map(len, spans))
        if not total or self.gained < 0:  # it has deleted rows too, so their positions have changed
            return 0
        positions = spread(spans, min(SEARCHED, COMPARED_BYTES // miniature.width(self.after, columns)))
        were, are = (miniature.take(ds, positions, columns) for ds in (self.before, self.after))
        return math.ceil(total * changed_share(were, are))

    def _by_row(self) -> Upsert:
        before, after = self.before, self.after
        removed = list(itertools.islice(self._removed(), KEYS))
        old = self._by_key(before, removed)
        new = self._by_key(after, range(after.count_rows() - self.written, after.count_rows())[:KEYS])
        most = max(1, min(COMPARED, COMPARED_BYTES // miniature.width(after, after.schema.names)))
        pairs = [value for value in new if value in old][:most]
        has_all = len(removed) == self.written - self.gained
        fresh = [place for value, place in new.items() if has_all and value not in old]
        columns = frozenset(after.schema.names)
        same = self._unchanged([old[value] for value in pairs], [new[value] for value in pairs]) if pairs else []
        nulls = self._nulls(fresh[:most]) if fresh else []
        inserted = max(len(fresh), self.gained)
        return Upsert(
            sent=(columns - columns.intersection(*same, *nulls)).union(self.key),
            matched=self.written - inserted,
            inserted=inserted,
            stretches=1 + sum(later > earlier + 1 for earlier, later in itertools.pairwise(removed)),
            fragments=max(1, len(self.touched)),
            kept=frozenset[str]().union(*(row for row in same if row != columns)),
            nulls=frozenset[str]().union(*nulls),
            null_keys=0 in new,
            deletes=self.written <= KEYS and not old.keys() <= new.keys(),
        )

    def _unchanged(self, old: list[int], new: list[int]) -> list[set[str]]:
        """Return the columns that are the same, for each pair of rows."""
        names = self.after.schema.names
        were, are = miniature.take(self.before, old, names), miniature.take(self.after, new, names)
        return [{name for name in names if equal(were[name][row], are[name][row])} for row in range(len(are))]

    def _nulls(self, positions: list[int]) -> list[set[str]]:
        rows = miniature.take(self.after, positions, self.after.schema.names)
        return [{name for name in rows.column_names if not rows[name][row].is_valid} for row in range(len(rows))]

    def _by_key(self, ds: LanceDataset, positions: Sequence[int]) -> dict[int, int]:
        """Return the positions by the hashes of their keys."""
        keys = miniature.keys_of(miniature.take(ds, positions, self.key)) if positions else []
        return dict(zip(keys, positions, strict=True))

    def _removed(self) -> Iterator[int]:
        ids = sorted(self.touched)[:FRAGMENTS]
        was, now = sources.fragments_of(self.before), sources.fragments_of(self.after)
        deletions = Deletions(self.table, self.after)
        earlier = deletions.of({number: was[number] for number in ids if number in was})
        later = deletions.of({number: now[number] for number in ids if number in now})
        start = 0
        for fragment in self.before.get_fragments():
            number, rows = fragment.fragment_id, fragment.count_rows()
            if number in later:
                gaps = list(earlier[number])
                yield from (start + row - bisect.bisect_left(gaps, row) for row in later[number] - earlier[number])
            elif number in earlier:
                yield from range(start, start + rows)
            start += rows


def spread(spans: list[range], count: int) -> list[int]:
    """Return about so many of the positions in some spans, in stretches that lie all over them."""
    ends = list(itertools.accumulate(map(len, spans)))
    stretches = min(ends[-1], miniature.STRETCHES)
    length = max(1, min(ends[-1], count) // stretches)
    positions = []
    for start in (ends[-1] * number // stretches for number in range(stretches)):
        for rank in range(start, start + length):
            span = bisect.bisect_right(ends, rank)
            positions.append(spans[span][rank - ends[span]])
    return positions


def changed_share(were: pa.Table, are: pa.Table) -> float:
    """Compare blocks of rows in a random order, until enough of them differ."""
    starts = list(range(0, len(are), BLOCK))
    random.Random(0).shuffle(starts)
    changed = compared = 0
    for start in starts:
        old, new = were.slice(start, BLOCK), are.slice(start, BLOCK)
        compared += len(new)
        pairs = [(one, other) for one, other in zip(old.columns, new.columns, strict=True) if not one.equals(other)]
        changed += sum(not all(equal(one[row], other[row]) for one, other in pairs) for row in range(len(new)))
        if changed >= ENOUGH and compared >= ENOUGH * BLOCK:
            break
    return changed / compared


def equal(one: pa.Scalar, other: pa.Scalar) -> bool:
    """To Arrow, a NaN differs from itself."""
    if one.equals(other):
        return True
    with contextlib.suppress(ValueError, OverflowError):  # Python has no such time
        return pickle.dumps(one.as_py()) == pickle.dumps(other.as_py())
    return False


def kinds(upserts: list[Upsert], columns: frozenset[str], strays: int) -> list[list[Upsert]]:
    """Group upserts by their columns.

    One counts as an upsert of whole rows if it has left only such columns blank as those are seen to leave, too.
    Unless a log has proven them, they must not be rare. If it has, they must outnumber the strays among them.
    """
    whole = [one for one in upserts if one.sent == columns]
    if LOOKALIKES * len(whole) < sum(bool((one.kept | one.nulls) - one.sent) for one in upserts):
        whole = []
    proven = [one for one in upserts if one.proven]
    kept = frequent_names((one.kept for one in proven), strays).union(*(one.kept for one in whole))
    nulls = frequent_names((one.nulls for one in proven), strays).union(*(one.nulls for one in whole))
    groups: dict[Upsert, list[Upsert]] = defaultdict(list)
    for one in upserts:
        is_whole = one.kept - one.sent <= kept and one.nulls - one.sent <= nulls and not one.in_place
        kind = Upsert(columns if is_whole else one.sent, 0, 0, deletes=one.deletes, in_place=one.in_place)
        groups[kind].append(replace(one, sent=kind.sent))
    return list(groups.values())


def to_play(groups: list[list[Upsert]]) -> list[Upsert]:
    """Return the extremes of the kinds with the fewest columns, and of the most frequent one."""
    narrow = sorted(groups, key=lambda kind: (kind[0].deletes, not kind[0].in_place, len(kind[0].sent)))[: KINDS - 1]
    frequent = [kind for kind in sorted(groups, key=len, reverse=True)[:1] if kind not in narrow]
    return [one for kind in narrow + frequent for one in extremes(kind)]


def frequent_names(sets: Iterable[frozenset[str]], more_than: int) -> set[str]:
    return {name for name, count in Counter(itertools.chain.from_iterable(sets)).items() if count > more_than}


def extremes(kind: list[Upsert]) -> list[Upsert]:
    """Return the smallest, the largest and the most scattered ones. An index costs the others something in between.

    Any upsert may match a row, also if none has so far.
    """
    chosen = (
        min(kind, key=lambda one: one.matched + one.inserted),
        max(kind, key=lambda one: one.matched + one.inserted),
        max(kind, key=lambda one: one.matched),
        max(kind, key=lambda one: one.stretches),
    )
    null_keys = any(one.null_keys for one in kind)
    return [replace(one, matched=max(1, one.matched), null_keys=null_keys) for one in dict.fromkeys(chosen)]
