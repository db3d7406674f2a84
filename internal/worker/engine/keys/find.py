"""Takes a table's key from the request, the schema or the upserts, in that order."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from lance import LanceDataset

from engine.job import Job
from engine.keys import duplicates, inference, upserts
from engine.lancelib import fieldpaths
from engine.message import Reason, note
from engine.report import Key, Report
from engine.request import Options


def add_key(report: Report, job: Job, ds: LanceDataset, options: Options) -> None:
    """Add the key to a report, with its duplicates if they are asked for and the key is certain."""
    job.supervisor.progress("finding the key")
    key = given(ds, options.key) or primary(ds) or inference.infer(ds, upserts.recent(job.table, ds))
    if not key:
        return
    report["key"] = key
    if not options.count_keys or "columns" not in key or key.get("guessed"):
        return
    if found := duplicates.count(job, ds, key["columns"]):
        key["duplicates"] = found.keys
        key["extra_rows"] = found.extra_rows
    else:
        why = "duplicate keys were not counted: so many rows need a job with more memory"
        report["notices"].insert(0, note(Reason.NOT_CHECKED, why))


def given(ds: LanceDataset, columns: Sequence[str]) -> Key | None:
    """A rule may also cover tables without these columns."""
    if not columns or not all(ds.lance_schema.field_case_insensitive(column) for column in columns):
        return None
    return {"columns": [fieldpaths.spelled(ds, column) for column in columns], "source": "rule"}


def primary(ds: LanceDataset) -> Key | None:
    def paths(siblings: list[Any], parent: str) -> Iterator[str]:  # the stub of LanceField is incomplete
        for field in siblings:
            path = parent + "`" + field.name().replace("`", "``") + "`"
            if field.is_unenforced_primary_key():
                yield fieldpaths.spelled(ds, path)
            yield from paths(field.children(), path + ".")

    columns = list(paths(ds.lance_schema.fields(), ""))
    return {"columns": columns, "source": "primary_key"} if columns else None
