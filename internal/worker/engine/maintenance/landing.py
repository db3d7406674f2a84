"""Commits the new fragments of a compaction, with the rows that others have deleted meanwhile.

The data and the indexes are written once. A lost race repeats only the mapping of those rows.
"""

from __future__ import annotations

import contextlib
import functools
from dataclasses import dataclass, field, replace

from lance import LanceDataset
from lance.fragment import FragmentMetadata
from lance.optimize import RewriteResult

from engine import budget, commit, figures
from engine.commit import Change, Race
from engine.job import ROUNDS, Job
from engine.lancelib import (
    derived,
    disk,
    manifest,
    partitions,
    references,
    rehearsal,
    remap,
    rowids,
    staging,
    successors,
)
from engine.lancelib.derived import ObstacleError
from engine.lancelib.errors import is_conflict
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.private import serialized_manifest
from engine.lancelib.rehearsal import OutdatedError, Plan, Rehearsal
from engine.lancelib.sources import Sources
from engine.lancelib.successors import Successor
from engine.maintenance.blobs import Blobs
from engine.maintenance.obstacles import Obstacles
from engine.outcome import Failure, Outcome
from engine.protocol import Result
from engine.readback import rewrites
from engine.readback.indexes import WrongAnswersError
from engine.readback.rewrites import WrongRowsError
from engine.safety import compatibility, drafts, readers
from engine.safety.discard import ERRORS, named
from engine.safety.drafts import Drafts
from engine.safety.writers import Postponed


@dataclass
class Tally:
    """What the commits of one job have come to."""

    obstacle: str  # why Lance itself commits
    caution: str  # why no deletes are carried over
    removed: set[int] = field(default_factory=set)  # fragments
    added: int = 0
    carried: int = 0  # deleted rows
    written: set[str] = field(default_factory=set)  # index segments
    busy: set[int] = field(default_factory=set)  # fragments that others were changing
    gone: set[int] = field(default_factory=set)  # those that others have emptied
    stuck: set[int] = field(default_factory=set)  # those of an index whose remap has failed its test
    obstacles: Obstacles = field(default_factory=Obstacles)
    outraced: bool = False  # a commit has found no gap

    @classmethod
    def of(cls, job: Job, ds: LanceDataset) -> Tally:
        obstacle = rehearsal.obstacle(job.table, ds)
        if compatibility.retries_after_compaction(job.request):
            return cls(obstacle, obstacle)
        return cls(obstacle, f"{readers.used_with(job.request)}, whose writes would fail")

    def commits_by_lance(self) -> int:
        """Only those can set off the table's own cleanup."""
        return commit.COMPACTION_COMMITS if self.obstacle else 0


class Landing:
    """The results that were read from one handle, until each is committed or given up."""

    def __init__(self, job: Job, ds: LanceDataset, rows_of: int, blobs: Blobs, tally: Tally) -> None:
        self.job, self.ds, self.blobs, self.tally = job, ds, blobs, tally
        self.sources = Sources(job.table, ds, rows_of)
        self.results: list[RewriteResult] = []  # that no version can name yet
        self.drafts = Drafts(job)
        self._first_id = 0  # of those that are reserved; 0: the commit itself takes them

    def add(self, result: RewriteResult, width: int) -> None:
        """Take a result whose rows have about so many bytes, or raise WrongRowsError."""
        self.drafts.add(own_files(result))
        try:
            rewrites.check_rows(self.job, self.ds, result, width)
        except WrongRowsError:
            self.discard([result])
            raise
        self.results.append(result)

    def close(self) -> None:
        self.discard(self.results)
        self.drafts.close()

    def sift(self) -> LanceDataset:
        """Give up the results whose fragments others have changed, or put into an unsafe index."""
        newest = self.job.table.open()
        if newest.version != self.sources.rows_of and (ids := ids_of(self.results)):
            _, head = manifest.stored(self.job.table, newest.version)
            changed = self.sources.changed(head, ids, carrying=not self.tally.caution)
            self.give_up(changed | (readers.spared_fragments(self.job.request, newest) & ids) | self._mixing(newest))
            live = head.fragment_ids()
            emptied = [result for result in self.results if not ids_of([result]) & live]
            self.tally.gone |= ids_of(emptied)
            self.discard(emptied)
        return newest

    def _mixing(self, ds: LanceDataset) -> set[int]:
        """Return the fragments of the results that merge partitions, which the table may have declared just now."""
        merges = [ids_of([result]) for result in self.results if len(result.original_fragments) > 1]
        values = self.job.partitions.of(ds, set().union(*merges)) if partitions.differ(self.ds, ds) else {}
        return {n for ids in merges if len({values[n] for n in ids & values.keys()}) > 1 for n in ids}

    def give_up(self, ids: set[int]) -> None:
        self.tally.busy |= ids
        self.discard([result for result in self.results if ids_of([result]) & ids])

    def commit(self) -> None:
        """A result that is given up takes the remapped segments with it, so the others need a new round."""
        for _ in range(ROUNDS):
            newest = self.sift()
            if not self.results:
                return
            try:
                if self.tally.obstacle:
                    self._through_lance(newest)
                else:
                    self._rehearsed(newest)
            except ObstacleError as error:
                self.tally.obstacle = self.tally.caution = str(error)
            except WrongAnswersError as error:
                self._leave_out(error)
            except OutdatedError as error:
                self.sift()
                self.give_up(error.ids - self.tally.gone)
            if not self.results:
                return
        self.give_up(ids_of(self.results))

    def _leave_out(self, error: WrongAnswersError) -> None:
        """Give up the fragments of an index that its remap would break."""
        indexes = [index for index in self.ds.describe_indices() if error.index in ("", index.name)]
        covered = {number for index in indexes for segment in index.segments for number in segment.fragment_ids}
        results = [result for result in self.results if ids_of([result]) & covered] or self.results
        self.tally.obstacles.add_index(error, ids_of(results))
        self.tally.stuck |= covered | ids_of(results)
        self.discard(results)

    def _rehearsed(self, newest: LanceDataset) -> None:
        job, results = self.job, self.results
        made = None
        if not self._first_id and newest.version == self.sources.rows_of:
            made = rehearsal.in_memory(job.table, self.ds, self.sources, self._for_reader())
        # In an object store the reservation also tests the worker's own put, while Lance can still commit instead.
        if not (made and disk.local(job.table.uri)):
            self._first_id = self._first_id or self._reserve()
        job.supervisor.progress("updating indexes")
        plan = Plan(self.ds, self.sources, newest, self._first_id)
        if not made or self._first_id not in (0, min(made.new)):  # others have added fragments
            made = self._rehearse_on_disk(plan)
        race = Race(job, lambda ds: self._guard(ds, plan, made), self._new_files(made), self.drafts.claim)
        self._offer(newest)
        try:
            self._won(race.run(lambda head: self._successor(made, head)))
        finally:
            if race.landed:
                self._count_rehearsed(made, race.landed)
            elif race.in_doubt:
                self._abandon(results)
            else:
                self.drafts.settle()
                self.drafts.discard([f"_indices/{segment.id}" for segment in made.remapped.values()])

    def _rehearse_on_disk(self, plan: Plan) -> Rehearsal:
        budget.release()
        read = functools.partial(rewrites.check_indexes, self.job, self.ds, self.results)
        for_reader = self._for_reader()
        with rewrites.blaming_indexes(self.job, self.ds, self.results):
            return rehearsal.rehearse(self.job.table, plan, for_reader, self.drafts.add, read)

    def _offer(self, read: LanceDataset) -> None:
        self.drafts.offer(read.version, groups=[sorted(ids_of([result])) for result in self.results])

    def _count_rehearsed(self, made: Rehearsal, landed: ManifestFile) -> None:
        used = {segment.id for segment in landed.segments()}  # others may have dropped an index
        remapped = {old: new for old, new in made.remapped.items() if new.id in used}
        before = {path: size for path, size in figures.segments(self.ds).items() if path.split("/")[1] in remapped}
        self.tally.carried += made.carried_in(landed)
        self._count(before, {f"_indices/{new.id}": sum(new.files.values()) for new in remapped.values()})

    def _reserve(self) -> int:
        """Return the first id for the new fragments. The remapped segments have these in their addresses."""
        job, count = self.job, sum(len(result.new_fragments) for result in self.results)
        size = remap.Affected(self.ds).size(ids_of(self.results))

        def reservation(head: ManifestFile) -> Successor:
            return successors.reservation(head, count, self.drafts.transaction_id())

        race = Race(job, lambda ds: commit.check(job, ds, replace(commit.any_compaction(job, ds), size=size)))
        try:
            reserved = self._won(race.run(reservation, harmless=True))
        except Failure as failure:
            if race.in_doubt and failure.outcome == Outcome.UNREACHABLE:  # pylance may have other credentials
                raise ObstacleError(f"the worker's own commit has failed: {failure}") from failure
            raise
        return staging.last_fragment(reserved) - count + 1

    def _for_reader(self) -> list[RewriteResult]:
        """Rows that are updated before the new fragments have their ids come to lie in front of them."""
        job = self.job
        newest = job.table.open() if self.ds.has_stable_row_ids else self.ds
        return rowids.for_reader(newest, self.results, compatibility.reader(job.request))

    def _guard(self, ds: LanceDataset, plan: Plan, made: Rehearsal) -> None:
        if derived.settings(serialized_manifest(ds)) != derived.settings(serialized_manifest(plan.newest)):
            raise OutdatedError(set())  # only the rehearsal is
        change = Change(commits=0, foreign_harm=commit.MOVES_ROWS, added_flags=lambda: made.added_flags)
        commit.check(self.job, ds, change)
        if spared := (readers.spared_fragments(self.job.request, ds) & made.old) | self._mixing(ds):
            raise OutdatedError(spared)

    def _new_files(self, made: Rehearsal) -> list[str]:
        data = figures.data(f for result in self.results for f in result.new_fragments)
        return [*data, *(f"_indices/{s.id}/{name}" for s in made.remapped.values() for name in s.files)]

    def _successor(self, made: Rehearsal, head: ManifestFile) -> Successor:
        if not self._first_id:
            head = made.reserved_in(head)
        successor = made.on(head, self.drafts.transaction_id(), carrying=not self.tally.caution)
        self.job.supervisor.progress("committing")
        return successor

    def _won(self, landed: ManifestFile | None) -> ManifestFile:
        if not landed:
            self.tally.outraced = True
            raise OutdatedError(ids_of(self.results))
        return landed

    def _through_lance(self, ds: LanceDataset) -> None:
        job, read, segments = self.job, ds.version, figures.segments(ds)
        send = commit.prepare_compaction(job, ds, self._for_reader())
        job.supervisor.progress("updating indexes")
        budget.release()
        self._offer(ds)
        try:
            landed = send()
        except Postponed:
            self.drafts.settle()
            raise
        except BaseException as error:
            found = self._committed(read)
            if not found:
                self._lose(ds, read, error)
                return
            landed = found
        self._count(figures.segments_before(landed, segments), figures.segments(landed))

    def _committed(self, read: int) -> LanceDataset | None:
        """Return the version that has the results. Lance can report any error, or a conflict with its own commit."""
        with contextlib.suppress(*ERRORS):
            if versions := named(self.job.table, files_of(self.results), read).values():
                return self.job.table.open().checkout_version(min(versions))
        return None

    def _lose(self, ds: LanceDataset, read: int, error: BaseException) -> None:
        """Handle the error of a commit by Lance that the table does not show."""
        job, results = self.job, self.results
        self._forget(results)
        if not is_conflict(error):
            raise error
        # Lance rewrites the segments before it tries to commit, and does not tell their ids.
        job.count(bytes_wasted=figures.total(job.table, figures.segments_over(ds, ids_of(results))))
        _, head = manifest.stored(job.table, job.table.open().version)
        changed = self.sources.changed(head, ids_of(results), carrying=False)
        if changed and self._has_lost(results, read):
            self.drafts.settle()
            self.results += results
            raise OutdatedError(changed) from error
        self.tally.busy |= ids_of(results)
        self._abandon(results)

    def _has_lost(self, results: list[RewriteResult], read: int) -> bool:
        """After a timeout of the store, Lance can report a conflict with its own commit. Only the history tells."""
        ds = self.job.table.open()
        new = files_of(results)
        lost = references.unnamed(self.job.table, ds, new) == new
        return lost and {ref["version"] for ref in ds.version_refs()}.issuperset(range(read, ds.version))

    def _count(self, before: figures.Sizes, after: figures.Sizes) -> None:
        """Note that the results are committed. `before` and `after` have the index segments."""
        results = self.results
        self.results = []
        self.drafts.settle({*files_of(results), *after})
        old = [f for result in results for f in result.original_fragments]
        new = [f for result in results for f in result.new_fragments]
        self.tally.removed |= ids_of(results)
        self.tally.added += len(new)
        self.tally.written.update(path.removeprefix("_indices/") for path in after.keys() - before)
        figures.count(self.job, before | self.sizes(old), after | self.sizes(new), fragments_rewritten=len(old))

    def sizes(self, fragments: list[FragmentMetadata]) -> figures.Sizes:
        sizes = figures.data(fragments)
        with contextlib.suppress(OSError, ValueError):  # the commit stands all the same
            sizes.update(self.blobs.folders(fragments))
        return sizes

    def _forget(self, results: list[RewriteResult]) -> None:
        ids = ids_of(results)
        self.results = [result for result in self.results if not ids_of([result]) & ids]

    def _abandon(self, results: list[RewriteResult]) -> None:
        """Leave the files of a commit that may have landed."""
        self._forget(results)
        self.job.count(bytes_wasted=sum(self.blobs.live_bytes(f) for r in results for f in r.original_fragments))

    def discard(self, results: list[RewriteResult]) -> None:
        """Delete the files of results that no version names. A cleanup would keep them for 7 days."""
        self._forget(results)
        sizes = figures.data(f for result in results for f in result.new_fragments)
        if left := self.drafts.discard(sizes):
            self.job.count(bytes_wasted=sum(sizes[path] or 0 for path in left))


def discard_drafts(job: Job) -> Result:
    """Delete what a killed process has written, unless it has offered that to the table."""
    for name in job.request.drafts:
        drafts.take(job, name)
    return {"outcome": Outcome.DONE, "message": "deleted the drafts"}


def files_of(results: list[RewriteResult]) -> set[str]:
    return {path for result in results for path in own_files(result)}


def ids_of(results: list[RewriteResult]) -> set[int]:
    return {f.id for result in results for f in result.original_fragments}


def own_files(result: RewriteResult) -> figures.Sizes:
    return figures.data(result.new_fragments)
