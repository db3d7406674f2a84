"""The steps that repair and undo. The model takes a loss only after comparing it with what was announced."""

import json
import shutil
from dataclasses import replace

from engine.lancelib import staging
from robustness import Failed, reading, require
from robustness.checks import cleanups, compactions, losses, roots
from robustness.checks.losses import OUTDATED, UNATTENDED
from robustness.checks.rows import differences
from robustness.model import CLONE, CRASH, Change, Fork, Incident, Model, Result, Root, Rows, Undoable
from robustness.steps import Trait, jobs, only_if, only_with, step, writes
from robustness.table import Table, of_kind, tag_file
from robustness.values import rows_of

MODES = (UNATTENDED, "confirmed", "exact", "automatic", "rollback", "drop-fragments", "alternative", "copy", OUTDATED)
CHANGE_INDEXES = {"rollback", "set_aside"}


@step(Trait.OURS | Trait.WHILE_DAMAGED)
def repair(table: Table, mode: str) -> None:
    """Repair as a rule does, or with a confirmed plan: the default one, that of a strategy, or that with a copy."""
    require(mode in MODES, f"there is no repair {mode}", MODES)
    incident = only_with(table.model.incident)
    if mode == OUTDATED and not table.outdated.exists():
        mode = "confirmed"
    options = options_of(table, mode)
    report = jobs.examine(table, **options)
    if mode == "copy" and (clones := clones_of_placeholders(table, incident, report)):
        for clone in clones:  # as the obstacle advises; the copy must then repair the table
            table.drop(clone)
        report = jobs.examine(table, **options)
    plan = report.get("plan")
    require(mode != "automatic" or (plan and plan["automatic"]), "a repair needs a person", plan)
    if not plan:  # then the table must pass the checks of a whole one
        table.model.incident = None
        return
    table.log.append(f"    plan: {json.dumps({key: plan.get(key) for key in ('automatic', 'loss', 'obstacle')})}")
    if plan.get("obstacle") and mode != UNATTENDED:
        require(mode != "copy" or incident.touched, "a whole copy does not repair the table", plan["obstacle"])
        return
    if mode == UNATTENDED and table.driver.master and all(one["scope"] != "current" for one in report["findings"]):
        return  # a rule repairs only what the newest version needs
    if mode != UNATTENDED:
        options["accept"] = plan["id"]
    options["suspects"] = jobs.damaged_files(report)
    carry_out(table, incident, mode, plan, options)


def clones_of_placeholders(table: Table, incident: Incident, report: Result) -> list[Fork]:
    """Return the clones that hold up a repair because no copy can prove their origin, which a repair has made."""
    if "lance.auto_cleanup" not in report.get("plan", {}).get("obstacle", ""):
        return []
    found = []
    for clone in table.model.forks_of(CLONE):
        lost = incident.originals.get(table.model.versions[clone.origin].manifest, b"")
        if staging.placeholder_id(clone.origin).encode() in lost:
            found.append(clone)
    return found


def options_of(table: Table, mode: str) -> dict[str, object]:
    if mode in ("copy", OUTDATED):
        copy = table.backup if mode == "copy" else table.outdated
        return {"copy": f"{table.driver.root}{copy.relative_to(table.driver.folder)}"}
    if mode in ("rollback", "drop-fragments"):
        return {"strategy": mode}
    if mode == "alternative":  # the last one that the default plan offers
        alternatives = jobs.examine(table).get("plan", {}).get("alternatives")
        return {"strategy": alternatives[-1]["strategy"]} if alternatives else {}
    return {}


def carry_out(table: Table, incident: Incident, mode: str, plan: Result, options: dict[str, object]) -> None:
    model = table.model
    before = table.contents()
    counted = rows_of_whole_manifest(table, incident)
    result = table.driver.repair(table, **options)
    allowed = mode != UNATTENDED or plan["automatic"]
    changed = table.contents() != before
    require(allowed or not changed, "a repair did not wait for its confirmation")
    if result["outcome"] != "done":
        require(not allowed or plan.get("obstacle"), "a plan without an obstacle fails", result["message"])
        incident.touched |= changed
        return
    actions = {step["action"] for step in plan["steps"]}
    table.outcomes += [f"{'unattended' if mode == UNATTENDED else 'confirmed'} {action}" for action in actions]
    if not table.manifests():
        start_again(table, incident)
        return
    changes = {name: change_of(table, root) for name, root in model.repairable().items()}
    losses.check_announced(model, list(changes.values()), plan, counted, exactly=mode == "exact")
    for name, root in model.repairable().items():
        change = changes[name]
        losses.check_justified(incident, change, mode)
        losses.check_schema(model, incident, change, plan, mode)
        root.rows = (root.rows - change.lost) | change.returned
        root.schema = change.schema_after
    moved_tags = follow_tags(table, plan)
    model.incident = None
    model.undoable.append(Undoable(result, "", incident, changes, moved_tags))
    left = jobs.damaged_files(jobs.examine(table))
    require(not left, "damage remains after a repair", ", ".join(left))
    if not actions & CHANGE_INDEXES and not incident.touched:
        check_indexes_kept(table, incident, plan)


def check_indexes_kept(table: Table, incident: Incident, plan: Result) -> None:
    """An index without rows still gives right answers, so no query would show that loss."""
    model = table.model
    dropped = " ".join(step["text"] for step in plan["steps"] if step["action"] == "drop_index")
    kinds = {column: kind for column, kind in model.indexed.items() if f"{column}_idx" not in dropped}
    expected = set(kinds)
    covered = model.covered & expected
    table.record_version()
    if of_kind(incident.files, "manifest"):  # an older Lance drops a vector index without rows, and ours keeps it
        expected |= model.indexed.keys() & {"vector"}
    roots.indexes(table, expected)
    require(kinds.items() <= model.indexed.items(), "a repair changes the type of an index", (kinds, model.indexed))
    if plan["automatic"] and not plan["loss"]["rows_lost"] and covered - model.covered:
        raise Failed("an automatic repair empties indexes", str(sorted(covered - model.covered)))


def rows_of_whole_manifest(table: Table, incident: Incident) -> Rows:
    """Return the rows whose loss a plan can count, even if it knows nothing of the last commits."""
    for number, file in reversed(table.manifests().items()):
        whole = file not in incident.files and (table.path / file).read_bytes().endswith(b"LANC")
        if number in table.model.versions and whole:
            return table.model.versions[number].rows
    return frozenset()


def change_of(table: Table, root: Root) -> Change:
    """Compare main or a branch with its model, after a repair."""
    branch = root if isinstance(root, Fork) else None
    rows = frozenset(rows_of(table.scan(branch)))
    ds = table.open(branch)
    return Change(root.rows - rows, rows - root.rows, root.schema, reading.schema(ds), ds.version)


def follow_tags(table: Table, plan: Result) -> dict[str, int]:
    """Accept the older state of a tag that an outdated copy has brought back, if the plan has shown it."""
    model = table.model
    moved = {}
    for name, number in model.tags.items():
        path = table.path / tag_file(name)
        restored = json.loads(path.read_text())["version"] if path.exists() else number
        if restored != number:
            losses.check_moved_tag(name, restored, plan)
            model.tags[name] = restored
            model.originals.pop(tag_file(name), None)
            moved[name] = number
    return moved


def start_again(table: Table, incident: Incident) -> None:
    """Create the table again, after a repair has set it aside."""
    model = table.model
    whole = set(of_kind(model.versions[max(model.versions)].files, "data")) - set(incident.files)
    require(not whole, "a table with whole data files was set aside", ", ".join(whole))
    shutil.rmtree(table.backup)
    shutil.rmtree(table.outdated, ignore_errors=True)
    table.model = Model(rule=model.rule)
    writes.create(table, 20)


@step(Trait.OURS)
def undo(table: Table, back: int) -> None:
    """Undo one of the last jobs."""
    model = table.model
    only_if(model.undoable)
    job = model.undoable[-back:][0]
    before = table.contents()
    result = table.driver.undo(table, job.result)
    if result["outcome"] != "done":
        require(table.contents() == before, "a refused undo has changed the table", result["message"])
        postponed = compactions.may_have_leftovers(table) and cleanups.waits_for_a_write(table, result["message"])
        require(result["outcome"] in jobs.ORDERLY or postponed, "UNDO fails", result["message"])
        return
    model.undoable.remove(job)
    if not job.incident:
        created = job.result["mutation"] == "CREATE"
        roots.indexes(table, model.indexed.keys() - {job.column} if created else {*model.indexed, job.column})
        return
    for name, root in model.repairable().items():
        if name in job.changes:
            take_back(table, root, job.changes[name])
    after = table.contents()
    for file in of_kind(list(before), "manifest"):
        if after.get(file) != before[file]:  # the repair's own versions are void
            model.originals.setdefault(file, before[file])
    for name in model.tags:
        file = tag_file(name)
        if file in before and after.get(file) != before[file]:  # it is as before the repair again
            model.originals.setdefault(file, before[file])
            if job.moved_tags.get(name) in table.manifests():  # since the repair, nothing has protected it
                model.tags[name] = job.moved_tags[name]
    cause = CRASH if job.incident.cause == CRASH else "an undo"
    model.incident = replace(job.incident, cause=cause, lossless=False, touched=True)


def take_back(table: Table, root: Root, change: Change) -> None:
    if change.rewritten_by and (change.lost or change.returned):
        raise Failed("a lossy repair is undone after rows were rewritten", f"by a later {change.rewritten_by}")
    if change.schema_after != change.schema_before and not keeps_accepted_metadata(table, root, change):
        table.model.unfilled.update(row.id for row in root.rows)  # appended rows lack the columns that come back
        root.schema = change.schema_before
    root.rows = (root.rows - change.returned) | change.lost


def keeps_accepted_metadata(table: Table, root: Root, change: Change) -> bool:
    """A later commit copies the metadata of a replayed manifest. That of the lost one is then in no file."""
    if any(level == "column" for level, _ in differences(change.schema_before, change.schema_after)):
        return False
    try:
        ds = table.open(root if isinstance(root, Fork) else None)
    except reading.UNREADABLE:
        return False
    return ds.version > change.version and reading.schema(ds) == change.schema_after
