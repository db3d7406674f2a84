"""The steps in which lancemaster builds, maintains and verifies. None may change a row."""

from __future__ import annotations

import json

import checks
import spared
import worker
from model import Skip, Undoable, Violation
from table import Table
from values import INDEX_TYPES
from worker import Result

ORDERLY = ("done", "nothing_to_do", "refused")


def run(table: Table, mutation: str, **fields: object) -> Result:
    result = worker.run(table, mutation, **fields)
    postponed = "somebody is preparing a commit" in result.get("message", "")  # a dropped file can look like that
    if result["outcome"] not in ORDERLY and not postponed and not table.model.incident:
        raise Violation(f"{mutation} fails on a whole table", result["message"])
    return result


def build(table: Table, column: str) -> None:
    """Create the index of a column, or replace it."""
    model = table.model
    if not model.rows:
        raise Skip
    result = run(
        table,
        "REPLACE" if column in model.indexed else "CREATE",
        index_name=f"{column}_idx",
        column_name=column,
        index_type=INDEX_TYPES[column],
        properties_json=json.dumps({"num_partitions": 1, "metric": "l2"} if column == "vector" else {}),
    )
    if result["outcome"] == "done":
        model.undoable.append(Undoable(result["reference"]))
        checks.indexes(table, model.indexed | {column})


def drop(table: Table, column: str) -> None:
    """Drop the index of a column, or another if it has none."""
    model = table.model
    if not model.indexed:
        raise Skip
    if column not in model.indexed:
        column = min(model.indexed)
    result = run(table, "DROP", index_name=f"{column}_idx")
    if result["outcome"] == "done":
        model.undoable.append(Undoable(result["reference"]))
        checks.indexes(table, model.indexed - {column})


def examine(table: Table, **options: object) -> Result:
    """Verify the table, and return the report."""
    before = table.contents()
    result = worker.run(table, "VERIFY", integrity_json=json.dumps(options), keep_versions=spared.for_repair(table))
    if result["outcome"] != "done":
        raise Violation("VERIFY fails", result["message"])
    if table.contents() != before:
        raise Violation("VERIFY has changed the table")
    return dict(result["integrity"])


def damaged_files(report: Result) -> list[str]:
    return [finding["file"] for finding in report["findings"] if finding["scope"] in ("current", "history")]


def verify(table: Table) -> None:
    found = damaged_files(examine(table, read_share=1))
    if found:
        raise Violation("VERIFY finds damage in a whole table", ", ".join(found))
