"""Carries out a plan, one stage at a time. Each stage is planned again from the table, so a retry goes on by itself."""

from __future__ import annotations

import contextlib
import fcntl
import functools
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from engine import commit
from engine.damage import sandbox
from engine.damage.structure import inspect
from engine.damage.versions import Version
from engine.integrity import rebuild, tested
from engine.integrity.plan import CURRENT, Plan
from engine.integrity.record import Record
from engine.integrity.rows import Way
from engine.integrity.survey import Survey, being_written
from engine.integrity.verify import examine, report, summary, unrecorded
from engine.job import ROUNDS, Job
from engine.lancelib import durability
from engine.lancelib.files import LocalStore, Store, sync
from engine.lancelib.manifest import LATEST
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import Failure, Outcome
from engine.protocol import Result, failure_result
from engine.report import Report, some
from engine.request import IntegrityRequest, Options
from engine.safety import store
from engine.safety.writers import Postponed

STAGES = 4
LOCK_WAIT = 60  # seconds


def repair(job: Job[IntegrityRequest]) -> Result:
    table = job.table.files
    options = job.request.integrity
    with locked(table), sandbox.used():
        record = Record(table, job.request.job_uuid)
        plan = examine(job, options, record.get("accepted"))
        found = report(plan)
        if not plan.needed and not record.content:
            return {"outcome": Outcome.NOTHING_TO_DO, "message": summary(plan), "integrity": found}
        if not record.content:
            if objection := objection_to(plan, options):
                return failure_result(objection) | {"integrity": found}
            store.check(job)  # before the record is written
            record.add(
                findings=found["findings"],
                steps=[step.text for step in plan.steps],
                accepted=plan.risks,
                crashed=plan.crashed,
            )
        if plan.moves_folder and isinstance(table, LocalStore):
            return move_folder(job, table, record, found)
        return finish(job, plan, record, found | {"repaired": True, "record": record.folder})


def move_folder(job: Job, table: LocalStore, record: Record, found: Report) -> Result:
    target = hidden(table.folder, job.request.job_uuid)
    with commit.replacing_files(job):
        table.folder.rename(target)
        sync(target.parent)
    done = Report(repaired=True, record=str(target))
    return {"outcome": Outcome.DONE, "message": "; ".join(record.get("steps")), "integrity": found | done}


def hidden(folder: Path, repair: str) -> Path:
    return folder.with_name(f".{folder.name}.{repair}.aside")


@contextlib.contextmanager
def locked(table: Store) -> Iterator[None]:
    """Keep two masters from repairing a table at once."""
    if not isinstance(table, LocalStore) or not table.folder.is_dir():
        yield
        return
    with durability.opened(table.folder) as fd:
        deadline = time.monotonic() + LOCK_WAIT
        while True:
            try:
                fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                if time.monotonic() > deadline:
                    raise Failure(Outcome.CONFLICT, "another repair works on the table", retry=True) from None
                time.sleep(0.1)
                continue
            except OSError:  # some network file systems have no locks
                pass
            break
        yield


def objection_to(plan: Plan, options: Options) -> Failure | None:
    if not plan.steps:
        return obstructed(plan)
    if options.accept is None and not plan.automatic:
        steps = "; ".join(step.text for step in plan.steps if not step.automatic)
        why = f"{summary(plan)}; the repair needs consent to {steps}"
        return Failure(Outcome.DAMAGED, why).then("confirm it with", lancemaster("repair", TABLE))
    if options.accept not in (None, plan.id) and plan.risks:
        return Failure(
            Outcome.STALE, f"nothing was changed, since the plan is now another: {'; '.join(plan.risks.values())}"
        )
    return None


def obstructed(plan: Plan) -> Failure:
    """Name all obstacles, with the next step of the last."""
    *others, last = plan.obstacles or [Message(Reason.TABLE_DAMAGED, "the plan has no step for the damage")]
    return Failure(Outcome.DAMAGED, last).after([*map(str, others)])


def finish(job: Job, plan: Plan, record: Record, found: Report) -> Result:
    options = plan.survey.options
    suspects = {*options.suspects}
    for _ in range(STAGES + ROUNDS):
        if not plan.steps:
            break
        if new := [text for goal, text in plan.risks.items() if goal not in record.get("accepted")]:
            stopped = Failure(Outcome.STALE, f"the repair stopped, since it would now have to {'; '.join(new)}")
            changed = any(map(record.get, ("set_aside", "restored", "commits")))
            done = Report(repaired=changed, record=record.folder)
            return failure_result(stopped.then("run it again")) | {"integrity": report(plan) | done}
        job.supervisor.progress("repairing")
        try:
            next_stage(job, plan, record)
        except Failure as failure:
            if isinstance(failure, Postponed) or failure.outcome not in (Outcome.CONFLICT, Outcome.STALE):
                raise
        suspects |= {plan.survey.roots.name(file) for file, damage in plan.survey.damages.items() if damage.decoded}
        if not plan.survey.heads and not plan.replacements:  # there is no table any more
            return {"outcome": Outcome.DONE, "message": "; ".join(record.get("steps")), "integrity": found}
        again = replace(options, read_share=0, read_bytes=0, suspects=sorted(suspects))
        plan = Plan(Survey(job, again).run(known=plan.survey.damages), record.get("accepted"))
    else:
        raise Failure(Outcome.CONFLICT, f"others changed the table during each of {ROUNDS} tries", retry=True)
    update_latest(job, plan, record)
    plan.late.note_applied()
    done_so = f"repaired: {some(record.get('steps'), 4, '; ')}"
    if plan.late.open:
        return failure_result(obstructed(plan).after([done_so])) | {"integrity": found}
    if left := [file for file in unrecorded(plan) if plan.scope(file) == CURRENT or not options.late_deletes]:
        remain = "1 damaged file remains" if len(left) == 1 else f"{len(left):,} damaged files remain"
        return failure_result(obstructed(plan).within(remain).after([done_so])) | {"integrity": found}
    return {"outcome": Outcome.DONE, "message": done_so, "integrity": found}


def update_latest(job: Job, plan: Plan, record: Record) -> None:
    """Show the repair to an early Lance, which would stay at the damaged version."""
    own = plan.survey.roots.own
    head = plan.survey.heads.get(plan.survey.histories[0])
    if not head or own.content(LATEST) in (None, head.manifest.content):
        return
    with commit.replacing_files(job):
        record.keep([LATEST])
        record.add(restored=[LATEST])
        own.write(LATEST, head.manifest.content)


def next_stage(job: Job, plan: Plan, record: Record) -> None:
    names = {index.name for index in plan.indexes}
    job.damaged = {
        s.id
        for head in plan.survey.heads.values()
        for s in head.segments
        if s.name in names or plan.survey.damaged(plan.survey.files_in(s))
    }
    if plan.replacements or plan.aside or plan.filled:
        with commit.replacing_files(job):
            mend_files(job, plan, record)
    elif plan.ways:
        record.add(dropped=[[path, job.request.job_id] for path in plan.dropped])
        for head, way in plan.ways:
            mend_rows(job, plan, record, head, way)
    elif plan.indexes:
        for index in plan.indexes:
            mend = rebuild.drop if index.obstacle else rebuild.rebuild
            mend(job, index, record)
    elif plan.late.steps:
        plan.late.carry_out(record)
    else:
        record.add(lost=plan.lost)


def mend_rows(job: Job, plan: Plan, record: Record, head: Version, way: Way) -> None:
    indexed = way.restores or head
    whole = {s.name for s in indexed.segments if not s.is_system} - {index.name for index in plan.indexes}
    rows = head.rows - way.loss.rows_lost + way.loss.rows_returned
    tested.prepare(
        job,
        tested.Planned(head, way.operation(), rows, indexed, sorted(whole), readable=not plan.obstacles),
        record.commit(head.history.branch, head.number),
        # The plan has set foreign indexes aside, unless the rows keep their places. A crash leaves uncommitted files.
        exempt=[commit.Guard.FOREIGN_INDEXES, commit.Guard.WRITERS],
        rebuild=lambda name: record.add(wrong=[s.id for s in indexed.segments if s.name == name]),
    )()
    job.count(rows_lost=way.loss.rows_lost, rows_returned=way.loss.rows_returned)


def mend_files(job: Job, plan: Plan, record: Record) -> None:
    """Replace manifests last, and the oldest first: until then writers fail at a damaged newest one."""
    survey = plan.survey
    own = survey.roots.own
    placeholders = {
        new.history.manifests[one.manifest.version]: functools.partial(new.write, one)
        for new in plan.filled
        for one in new.placeholders
    }
    vacated = {
        new.history.manifests[number]: functools.partial(new.vacate, number)
        for new in plan.filled
        for number in new.vacated
    }
    restored = [path for replacement in plan.replacements.values() for path in replacement.paths] + [
        file.path for file in placeholders
    ]
    record.keep(restored + plan.aside + [file.path for file in vacated])
    record.add(restored=restored, tags=map(list, plan.tags.items()), emptied=survey.emptied, foreign=plan.foreign)
    for path in plan.leftovers:  # any cleanup would delete them
        own.duplicate(path, record.kept_as(path, ".leftover"))
    manifests = {
        file.path: file for file, damage in survey.damages.items() if file.kind == "manifest" and not damage.decoded
    }
    for path in (*plan.aside, *(file.path for file in vacated)):
        if path in manifests and not inspect(own, manifests[path]):
            raise being_written(path)
    for path in plan.aside:
        if own.contains(path):
            own.remove(path)
    for folder in plan.foreign:  # LanceDB takes an empty one for an index
        own.remove_folder(folder)
    writes = {file: replacement.put for file, replacement in plan.replacements.items()} | placeholders
    for file in [file for file in writes if file.kind != "manifest"]:
        writes.pop(file)()
    for new in plan.filled:
        if closing := new.closing():  # first, since this is the commit that another writer can win
            record.add(
                closed=[[new.history.branch, closing.manifest.version, new.last_whole]],
                vacated=[[new.history.manifests[n].path, new.spent(n)] for n in new.vacated if n > new.last_whole],
            )
            new.write(closing)
    record.add(abandoned=plan.abandoned + plan.leftovers)
    writes |= vacated
    for file in sorted(writes, key=lambda file: survey.uses[file].version):
        writes[file]()
    record.add(abandoned=[path for new in plan.filled for path in map(new.spent, new.vacated) if path])
    record.add(refs=[[path, record.digest(path)] for path in restored if path.startswith("_refs/")])
    aside = len(plan.aside) + len(placeholders) + len(vacated)
    job.count(files_restored=len(plan.replacements), files_set_aside=aside, rows_lost=0, rows_returned=0)
