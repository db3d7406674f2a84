"""Refuses work that would harm a table's readers. The master has refused what the manifest alone shows."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

from lance import LanceDataset, LanceFragment

from engine.job import Job
from engine.lancelib.descriptions import Parameters, is_filter, stored_type
from engine.lancelib.table import Table
from engine.message import TABLE, Message, Reason, lancemaster, note
from engine.outcome import Failure, Outcome, Refusal
from engine.request import BuildRequest, CleanupRequest, CompactRequest, OptimizeRequest, Request
from engine.safety import compatibility
from engine.safety.compatibility import RECALL, Finding
from engine.safety.features import OF_ROWS, Features, described

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

JOBS = {OptimizeRequest: "optimize", CompactRequest: "compact", CleanupRequest: "cleanup"}
COMPACT_UNINDEXED = "compact_unindexed"  # a compaction that leaves out the fragments of an index
WORK = {"build": "building", "optimize": "optimizing", "compact": "compacting", "cleanup": "cleaning up"}

UPGRADE = "upgrade the application"
UNNAMED = "4.0.0"  # the Lance of a reader that nobody has named: that of lancedb 0.30.2


class Build:
    """Says which indexes a job may build on its column."""

    def __init__(self, job: Job[BuildRequest], ds: LanceDataset) -> None:
        self.request = job.request
        self.features = Features(ds, job.request.column_name)
        self.chooses = job.request.goal.choose
        self.features.any_order = self.chooses  # with a choice, it takes no risk
        if job.request.goal.exact_distances:  # they were seen, whatever is known of the application
            self.features.distance_ranges = True

    def objection(self, index_type: str, parameters: Parameters) -> Message | None:
        why = objection(self.request, "build", index_type, self.features, parameters)
        return why or (self.unmaintainable(index_type, parameters) if self.chooses else None)

    def unmaintainable(self, index_type: str, parameters: Parameters) -> Message | None:
        """Say why a rule would refuse to optimize or to compact such an index."""
        for job in ("optimize", "compact"):
            for finding in applying(self.request, job, index_type, self.features, parameters):
                what = f"{WORK[job]} {index_type}{described(finding.features)}"
                why = f"{used_with(self.request)}, and {what} needs {need(finding)}"
                return Message(Reason.READER_TOO_OLD, why, UPGRADE)
        return None

    def for_unnamed(self, index_type: str, usual: str, parameters: Parameters) -> Message | None:
        """Say why a type would fail an older reader that copes with the usual one, if nobody has named the oldest."""
        if self.request.by_name or self.request.goal.knows_readers:
            return None
        older = replace(self.request, oldest_reader=UNNAMED)
        shared = [finding.features for finding in applying(older, "build", usual, self.features, parameters)]
        for finding in applying(older, "build", index_type, self.features, parameters):
            if finding.features not in shared:
                what = f"{index_type}{described(finding.features)} needs {need(finding)}"
                why = f"{what}, and the table does not show which releases read it"
                return Message(Reason.READER_TOO_OLD, why, "name the oldest reader in the rule, with --oldest-reader")
        return None

    def tolerated(self, index_type: str, parameters: Parameters) -> list[Message]:
        return tolerated(self.request, "build", index_type, self.features, parameters)

    def flawless(self, index_type: str, parameters: Parameters) -> bool:
        """Say whether a type has no known fault, not even one that a person may accept."""
        return not self.objection(index_type, parameters) and not self.tolerated(index_type, parameters)

    def risks(self, index_type: str, parameters: Parameters) -> list[Message]:
        """Return the findings that do not apply today, but would after some writes of the application."""
        found = []
        for finding in compatibility.findings(self.request, "build", index_type):
            missing = [feature for feature in finding.features if not self.features.has(feature, **parameters)]
            if missing and all(map(self.features.may_get, missing)) and not finding.tolerated(self.request):
                what = f"{described(missing).strip()}, this index would need {need(finding)}"
                cure = (
                    "upgrade the application before it writes such data"
                    if finding.fixed_in()
                    else "avoid such writes, or choose another --type"
                )
                found.append(Message(Reason.READER_TOO_OLD, what, cure))
        return found


def check_build(job: Job[BuildRequest], ds: LanceDataset, index_type: str, parameters: Parameters) -> None:
    build = Build(job, ds)
    if job.damaged and is_filter(index_type):
        # The application had this index, with the faults of its own Lance. An optimize would write the same files.
        if why := objection(job.request, "optimize", index_type, build.features, parameters):
            raise Failure(Outcome.REFUSED, why)
        return
    if why := build.objection(index_type, parameters):
        raise Failure(Outcome.REFUSED, why)
    job.warnings += build.tolerated(index_type, parameters) + build.risks(index_type, parameters)


def check_maintenance(job: Job, ds: LanceDataset) -> None:
    """Refuse a job that harms the table as a whole. Optimize and compaction look at each index themselves."""
    name = JOBS.get(type(job.request))
    reasons = [objection(job.request, name, "", Features(ds), {})] if name else []
    if name == "cleanup":
        reasons += unreadable(job.request, ds).values()
    for why in filter(None, reasons):
        raise Failure(Outcome.REFUSED, why)


def check_foreign_indexes(job: Job, harm: str) -> None:
    """Refuse a table with an index that Lance does not know, such as a Tantivy index of older LanceDB."""
    if not harm:
        return
    for folder in foreign_indexes(job.table):
        raise Refusal(
            Reason.FOREIGN_FILES,
            f"{folder} is not an index of Lance, and {harm}",
            "if it is one of Tantivy, create it with use_tantivy=False and remove that folder",
        )


def foreign_indexes(table: Table) -> list[str]:
    """Leave out the folders of file servers, such as .AppleDouble and @eaDir."""
    names = {path.split("/")[1] for path in table.files.under("_indices") if path.count("/") > 1}
    return [f"_indices/{name}" for name in sorted(names) if not re.fullmatch(r"[0-9a-f-]{36}|[.@].*", name)]


def unreadable(request: Request, ds: LanceDataset) -> dict[str, Message]:
    """Return the indexes with which the job would harm the application, each with the reason."""
    job = JOBS[type(request)]
    reasons = {}
    for index in ds.describe_indices():
        if why := objection(request, job, stored_type(ds, index), Features.of(ds, index), {}):
            reasons[index.name] = why
    return reasons


def spared_fragments(request: Request, ds: LanceDataset) -> set[int]:
    """Return the fragments that a compaction must leave out, since it would rewrite their index unsafely."""
    unsafe = unreadable(request, ds)
    spared: set[int] = set()
    for index in ds.describe_indices():
        if index.name not in unsafe:
            continue
        features = Features.of(ds, index)
        if any(applying(request, COMPACT_UNINDEXED, stored_type(ds, index), features, {})):
            return {fragment.fragment_id for fragment in ds.get_fragments()}
        for segment in index.segments:
            spared.update(segment.fragment_ids)
        spared |= features.rewritten_fragments  # the index no longer names them, but may still have their old values
    return spared


def warnings(request: Request, ds: LanceDataset, names: Collection[str]) -> list[Message]:
    """Return the tolerated faults of an optimize or a compaction that rewrites these indexes."""
    job = JOBS[type(request)]
    indexes = [d for d in ds.describe_indices() if d.name in names]
    found = [why for d in indexes for why in tolerated(request, job, stored_type(ds, d), Features.of(ds, d), {})]
    return list(dict.fromkeys(found))


def harms(
    request: Request, ds: LanceDataset, index: IndexDescription, among: list[LanceFragment] | None = None
) -> list[Message]:
    """Say how an index harms the application just by being there, with the rows of some fragments or of all."""
    index_type = stored_type(ds, index)
    features = Features.of(ds, index)
    features.among = among
    for finding in filter(lasts, compatibility.findings(request, "build", index_type)):
        if "leading_nulls" in finding.features and not features.may_be_key():
            continue
        if all(map(features.has, finding.features)):
            what = f"{index_type}{described(finding.features)} needs {need(finding)}"
            why = f"{used_with(request)}, and {what}; what goes wrong: {', '.join(finding.symptoms)}"
            drop = lancemaster("index", "drop", TABLE, index.name)
            return [Message(Reason.INDEX_UNSAFE, why, f"{UPGRADE}, or run", drop)]
    return []


def lasts(finding: Finding) -> bool:
    """Say whether the fault of a build can come later or pass its test, and no optimize cures it."""
    of_rows = is_filter(finding.type) and not OF_ROWS.isdisjoint(finding.features)
    return finding.job == "build" and (of_rows or RECALL in finding.symptoms)


def searches_otherwise(request: Request, ds: LanceDataset, index: IndexDescription) -> bool:
    """Say whether the application gets a lower recall from an index than any search of this Lance shows."""
    findings = compatibility.findings(request, "build", stored_type(ds, index))
    return any(RECALL in found.symptoms and all(map(Features.of(ds, index).has, found.features)) for found in findings)


def handle_segments(request: Request, index_type: str) -> bool:
    """Say whether the application handles an index of several segments."""
    return not any("segments" in found.features for found in compatibility.findings(request, "optimize", index_type))


def objection(
    request: Request, job: str, index_type: str, features: Features, parameters: Parameters
) -> Message | None:
    """Say why a job must not be done, if a finding or the master is against it."""
    used = used_with(request)
    if needed := request.unreadable_index_types.get(index_type):
        why = f"{used}, and the {index_type} index that this writes needs {needed} or newer"
        return Message(Reason.READER_TOO_OLD, why, UPGRADE)
    for finding in applying(request, job, index_type, features, parameters):
        if finding.tolerated(request):
            continue
        why = f"{used}, and {WORK[job]} {index_type or 'it'}{described(finding.features)} needs {need(finding)}"
        if not finding.fixed_in():
            return Message(Reason.READER_TOO_OLD, why, "use another type of index")
        if job == "build" or not index_type:
            return Message(Reason.READER_TOO_OLD, why, UPGRADE)
        choice = ("--recall", "0.95") if index_type.startswith("IVF") else ("--type", "TYPE")
        command = lancemaster("index", "create", TABLE, "COLUMN", "--replace", *choice)
        return Message(Reason.READER_TOO_OLD, why, f"{UPGRADE}, or rebuild the index as a safe type", command)
    return None


def tolerated(request: Request, job: str, index_type: str, features: Features, parameters: Parameters) -> list[Message]:
    """Return a warning for each finding despite which the job is done."""
    call = "create_index" if job == "build" else "optimize()"
    found: dict[str, Message] = {}  # a narrower finding may repeat a wider one
    for finding in applying(request, job, index_type, features, parameters):
        if not finding.tolerated(request):
            continue
        faults = ", ".join(finding.symptoms)
        if finding.doubles_distances():
            what = f"its distances are twice the exact ones, as after the application's own {call}"
            message = note(
                Reason.SCORES_CHANGE, what, f"double thresholds on _distance, or {UPGRADE} to {need(finding)}"
            )
        else:
            what = f"{WORK[job]} {index_type}{described(finding.features)} needs {need(finding)}"
            code = Reason.INDEX_UNSAFE if lasts(finding) else Reason.READER_TOO_OLD
            message = Message(code, f"{what}, but the application's own {call} has the same faults: {faults}")
        found.setdefault(need(finding) + faults, message)
    return list(found.values())


def applying(
    request: Request, job: str, index_type: str, features: Features, parameters: Parameters
) -> Iterator[Finding]:
    for finding in compatibility.findings(request, job, index_type):
        if all(features.has(feature, **parameters) for feature in finding.features):
            yield finding


def used_with(request: Request) -> str:
    return f"the table is used with Lance {'.'.join(map(str, compatibility.reader(request)))}"


def need(finding: Finding) -> str:
    fixed = finding.fixed_in()
    return f"{compatibility.name(fixed)} or newer" if fixed else "a Lance that is not released yet"
