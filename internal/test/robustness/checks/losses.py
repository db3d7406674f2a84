"""Compares what a repair has changed with what its plan announced, and with what the damage justifies."""

import re

from robustness import Failed, require
from robustness.checks.rows import differences, some
from robustness.model import AWAY, CRASH, Change, Incident, Model, Result, Rows

UNATTENDED = "unattended"
OUTDATED = "outdated-copy"


def text_of(plan: Result) -> str:
    return "; ".join(step["text"] for step in plan["steps"])


def check_announced(model: Model, changes: list[Change], plan: Result, counted: Rows, exactly: bool) -> None:
    """Compare the loss of main and the branches with the plan's. That may count a moved row as lost and returned."""
    lost = sum(len(change.lost) for change in changes)
    returned = sum(len(change.returned) for change in changes)
    loss = plan["loss"]
    replaced = [key for c in changes for key in {row.id for row in c.lost} & {row.id for row in c.returned}]
    if "columns that were added or rewritten" not in text_of(plan):
        partial = model.patched | model.unfilled if "get their values of version" in text_of(plan) else ()
        replaced = [key for key in replaced if key in partial]
    # Rows that stay, with the values from before a partial upsert.
    reverted = min(len(replaced), max(lost - loss["rows_lost"], 0))
    detail = f"{lost} rows lost and {returned} returned, but the plan has {loss}"
    for change in changes:
        invented = change.returned - model.written - model.written_to_forks
        require(not invented, "a repair makes up rows", some(invented))
    if loss.get("unknown_commits"):
        main, *branches = changes
        if len(main.lost & counted) + sum(len(branch.lost) for branch in branches) > loss["rows_lost"] + reverted:
            raise Failed("the loss is larger than announced", detail)
    elif lost - reverted > loss["rows_lost"] or returned - reverted > loss["rows_returned"]:
        raise Failed("the loss is larger than announced", detail)
    elif loss["rows_lost"] - lost != loss["rows_returned"] - returned or (exactly and lost < loss["rows_lost"]):
        raise Failed("the loss is smaller than announced", detail)


def check_justified(incident: Incident, change: Change, mode: str) -> None:
    if not change.lost and not change.returned:
        return
    detail = f"{some(change.lost)} lost, {some(change.returned)} returned"
    if incident.cause == AWAY and mode != OUTDATED:  # that copy brings some of the files
        raise Failed("a repair gives up rows while all data files are missing", detail)
    require(not incident.lossless, "a repair gives up rows whose data and transactions are whole", detail)
    if mode == "copy" and not incident.touched:
        raise Failed("a repair gives up rows that the copy has", detail)
    if mode == UNATTENDED and incident.cause != CRASH:
        raise Failed(f"an unattended repair gives up rows after {incident.cause}", detail)
    if mode == UNATTENDED and change.lost & incident.synced_rows:
        raise Failed("an unattended repair gives up rows that the crash did not touch", detail)


def check_schema(model: Model, incident: Incident, change: Change, plan: Result, mode: str) -> None:
    """Only a plan that says so and waits for a person may change the schema, unless it gives up crashed writes."""
    changed = differences(change.schema_before, change.schema_after)
    if not changed:
        return
    detail = ", ".join(changed.values())
    if mode == "copy" and not incident.touched:
        raise Failed("a repair gives up columns or metadata that the copy has", detail)
    gives_up_commits = plan["loss"].get("unknown_commits") or plan.get("strategy") == "rollback"
    if plan["automatic"] and not (gives_up_commits and change.schema_after in incident.synced_schemas):
        raise Failed("an automatic repair changes columns or metadata", detail)
    if gives_up_commits and any(change.schema_after == version.schema for version in model.versions.values()):
        return
    for level, _ in changed:
        if not re.search("column|schema" if level == "column" else "metadata|config", text_of(plan)):
            raise Failed("a repair changes columns or metadata without saying so", detail)


def check_moved_tag(name: str, number: int, plan: Result) -> None:
    if plan["automatic"] or not re.search(rf"\bversion {number}\b", text_of(plan)):
        raise Failed("a repair moves a tag without naming the version", f"{name}, to version {number}")
