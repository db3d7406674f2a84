"""Adds new rows to an index, and rewrites only the segments that tiers.py chooses."""

from __future__ import annotations

import functools
import math
import os
import shlex
from dataclasses import replace
from itertools import zip_longest
from typing import TYPE_CHECKING

from lance import LanceDataset

from engine import budget, commit, figures
from engine.indexes import overtaken, stop_words
from engine.indexes.build import COPIES
from engine.job import Job
from engine.lancelib import errors, widths
from engine.lancelib.descriptions import parameters_of, stored_type, type_of
from engine.lancelib.kinds import ALWAYS_PROBED, KINDS, SPLIT_FACTOR
from engine.lancelib.sizes import of_index
from engine.maintenance import rebuilds, tiers
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import Failure, Outcome, Refusal
from engine.quality.vectors import DEFAULT_TARGET
from engine.readback import text
from engine.readback.indexes import WrongAnswersError
from engine.request import merging_of
from engine.safety import readers
from engine.safety.features import Features

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

# The first major versions of Lance that handle an index of several segments. Older ones fail to optimize it, and with
# a scalar index they miss text hits and duplicate rows in upserts. The measured table rules out more.
VECTOR_SEGMENTS_SINCE, SCALAR_SEGMENTS_SINCE = 3, 8
IGNORES_STALE_VECTORS_SINCE = 7  # older ones return such rows twice, and find them by their old vectors
LEAST_RECALL = 0.01  # that a rebuild can be asked for
SEGMENTED_SCALARS = {"BTree", "Bitmap", "LabelList", "Inverted", "NGram"}

os.environ.setdefault("LANCE_INCLUDE_VECTOR_CENTROIDS", "false")  # in index statistics


class UnindexableError(Failure):
    """No way of changing an index has passed its test."""

    def __init__(self, why: Message) -> None:
        super().__init__(Outcome.REFUSED, why)


def unindexable(index: IndexDescription, unindexed: bool, error: WrongAnswersError, obstacle: Exception) -> Message:
    column, short = index.field_names[0], error.shortfall
    lead = "its new rows stay unindexed: with them," if unindexed else "its segments stay as they are: otherwise"
    is_futile = isinstance(obstacle, rebuilds.RejectedError)
    what = f"{lead} {error}, and " + ("a rebuild does not help" if is_futile else f"it cannot be rebuilt: {obstacle}")
    rebuild = lancemaster("index", "create", TABLE, column, "--name", index.name, "--replace")
    if short:
        target = f"{short.target or DEFAULT_TARGET:g}"
        cure = f"give the rule --index {shlex.quote(column)} --recall {target}, or let the worker choose an index with"
        return Message(Reason.RECALL_LOW, what, cure, (*rebuild, "--recall", target))
    other = (*rebuild, "--type", "NGRAM" if type_of(index) == "FM" else "TYPE")
    return Message(Reason.PREVIEW_FAILED, what, "drop the index, or choose another type with", other)


class Index:
    """An index in an open dataset, which follows its own commits."""

    def __init__(self, job: Job, ds: LanceDataset, name: str) -> None:
        self.job, self.ds, self.name = job, ds, name
        self.read()
        self.indexed = 0  # new rows, by its own commits
        self.rebuilt = ""  # says so, if an optimize has failed its test

    def read(self) -> None:
        self.description: IndexDescription = next(d for d in self.ds.describe_indices() if d.name == self.name)
        fragments = self.ds.get_fragments()
        rows = {f.fragment_id: f.count_rows() for f in fragments}
        self.segments = [
            tiers.Segment(sum(rows.pop(f, 0) for f in s.fragment_ids), s.size_bytes or 0)
            for s in self.description.segments
        ]
        self.new_rows = sum(rows.values())
        self.unindexed = [f for f in fragments if f.fragment_id in rows]

    def update(self) -> None:
        """Only new rows lead to a split: a partition of equal vectors stays overgrown, and would be tried forever."""
        if not self.segmented() or self.has_stale_words():
            grown = bool(self.new_rows)
            self.merge(len(self.segments))
            if grown and not self.new_rows and self.overgrown():  # with new rows Lance might add a segment
                self.optimize(None)
                self.merge(len(self.segments))  # a split that fails leaves an empty one
        elif self.new_rows and self.overgrown():
            if len(self.segments) >= tiers.LIMITS.max_segments:
                self.merge(len(self.segments))
            self.optimize(None)
            self.merge(self.worth_merging())  # without a split, Lance has only added a segment
        else:
            self.merge(self.worth_merging())

    def worth_merging(self) -> int:
        """Return how many of the newest segments to merge, as far as the job's memory and the space budget allow."""
        merging = merging_of(self.job.request)
        floor = merging.merge_floor_bytes if merging.budgeted else tiers.LIMITS.floor
        room = math.inf if merging.merge_room_bytes is None else merging.merge_room_bytes
        if not floor and 0 < sum(s.size for s in self.segments) <= room < math.inf:
            floor = tiers.PLAIN_TIERS  # no cleanup frees what it replaces, but the index is small enough for that
        new_bytes = sum(file.file_size_bytes or 0 for f in self.unindexed for file in f.data_files())
        idle = merging.merge_only and not self.new_rows  # only then does such a job get room
        is_vector = self.description.type_url.endswith("VectorIndexDetails")
        target = (self.description.details or {}).get("target_partition_size") if is_vector else None
        narrow = (target or math.inf) < tiers.LIMITS.narrow_rows
        ask = functools.partial(tiers.tails, self.job, room=room, floor=floor, is_idle=idle, is_narrow=narrow)
        tails = ask(self.described(new_bytes))
        if merging.budgeted and (tails.merged > tails.forced or tails.as_one):  # only a choice is worth the requests
            try:
                tails = ask(self.described(new_bytes) | self.kept())
            except Failure:  # new rows do not wait for a tag that cannot be read
                return tails.forced
        if not is_vector:
            return tails.merged
        partitions = functools.cache(lambda: max(map(len, self.partition_sizes())))
        counts = [tails.merged]
        if tails.as_one and (partitions() > ALWAYS_PROBED if narrow else partitions() <= ALWAYS_PROBED):
            counts.insert(0, len(self.segments))
        for count in counts:
            memory = COPIES * sum(s.size for s in self.segments[len(self.segments) - count :])
            if memory <= budget.current().room or memory <= budget.current().room * partitions():
                return count
        return tails.forced

    def described(self, new_bytes: int = 0) -> dict[str, object]:
        is_graph = "HNSW" in self.description.index_type
        return {"segments": self.segments, "new_rows": self.new_rows, "new_bytes": new_bytes, "is_graph": is_graph}

    def kept(self) -> dict[str, object]:
        """Describe the segments with what tags, branches and clones keep of them."""
        kept = tiers.Kept.of(self.job)
        pairs = zip(self.segments, self.description.segments, strict=True)
        segments = [replace(segment, kept=kept.segments.get(stored.uuid, 0)) for segment, stored in pairs]
        return {"segments": segments, "kept_room": kept.room}

    def recurring(self) -> int:
        """Return the bytes that the next optimize rewrites, however few rows are new."""
        count = tiers.tails(self.job, self.described()).cheap if self.segmented() else len(self.segments)
        return sum(s.size for s in self.segments[len(self.segments) - count :])

    def segmented(self) -> bool:
        """Say whether the index may have several segments."""
        if not readers.handle_segments(self.job.request, stored_type(self.ds, self.description)):
            return False
        if reader := self.job.request.oldest_reader:
            major = int(reader.split(".")[0])
        else:  # no reader is known, so the file format has to show that the application is recent
            old = self.ds.data_storage_version in ("0.1", "2.0", "2.1")
            major = VECTOR_SEGMENTS_SINCE if old else SCALAR_SEGMENTS_SINCE
        if self.description.type_url.endswith("VectorIndexDetails"):
            if major < VECTOR_SEGMENTS_SINCE or self.partitioned_graph():
                return False
            return major >= IGNORES_STALE_VECTORS_SINCE or not self.may_have_stale_vectors()
        # With stable row ids, only a merge removes the old values of updated rows.
        known = self.description.index_type in SEGMENTED_SCALARS and not self.ds.has_stable_row_ids
        return known and major >= SCALAR_SEGMENTS_SINCE

    def has_stale_words(self) -> bool:
        is_text = type_of(self.description) == "INVERTED"
        return is_text and text.stale_rows(self.job.table, self.ds, self.description) > 0

    def may_have_stale_vectors(self) -> bool:
        """A partial upsert takes its fragments out of a segment, but only a merge removes their old vectors."""
        if Features.of(self.ds, self.description).rewritten_columns:
            return True
        # After a compaction, only the number of entries shows it.
        covered = {number for segment in self.description.segments for number in segment.fragment_ids}
        rows = sum(f.physical_rows for f in self.ds.get_fragments() if f.fragment_id in covered)
        return rows > 0 and sum(map(sum, self.partition_sizes())) > rows

    def partitioned_graph(self) -> bool:
        """A small segment of such an index has empty partitions, and Lance's compaction then resets its graph."""
        if "HNSW" not in self.description.index_type:
            return False
        return any(len(sizes) > 1 for sizes in self.partition_sizes())

    def partition_sizes(self) -> list[list[int]]:
        """Return the rows in each partition of each segment. A segment without rows has no statistics."""
        segments = self.ds.stats.index_stats(self.name)["indices"]
        return [[partition["size"] for partition in s.get("partitions", [])] for s in segments]

    def overgrown(self) -> bool:
        """Say whether an IVF partition may need a split, which Lance makes only when it chooses what to merge."""
        kind = KINDS.get(self.description.index_type)
        if not kind or not kind.partition or not any(s.rows for s in self.segments):
            return False
        target = (self.description.details or {}).get("target_partition_size") or kind.partition
        if sum(s.rows for s in self.segments) + self.new_rows <= SPLIT_FACTOR * target:  # spares reading the index
            return False
        sizes = self.partition_sizes()
        return max(map(sum, zip_longest(*sizes, fillvalue=0)), default=0) + self.new_rows > SPLIT_FACTOR * target

    def merge(self, count: int) -> None:
        """Merge the new rows with the newest segments."""
        if not self.new_rows and count <= 1:
            return
        try:
            self.optimize(count)
        except OSError as error:
            if not errors.says(error, errors.TRAINED_APART):
                raise
            if self.new_rows:  # segments that were trained apart can still grow
                self.optimize(int(len(self.segments) >= tiers.LIMITS.max_segments or not self.segmented()))
            elif len(self.segments) > tiers.LIMITS.max_segments or not self.segmented():
                raise Refusal(
                    Reason.REBUILD_NEEDED,
                    f"the segments of {self.name} were trained apart and cannot merge",
                    "rebuild with --replace",
                ) from error

    def optimize(self, count: int | None) -> None:
        """Merge so many segments, or do what is safe instead. Raise UnindexableError if nothing is."""
        if self.new_rows and stop_words.would_be_lost(self.job, self.ds, self.description):
            self.restore_stop_words()
            if not self.new_rows:
                return
            count = len(self.segments)
        try:
            self.commit(count)
        except WrongAnswersError as error:
            if error.shortfall or not self.has_merged_all(count):
                self.rebuild_after(error)

    def has_merged_all(self, tried: int | None) -> bool:
        """Take the first of the safe ways, unless that is what has failed. Say whether it has worked."""
        if tried == len(self.segments):
            return False
        try:
            self.commit(len(self.segments))
        except WrongAnswersError:
            return False
        except OSError as error:
            if not errors.says(error, errors.TRAINED_APART):
                raise
            return False
        return True

    def rebuild_after(self, error: WrongAnswersError) -> None:
        """Take the last safe way: the same index, from the rows."""
        short = error.shortfall
        unindexed = {fragment.fragment_id for fragment in self.unindexed}
        try:
            if self.job.request.recalls.never_rebuild:
                raise rebuilds.ObstacleError("the rule forbids it")
            left = set() if short else unindexed - rebuilds.coverage(self.job, self.ds, self.name)
            if not left or left < unindexed:
                self.rebuild(max(short.least, LEAST_RECALL) if short else 0)
                self.rebuilt = f"{'trained' if short else 'built'} {self.name} again, since otherwise {error}"
            if left:
                raise rebuilds.RejectedError
        except rebuilds.ObstacleError as obstacle:
            raise UnindexableError(unindexable(self.description, bool(unindexed), error, obstacle)) from obstacle

    def commit(self, count: int | None) -> None:
        size = self.need(len(self.segments) if count is None else count)
        read, before, rows = self.ds.version, figures.segments(self.ds), self.description.num_rows_indexed
        with budget.batches(self.row_bytes()):
            commit.optimize(self.job, self.ds, self.description, count, size)
        self.read()
        if self.ds.version > read + 1:
            before = figures.segments_before(self.ds, before)
        figures.count(self.job, before, figures.segments(self.ds), rows_indexed=self.count_indexed(rows))
        if self.ds.version > read + 1 and overtaken.applies(self.job, self.ds):
            overtaken.catch_up(self.job, read)
            self.ds.checkout_latest()
            self.read()

    def restore_stop_words(self) -> None:
        """Give a full-text index the application's stop words. No optimize can change its parameters."""
        try:
            self.rebuild()
        except rebuilds.ObstacleError as error:
            used = readers.used_with(self.job.request)
            why = f"{used}, whose stop words only a rebuild can give to {self.name}, but {error}"
            raise Refusal(Reason.READER_TOO_OLD, why, readers.UPGRADE) from error

    def rebuild(self, recall: float = 0) -> None:
        rows = self.description.num_rows_indexed
        try:
            rebuilds.run(self.job, self.name, recall, grows=True)
        except rebuilds.OvertakenError as error:
            raise Failure(Outcome.CONFLICT, f"others were changing {self.name}", retry=True) from error
        self.ds.checkout_latest()
        self.read()
        self.job.count(rows_indexed=self.count_indexed(rows))

    def count_indexed(self, before: int) -> int:
        """Note the rows that a commit has added. Return what the job's figure gains, which is that of one index."""
        self.indexed += max(self.description.num_rows_indexed - before, 0)
        return max(self.indexed - self.job.figures.get("rows_indexed", 0), 0)

    def row_bytes(self) -> int:
        return 1 if self.new_rows <= widths.FEW else widths.of_row(self.ds, self.description.field_names[0])

    def need(self, count: int) -> int:
        """Estimate the bytes that a merge writes. Where the manifest has the size of the index, that counts."""
        largest = max(self.segments, key=lambda s: s.rows)
        if largest.rows and largest.size:
            per_row = largest.size / largest.rows
        else:
            index = self.description
            whole = of_index(self.ds, index.field_names[0], type_of(index), parameters_of(index))
            per_row = whole / max(self.ds.count_rows(), 1)
        merged = self.segments[len(self.segments) - count :]
        return int(self.new_rows * per_row + sum(s.size or s.rows * per_row for s in merged))
