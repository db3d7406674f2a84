"""Plays upserts. With an index on their key, Lance looks each one up, and fetches each matched row."""

from __future__ import annotations

import math
import random
from dataclasses import dataclass
from typing import Any

import pyarrow as pa
from lance import LanceDataset

from engine.calls import miniature
from engine.calls.history import Upsert
from engine.calls.miniature import Definitions
from engine.calls.verdict import FETCHED_BYTE, JOINED_ROW, LOOKED_UP_KEY, WRITTEN_ROW, Verdict
from engine.lancelib import errors, fieldpaths
from engine.report import counted


@dataclass(frozen=True)
class Work:
    looks_up: bool  # its keys in an index
    bytes_read: int
    in_place: bool  # it has rewritten columns
    result: dict[str, int]


def play(ds: LanceDataset, rows: pa.Table, key: Definitions, upsert: Upsert) -> Verdict:
    """`rows` have each key once. The batch is as large a share of them as of the table."""
    scale = ds.count_rows() / len(rows)
    matched = min(len(rows), math.ceil(upsert.matched / scale))
    sent = [name for name in rows.column_names if name in upsert.sent or name in key]
    can_insert = all(field.nullable or field.name in sent for field in rows.schema)
    inserted = min(len(rows) - matched, math.ceil(upsert.inserted / scale)) if can_insert else 0
    kept = len(rows) - inserted
    batch = rows.select(sent).take([*places(kept, matched, upsert), *range(kept, len(rows))])
    definitions = {fieldpaths.quoted_name(name): arguments for name, arguments in key.items()}
    plain, indexed = (
        work(twin, list(key), batch, inserts=bool(inserted), deletes=upsert.deletes)
        for twin in miniature.twins(ds, rows[:kept], definitions)
    )
    if not indexed.looks_up:
        return Verdict()
    keys = upsert.matched + upsert.inserted
    call = f"an upsert of {counted(keys, 'row')}"
    if indexed.result != plain.result:
        return Verdict(True, f"{call} would match other rows")
    if indexed.in_place:  # its bytes decide, together with those of the others; see written.py
        return Verdict(True)
    row = batch.nbytes / len(batch)
    write = keys * (WRITTEN_ROW + row)
    join = scale * (plain.bytes_read + JOINED_ROW * kept)
    fetch = indexed.bytes_read / matched + FETCHED_BYTE * row * fetched_per_match(rows.select(list(key)), upsert)
    lookup = keys * LOOKED_UP_KEY + upsert.matched * fetch
    return Verdict.of_work(call, write + join, write + lookup)


def places(rows: int, matched: int, upsert: Upsert) -> list[int]:
    """Draw the rows to match, in stretches as long as the application's."""
    length = min(matched, math.ceil(upsert.matched / upsert.stretches))
    starts = random.Random(0).sample(range(0, rows, length), math.ceil(matched / length))
    return [place for start in starts for place in range(start, min(rows, start + length))][:matched]


def fetched_per_match(keys: pa.Table, upsert: Upsert) -> float:
    """Lance looks up each column of a key by itself, and fetches every row that has some of the sent values in all."""
    sent = keys.take(places(len(keys), min(len(keys), upsert.matched), upsert))
    fetched = keys
    for name in keys.column_names:
        wanted = set(miniature.keys_of(sent.select([name])))
        fetched = fetched.filter([value in wanted for value in miniature.keys_of(fetched.select([name]))])
    return len(fetched) / len(sent)


def work(ds: LanceDataset, key: list[str], batch: pa.Table, *, inserts: bool, deletes: bool) -> Work:
    def merge() -> Any:
        builder = ds.merge_insert(key).when_matched_update_all()
        builder = builder.when_not_matched_insert_all() if inserts else builder
        return builder.when_not_matched_by_source_delete("1 = 0") if deletes else builder

    merge().execute_uncommitted(batch)  # an application has the index in its cache
    ds.io_stats_incremental()
    tx, result = merge().execute_uncommitted(batch)
    read = ds.io_stats_incremental().read_bytes
    return Work(not joins_all_rows(merge(), batch), read, bool(tx.operation.fields_modified), result)


def joins_all_rows(merge: Any, batch: pa.Table) -> bool:
    try:
        merge.explain_plan(batch.schema)
    except OSError as error:
        if errors.says(error, errors.INDEXED_MERGE):
            return False
        raise
    return True


def unique(rows: pa.Table, key: list[str]) -> pa.Table:
    """Keep one row of each key."""
    places = {value: place for place, value in enumerate(miniature.keys_of(rows.select(key))) if value}
    return rows.take(pa.array(sorted(places.values()), pa.int64()))
