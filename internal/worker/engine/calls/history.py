"""Reads the shapes of the application's recent writes.

Without an index on its key, an upsert of some columns commits just what one of all columns does. So only its values
tell what it has sent: a column that has changed in a matched row, or has a value in a new one.
"""

from __future__ import annotations

import bisect
import contextlib
import copy
import itertools
import pickle
import statistics
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

import pyarrow as pa
from lance import LanceDataset, Transaction

from engine import budget
from engine.calls import miniature
from engine.keys.faults import indexed_keys
from engine.keys.upserts import rewritten
from engine.lancelib import errors, sources, transactions
from engine.lancelib.deletions import Deletions
from engine.lancelib.table import Table

LOOK_BACK, PAGE = 1024, 128  # versions
UPSERTS, INSERTS = 32, 8  # that are read; the latter have matched no row
DELETES, KINDS = 3, 4  # that are played
LOOKALIKES = 3  # upserts, for which one of whole rows vouches
KEYS, FRAGMENTS = 1 << 16, 256  # of one upsert; beyond these, its new rows are not told from the others
COMPARED, COMPARED_BYTES = 32, 4 * budget.MB  # rows of one upsert
LONGEST = 1 << 18  # characters of a predicate


@dataclass(frozen=True)
class Upsert:
    """One, or the median of a kind."""

    sent: frozenset[str]  # the columns that it is known to have had
    matched: int
    inserted: int
    kept: frozenset[str] = frozenset()  # the columns that have stayed the same in a row that it has changed
    nulls: frozenset[str] = frozenset()  # those that have no value in a row that it has inserted
    deletes: bool = False  # rows that it does not match
    null_keys: bool = False
    in_place: bool = False  # it has rewritten columns, so it had no others


class Writes:
    def __init__(self, table: Table, ds: LanceDataset) -> None:
        self.table, self.ds = table, ds
        self.predicates: list[str] = []  # of deletes; they hold the application's values
        self.updates: dict[int, Any] = {}  # that may be upserts, by their versions, the newest first
        self.is_whole = ds.version <= LOOK_BACK  # no write is unknown
        versions = range(ds.version, max(ds.version - LOOK_BACK, 1), -1)
        for start in range(0, len(versions), PAGE):
            page = list(versions[start : start + PAGE])
            found = list(table.files.each(page, self._transaction))
            for version, tx in zip(page, found, strict=True):
                self._add(version, tx)
            if len(self._matching()) >= UPSERTS or not any(found):
                break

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

    def _add(self, version: int, tx: Transaction | None) -> None:
        if not tx or transactions.is_ours(f"-{tx.uuid}.txn"):
            return
        operation: Any = tx.operation
        if transactions.kind(tx) == "Delete" and len(self.predicates) < PAGE and len(operation.predicate) <= LONGEST:
            self.predicates.append(operation.predicate)
        elif transactions.kind(tx) == "Update":
            written = {n for f in operation.new_fragments for file in f.files for n in file.fields}
            listed = operation.fields_for_preserving_frag_bitmap  # update() lists those that it sets
            if not listed or len(listed) >= min(len(written), len(self.ds.schema)):
                self.updates[version] = operation

    def _matching(self) -> list[int]:
        return [version for version, one in self.updates.items() if one.updated_fragments or one.removed_fragment_ids]

    def deletes_by(self, name: str) -> tuple[str, ...]:
        return tuple([where for where in self.predicates if name.lower() in where.lower()][:DELETES])

    def upserts(self, key: Sequence[str]) -> tuple[Upsert, ...]:
        """Return their kinds. Those from before the columns last changed count only until there are newer ones."""
        in_place = [version for version, update in self.updates.items() if update.fields_modified]
        found = []
        names: list[str] = []
        current = set(self.ds.schema.names)
        read = {*self._matching()[:UPSERTS], *itertools.islice(self.updates, INSERTS), *in_place[:KINDS]}
        for version in sorted(read, reverse=True):
            with self._unless_cleaned_up():
                before, after = self.ds.checkout_version(version - 1), self.ds.checkout_version(version)
                names = names or after.schema.names
                is_renamed = set(names) - current and current - set(names)
                if after.schema.names != names or is_renamed or not set(key) <= set(names):
                    self.is_whole = False
                    break
                found.append(Commit(self.table, before, after, self.updates[version], key).upsert())
        return kinds(list(filter(None, found)), frozenset(names))


class Commit:
    """An Update, and the positions of the rows that it has removed and written."""

    def __init__(self, table: Table, before: LanceDataset, after: LanceDataset, update: Any, key: Sequence[str]):
        self.table, self.before, self.after, self.update, self.key = table, before, after, update, key
        self.touched = {*(f.id for f in update.updated_fragments), *update.removed_fragment_ids}
        self.written = sum(f.physical_rows for f in update.new_fragments)
        self.gained = after.count_rows() - before.count_rows()

    def upsert(self) -> Upsert | None:
        if columns := rewritten(self.before, self.after, self.update):
            if not set(self.key) <= {*columns, *indexed_keys(self.before)}:  # a backfill
                return None
            return Upsert(frozenset({*self.key, *columns}), 1, 0, in_place=True)
        return self._by_row() if self.written else None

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


def equal(one: pa.Scalar, other: pa.Scalar) -> bool:
    """To Arrow, a NaN differs from itself."""
    if one.equals(other):
        return True
    with contextlib.suppress(ValueError, OverflowError):  # Python has no such time
        return pickle.dumps(one.as_py()) == pickle.dumps(other.as_py())
    return False


def kinds(upserts: list[Upsert], columns: frozenset[str]) -> tuple[Upsert, ...]:
    """Group upserts by their columns, and keep the kinds with the fewest, and the most frequent one.

    One counts as an upsert of whole rows if it has left only such columns blank as those are seen to leave, too,
    and they are not rare.
    """
    whole = [one for one in upserts if one.sent == columns]
    if LOOKALIKES * len(whole) < sum(bool((one.kept | one.nulls) - one.sent) for one in upserts):
        whole = []
    kept = set[str]().union(*(one.kept for one in whole))
    nulls = set[str]().union(*(one.nulls for one in whole))
    groups: dict[Upsert, list[Upsert]] = defaultdict(list)
    for one in upserts:
        is_whole = one.kept - one.sent <= kept and one.nulls - one.sent <= nulls and not one.in_place
        kind = Upsert(columns if is_whole else one.sent, 0, 0, deletes=one.deletes, in_place=one.in_place)
        groups[kind].append(one)
    narrow = sorted(groups, key=lambda kind: (kind.deletes, not kind.in_place, len(kind.sent)))[: KINDS - 1]
    frequent = sorted(groups, key=lambda kind: -len(groups[kind]))[:1]
    return tuple(median(kind, groups[kind]) for kind in dict.fromkeys(narrow + frequent))


def median(kind: Upsert, upserts: list[Upsert]) -> Upsert:
    """Any upsert may match a row, also if none has so far."""
    matching = [one for one in upserts if one.matched] or upserts
    return replace(
        kind,
        matched=max(1, statistics.median_low(one.matched for one in matching)),
        inserted=statistics.median_low(one.inserted for one in upserts),
        null_keys=any(one.null_keys for one in upserts),
    )
