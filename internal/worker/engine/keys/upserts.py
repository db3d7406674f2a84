"""Reads what a table's recent upserts have replaced. A transaction names their key only if it is the primary key."""

from __future__ import annotations

import contextlib
import copy
import itertools
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np
import pyarrow as pa
from lance import LanceDataset, LanceFragment, Transaction

from engine import budget
from engine.keys import hashes
from engine.keys.hashes import Hashes
from engine.lancelib import fields, manifest, transactions, widths
from engine.lancelib.table import Table

LOOK_BACK = 128  # versions
MOST = 16  # upserts
SAMPLE = 8192  # rows that an upsert has removed, and rows that it has kept
FRAGMENTS = 8  # from which those are taken
LONGEST = 256  # mean bytes of a key
OMITS_KEY = 14  # from this Lance on, an upsert that rewrites columns may leave out the key's

Rows = dict[str, Hashes]  # by column


@dataclass
class Upsert:
    """One that has deleted the rows which it matched, and appended their successors and the new rows."""

    ds: LanceDataset  # the version that it made
    kept_rows: int  # they come before the written ones
    seen_rows: int  # the first of those, up to the last fragment in which it has matched
    removed: Rows
    written: Rows  # without copies: the rows of a duplicate key all get the same successor
    seen: Rows  # and kept
    later: Rows  # kept, but perhaps a concurrent writer's: a rebased transaction no longer has the version that it read


@dataclass
class Upserts:
    columns: list[str] = field(default_factory=list)  # that can be in the key
    by_row: list[Upsert] = field(default_factory=list)  # the newest first
    in_place: bool = False  # one has rewritten columns, and the key is among those that stayed equal
    certain: bool = False  # before Lance 0.39, update() commits the same as an upsert that only replaces rows
    room: int = 0  # for more hashes

    def add_by_row(self, before: LanceDataset, after: LanceDataset, update: Any) -> None:
        upsert = by_row(before, after, update, self.columns, self.room // len(scalars(after)) + 1)
        self.by_row.append(upsert)
        self.certain |= bool(update.fields_for_preserving_frag_bitmap) or before.count_rows() != after.count_rows()
        for rows in (upsert.removed, upsert.written, upsert.seen, upsert.later):
            self.room -= sum(map(len, rows.values()))

    def add_in_place(self, before: LanceDataset, after: LanceDataset, fragment: int, columns: list[str]) -> None:
        equal = unchanged(before, after, fragment, [name for name in columns if name in self.columns])
        if equal:  # else it was a backfill
            self.columns = equal
            self.in_place = True
            self.certain = True


def recent(table: Table, ds: LanceDataset) -> Upserts:
    found = Upserts(room=budget.current().share(8, 8 * budget.MB, 128 * budget.MB) // hashes.WORD)
    schema = None
    for before, after, update in itertools.islice(updates(table, ds), MOST):
        if schema is None and scalars(after).items() <= scalars(ds).items():
            schema = scalars(after)
            found.columns = [name for name in schema if widths.of_row(after, name) <= LONGEST]
        if scalars(after) != schema or not found.columns or found.room <= 0:
            break
        with contextlib.suppress(OSError, ValueError):  # old files may be cleaned up meanwhile, or lost
            columns = rewritten(before, after, update)
            if update.new_fragments and not columns:
                found.add_by_row(before, after, update)
            elif columns and manifest.stored(table, after.version)[1].writer_major < OMITS_KEY:
                found.add_in_place(before, after, update.updated_fragments[0].id, columns)
    return found if found.certain else Upserts()


def scalars(ds: LanceDataset) -> dict[str, pa.DataType]:
    """Return the types of the columns that can be keys. Lance matches rows by no nested field."""
    top: list[Any] = ds.lance_schema.fields()
    blobs = {column.name() for column in top if fields.is_blob(column)}
    plain = [f for f in ds.schema if f.name not in blobs and not {".", "`"} & set(f.name)]
    return {f.name: f.type for f in plain if hashes.can_be_key(f.type)}


def updates(table: Table, ds: LanceDataset) -> Iterator[tuple[LanceDataset, LanceDataset, Any]]:
    """Yield the application's operations that may be upserts, the newest first, with the versions around each."""

    def read(version: int) -> Transaction | None:
        with contextlib.suppress(OSError, ValueError):  # it was cleaned up
            return transactions.read(copy.copy(ds), version)  # pylance lets only one thread read through a handle
        return None

    versions = list(range(ds.version, max(ds.version - LOOK_BACK, 1), -1))
    for version, tx in zip(versions, table.files.each(versions, read), strict=True):
        kind = transactions.kind(tx)
        if not tx or kind not in ("Update", "Overwrite") or transactions.is_ours(f"-{tx.uuid}.txn"):
            continue
        try:
            before = ds.checkout_version(version - 1)
            after = ds.checkout_version(version)
        except (OSError, ValueError):
            continue
        if before.schema != after.schema:
            return
        set_fields = getattr(tx.operation, "fields_for_preserving_frag_bitmap", [])  # by update(); of an upsert all
        if kind == "Update" and not 0 < len(set_fields) < len(after.schema):
            yield before, after, tx.operation


def rewritten(before: LanceDataset, after: LanceDataset, update: Any) -> list[str]:
    """Return the columns that an upsert has rewritten in place. Old transactions do not list them."""
    if not update.updated_fragments:
        return []
    fragment = update.updated_fragments[0]
    old = {file.path for file in fragment_of(before, fragment.id).metadata.files}
    ids = {number for file in fragment.files if file.path not in old for number in file.fields}
    top: list[Any] = after.lance_schema.fields()
    return [column.name() for column in top if fields.ids(column) & ids]


def fragment_of(ds: LanceDataset, number: int) -> LanceFragment:
    if fragment := ds.get_fragment(number):
        return fragment
    raise FileNotFoundError(f"version {ds.version} has no fragment {number}")


def unchanged(before: LanceDataset, after: LanceDataset, fragment: int, columns: list[str]) -> list[str]:
    def checksum(ds: LanceDataset, column: str) -> int:
        scan = hashes.batches(ds, [column], fragments=[fragment_of(ds, fragment)])
        return sum(int(hashes.of_column(batch[0]).sum()) for batch in scan) % 2**64

    return [column for column in columns if checksum(before, column) == checksum(after, column)]


def by_row(before: LanceDataset, after: LanceDataset, update: Any, columns: list[str], most: int) -> Upsert:
    old_ids = {fragment.fragment_id for fragment in before.get_fragments()}
    touched = {fragment.id for fragment in update.updated_fragments}
    old = [f for f in after.get_fragments() if f.fragment_id in old_ids]
    new = [f for f in after.get_fragments() if f.fragment_id not in old_ids]
    last_seen = max([*touched, *update.removed_fragment_ids], default=-1)
    seen = [f for f in old if f.fragment_id <= last_seen]
    near = sorted(seen, key=lambda f: f.fragment_id not in touched)[:FRAGMENTS]
    written = first_rows(after, list(scalars(after)), new, most)
    _, distinct = np.unique(hashes.of_rows(written.values()), return_index=True)
    removed = removed_rows(before, after, [*touched, *update.removed_fragment_ids][:FRAGMENTS], columns)
    return Upsert(
        ds=after,
        kept_rows=after.count_rows() - sum(f.count_rows() for f in new),
        seen_rows=sum(f.count_rows() for f in seen),
        removed=hashed(columns, removed),
        written={name: written[name][distinct] for name in columns},
        seen=first_rows(after, columns, near, SAMPLE),
        later=first_rows(after, columns, old[len(seen) :][:FRAGMENTS], SAMPLE),
    )


def removed_rows(
    before: LanceDataset, after: LanceDataset, fragments: list[int], columns: list[str]
) -> Iterator[pa.RecordBatch]:
    """Yield a sample of them. Addresses tell the rows apart also where their ids are stable."""
    for number in fragments:
        old = fragment_of(before, number)
        gone = np.flatnonzero(~np.isin(addresses(old), addresses(after.get_fragment(number))))
        if len(gone):
            yield from old.take(gone[: SAMPLE // len(fragments)].tolist(), columns=quoted(columns)).to_batches()


def addresses(fragment: LanceFragment | None) -> Hashes:
    if not fragment:
        return np.empty(0, np.uint64)
    found: Hashes = fragment.to_table(columns=[], with_row_address=True)["_rowaddr"].to_numpy()
    return found


def quoted(columns: Sequence[str]) -> list[str]:
    return [f"`{name}`" for name in columns]


def first_rows(ds: LanceDataset, columns: list[str], fragments: list[LanceFragment], most: int) -> Rows:
    return hashed(columns, hashes.batches(ds, columns, fragments=fragments, limit=most) if fragments else [])


def hashed(columns: Sequence[str], batches: Iterable[pa.RecordBatch]) -> Rows:
    parts = [[hashes.of_column(column) for column in batch.columns] for batch in batches]
    none = np.empty(0, np.uint64)
    return {name: np.concatenate([none, *(part[i] for part in parts)]) for i, name in enumerate(columns)}
