"""Refuses work that would harm a table's readers in ways that its manifest does not show the master."""

from __future__ import annotations

import re

from lance import LanceDataset

from engine.indexes.definition import type_of
from engine.job import Job
from engine.outcome import Failure, Outcome
from engine.protocol import Request

# With these indexes, an older Lance takes NULL for a match of != and NOT, also in deletes.
EXACT, NULLS_SINCE = ("BTREE", "BITMAP"), 3


def check_build(job: Job, ds: LanceDataset, index_type: str) -> None:
    request, column = job.request, job.request["column_name"]
    if index_type in request.get("unreadable_index_types", {}):
        raise Failure(Outcome.REFUSED, too_old(request, index_type))
    reader = request.get("oldest_reader")
    if not reader or int(reader.split(".")[0]) >= NULLS_SINCE or index_type not in EXACT:
        return
    if any(batch.column(0).null_count for batch in ds.to_batches(columns=[column])):
        raise Failure(
            Outcome.REFUSED,
            f"the table is used with Lance {reader}, whose filters and deletes would match the NULLs in {column!r} "
            f"with a {index_type} index; upgrade the application to Lance 3.0 (lancedb 0.30.0) or newer",
        )


def check_foreign_indexes(job: Job, harm: str) -> None:
    """Refuse a table with an index that Lance does not know, such as a Tantivy index of older LanceDB."""
    files = [path.removeprefix("_indices/") for path in job.table.files.under("_indices")]
    for folder in {file.partition("/")[0] for file in files if "/" in file}:
        if not re.fullmatch(r"[0-9a-f-]{36}|\..*", folder):
            raise Failure(
                Outcome.REFUSED,
                f"_indices/{folder} is not an index of Lance, and {harm}; if it is one of Tantivy, "
                "create it with use_tantivy=False and remove that folder",
            )


def unreadable(request: Request, ds: LanceDataset) -> dict[str, str]:
    """Return the indexes that the table's application could not use once we have written them, each with the reason."""
    types = request.get("unreadable_index_types", {})
    return {d.name: too_old(request, type_of(d)) for d in ds.describe_indices() if type_of(d) in types}


def too_old(request: Request, index_type: str) -> str:
    needed = request["unreadable_index_types"][index_type]
    return (
        f"the table is used with Lance {request['oldest_reader']}, and the {index_type} index that this writes needs "
        f"{needed} or newer; upgrade the application"
    )
