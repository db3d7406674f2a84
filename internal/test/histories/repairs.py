"""The steps that repair and undo. The model takes a loss only after comparing it with what was announced."""

from __future__ import annotations

import json
import shutil
from dataclasses import replace

import checks
import jobs
import worker
import writes
from checks import some
from damage import AWAY, CRASH
from model import Incident, Model, Rows, Skip, Undoable, Violation
from table import Table, of_kind
from worker import Result

UNATTENDED = "unattended"
CHANGE_INDEXES = {"drop_index", "rollback", "set_aside"}


def repair(table: Table, mode: str) -> None:
    """Repair as a rule does, or with a confirmed plan: the default one, that of a strategy, or that with a copy."""
    incident = table.model.incident
    if not incident:
        raise Skip
    options: dict[str, object] = {}
    if mode == "copy":
        options["copy"] = str(table.backup)
    elif mode in ("rollback", "drop-fragments"):
        options["strategy"] = mode
    report = jobs.examine(table, **options)
    plan = report.get("plan")
    if not plan:  # then the table must pass the checks of a whole one
        table.model.incident = None
        return
    table.log.append(f"    plan: {json.dumps({key: plan.get(key) for key in ('automatic', 'loss', 'obstacle')})}")
    if plan.get("obstacle") and mode != UNATTENDED:
        if mode == "copy" and not incident.touched:
            raise Violation("a whole copy does not repair the table", plan["obstacle"])
        return
    if mode != UNATTENDED:
        options["accept"] = plan["id"]
    options["suspects"] = jobs.damaged_files(report)
    carry_out(table, incident, mode, plan, options)


def carry_out(table: Table, incident: Incident, mode: str, plan: Result, options: dict[str, object]) -> None:
    model = table.model
    before = table.contents()
    counted = rows_of_whole_manifest(table, incident)
    result = worker.run(table, "REPAIR", integrity_json=json.dumps(options))
    allowed = mode != UNATTENDED or plan["automatic"]
    changed = table.contents() != before
    if changed and not allowed:
        raise Violation("a repair did not wait for its confirmation")
    if result["outcome"] != "done":
        if allowed and not plan.get("obstacle"):
            raise Violation("a plan without an obstacle fails", result["message"])
        incident.touched |= changed
        return
    actions = {step["action"] for step in plan["steps"]}
    table.outcomes += [f"{'unattended' if mode == UNATTENDED else 'confirmed'} {action}" for action in actions]
    if not table.manifests():
        start_again(table, incident)
        return
    rows = checks.as_rows(table.call("scan"))
    done = Undoable(result["reference"], incident, lost=model.rows - rows, returned=rows - model.rows)
    check_announced(model, done, plan["loss"], counted)
    check_justified(incident, done, mode)
    model.rows = rows
    model.incident = None
    model.undoable.append(done)
    left = jobs.damaged_files(jobs.examine(table))
    if left:
        raise Violation("damage remains after a repair", ", ".join(left))
    if not actions & CHANGE_INDEXES and not incident.touched:
        expected = set(model.indexed)
        if of_kind(incident.files, "manifest"):  # an older Lance drops a vector index without rows, and ours keeps it
            table.record_version()
            expected |= model.indexed & {"vector"}
        checks.indexes(table, expected)


def rows_of_whole_manifest(table: Table, incident: Incident) -> Rows:
    """Return the rows whose loss a plan can count, even if it knows nothing of the last commits."""
    for number, file in reversed(table.manifests().items()):
        whole = file not in incident.files and (table.path / file).read_bytes().endswith(b"LANC")
        if number in table.model.versions and whole:
            return table.model.versions[number].rows
    return frozenset()


def check_announced(model: Model, done: Undoable, loss: dict[str, int], counted: Rows) -> None:
    """Compare the loss with the plan's, which may count a row that has only moved as both lost and returned."""
    detail = f"{some(done.lost)} rows lost and {some(done.returned)} returned, but the plan has {loss}"
    if not done.returned <= model.written:
        raise Violation("a repair makes up rows", some(done.returned - model.written))
    if loss.get("unknown_commits"):
        if len(done.lost & counted) > loss["rows_lost"]:
            raise Violation("the loss is larger than announced", detail)
    elif len(done.lost) > loss["rows_lost"] or len(done.returned) > loss["rows_returned"]:
        raise Violation("the loss is larger than announced", detail)
    elif loss["rows_lost"] - len(done.lost) != loss["rows_returned"] - len(done.returned):
        raise Violation("the loss is smaller than announced", detail)


def check_justified(incident: Incident, done: Undoable, mode: str) -> None:
    if not done.lost and not done.returned:
        return
    detail = f"{some(done.lost)} lost, {some(done.returned)} returned"
    if incident.cause == AWAY:
        raise Violation("a repair gives up rows while all data files are missing", detail)
    if incident.lossless:
        raise Violation("a repair gives up rows whose data and transactions are whole", detail)
    if mode == "copy" and not incident.touched:
        raise Violation("a repair gives up rows that the copy has", detail)
    if mode == UNATTENDED and incident.cause != CRASH:
        raise Violation(f"an unattended repair gives up rows after {incident.cause}", detail)
    if mode == UNATTENDED and done.lost & incident.synced_rows:
        raise Violation("an unattended repair gives up rows that the crash did not touch", detail)


def start_again(table: Table, incident: Incident) -> None:
    """Create the table again, after a repair has set it aside."""
    model = table.model
    whole = set(of_kind(model.versions[max(model.versions)].files, "data")) - set(incident.files)
    if whole:
        raise Violation("a table with whole data files was set aside", ", ".join(whole))
    shutil.rmtree(table.backup)
    table.model = Model()
    writes.create(table, 20)


def undo(table: Table, back: int) -> None:
    """Undo one of the last jobs."""
    model = table.model
    if not model.undoable:
        raise Skip
    job = model.undoable[-back:][0]
    before = table.contents()
    result = worker.run(table, "UNDO", undoes_json=json.dumps(job.reference))
    if result["outcome"] != "done":
        if table.contents() != before:
            raise Violation("a refused undo has changed the table", result["message"])
        if result["outcome"] not in jobs.ORDERLY:
            raise Violation("UNDO fails", result["message"])
        return
    model.undoable.remove(job)
    if not job.incident:
        column = str(job.reference["index_name"]).removesuffix("_idx")
        created = job.reference["mutation"] == "CREATE"
        checks.indexes(table, model.indexed - {column} if created else model.indexed | {column})
        return
    if job.rewritten_by and (job.lost or job.returned):
        raise Violation("a lossy repair is undone after rows were rewritten", f"by a later {job.rewritten_by}")
    model.rows = (model.rows - job.returned) | job.lost
    cause = CRASH if job.incident.cause == CRASH else "an undo"
    model.incident = replace(job.incident, cause=cause, lossless=False, touched=True)
