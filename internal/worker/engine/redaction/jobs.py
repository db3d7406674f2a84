"""FIND says what an erasure of rows would do, and ERASE does it.

Both may leave out the old versions that a cleanup is about to remove. The erasure is finished once an ERASE has found
no other version, and no replaced file is left.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from engine.erasure.remnants import listed
from engine.job import Job
from engine.lancelib.manifest import ManifestFile
from engine.message import TABLE, Message, Reason, lancemaster, note
from engine.outcome import Failure, Outcome, Refusal
from engine.protocol import Result, RowLoss, done_result
from engine.redaction import obstacles, record, sweep
from engine.redaction.datafiles import folder_of
from engine.redaction.matches import Matches
from engine.redaction.record import Loss, State
from engine.redaction.rewrite import Rewrite
from engine.redaction.survey import Change, Survey, segments_of
from engine.redaction.swap import Swap, check_pins
from engine.redaction.versions import OvertakenError, Tree, Version, prefix_of
from engine.report import counted
from engine.request import RowsRequest
from engine.safety import compatibility, discard
from engine.safety.plan import Plan

ROUNDS = 6  # each may rebuild indexes
MOST_NAMES = 1000  # in a result


class Search:
    """Reads the table, as often as a job needs to."""

    def __init__(self, job: Job[RowsRequest]) -> None:
        self.job = job
        self.state = State.of(job.table)
        self.free_from: dict[str, int] = {}  # by branch; later versions are not this erasure's
        self._matches = Matches(job.request.where)

    def run(self, fresh: set[str]) -> Survey:
        job = self.job
        job.supervisor.progress("searching the versions")
        self.plan, going = plan_of(job)
        tree = Tree(job.table)
        self.going = [path for path in tree.paths if path in going and path not in tree.names]
        doomed = {sweep.unit_in(path, prefix_of(path)) for path in self.state.doomed}
        staying = tree.read([path for path in tree.paths if path not in going or path in tree.names])
        versions = [version for version in staying if not self._is_later(version) or version.units & doomed]
        survey = Survey(tree, versions, self._matches, self.state, fresh)
        survey.run(tree.read(self.going))
        self.obstacles = obstacles.find(job, survey, self.plan)
        return survey

    def _is_later(self, version: Version) -> bool:
        return version.stored.version > self.free_from.get(version.prefix, version.stored.version)


def plan_of(job: Job[RowsRequest]) -> tuple[Plan, set[str]]:
    """Return the manifests that the cleanup will remove. It keeps no witness that has a replaced file."""
    if job.request.older_than_ms is None:
        return sweep.everything_stays(job), set()
    reader = "lance-{}.{}".format(*compatibility.reader(job.request))
    plan = Plan(job, job.table.open(), retention_ns=job.request.older_than_ms * 10**6, oldest_reader=reader)
    going = plan.going - plan.retired
    going.discard(plan.ask("witnesses", retired=sorted(plan.retired))["witnesses"]["for_columns"])
    return plan, {plan.manifests[version] for version in going}


def find(job: Job[RowsRequest]) -> Result:
    search = Search(job)
    survey = search.run(set())
    files = [file for file, _ in survey.copies()]
    folders = {file.path for file in survey.doomed() if file.kind == "index"}
    beside = survey.tree.sizes_beside
    size = sum((file.size or 0) + beside[folder_of(file.path)] for file in files) + sum(beside[f] for f in folders)
    indexes = {(name, *segment_ids(change, name)) for change in survey.changes for name in change.indexes}
    job.count(files_to_rewrite=len(files), indexes_to_rebuild=len(indexes), bytes_to_write=size)
    job.count(versions_to_rewrite=sum(map(Change.is_needed, survey.changes)), obstacles=len(search.obstacles))
    job.count(unfinished=int(bool(search.state.began)))
    counted_in = [change for change in survey.changes if change.version not in survey.unfit]
    losses = [RowLoss(kind=name.kind, name=name.name, rows=c.rows) for c in counted_in for name in c.version.names]
    notices = [*search.obstacles, *sweep.strays(job, search.plan, search.state, is_done=False), *remarks(survey)]
    with_rows = counted(sum(bool(loss["rows"]) for loss in losses), "named version")
    return reported(job, [f"found matching rows in {with_rows}"], notices, losses)


def segment_ids(change: Change, name: str) -> list[str]:
    return [segment.id for segment in segments_of(change.version) if segment.name == name]


def remarks(survey: Survey) -> Iterator[Message]:
    """Say what a user might not expect."""
    if survey.shown_elsewhere:
        what = f"some of the rows stay in {obstacles.named(survey.shown_elsewhere)}, where they do not match"
        yield note(Reason.NOT_CHECKED, what, "if they are to go there too, filter by their key")
    if sources := sorted({file.root for file in survey.blanks if not survey.tree.is_own(file)}):
        what = f"the table is a clone, and {listed('its source', sources)} keeps the rows"
        yield note(Reason.NOT_CHECKED, what, "erase them there too")
    for name in sorted({name for change in survey.changes for name in change.dropped}):
        losing = [c for c in survey.changes if name in c.dropped and c.version.names and not c.version.is_head]
        if losing:
            where = obstacles.named(change.version for change in losing)
            what = f"{name} is dropped from {where}, since it cannot be rebuilt: {losing[0].dropped[name]}"
            yield Message(Reason.INDEX_IRREPRODUCIBLE, what)


def reported(job: Job, done: list[str], notices: list[Message], losses: list[RowLoss]) -> Result:
    """Of too many names, those with the most rows are reported. The receipt has all."""
    most = sorted(losses, key=lambda loss: -loss["rows"])[:MOST_NAMES]
    job.count(names=len(losses))
    ordered = sorted(most, key=lambda loss: (loss["kind"] != "branch", loss["name"] != "main", loss["name"]))
    return done_result(done, notices) | {"losses": ordered}


def erase(job: Job[RowsRequest]) -> Result:
    return Erasure(job).run()


class Erasure:
    def __init__(self, job: Job[RowsRequest]) -> None:
        self.job = job
        self.search = Search(job)
        self.state = self.search.state
        self.rewrite = Rewrite(job, self.state)
        self.notices: list[Message] = []
        job.own.update(self.state.drafts, self.state.replaced, self.state.doomed)  # no writer is about to commit them

    def run(self) -> Result:
        check_pins(self.job)
        kept: set[str] = set()
        for _ in range(ROUNDS):
            survey = self.search.run(self.rewrite.fresh)
            if obstacles := self.search.obstacles:
                raise Failure(Outcome.REFUSED, obstacles[0])
            if any(map(Change.is_needed, survey.changes)):
                self.change(survey)
                continue
            kept, kept_before = self.sweep(), kept
            if not kept or self.search.going:
                return self.finish(survey)
            if kept == kept_before:
                why = f"{listed('the replaced file', sorted(kept))} is still named by a manifest of no branch"
                cure = "delete that copy of a manifest, which you find with"
                raise Refusal(Reason.NOT_ERASED, why, cure, lancemaster("verify", TABLE))
        why = f"others have changed the matching rows or their indexes in each of {ROUNDS} rounds"
        raise Failure(Outcome.CONFLICT, why).then("run it again while those writes pause")

    def change(self, survey: Survey) -> None:
        job, state = self.job, self.state
        self.notices += [remark for remark in remarks(survey) if remark not in self.notices]
        state.begin(self.search.plan.ds.version)
        try:
            made = self.rewrite.run(survey)
        except BaseException:  # a panic in Lance is no Exception
            with contextlib.suppress(*discard.ERRORS):  # the next attempt does
                self.take_back()
            raise
        self.note(survey, made)
        with contextlib.suppress(OvertakenError):
            Swap(job, survey, self.rewrite, state).run(made, self.search.free_from)

    def take_back(self) -> None:
        """Delete the new files. Unless an earlier round has changed versions, nothing is left to finish."""
        state, table = self.state, self.job.table
        state.check_owner(table)
        sweep.remove_unnamed(self.job, state.drafts)
        if not (state.doomed or state.replaced or state.losses):
            state.reset(table, state.built.keys())

    def note(self, survey: Survey, made: dict[Change, ManifestFile]) -> None:
        """Write down what is about to change. What an earlier attempt has only meant to change does not count."""
        state, tree = self.state, survey.tree
        named = {(name, record.digest(c.version.stored.content)): c for c in survey.changes for name in c.version.names}
        now = {(name.kind, name.name, digest): change.rows for (name, digest), change in named.items()}
        again = {(kind, name) for (kind, name, _), rows in now.items() if rows and kind == "branch"}
        state.losses = [
            loss
            for loss in state.losses
            if (loss.kind, loss.name, loss.manifest) not in now and (loss.kind, loss.name) not in again
        ]
        state.losses += [Loss(kind, name, rows, digest) for (kind, name, digest), rows in now.items() if rows]
        state.doomed = sorted({*state.doomed, *(file.path for file in survey.doomed() if tree.is_own(file))})
        state.replaced = sorted({*state.replaced, *(file.path for file in survey.replaced() if tree.is_own(file))})
        for name, ranges in survey.blobs.items():
            known = {(position, size) for position, size in state.blobs.get(name, ())}
            state.blobs[name] = [list(one) for one in sorted(known | ranges)]
        state.save(self.job.table)
        self.job.count(versions_rewritten=len(made))

    def sweep(self) -> set[str]:
        """Return the replaced files that a version still has."""
        if not self.state.began:
            return set()
        self.job.supervisor.progress("deleting the old files")
        self.state.save(self.job.table)
        return sweep.remove_replaced(self.job, self.state)

    def finish(self, survey: Survey) -> Result:
        job, state = self.job, self.state
        losses = state.lost()
        done = [f"erased the rows from {counted(len(losses), 'named version')}"] if state.began else []
        if self.search.going:
            return reported(job, [*done, "old versions are left to a cleanup"], self.notices, losses)
        sweep.overwrite_blobs(job, state)
        sweep.remove_kept(job)
        strays = list(sweep.strays(job, sweep.everything_stays(job), state, is_done=True))
        if state.began:
            segments = {segment.id for change in survey.changes for segment in segments_of(change.version)}
            done.append(f"the receipt is {state.finish(job.table, segments)}")
        job.count(finished=1)
        result = reported(job, done or ["no version has such rows"], [*strays, *self.notices], losses)
        return result if done else result | {"outcome": Outcome.NOTHING_TO_DO}
