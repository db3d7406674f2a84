"""Compares what a repair has changed with what its plan announced, and with what the damage justifies."""

from __future__ import annotations

import re

from checks import differences, some
from damage import AWAY, CRASH
from model import Change, Incident, Model, Rows, Violation
from worker import Result

UNATTENDED = "unattended"
OUTDATED = "outdated-copy"


def text_of(plan: Result) -> str:
    return "; ".join(step["text"] for step in plan["steps"])


def check_announced(model: Model, changes: list[Change], loss: dict[str, int], counted: Rows) -> None:
    """Compare the loss of main and the branches with the plan's. That may count a moved row as lost and returned."""
    lost = sum(len(change.lost) for change in changes)
    returned = sum(len(change.returned) for change in changes)
    detail = f"{lost} rows lost and {returned} returned, but the plan has {loss}"
    for change in changes:
        if not change.returned <= model.written:
            raise Violation("a repair makes up rows", some(change.returned - model.written))
    if loss.get("unknown_commits"):
        main, *branches = changes
        if len(main.lost & counted) + sum(len(branch.lost) for branch in branches) > loss["rows_lost"]:
            raise Violation("the loss is larger than announced", detail)
    elif lost > loss["rows_lost"] or returned > loss["rows_returned"]:
        raise Violation("the loss is larger than announced", detail)
    elif loss["rows_lost"] - lost != loss["rows_returned"] - returned:
        raise Violation("the loss is smaller than announced", detail)


def check_justified(incident: Incident, change: Change, mode: str) -> None:
    if not change.lost and not change.returned:
        return
    detail = f"{some(change.lost)} lost, {some(change.returned)} returned"
    if incident.cause == AWAY and mode != OUTDATED:  # that copy brings some of the files
        raise Violation("a repair gives up rows while all data files are missing", detail)
    if incident.lossless:
        raise Violation("a repair gives up rows whose data and transactions are whole", detail)
    if mode == "copy" and not incident.touched:
        raise Violation("a repair gives up rows that the copy has", detail)
    if mode == UNATTENDED and incident.cause != CRASH:
        raise Violation(f"an unattended repair gives up rows after {incident.cause}", detail)
    if mode == UNATTENDED and change.lost & incident.synced_rows:
        raise Violation("an unattended repair gives up rows that the crash did not touch", detail)


def check_schema(model: Model, incident: Incident, change: Change, plan: Result, mode: str) -> None:
    """Only a plan that says so and waits for a person may change the schema, unless it gives up crashed writes."""
    changed = differences(change.schema_before, change.schema_after)
    if not changed:
        return
    detail = ", ".join(changed.values())
    if mode == "copy" and not incident.touched:
        raise Violation("a repair gives up columns or metadata that the copy has", detail)
    gives_up_commits = plan["loss"].get("unknown_commits") or plan.get("strategy") == "rollback"
    if plan["automatic"] and not (gives_up_commits and change.schema_after in incident.synced_schemas):
        raise Violation("an automatic repair changes columns or metadata", detail)
    if gives_up_commits and any(change.schema_after == version.schema for version in model.versions.values()):
        return
    for level, _ in changed:
        if not re.search("column|schema" if level == "column" else "metadata|config", text_of(plan)):
            raise Violation("a repair changes columns or metadata without saying so", detail)


def check_moved_tag(name: str, number: int, plan: Result) -> None:
    if plan["automatic"] or not re.search(rf"\bversion {number}\b", text_of(plan)):
        raise Violation("a repair moves a tag without naming the version", f"{name}, to version {number}")
