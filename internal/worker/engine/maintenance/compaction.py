"""Rewrites the fragments that tiers.py chooses, in small commits: on a busy table one large commit would never land."""

from __future__ import annotations

import contextlib
from collections import defaultdict

from lance import LanceDataset
from lance.fragment import FragmentMetadata
from lance.optimize import Compaction, CompactionTask, RewriteResult

from engine import figures
from engine.integrity import gates
from engine.job import Job
from engine.maintenance import tiers
from engine.maintenance.blobs import Blobs, folder_of
from engine.maintenance.report import report
from engine.maintenance.rewrite import lost
from engine.outcome import Failure, Outcome
from engine.protocol import Result
from engine.safety import autocleanup, disk, readers
from engine.safety.writers import Writers
from engine.table import Table

IDLE = "nothing to compact: no neighbouring fragments of similar size are in the same index segments"


def compact(job: Job) -> Result:
    """Compact the table. Fragments that others are changing are left out."""
    ds = job.table.open()
    readers.check_foreign_indexes(job, "would point to wrong rows after a compaction")
    for name, why in readers.unreadable(job.request, ds).items():
        raise Failure(Outcome.REFUSED, f"a compaction would rewrite {name}: {why}")
    if any(d.name == "__lance_frag_reuse" for d in ds.describe_indices()):
        raise Failure(
            Outcome.REFUSED,
            "somebody compacted with defer_index_remap; replace all indexes, then drop __lance_frag_reuse",
        )
    blobs = Blobs(job.table, ds)
    fragments = describe(ds, blobs, own_bases(job.table, ds))
    run = Run(job, ds, blobs, [{f.id for f in group} for group in tiers.compaction(fragments)])
    chosen = set().union(*run.groups)
    run.leave_out(changed_since(ds, job.admitted) & chosen)
    gates.check_compaction(job, ds, set().union(*run.groups))
    while run.groups:
        run.step()
    if run.postponed and not run.removed:
        raise Failure(Outcome.CONFLICT, run.postponed)
    if run.busy and not run.removed:
        raise Failure(
            Outcome.CONFLICT, f"others were changing {len(run.busy):,} fragments; try again when the table is less busy"
        )
    rewritten = "1 fragment" if run.removed == 1 else f"{run.removed:,} fragments"
    done = [f"rewrote {rewritten} into {run.added:,}"] if run.removed else []
    if run.busy:
        done.append(f"left out {len(run.busy):,} that others were changing")
    if run.postponed:
        done.append(run.postponed)
    if done and (waiting := sum(tiers.sparse(f) and f.id not in chosen for f in fragments)):
        done.append(f"the next compaction rewrites {waiting:,} with many deleted rows")
    idle = IDLE
    if placed := sum(f.placed for f in fragments):
        stay = f"{placed:,} fragments stay in the table's other bases, since Lance would move their rows to its root"
        idle = f"nothing to compact: {stay}"
        done += [stay] if done else []
    return report(job, run.ds, done, idle, run.written)


class Run:
    """The groups of fragment ids that a job has yet to rewrite, and what became of the others."""

    def __init__(self, job: Job, ds: LanceDataset, blobs: Blobs, groups: list[set[int]]) -> None:
        self.job, self.groups = job, groups
        self.blobs = blobs
        self.writers = Writers(job.table)
        self.postponed = ""  # why the rest is
        self.ds = ds  # the newest version that the job has seen
        self.written: set[str] = set()  # index segments
        self.busy: set[int] = set()
        self.removed = self.added = 0

    def take(self, ids: set[int]) -> None:
        self.groups = [rest for group in self.groups if (rest := group - ids)]

    def leave_out(self, ids: set[int]) -> None:
        self.busy |= ids
        self.take(ids)

    def yields(self, ds: LanceDataset) -> bool:
        """Give up the rest if a commit would make another writer lose its work."""
        if file := self.writers.at_work(ds):
            self.groups = []
            self.postponed = (
                f"postponed: somebody is preparing a commit, as with add_columns, which would fail after a compaction; "
                f"{file} is not committed yet"
            )
        return bool(file)

    def step(self) -> None:
        """Make one commit. Whether it lands or not, fewer fragments remain."""
        ds = self.ds
        tasks, need = self.batch(ds)
        if not tasks or (not self.removed and self.yields(ds)):
            return
        autocleanup.check(self.job, ds, commits=2)  # the first reserves the ids of the new fragments
        done, total = self.removed, self.removed + sum(map(len, self.groups))
        results: list[RewriteResult] = []
        try:
            for task in tasks:
                self.job.supervisor.progress("compacting", done, total, "fragments")
                disk.require(self.job.table.uri, need)
                results.append(task.execute(ds))
                self.writers.own.update(figures.data(results[-1].new_fragments))
                done += len(task.fragments)
                need -= sum(map(self.blobs.live_bytes, task.fragments))
            self.ds = self.job.table.open()
            if self.yields(self.ds):
                self.discard(results)
                return
            if self.writers.waited:
                self.ds = self.job.table.open()
        except BaseException as error:
            self.discard(results)
            if not lost(error):
                raise
            self.leave_out({f.id for task in tasks for f in task.fragments})
            self.ds = self.job.table.open()
        else:
            self.commit(self.ds, results)

    def batch(self, ds: LanceDataset) -> tuple[list[CompactionTask], int]:
        """Return the tasks of the next commit, and about how many bytes it writes.

        Each commit rewrites the index segments over its fragments, so it takes tasks until their data outweighs those.
        """
        stored = metadata(ds)
        segments = [(set(s.fragment_ids), s.size_bytes) for d in ds.describe_indices() for s in d.segments]
        tasks: list[CompactionTask] = []
        ids: set[int] = set()
        data = remapped = 0
        for group in self.groups:
            planned = Compaction.plan(ds, {"excluded_fragment_ids": list(stored.keys() - group)}).tasks
            self.take(group - {f.id for task in planned for f in task.fragments})
            for task in planned:
                tasks.append(task)
                ids.update(f.id for f in task.fragments)
                data += sum(map(self.blobs.live_bytes, task.fragments))
                sizes = [size for covers, size in segments if covers & ids]
                remapped = sum(size or 0 for size in sizes)
                if None not in sizes and data >= remapped:
                    return tasks, data + remapped
        return tasks, data + remapped

    def commit(self, ds: LanceDataset, results: list[RewriteResult]) -> None:
        stored, valid = metadata(ds), []
        for result in results:
            if ids := changed(result.original_fragments, stored):
                self.leave_out(ids)
                self.discard([result])
            else:
                valid.append(result)
        if not valid:
            return
        sources = [f for result in valid for f in result.original_fragments]
        segments = figures.segments(ds)
        try:
            with self.job.table.synced():
                metrics = Compaction.commit(ds, valid)
        except BaseException as error:
            if not lost(error):
                raise
            # The files stay: after a timeout of the store, Lance can report a conflict with its own commit.
            self.job.count(bytes_wasted=sum(map(self.blobs.live_bytes, sources)))
            self.ds = self.job.table.open()
            self.leave_out(changed(sources, metadata(self.ds)) or {f.id for f in sources})
        else:
            self.take({f.id for f in sources})
            self.removed += metrics.fragments_removed
            self.added += metrics.fragments_added
            segments = figures.segments_before(ds, segments)
            now, new = figures.segments(ds), self.sizes([f for result in valid for f in result.new_fragments])
            self.written.update(path.removeprefix("_indices/") for path in now.keys() - segments)
            before = segments | self.sizes(sources)
            figures.count(self.job, before, now | new, fragments_rewritten=metrics.fragments_removed)

    def sizes(self, fragments: list[FragmentMetadata]) -> figures.Sizes:
        sizes = figures.data(fragments)
        with contextlib.suppress(OSError, ValueError):  # the commit stands all the same
            sizes.update(self.blobs.folders(fragments))
        return sizes

    def discard(self, results: list[RewriteResult]) -> None:
        """Delete the files of results that were never offered for a commit. Cleanup would keep them for 7 days."""
        for result in results:
            kept = {file.path for f in result.original_fragments for file in f.files}  # a column repack reuses some
            for file in (file for f in result.new_fragments for file in f.files if file.path not in kept):
                if self.blobs.possible:
                    self.job.table.discard(folder_of(file.path))
                try:
                    self.job.table.files.delete(f"data/{file.path}")
                except (OSError, ValueError):
                    self.job.count(bytes_wasted=file.file_size_bytes or 0)


def metadata(ds: LanceDataset) -> dict[int, FragmentMetadata]:
    return {f.fragment_id: f.metadata for f in ds.get_fragments()}


def changed(fragments: list[FragmentMetadata], stored: dict[int, FragmentMetadata]) -> set[int]:
    return {f.id for f in fragments if stored.get(f.id) != f}


def changed_since(ds: LanceDataset, version: int) -> set[int]:
    if version == ds.version or not any(ref["version"] == version for ref in ds.version_refs()):
        return set()
    return changed(list(metadata(ds.checkout_version(version)).values()), metadata(ds))


def own_bases(table: Table, ds: LanceDataset) -> set[int]:
    """Return the bases that hold the own files of a table. The others are tables, such as the source of a clone."""

    def is_table(path: str) -> bool:
        try:
            Table(path, table.options).open()
        except (Failure, OSError, ValueError):
            return False
        return True

    return {number for number, base in ds.base_paths().items() if not (base.is_dataset_root and is_table(base.path))}


def describe(ds: LanceDataset, blobs: Blobs, bases: set[int]) -> list[tiers.Fragment]:
    """Describe the fragments for tiers.py. Where an old writer noted no file sizes, rows stand in for bytes."""
    covering = defaultdict(set)
    for segment in (s for d in ds.describe_indices() for s in d.segments):
        for fragment in segment.fragment_ids:
            covering[fragment].add(segment.uuid)
    stored = metadata(ds).values()
    sized = all(file.file_size_bytes for f in stored for file in f.files)
    return [
        tiers.Fragment(
            f.id,
            f.physical_rows,
            f.num_deletions,
            blobs.live_bytes(f) if sized else f.num_rows,
            frozenset(covering[f.id]),
            placed=any(file.base_id in bases for file in f.files),
        )
        for f in stored
    ]
