"""Says what is damaged, whom that affects, and how it would be repaired."""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Collection

from engine.damage import sandbox
from engine.damage.reading import check_file
from engine.damage.structure import File
from engine.integrity.plan import CURRENT, HISTORY, OBSTACLES, RECORDED, Plan
from engine.integrity.record import FOLDER
from engine.integrity.survey import Survey
from engine.job import Job
from engine.keys.find import add_key
from engine.lancelib import errors
from engine.message import Message, Reason, lancemaster, note
from engine.outcome import Failure, Outcome, size
from engine.protocol import Result
from engine.report import MOST, Finding, Report, counted, some
from engine.request import IntegrityRequest, Options

SCOPES = (CURRENT, HISTORY, RECORDED)
KINDS = ("manifest", "data", "deletion", "blob", "index", "branch", "tag", "transaction")  # the worst first


def verify(job: Job[IntegrityRequest]) -> Result:
    options = job.request.integrity
    if options.key_only:
        return only_key(job, options)
    # A sandbox takes longer to start than most checks. If Lance aborts without one, the job is retried.
    wary = job.request.attempt > 1 or options.suspects
    with sandbox.used() if wary else contextlib.nullcontext():
        plan = examine(job, options)
    if not plan.needed:
        check_opens(job)
    found = report(plan)
    if options.count_keys and not wary and not plan.needed:  # keys are read outside the sandbox
        count_keys(found, job, options)
    return {"outcome": Outcome.DONE, "message": summary(plan), "integrity": found}


def check_opens(job: Job) -> None:
    """Open the table as an application does. The survey opens versions by their numbers, which needs no listing."""
    try:
        job.table.open()
    except Failure:
        raise
    except BaseException as error:  # a panic in Lance is no Exception
        if errors.may_pass(error):
            raise
        why = f"Lance cannot open the table, although each of its files is whole: {errors.brief(error)}"
        cure = f"move the files that Lance has not written out of {job.table.uri}/_versions, and keep them"
        raise Failure(Outcome.DAMAGED, why).then(cure) from error


def only_key(job: Job, options: Options) -> Result:
    ds = job.table.open()
    found: Report = {
        "version": ds.version,
        "rows": ds.count_rows(),
        "notices": [note(Reason.NOT_CHECKED, "no damage was looked for")],
    }
    add_key(found, job, ds, options)
    columns = found.get("key", {}).get("columns")
    message = f"found the key that upserts use: {some(columns)}" if columns else "could not tell which key upserts use"
    return {"outcome": Outcome.DONE, "message": message, "integrity": found}


def count_keys(found: Report, job: Job, options: Options) -> None:
    """A failure here must not cost the report. Its text could quote a value, so the note leaves it out."""
    try:
        add_key(found, job, job.table.open().checkout_version(found["version"]), options)
    except BaseException:  # a panic in Lance is no Exception
        why = "duplicate keys were not counted: the table's rows could not be read"
        found["notices"].insert(0, note(Reason.NOT_CHECKED, why))


def examine(job: Job, options: Options, accepted: Collection[str] = ()) -> Plan:
    survey = Survey(job, options).run()
    plan = Plan(survey, accepted)
    job.count(
        versions=sum(len(history.manifests) for history in survey.histories),
        files=len(survey.uses),
        bytes_read=survey.bytes_read,
        damaged_files=len(unrecorded(plan)) + len(plan.strays.findings),
    )
    return plan


def unrecorded(plan: Plan) -> list[File]:
    """Return the damaged files that call for a repair, the worst first."""
    return [file for file in ranked(plan) if plan.scope(file) != RECORDED]


def ranked(plan: Plan) -> list[File]:
    uses = plan.survey.uses
    return sorted(
        plan.survey.damages, key=lambda f: (SCOPES.index(plan.scope(f)), KINDS.index(f.kind), -uses[f].version, f.path)
    )


def summary(plan: Plan) -> str:
    survey = plan.survey
    if files := unrecorded(plan):
        first = f"{survey.roots.name(files[0])} is {survey.damages[files[0]].problem}"
        return first if len(files) == 1 else f"{len(files):,} files are damaged: {first}"
    if strays := plan.strays.findings:
        return some([f"{stray['file']}: {stray['detail']}" for stray in strays], 1, "; ")
    if findings := plan.late.findings():
        return some([finding["detail"] for finding in findings], 1, "; ")
    read = f", and read {size(survey.bytes_read)}" if survey.bytes_read else ", without decoding rows"
    versions = sum(len(history.manifests) for history in survey.histories)
    return f"found no damage in {counted(len(survey.uses), 'file')} of {counted(versions, 'version')}{read}"


def report(plan: Plan) -> Report:
    survey, files = plan.survey, ranked(plan)
    head = survey.histories[0].last_stored()
    notes = whole_again(survey) + broken_tags(plan) + lost_tags(survey) + plan.late.notes + survey.notes
    findings = plan.strays.findings + plan.late.findings() + [finding(plan, file) for file in files[:MOST]]
    found: Report = {
        "version": head.number if head else 0,
        "rows": head.rows if head else 0,
        "findings": findings[:MOST],
        "more_findings": max(len(plan.strays.findings) + len(plan.late.open) + len(files) - MOST, 0),
        "notices": [*list(dict.fromkeys(notes))[:6], limits(survey), *plan.obstacles[:OBSTACLES]],
        "read_next": survey.read_next,
    }
    if plan.needed:
        found["plan"] = plan.report()
    return found


def whole_again(survey: Survey) -> list[Message]:
    """Name the files whose rows a repair has dropped, and that somebody has restored since."""
    by_job = defaultdict(list)
    for file, use in survey.uses.items():
        dropped = file.path in survey.past.dropped and not use.current
        if dropped and file not in survey.damages and not check_file(survey.roots, file):
            by_job[survey.past.dropped[file.path]].append(file.path)
    return [
        note(
            Reason.ROWS_RECOVERABLE,
            f"{some(paths, 2)}: whole again",
            f"the rows that job {job} has dropped come back with",
            lancemaster("undo", str(job)),
        )
        for job, paths in by_job.items()
    ]


def lost_tags(survey: Survey) -> list[Message]:
    lost = survey.past.lost_tags(survey.roots.own)
    if not lost:
        return []
    what = f"our cleanups keep the versions up to {max(lost.values())}, since {some(list(lost))} named one of them"
    return [note(Reason.TABLE_DAMAGED, what, f"create the tag again, or remove the repair's record from {FOLDER}")]


def broken_tags(plan: Plan) -> list[Message]:
    """A repair makes a new version, so a tag of an older one keeps its damage."""
    survey, names = plan.survey, []
    files = [f for f in survey.damages if f.kind in ("data", "deletion", "index") and f not in plan.replacements]
    histories = {history.branch: history for history in survey.heads}
    for ref in survey.refs if files else []:
        branch, number = ref.target
        version = histories[branch].at(number) if ref.file.kind == "tag" and branch in histories else None
        if version and any(version.needs(file, survey.uses[file].fragment) for file in files):
            names.append(ref.name)
    if not names:
        return []
    return [
        note(
            Reason.TABLE_DAMAGED,
            f"the versions of these tags stay damaged: {some(names)}",
            "only --from COPY repairs them",
        )
    ]


def limits(survey: Survey) -> Message:
    unnoticed = "Lance has no checksums, so changed bytes that still decode, as in a vector or a blob, cannot be found"
    if not survey.bytes_read and not survey.options.reads_data:
        more = "--read-data also decodes the rows and queries the indexes"
        return note(Reason.CHECK_LIMITS, "only the structure was checked", more)
    if survey.bytes_read < survey.bytes_in_all:
        unnoticed = f"{size(survey.bytes_read)} of {size(survey.bytes_in_all)} were decoded; {unnoticed}"
    return note(Reason.CHECK_LIMITS, unnoticed)


def finding(plan: Plan, file: File) -> Finding:
    survey = plan.survey
    use, damage = survey.uses[file], survey.damages[file]
    found: Finding = {
        "file": survey.roots.name(file),
        "kind": file.kind,
        "problem": damage.problem,
        "scope": plan.scope(file),
        "detail": damage.detail,
        "branch": use.history.branch,
        "index": use.index,
        "first_version": use.version,
        "last_version": use.version,
    }
    version = use.history.at(use.version)
    if not version or (use.fragment is None and not use.index):
        return found
    if use.fragment is None:
        covered = {i for segment in version.segments if segment.name == use.index for i in segment.fragments}
        found["rows"] = sum(f.num_rows for f in version.fragments.values() if f.id in covered)
    else:
        fragment = version.fragments[use.fragment]
        found["fragment"] = fragment.id
        found["first_row"] = sum(f.num_rows for f in version.fragments.values() if f.id < fragment.id)
        found["rows"] = fragment.num_rows if damage.offsets is None else len(damage.offsets)
        if file.kind == "blob":  # it is as old as its data file
            file = next(f for f in version.data_files(fragment) if file.path.startswith(f.path.removesuffix(".lance")))
    found["first_version"] = use.history.first(file, use.fragment, use.version)
    return found
