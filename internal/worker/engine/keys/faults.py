"""Finds the writes that an older Lance loses once its upserts match rows through an index.

It then inserts no row whose key is NULL, and two upserts that insert the same primary key do not conflict. No trial in
the worker's Lance shows that. A column that is NOT NULL is no exception: the row is dropped where it would raise.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from lance import LanceDataset, LanceFragment

from engine.job import Job
from engine.keys import find, inference, possible, upserts
from engine.lancelib import fieldpaths
from engine.lancelib.descriptions import type_of
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import Refusal
from engine.request import BuildRequest, CreateRequest
from engine.safety import compatibility, readers
from engine.safety.features import Features

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

FIXED_IN = (15, 0)
FIND_KEYS = ("BTREE", "BITMAP")
DOUBLES = "two upserts of a lancedb before 0.42 can insert the same primary key through it"
DROPS = "upserts of a lancedb before 0.42 drop the rows whose key is NULL through it"


def indexed_keys(ds: LanceDataset) -> set[str]:
    return {fieldpaths.spelled(ds, d.field_names[0]) for d in ds.describe_indices() if type_of(d) in FIND_KEYS}


def completes(ds: LanceDataset, column: str, key: list[str]) -> bool:
    """Upserts use indexes only once each column of their key has one."""
    return column in key and set(key) <= {column, *indexed_keys(ds)}


def apply_to(job: Job) -> bool:
    return job.request.goal.guards_keys or compatibility.reader(job.request) < FIXED_IN


def is_key(job: Job, ds: LanceDataset, column: str) -> bool:
    """Say whether upserts are known to match by a column, and would use an index on it."""
    calls = job.request.goal.calls
    learned = find.given(ds, calls.key if calls else [])
    if any(key and completes(ds, column, key["columns"]) for key in (learned, find.primary(ds))):
        return True
    if not possible.fits(ds, column) or not Features(ds, column).may_be_key():
        return False
    inferred = inference.infer(ds, upserts.recent(job.table, ds))
    return bool(inferred and completes(ds, column, inferred.get("columns", [])))


def avoids(job: Job, ds: LanceDataset, column: str) -> bool:
    """Say whether a BTREE or a BITMAP on a column is not to be chosen.

    One upsert is enough for a loss. So where nobody has named the type, it counts that the column can be a key.
    """
    if not apply_to(job):
        return False
    column = fieldpaths.spelled(ds, column)
    if job.request.goal.guards_keys and possible.completes_key(ds, column, indexed_keys(ds)):
        return True
    return is_key(job, ds, column)


def of_column(job: Job, ds: LanceDataset, column: str, among: list[LanceFragment] | None = None) -> str:
    """Say what goes wrong with an index on a column, or nothing. NULLs count in some fragments, or in all."""
    if not apply_to(job):
        return ""
    column = fieldpaths.spelled(ds, column)
    if (primary := find.primary(ds)) and completes(ds, column, primary["columns"]):
        return DOUBLES
    if job.request.goal.guards_keys:
        return DROPS if avoids(job, ds, column) else ""
    features = Features(ds, column)
    features.among = among
    if not features.nulls or not features.may_be_key():
        return ""
    key = inference.infer(ds, upserts.recent(job.table, ds))
    return DROPS if key and completes(ds, column, key.get("columns", [])) else ""


def check_build(job: Job[BuildRequest], ds: LanceDataset, index_type: str) -> None:
    """Refuse a rule's new index. The application's own call has the same faults, so a person may accept them."""
    fault = index_type in FIND_KEYS and of_column(job, ds, job.request.column_name)
    if not fault:
        return
    if isinstance(job.request, CreateRequest) and not job.request.by_name and not job.damaged:
        may_accept = job.request.goal.guards_keys and not job.request.goal.calls and fault == DROPS
        other = ", or if no upsert has such a key, give the rule --accept-client-bugs" if may_accept else ""
        raise Refusal(Reason.READER_TOO_OLD, f"{job.index} is not safe: {fault}", readers.UPGRADE + other)
    job.warnings.append(Message(Reason.INDEX_UNSAFE, fault, readers.UPGRADE))


def harms(
    job: Job, ds: LanceDataset, index: IndexDescription, among: list[LanceFragment] | None = None
) -> list[Message]:
    """Return `readers.harms`, or else the fault of upserts through the index."""
    found = readers.harms(job.request, ds, index, among)
    if not found and type_of(index) in FIND_KEYS and (fault := of_column(job, ds, index.field_names[0], among)):
        drop = lancemaster("index", "drop", TABLE, index.name)
        return [Message(Reason.INDEX_UNSAFE, fault, f"{readers.UPGRADE}, or run", drop)]
    return found
