"""The compaction that makes a version without any removed value. A cleanup then deletes the versions before it.

On a busy table no version is without them for long, so a job answers for what was removed before it began. That of a
rule spares the files and indexes that will stay anyway, and the ledger notes them; see held.py.
"""

from __future__ import annotations

from dataclasses import replace
from itertools import groupby

from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine import commit
from engine.erasure import kept, ledger
from engine.erasure.hidden import Hidden
from engine.job import ROUNDS, Job
from engine.lancelib import errors, reuse
from engine.lancelib.conflicts import Conflicts
from engine.maintenance import compaction, cures, deferred, held, tiers, waste
from engine.maintenance.cures import AGAIN, Cures
from engine.maintenance.erased import ledger_of, milliseconds
from engine.maintenance.purge import Purge, entries_in
from engine.message import Message, Reason, Severity, note
from engine.outcome import Failure, Outcome
from engine.protocol import Result, done_result
from engine.report import counted
from engine.request import MergeRequest
from engine.safety import drafts, readers, writers

IDLE = note(Reason.NOT_WORTHWHILE, "the newest version has no removed values")
SPARED = note(
    Reason.NOT_WORTHWHILE, "files that a tag, a pin, a branch or a clone keeps are rewritten once that is gone"
)
TINY = 256 << 10  # bytes of a fragment that cost less to rewrite than a commit does


def compact(job: Job[MergeRequest]) -> Result:
    """Do a compaction of either kind, and delete the files of those that were killed."""
    drafts.sweep(job)
    result = Erasure(job).run() if job.erasure is not None else compaction.compact(job)
    drafts.sweep(job)  # its commits rule out those that the others had offered
    return result


class Erasure:
    """One such compaction."""

    def __init__(self, job: Job[MergeRequest]) -> None:
        self.job = job
        ds = job.table.open()
        self.ledger = ledger_of(job, ds)
        self.first = ds.checkout_version(self.ledger.version)  # a cleanup may have read further
        self.files: set[str] = set()  # that have to go
        self.held = held.units(job.table, ds, self.ledger.roots) if job.request.others.unattended else set()
        self.spared: set[str] = set()  # data files that have removed values, and stay
        self.done: list[str] = []
        self.notices: list[Message] = []  # of the last rewrite

    def run(self) -> Result:
        if due := self.ledger.begin():
            self.job.count(unwritten_since_ms=milliseconds(due.at))
            try:
                base = self.clear_fragments()
                self.ledger.advance(self.job.table, base.version)
                if not self.ledger.has(due):
                    raise brought_back()
                indexes = Cures(self.job, base, self.ledger, self.done, self.held)
                raise_all(indexes.run())
                self.leave_predicate()
                self.finish(due, indexes)
            except Failure as failure:
                raise failure.after(self.done) from failure
        left = [SPARED] if self.ledger.spared else []
        if not self.done:
            (why,) = left or [IDLE]
            return {"outcome": Outcome.NOTHING_TO_DO, "message": str(why), "notices": [why]}
        return done_result(self.done, [one for one in self.notices if one.code != Reason.OTHER_WORK_FIRST] + left)

    def clear_fragments(self) -> LanceDataset:
        """Return a version whose data files have no removed values. An index could take them from any earlier one."""
        self.job.supervisor.progress("looking for removed values")
        hidden = Hidden(self.job.table, self.first)
        if hidden.files:  # the history does not show these, so it proves nothing
            self.ledger.clean = {}
            self.ledger.save_beside_cleanups(self.job.table)
        self.spare(hidden)
        wasteful = waste.wasteful(self.first)
        going = {number: f for number, f in wasteful.items() if not data_files({number: f}) & self.spared}
        self.files = data_files(going) | hidden.files
        self.rewrite(hidden)
        if not self.files:
            self.finish_deferred_remap()
        obstacles = list(hidden.obstacles)
        if names := self.indexes_in_the_way():
            for name in names:
                with cures.noted_in(obstacles, name):
                    cures.rebuild(self.job, name)
                    self.done.append(f"took {entries_in(self.first)} out of {name}")
            self.rewrite(hidden)
        ds = self.follow_updates(hidden)
        if left := self.left(ds):
            obstacles.append(self.why_left(len(left)))
        elif not hidden.is_replaced_in(ds):
            obstacles.append(Failure(Outcome.CONFLICT, "others have moved removed values to new files", retry=True))
        raise_all(obstacles)
        return ds

    def spare(self, hidden: Hidden) -> None:
        """Leave a fragment as it is if each of its files with removed values is held."""
        dead = held.dead_files(self.first) if self.held else {}
        for number, fragment in compaction.metadata(self.first).items() if self.held else ():
            paths = dead.get(number, set()) | data_files({number: fragment}) & hidden.files
            if held.of_data(paths) <= self.held:
                self.spared |= paths
        hidden.files -= self.spared

    def finish_deferred_remap(self) -> None:
        """Do so as a rewrite would. A rebuild can give the application's optimize() work, which Lance then refuses."""
        ds = self.job.table.open()
        if not reuse.entry(self.job.table, ds) or readers.unreadable(self.job.request, ds):
            return
        try:
            self.done += deferred.finish(self.job, ds)
        except Failure as failure:
            if failure.outcome != Outcome.REFUSED:  # the erasure can do without
                raise

    def follow_updates(self, hidden: Hidden) -> LanceDataset:
        """Rewrite the files to which hidden values have spread meanwhile, and return the version that was last read."""
        for rounds_left in reversed(range(ROUNDS)):
            ds = self.job.table.open()
            hidden.follow(ds)
            is_stuck = self.left(ds)
            self.files |= hidden.files
            if is_stuck or not self.left(ds) or not rounds_left:
                break
            self.rewrite(hidden)
        return ds

    def indexes_in_the_way(self) -> list[str]:
        """Return those that keep fragments from a rewrite until they are rebuilt; see purge.py."""
        ds = self.job.table.open()
        left = self.left(ds)
        if not left or not any(notice.code == Reason.OTHER_WORK_FIRST for notice in self.notices):
            return []
        names = [name for name, fragments in Purge(self.job).stale(ds).items() if fragments & left]
        then, now = compaction.metadata(self.first), compaction.metadata(ds)
        if names and any(then[n].num_deletions != now[n].num_deletions for n in left & then.keys()):
            why = f"an older Lance needs {names[0]} rebuilt before the rewrite, and others keep deleting its rows"
            raise Failure(Outcome.CONFLICT, why).then(AGAIN)
        return names

    def left(self, ds: LanceDataset) -> set[int]:
        """Return the fragments that still have one of the files."""
        return {number for number, f in compaction.metadata(ds).items() if data_files({number: f}) & self.files}

    def choose(self, _: Job, ds: LanceDataset, fragments: list[tiers.Fragment]) -> list[tiers.Group]:
        """A busy table has many tiny unindexed fragments. Those between the chosen ones join them in one commit."""
        left = self.left(ds)
        stored = compaction.metadata(ds)
        proofs = {original.path.removeprefix("data/") for original in self.ledger.copies.values()}
        staying = proofs | self.spared
        chosen = set(left)
        for is_new, run in groupby(fragments, lambda f: not f.segments and f.weight < TINY):
            ids = [f.id for f in run]
            places = [at for at, number in enumerate(ids) if is_new and number in left]
            between = ids[places[0] : places[-1]] if places else []
            chosen.update(number for number in between if not data_files({number: stored[number]}) & staying)
        return tiers.groups(self.job, fragments, "chosen", chosen=sorted(chosen))

    def rewrite(self, hidden: Hidden) -> None:
        if self.left(self.job.table.open()):
            result = compaction.compact(self.job, self.choose, hidden.scrub if hidden.files else None)
            self.notices = result["notices"]
            if result["outcome"] == Outcome.DONE:
                self.done.append(result["parts"].detail)

    def why_left(self, count: int) -> Failure:
        lead = f"removed values stay in {counted(count, 'fragment')}"
        if busy := next((notice for notice in self.notices if notice.code == Reason.TABLE_BUSY), None):
            failure = Failure(Outcome.CONFLICT, replace(busy, severity=Severity.WARNING)).within(lead)
            return failure if busy.action else failure.then(AGAIN)
        cures = {
            Reason.FILE_ARCHIVED: errors.RESTORE_ARCHIVED,
            Reason.NOT_COMPACTABLE: "write their rows again",
            Reason.READER_TOO_OLD: readers.UPGRADE,
            Reason.OTHER_WORK_FIRST: readers.UPGRADE,
        }
        for code, cure in cures.items():
            if why := next((notice for notice in self.notices if notice.code == code), None):
                failure = Failure(Outcome.REFUSED, why).within(lead)
                return failure if why.action else failure.then(cure)
        return Failure(Outcome.CONFLICT, f"{lead} that others were changing").then(AGAIN)

    def leave_predicate(self) -> None:
        """No cleanup removes the newest version, so the one that quotes values needs a successor."""
        table = self.job.table
        for _ in range(ROUNDS):
            ds = table.open()
            last = ledger.read(table, ds.version)
            if ds.version > self.first.version or (last and not last.quotes_values):
                return
            try:
                writers.of(self.job).foresee()
                if table.open().version == ds.version and commit.barrier(self.job, Conflicts()):
                    self.done.append("committed a version without the last predicate")
            except writers.Postponed:
                if table.open().version == ds.version:
                    raise
        raise Failure(Outcome.CONFLICT, f"others won the commit {ROUNDS} times").then(AGAIN)

    def finish(self, due: ledger.Removal, indexes: Cures) -> None:
        table = self.job.table
        due.checkpoints = kept.checkpoints(table)
        late = indexes.doubtful()
        ds = self.first.checkout_version(self.ledger.version)
        if late or self.left(ds) or not self.ledger.close(due, held.of_data(self.spared) | indexes.spared):
            raise brought_back()
        self.ledger.save_beside_cleanups(table)


def brought_back() -> Failure:
    return Failure(Outcome.CONFLICT, "others have brought back removed values", retry=True)


def raise_all(obstacles: list[Failure]) -> None:
    if obstacles:
        *others, last = obstacles
        raise last.after([*map(str, others)])


def data_files(fragments: dict[int, FragmentMetadata]) -> set[str]:
    return {file.path for fragment in fragments.values() for file in fragment.files}
