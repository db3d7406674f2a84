"""Rewrites the fragments that tiers.py chooses.

A commit rewrites each index segment over its fragments, so fragments that share a segment share a commit. Where deletes
cannot be carried over, the commits become small once others change the fragments: a large one would never land.
"""

from __future__ import annotations

import itertools
import json
import math
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator
from dataclasses import replace

from lance import LanceDataset
from lance.fragment import FragmentMetadata
from lance.optimize import (
    Compaction,
    CompactionOptions,
    CompactionPlan,
    CompactionTask,
    RewriteResult,
)

from engine import budget, commit, figures
from engine.commit import Change
from engine.damage.archive import in_the_way
from engine.job import Job
from engine.lancelib import disk, errors, pages, partitions, remap, reuse, sources, widths
from engine.lancelib.errors import is_conflict
from engine.lancelib.fields import leaves
from engine.lancelib.history import is_gone
from engine.lancelib.table import own_bases
from engine.maintenance import copying, deferred, tiers, waste
from engine.maintenance.blobs import Blobs
from engine.maintenance.landing import Landing, Tally, ids_of
from engine.maintenance.moved import MovedRows
from engine.maintenance.purge import Purge, why_they_stay, with_rows_of
from engine.maintenance.report import report
from engine.message import Message, Reason, Severity, note
from engine.outcome import Failure, Outcome
from engine.protocol import Result
from engine.readback import rewrites
from engine.readback.rewrites import WrongRowsError
from engine.report import counted
from engine.request import MergeRequest
from engine.safety import links, partial_upserts, readers, writers
from engine.safety.writers import Postponed

IDLE = note(Reason.NOT_COMPACTABLE, "no neighbouring fragments of similar size are in the same index segments")
APART = note(Reason.NOT_WORTHWHILE, "no partition has fragments of similar size in the same index segments")
REWRITE = "RewriteFragments"  # a kind of task
NOTICED = 10  # seconds of waiting, from which the result explains it
SMALL = 1 << 20  # bytes of a task that takes only milliseconds
CHECKPOINT = 900  # seconds of work after which it is committed, since a job that is stopped loses the rest


Choice = Callable[[Job[MergeRequest], LanceDataset, list[tiers.Fragment]], list[tiers.Group]]
Finish = Callable[[RewriteResult], RewriteResult]  # may change the new files before their commit


def what_pays(job: Job[MergeRequest], ds: LanceDataset, fragments: list[tiers.Fragment]) -> list[tiers.Group]:
    """Choose by the size tiers, and add the fragments that hide rows. For a person, add those with many dead bytes."""
    merging = job.request.merging
    floor = merging.merge_floor_bytes if merging.budgeted else tiers.LIMITS.floor
    kept = tiers.Kept.of(job)
    fragments = kept.mark(fragments, remapped=not ds.has_stable_row_ids)
    if room := merging.merge_room_bytes:
        bulk = tiers.groups(job, fragments, "bulk", kept_room=kept.room)
        return [group for group in bulk if sum(f.size for f in group) <= room and (floor or not group[0].segments)]
    choice = "below_floor" if merging.merge_only else "compaction"
    groups = tiers.groups(job, fragments, choice, floor=floor, all_worn=merging.all_worn, kept_room=kept.room)
    hiding = MovedRows(job, ds).hidden_in({f.id for f in fragments if not f.placed} - tiers.ids(groups))
    groups += [[f] for f in fragments if f.id in hiding]
    if not removes_waste(job):
        return groups
    taken = tiers.ids(groups)
    others = {f.id: f.kept + f.remaps for f in fragments if not f.placed and f.id not in taken}
    share = waste.LEAST_SHARE if job.request.reclaim else tiers.LIMITS.deleted_share
    wasteful = waste.Scale(job.table, ds).worth_rewriting(others, share)
    return groups + tiers.groups(job, fragments, "chosen", chosen=sorted(wasteful)) if wasteful else groups


def removes_waste(job: Job[MergeRequest]) -> bool:
    """A rule's other compactions have to keep to the space budget, from which their floor follows."""
    return job.erasure is not None or not job.request.merging.budgeted


def compact(job: Job[MergeRequest], choice: Choice = what_pays, finish: Finish | None = None) -> Result:
    """Compact the table. Fragments of which others change more than their deletions are left out."""
    ds = job.table.open()
    try:
        return compact_from(job, ds, choice, finish)
    except (OSError, RuntimeError, ValueError) as error:
        is_missing = isinstance(error, FileNotFoundError) or errors.says(error, errors.NO_FILE)
        if is_missing and is_gone(job.table.open(), ds.version):
            why = "another program's cleanup has removed the version that the compaction read"
            raise Failure(Outcome.CONFLICT, why, retry=True) from error
        if is_missing and (path := next((path for path in job.own if path in str(error)), None)):
            raise commit.taken(path) from error
        raise


def compact_from(job: Job[MergeRequest], ds: LanceDataset, choice: Choice, finish: Finish | None) -> Result:
    commit.check(job, ds, commit.any_compaction(job, ds))
    if job.request.reclaim:  # without the cleanup that follows, the table would only grow
        links.check_all(job)
    unsafe = readers.unreadable(job.request, ds)
    if unsafe and reuse.entry(job.table, ds):  # to finish a deferred remap rewrites every index
        raise would_rewrite(unsafe)
    caught_up = deferred.finish(job, ds)
    if caught_up:
        ds = job.table.open()
    blobs = Blobs(job.table, ds)
    bases = own_bases(job.table, ds)
    fragments = describe(ds, blobs, bases)
    spared = readers.spared_fragments(job.request, ds)
    groups = choose(job, ds, fragments, spared, choice)
    wanted = set().union(*groups)
    if unsafe and not wanted:
        raise would_rewrite(unsafe)
    tally = Tally.of(job, ds)
    purge = Purge(job)
    fixed = ds if purge.applies(ds) and not tally.caution else None  # an index has the rows that were deleted later
    if not job.request.merging.merge_only and (purged := purge.merge(ds, wanted)):
        caught_up += purged
        ds, _ = with_rows_of(job.table, job.table.open(), fixed)
        fragments = describe(ds, blobs, bases)
    stale = purge.stale(ds)
    excluded = spared.union(*stale.values())
    if caught_up or excluded != spared:
        groups = choose(job, ds, fragments, excluded, choice)
    while blocked := tally.obstacles.unreadable(job, ds, set().union(*groups)) - excluded:
        excluded |= blocked
        groups = choose(job, ds, fragments, excluded, choice)
    chosen = set().union(*groups)
    run = Run(job, blobs, groups, finish, tally)
    run.leave_out(changed_since(ds, job.admitted, carrying=not tally.caution) & chosen)
    partial_upserts.remember(job, ds)
    newest = run.rewrite(ds, purge, fixed)
    if lost := run.lost():
        raise lost.after(caught_up)
    notices = run.notices({f.id for f in fragments if tiers.sparse(f)} - chosen - excluded)
    if tally.removed:
        notices += readers.warnings(job.request, ds, {d.name for d in ds.describe_indices()} - unsafe.keys())
    notices += why_some_stay(ds, fragments, sorted(name for name, ids in stale.items() if ids & wanted), sorted(unsafe))
    done = caught_up + run.summary()
    archived = tally.obstacles.archive.paths
    if archived and not done:  # so that a rule tries again, although the fragments stay the same
        raise Failure(Outcome.REFUSED, in_the_way(archived))
    idle = APART if partitions.declares(ds) else IDLE
    result = report(job, newest, done, notices if done or notices else [idle], tally.written)
    return result if done else result | {"message": f"nothing to compact: {result['message']}"}


def would_rewrite(unsafe: dict[str, Message]) -> Failure:
    name = next(iter(unsafe))
    return Failure(Outcome.REFUSED, unsafe[name]).within(f"a compaction would rewrite {name}")


def choose(
    job: Job[MergeRequest], ds: LanceDataset, fragments: list[tiers.Fragment], excluded: set[int], choice: Choice
) -> list[set[int]]:
    """Return the groups of fragment ids to rewrite, if the excluded ones must stay as they are."""
    movable = [replace(f, placed=f.placed or f.id in excluded) for f in by_partition(job, ds, fragments)]
    return [{f.id for f in group} for group in choice(job, ds, movable)]


def by_partition(job: Job, ds: LanceDataset, fragments: list[tiers.Fragment]) -> list[tiers.Fragment]:
    """Make neighbours of the fragments of each partition. A full one is not read, and merges with none."""
    if not partitions.declares(ds):
        return fragments
    values = job.partitions.of(ds, {f.id for f in fragments if not tiers.full(f)})
    kin: dict[Hashable, list[tiers.Fragment]] = defaultdict(list)
    for f in fragments:
        tagged = replace(f, partition=values.get(f.id, f.id))
        kin[tagged.kin].append(tagged)
    return list(itertools.chain.from_iterable(kin.values()))


def why_some_stay(
    ds: LanceDataset, fragments: list[tiers.Fragment], stale: list[str], unsafe: list[str]
) -> list[Message]:
    reasons = []
    if placed := sum(f.placed for f in fragments):
        why = f"{stay(placed)} in the table's other bases, since Lance would move the rows to its root"
        reasons.append(note(Reason.NOT_COMPACTABLE, why))
    if stale:
        reasons.append(why_they_stay(ds, stale))
    if unsafe:
        why = f"the fragments in {', '.join(unsafe)} stay, since a rewritten index would harm the application"
        reasons.append(note(Reason.READER_TOO_OLD, why))
    return reasons


def stay(fragments: int) -> str:
    return "1 fragment stays" if fragments == 1 else f"{fragments:,} fragments stay"


class Run:
    """The groups of fragment ids that a job has yet to rewrite, and what became of the others."""

    def __init__(
        self, job: Job[MergeRequest], blobs: Blobs, groups: list[set[int]], finish: Finish | None, tally: Tally
    ) -> None:
        self.job, self.groups = job, groups
        self.finish = finish
        self.blobs = blobs
        self.tally = tally
        self.postponed: Message | None = None  # why the rest is
        self.encoded: set[int] = set()  # fragments whose pages must not be copied
        self.retried: set[int] = set()  # those whose rewrite has failed once
        self.bloating = 0  # fragments that a reclaim has given up

    def summary(self) -> list[str]:
        tally = self.tally
        carried = f", and carried over {counted(tally.carried, 'deleted row')}" if tally.carried else ""
        done = f"rewrote {counted(len(tally.removed), 'fragment')} into {tally.added:,}{carried}"
        if (paused := writers.of(self.job).paused) >= NOTICED:
            done += f", after {paused:.0f} s of waiting for a writer's pause, which lancemaster hold would avoid"
        return [done] if tally.removed else []

    def lost(self) -> Failure | None:
        """Return the failure of a run that others have kept from every commit."""
        tally = self.tally
        if tally.removed or not (self.postponed or tally.busy):
            return None
        if self.postponed:
            return Failure(Outcome.CONFLICT, self.postponed)
        why = f"others were changing {counted(len(tally.busy), 'fragment')}{self.cause()}"
        return Failure(Outcome.CONFLICT, why).then("try again while those writes pause")

    def cause(self) -> str:
        """Go on a sentence about the fragments that others were changing."""
        if self.tally.outraced:
            return f", and {commit.NO_GAP}"
        if self.tally.caution:
            return f", and deletes are not carried over since {self.tally.caution}"
        return " by more than deletes, as with a partial upsert, a new column, an index build or optimize()"

    def notices(self, sparse: set[int]) -> list[Message]:
        """`sparse` are the fragments with many deleted rows that were not chosen."""
        kept = sparse & tiers.Kept.of(self.job).fragments.keys() if sparse and self.job.erasure is None else set()
        waiting = len(sparse - kept)
        busy = len(self.tally.busy)
        left_out = f"left out {busy:,} that others were changing{self.cause()}" if busy else ""
        notices = [note(Reason.TABLE_BUSY, left_out)] if left_out else []
        notices += self.tally.obstacles.notices()
        if self.bloating:
            notices.append(note(Reason.NOT_WORTHWHILE, f"{stay(self.bloating)}, since a rewrite would take more space"))
        if kept:
            why = f"{stay(len(kept))} with many deleted rows, since a tag, a branch or a clone keeps those files"
            notices.append(note(Reason.NOT_WORTHWHILE, why))
        if self.postponed:
            notices.append(replace(self.postponed, severity=Severity.NOTE))
        if self.tally.removed and waiting and not self.job.request.merging.merge_only:
            later = f"the next compaction rewrites {waiting:,} with many deleted rows"
            notices.append(note(Reason.OTHER_WORK_FIRST, later))
        return notices

    def take(self, ids: set[int]) -> None:
        self.groups = [rest for group in self.groups if (rest := group - ids)]

    def leave_out(self, ids: set[int]) -> None:
        self.tally.busy |= ids
        self.take(ids)

    def rewrite(self, ds: LanceDataset, purge: Purge, fixed: LanceDataset | None) -> LanceDataset:
        """Take the rows from `fixed`, or else from the newest version at each step. Return the newest one."""
        while self.groups:
            basis, rows_of = with_rows_of(self.job.table, ds, fixed)
            self.leave_out(set().union(*purge.stale(basis).values()) & set().union(*self.groups))
            try:
                if self.groups:
                    self.step(basis, rows_of)
            except Postponed as postponed:
                self.groups = []
                self.postponed = postponed.message
            ds = self.job.table.open()
        return ds

    def step(self, ds: LanceDataset, rows_of: int) -> None:
        """Rewrite and commit some fragments. Whether that lands or not, less remains to be tried."""
        tally = self.tally
        affected = remap.Affected(ds)
        tasks = self.tasks(ds, self.reach(affected))
        first = next(tasks, None)
        if not first:
            return
        landing = Landing(self.job, ds, rows_of, self.blobs, tally)
        if not tally.removed:
            writers.of(self.job).foresee()
        commit.check(self.job, ds, Change(tally.commits_by_lance()))
        try:
            for task in self.batch(affected, itertools.chain([first], tasks)):
                self.execute(landing, task)
                if tally.caution:
                    landing.sift()
            if landing.results:
                writers.of(self.job).foresee()
                landing.commit()
        finally:
            landing.close()
        self.take(tally.removed | tally.busy | tally.gone | tally.stuck)
        if tally.outraced:  # so would the other commits be
            self.leave_out(set().union(*self.groups))

    def reach(self, affected: remap.Affected) -> set[int]:
        """Return the fragments that may share the next commit. A busy table has many tiny unindexed groups."""
        if self.tally.caution or affected.segments(self.groups[0]):
            return affected.reach(self.groups[0])
        return set().union(*(group for group in self.groups if not affected.segments(group)))

    def tasks(self, ds: LanceDataset, reach: set[int]) -> Iterator[CompactionTask]:
        """Plan the groups that have some of these fragments."""
        stored = metadata(ds)
        moved = MovedRows(self.job, ds)
        wasteful = self.wasteful(ds) | moved.hidden_in(reach)
        for group in [group for group in self.groups if group & reach]:
            options = self.options(ds, [stored[number] for number in group & stored.keys()])
            if group & self.encoded:
                options |= {"compaction_mode": "reencode"}
            if group & wasteful:  # a copy of pages could keep dead values
                options |= {"compaction_mode": "reencode", "scope": "rewrite_fragments"}
            plan = Compaction.plan(ds, options | {"excluded_fragment_ids": list(stored.keys() - group)})
            tasks = list(filter(rewrites_rows, plan.tasks))
            if partitions.declares(ds):  # Lance plans only for neighbours
                tasks = [
                    task_of(plan, part)
                    for part in self.partitioned(ds, [stored[n] for n in sorted(group) if n in stored])
                ]
            unplanned = group - {f.id for task in tasks for f in task.fragments}
            self.take(unplanned - wasteful)
            tasks += [task_of(plan, [stored[number]]) for number in sorted(unplanned & wasteful)]
            for task in tasks:
                if safe := moved.in_halves(task, wasteful):
                    yield safe
                else:
                    self.take({f.id for f in task.fragments})

    def partitioned(self, ds: LanceDataset, group: list[FragmentMetadata]) -> list[list[FragmentMetadata]]:
        """Divide a group as the table is now, and return the parts that are worth a rewrite."""
        values = self.job.partitions.of(ds, {f.id for f in group}) if len(group) > 1 else {}
        segments = [set(s.fragment_ids) for index in ds.describe_indices() for s in index.segments]
        parts: dict[Hashable, list[FragmentMetadata]] = defaultdict(list)
        for f in group:
            parts[values.get(f.id), tuple(f.id in covered for covered in segments)].append(f)
        return [part for part in parts.values() if len(part) > 1 or part[0].num_deletions]

    def wasteful(self, ds: LanceDataset) -> set[int]:
        """Return the fragments that are rewritten even without a neighbour. An erasure has chosen no others."""
        if self.job.erasure is not None:
            return set().union(*self.groups) & metadata(ds).keys()
        return set(waste.wasteful(ds)) if removes_waste(self.job) else set()

    def options(self, ds: LanceDataset, fragments: list[FragmentMetadata]) -> CompactionOptions:
        """Return the options of each plan. They override the table's own lance.compaction settings."""
        options: CompactionOptions = {
            "defer_index_remap": False,
            "compaction_mode": "try_binary_copy" if copying.pays(self.job.table, ds, fragments) else "reencode",
            "max_bytes_per_file": 2 * tiers.LIMITS.full_bytes,
            "batch_size": budget.current().rows(self.row_bytes(ds, fragments)),
            "io_buffer_size": budget.current().read_ahead,
            "data_cache_bytes": budget.current().write_buffer(sum(map(len, map(leaves, ds.lance_schema.fields())))),
        }
        if partial_upserts.must_stay_whole(self.job, ds, {f.id for f in fragments}):
            options |= {"target_rows_per_fragment": fragments[0].physical_rows, "max_bytes_per_file": sys.maxsize}
        return options

    def row_bytes(self, ds: LanceDataset, fragments: list[FragmentMetadata]) -> int:
        """Return the width of the widest rows: in their files, or decoded if that is more."""
        batch = budget.current().batch
        sizes = [(self.blobs.live_bytes(f), max(f.num_rows, 1)) for f in fragments]
        sizes.append((sum(size for size, _ in sizes), sum(rows for _, rows in sizes)))  # a batch may span small ones
        stored = max((size // rows for size, rows in sizes if size > batch), default=0)
        longest = max(fragments, key=lambda f: f.num_rows, default=None)
        return max(stored, widths.of_all_columns(ds, longest.id) if longest and longest.num_rows > widths.FEW else 0)

    def batch(self, affected: remap.Affected, tasks: Iterable[CompactionTask]) -> Iterator[CompactionTask]:
        """Yield the tasks of one commit, each when the one before it is done."""
        began = time.monotonic()
        ids: set[int] = set()
        data = 0
        for task in tasks:
            more = {f.id for f in task.fragments}
            size = sum(map(self.blobs.live_bytes, task.fragments))
            try:
                disk.require(self.job.table.uri, size + affected.size(ids | more))
            except disk.NoSpace:
                if ids:  # what fits is committed first
                    return
                raise
            yield task
            ids |= more
            data += size
            hurried = self.tally.busy or time.monotonic() - began > CHECKPOINT
            worth_a_commit = not affected.segments(ids) and (self.tally.caution or data >= tiers.LIMITS.floor)
            if worth_a_commit or (hurried and affected.outweighed(ids, data)):
                return

    def execute(self, landing: Landing, task: CompactionTask) -> None:
        job, ids = self.job, {f.id for f in task.fragments}
        done = len(self.tally.removed)
        total = done + sum(map(len, self.groups))
        job.supervisor.progress("compacting", done + len(ids_of(landing.results)), total, "fragments")
        try:
            if not self.tally.obstacle:
                landing.sources.remember(ids)
            result = self.write(landing, task)
        except WrongRowsError as error:
            self.go_around(landing, task, error)
            return
        except BaseException as error:
            if not is_conflict(error):
                raise
            self.leave_out(ids)
            return
        if job.request.reclaim and job.erasure is None and self.grows(landing, result):
            self.bloating += len(ids)
            self.take(ids)
            landing.discard([result])

    def write(self, landing: Landing, task: CompactionTask) -> RewriteResult:
        """Write the new files of a task, and give them to the landing, which reads them. Raise WrongRowsError."""
        is_small = sum(map(self.blobs.live_bytes, task.fragments)) < SMALL and self.job.erasure is None
        with rewrites.blaming_rows(self.job, "the rewrite fails"), landing.drafts.watching(is_small=is_small):
            result = pages.compact(self.job.table, landing.ds, task)
        if self.finish:
            landing.drafts.add(figures.data(result.new_fragments))
            with landing.drafts.watching():
                result = self.finish(result)
        landing.add(result, self.widest(landing.ds, task.fragments))
        return result

    def widest(self, ds: LanceDataset, fragments: list[FragmentMetadata]) -> int:
        """Return the bytes of a row, as far as they bound a batch that is read."""
        mean = sum(map(self.blobs.live_bytes, fragments)) // max(1, sum(f.num_rows for f in fragments))
        return max(mean, self.row_bytes(ds, fragments))

    def go_around(self, landing: Landing, task: CompactionTask, why: WrongRowsError) -> None:
        """Plan a failed task again: with its rows re-encoded, or else without the fragments that are in the way."""
        ids = [f.id for f in task.fragments]
        if json.loads(task.json())["options"]["compaction_mode"] != "Reencode" and not self.encoded.issuperset(ids):
            self.encoded.update(ids)
            return

        def trial(some: list[int]) -> WrongRowsError | None:
            self.job.supervisor.progress("looking for fragments that cannot be rewritten")
            try:
                landing.discard([self.write(landing, part_of(task, set(some)))])
            except WrongRowsError as error:
                return error
            return None

        if len(ids) == 1 and ids[0] not in self.retried:  # a larger group is tried again in its halves
            self.retried.add(ids[0])
            return
        self.take(set(ids))
        self.groups += [set(run) for run in self.tally.obstacles.divide(ids, why, trial) if run]

    def grows(self, landing: Landing, result: RewriteResult) -> bool:
        """Say whether the new files are larger. A column that was added as NULLs had no files, for example."""
        before = figures.total(self.job.table, landing.sizes(result.original_fragments))
        return figures.total(self.job.table, landing.sizes(result.new_fragments)) > before


def rewrites_rows(task: CompactionTask) -> bool:
    """A table's config can also make Lance plan column repacks, which merge no fragment and remove no deleted row."""
    return bool(json.loads(task.json())["task"]["kind"] == REWRITE)


def task_of(plan: CompactionPlan, fragments: list[FragmentMetadata]) -> CompactionTask:
    """Lance plans only for neighbours, and for a single fragment with many deleted rows. But it executes any task."""
    planned = json.loads(plan.json())
    task = {"kind": REWRITE, "fragments": [fragment.to_json() for fragment in fragments]}
    return CompactionTask.from_json(
        json.dumps({"task": task, "read_version": planned["read_version"], "options": planned["options"]})
    )


def part_of(task: CompactionTask, ids: set[int]) -> CompactionTask:
    planned = json.loads(task.json())
    planned["task"]["fragments"] = [fragment for fragment in planned["task"]["fragments"] if fragment["id"] in ids]
    return CompactionTask.from_json(json.dumps(planned))


def metadata(ds: LanceDataset) -> dict[int, FragmentMetadata]:
    return {f.fragment_id: f.metadata for f in ds.get_fragments()}


def changed_since(ds: LanceDataset, version: int, *, carrying: bool) -> set[int]:
    """Return the fragments that are likely to change again before their commit."""
    if version == ds.version or is_gone(ds, version):
        return set()
    before, now = sources.fragments_of(ds.checkout_version(version)), sources.fragments_of(ds)
    return {n for n in before.keys() & now.keys() if not sources.same(before[n], now[n], but_deletions=carrying)}


def describe(ds: LanceDataset, blobs: Blobs, bases: set[int]) -> list[tiers.Fragment]:
    """Describe the fragments for tiers.py. Where an old writer noted no file sizes, rows stand in for bytes."""
    covering: dict[int, dict[str, float]] = defaultdict(dict)  # the weight of each segment
    for index in ds.describe_indices():
        cost = tiers.LIMITS.graph_cost if "HNSW" in index.index_type else 1
        for segment in index.segments:
            for fragment in segment.fragment_ids:
                covering[fragment][segment.uuid] = cost * (segment.size_bytes or math.inf)
    stored = metadata(ds).values()
    sized = all(file.file_size_bytes for f in stored for file in f.files)
    described = []
    for f in stored:
        size = blobs.live_bytes(f) if sized else f.num_rows
        placed = any(file.base_id in bases for file in f.files)
        weight = max([size, *covering[f.id].values()]) if sized else math.inf
        segments = frozenset(covering[f.id])
        described.append(tiers.Fragment(f.id, f.physical_rows, f.num_deletions, size, segments, placed, weight))
    return described
