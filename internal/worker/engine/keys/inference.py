"""Tells from upserts by which columns they match rows.

An upsert writes each value of its key once, and keeps no other row with that value. Of the columns for which that
holds, the key is the one with the most removed values that return. All do, unless the upsert also deletes.

There are two exceptions, which make duplicates: an upsert does not see the rows of a concurrent writer, and it inserts
a new value as often as its source has it. Such a clash refutes a key only where it is the rule.
"""

from __future__ import annotations

import itertools
import math
from typing import NamedTuple

import numpy as np
from lance import LanceDataset

from engine.keys import hashes, upserts
from engine.keys.hashes import Hashes
from engine.keys.upserts import Rows, Upsert, Upserts
from engine.report import Key

Columns = tuple[str, ...]
WIDEST = 3  # columns of a key
PARTS = 8  # columns that are tried in such keys
REFUTATIONS = 4
MOST_CANDIDATES = 8
NAMES = ("id", "_id", "uuid", "key", "pk")  # the likeliest first


class Fit(NamedTuple):
    returned: int  # removed rows whose value was written again
    complete: bool  # in some upsert, all were
    clashes: int  # written rows whose value another row has, too
    missed: int  # returned rows among those: the upsert has matched their value, but not in every row

    @property
    def rank(self) -> tuple[int, bool]:
        return self.returned, not self.missed


def infer(ds: LanceDataset, history: Upserts) -> Key | None:
    if not history.by_row:
        return in_place_only(ds, history.columns) if history.in_place else None
    for _ in range(REFUTATIONS):
        best = best_fits(history)
        if len(best) != 1:
            return undecided(list(best))
        [(key, found)] = best.items()
        if not found.complete and not history.in_place:
            break
        if not refute(key, history):
            return {"columns": list(key), "source": "upserts"}
    return undecided(list(best))


def best_fits(history: Upserts) -> dict[Columns, Fit]:
    """Return the keys that fit best, of which one is a part of another only if it has more clashes."""
    fits: dict[Columns, Fit] = {}
    parts = []
    for column in history.columns:
        if found := fit((column,), history.by_row):
            fits[(column,)] = found
        if found and not found.clashes:
            continue
        if history.in_place or any(returned((column,), upsert).any() for upsert in history.by_row):
            parts.append(column)
    parts.sort(key=lambda column: -sum(int(returned((column,), upsert).sum()) for upsert in history.by_row))
    for width in range(2, WIDEST + 1):
        for key in itertools.combinations(sorted(parts[:PARTS], key=history.columns.index), width):
            fewest = min((known.clashes for part, known in fits.items() if set(part) < set(key)), default=math.inf)
            if fewest and (found := fit(key, history.by_row)) and found.clashes < fewest:
                fits[key] = found
    best = max((found.rank for found in fits.values()), default=None)
    return {key: found for key, found in fits.items() if found.rank == best}


def fit(key: Columns, history: list[Upsert]) -> Fit | None:
    """Return None if the upserts cannot have matched by this key."""
    count = clashes = missed = rows = 0
    complete = False
    for upsert in history:
        written, times = np.unique(written_values(key, upsert), return_counts=True)
        removed = values(key, upsert.removed)
        if np.isin(values(key, upsert.seen), written).any() or np.isin(removed, written[times > 1]).any():
            return None
        raced = np.intersect1d(written, values(key, upsert.later))
        back = np.isin(removed, written)
        count += int(back.sum())
        complete |= bool(len(back) and back.all())
        clashes += len(raced) + int((times - 1).sum())
        missed += int(np.isin(removed, raced).sum())
        rows += int(times.sum())
    exceptional = 2 * missed < count if count else 2 * clashes <= rows
    return Fit(count, complete, clashes, missed) if rows and exceptional else None


def values(key: Columns, rows: Rows) -> Hashes:
    return hashes.of_key([rows[column] for column in key])


def written_values(key: Columns, upsert: Upsert) -> Hashes:
    written = values(key, upsert.written)
    return written[written != hashes.NULL]


def returned(key: Columns, upsert: Upsert) -> np.typing.NDArray[np.bool_]:
    return np.isin(values(key, upsert.removed), written_values(key, upsert))


def refute(key: Columns, history: Upserts) -> bool:
    """Look in all rows that one upsert has kept for a value that it wrote, and add such rows to its sample.

    A sample can miss that ids are unique only within a tenant. The other tenants' rows would then count as duplicates.
    """
    upsert = max(history.by_row, key=lambda one: len(written_values(key, one)))
    written = np.sort(written_values(key, upsert))
    sampled = values(key, upsert.later)
    known = len(sampled)
    start = 0
    for batch in hashes.of_table(upsert.ds, key, limit=upsert.kept_rows) if upsert.kept_rows else []:
        same = np.flatnonzero(written.take(written.searchsorted(batch), mode="clip") == batch)
        if len(seen := same[start + same < upsert.seen_rows]):
            extend(upsert.seen, upsert.ds, (start + seen).tolist())
            return True
        if len(later := same[~np.isin(batch[same], sampled)]):
            extend(upsert.later, upsert.ds, (start + later).tolist())
            sampled = np.concatenate([sampled, batch[later]])
        start += len(batch)
    return len(sampled) > known


def extend(sample: Rows, ds: LanceDataset, places: list[int]) -> None:
    columns = list(sample)
    rows = ds.take(places, columns=upserts.quoted(columns))
    for column, more in upserts.hashed(columns, rows.to_batches()).items():
        sample[column] = np.concatenate([sample[column], more])


def in_place_only(ds: LanceDataset, columns: list[str]) -> Key | None:
    """The key is among the columns that all upserts have rewritten without a change."""
    sample = upserts.first_rows(ds, columns, ds.get_fragments(), upserts.SAMPLE)
    unique: list[Columns] = [(name,) for name, some in sample.items() if 2 * len(np.unique(some)) > len(some)]
    if unique and len(columns) == 1:
        return {"columns": columns, "source": "upserts"}
    return undecided(unique or ([tuple(columns)] if len(columns) > 1 else []))


def undecided(candidates: list[Columns]) -> Key | None:
    """Report keys that are not proven. A name may break a tie, since a wrong index does little harm."""
    if not candidates:
        return None
    key: Key = {"source": "upserts"}
    if len(candidates) > 1:
        key["candidates"] = [list(columns) for columns in candidates[:MOST_CANDIDATES]]
        candidates = likeliest(candidates)
    if len(candidates) == 1:
        key["columns"] = list(candidates[0])
        key["guessed"] = True
    return key


def likeliest(candidates: list[Columns]) -> list[Columns]:
    singles: dict[str, Columns] = {columns[0].lower(): columns for columns in candidates if len(columns) == 1}
    named = [singles[name] for name in NAMES if name in singles]
    return named[:1] or [columns for name, columns in singles.items() if name.endswith("_id")]
