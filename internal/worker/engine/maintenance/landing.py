"""Commits the new fragments of a compaction, with the rows that others have deleted meanwhile.

The data and the indexes are written once. A lost race repeats only the mapping of those rows.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from lance import LanceDataset
from lance.fragment import FragmentMetadata
from lance.optimize import RewriteResult

from engine import budget, commit, figures
from engine.commit import Change, Race
from engine.job import ROUNDS, Job
from engine.lancelib import manifest, references, rehearsal, remap, rowids, staging, successors
from engine.lancelib.errors import is_conflict
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.rehearsal import ObstacleError, OutdatedError, Rehearsal
from engine.lancelib.sources import Sources
from engine.lancelib.successors import Successor
from engine.maintenance.blobs import Blobs, folder_of
from engine.outcome import Failure, Outcome
from engine.protocol import Result
from engine.safety import compatibility, readers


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
        self._first_id = 0  # of those that are reserved

    def add(self, result: RewriteResult) -> None:
        self.results.append(result)
        self._name_drafts()

    def _name_drafts(self, segments: Iterable[str] = ()) -> None:
        data = [path for result in self.results for path in own_files(result)]
        folders = [folder_of(path.removeprefix("data/")) for path in data if self.blobs.possible]
        folders += [f"_indices/{segment}" for segment in segments]
        self.job.supervisor.drafts(data + [f"{folder}/" for folder in folders])

    def sift(self) -> LanceDataset:
        """Give up the results whose fragments others have changed, or put into an unsafe index."""
        newest = self.job.table.open()
        if newest.version != self.sources.rows_of and (ids := ids_of(self.results)):
            _, head = manifest.stored(self.job.table, newest.version)
            changed = self.sources.changed(head, ids, carrying=not self.tally.caution)
            self.give_up(changed | (readers.spared_fragments(self.job.request, newest) & ids))
            live = head.fragment_ids()
            emptied = [result for result in self.results if not ids_of([result]) & live]
            self.tally.gone |= ids_of(emptied)
            self.discard(emptied)
        return newest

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
                    self._rehearsed()
            except ObstacleError as error:
                self.tally.obstacle = self.tally.caution = str(error)
            except OutdatedError as error:
                self.sift()
                self.give_up(error.ids - self.tally.gone)
            if not self.results:
                return
        self.give_up(ids_of(self.results))

    def _rehearsed(self) -> None:
        job, results = self.job, self.results
        self._first_id = self._first_id or self._reserve()
        job.supervisor.progress("updating indexes")
        budget.release()
        made = rehearsal.rehearse(job.table, self.ds, self.sources, self._for_reader(), self._first_id)
        unused = {segment.id for segment in made.remapped.values()}
        self._name_drafts(unused)
        race = Race(job, lambda ds: self._guard(ds, made), needs=self._new_files(made))
        try:
            landed = self._won(race.run(lambda head: self._successor(made, head)))
        except BaseException:
            if race.in_doubt:
                unused = set()
                self._abandon(results)
            raise
        else:
            self.results = []
            unused -= {segment.id for segment in landed.segments()}
        finally:
            for segment in unused:
                job.table.files.discard(f"_indices/{segment}")
        remapped = {old: new for old, new in made.remapped.items() if new.id not in unused}
        before = {path: size for path, size in figures.segments(self.ds).items() if path.split("/")[1] in remapped}
        self.tally.carried += made.carried_in(landed)
        self._count(results, before, {f"_indices/{new.id}": sum(new.files.values()) for new in remapped.values()})

    def _reserve(self) -> int:
        """Return the first id for the new fragments. The remapped segments have these in their addresses."""
        job, count = self.job, sum(len(result.new_fragments) for result in self.results)
        size = remap.Affected(self.ds).size(ids_of(self.results))
        race = Race(
            job, lambda ds: commit.check(job, ds, replace(commit.any_compaction(job, ds), commits=0, size=size))
        )
        try:
            reserved = self._won(race.run(lambda head: successors.reservation(head, count)))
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

    def _guard(self, ds: LanceDataset, made: Rehearsal) -> None:
        change = Change(commits=0, foreign_harm=commit.MOVES_ROWS, added_flags=lambda: made.added_flags)
        commit.check(self.job, ds, change)
        if spared := readers.spared_fragments(self.job.request, ds) & made.old:
            raise OutdatedError(spared)

    def _new_files(self, made: Rehearsal) -> list[str]:
        data = figures.data(f for result in self.results for f in result.new_fragments)
        return [*data, *(f"_indices/{s.id}/{name}" for s in made.remapped.values() for name in s.files)]

    def _successor(self, made: Rehearsal, head: ManifestFile) -> Successor:
        successor = made.on(head, carrying=not self.tally.caution)
        self.job.supervisor.progress("committing")
        self.job.supervisor.drafts([])
        return successor

    def _won(self, landed: ManifestFile | None) -> ManifestFile:
        if not landed:
            self.tally.outraced = True
            raise OutdatedError(ids_of(self.results))
        return landed

    def _through_lance(self, ds: LanceDataset) -> None:
        job, read, segments = self.job, ds.version, figures.segments(ds)
        results = self.results
        send = commit.prepare_compaction(job, ds, self._for_reader())
        job.supervisor.progress("updating indexes")
        budget.release()
        self._forget(results)
        try:
            landed = send()
        except BaseException as error:
            if not is_conflict(error):
                raise
            # Lance rewrites the segments before it tries to commit, and does not tell their ids.
            job.count(bytes_wasted=figures.total(job.table, figures.segments_over(ds, ids_of(results))))
            _, head = manifest.stored(job.table, job.table.open().version)
            changed = self.sources.changed(head, ids_of(results), carrying=False)
            if changed and self._has_lost(results, read):
                self.results += results
                raise OutdatedError(changed) from error
            self.tally.busy |= ids_of(results)
            self._abandon(results)
        else:
            self._count(results, figures.segments_before(landed, segments), figures.segments(landed))

    def _has_lost(self, results: list[RewriteResult], read: int) -> bool:
        """After a timeout of the store, Lance can report a conflict with its own commit. Only the history tells."""
        ds = self.job.table.open()
        new = {path for result in results for path in own_files(result)}
        lost = references.unnamed(self.job.table, ds, new) == new
        return lost and {ref["version"] for ref in ds.version_refs()}.issuperset(range(read, ds.version))

    def _count(self, results: list[RewriteResult], before: figures.Sizes, after: figures.Sizes) -> None:
        """`before` and `after` have the index segments."""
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
        self._name_drafts()

    def _abandon(self, results: list[RewriteResult]) -> None:
        """Leave the files of a commit that may have landed."""
        self._forget(results)
        self.job.count(bytes_wasted=sum(self.blobs.live_bytes(f) for r in results for f in r.original_fragments))

    def discard(self, results: list[RewriteResult]) -> None:
        """Delete the files of results that no version names. A cleanup would keep them for 7 days."""
        self._forget(results)
        for result in results:
            for path, size in own_files(result).items():
                if self.blobs.possible:
                    self.job.table.files.discard(folder_of(path.removeprefix("data/")))
                try:
                    self.job.table.files.remove(path)
                except (OSError, ValueError):
                    self.job.count(bytes_wasted=size or 0)


def discard_drafts(job: Job) -> Result:
    """Delete what a killed process has written, and has not offered to the table."""
    for path in job.request["drafts"]:
        if path.endswith("/"):
            job.table.files.discard(path.removesuffix("/"))
        else:
            job.table.files.remove_all([path])
    return {"outcome": Outcome.DONE, "message": "deleted the drafts"}


def ids_of(results: list[RewriteResult]) -> set[int]:
    return {f.id for result in results for f in result.original_fragments}


def own_files(result: RewriteResult) -> figures.Sizes:
    return figures.data(result.new_fragments)
