"""Builds an index in parts, here or on a cluster, and merges them into one segment, or an exact one into few."""

from __future__ import annotations

import uuid
from dataclasses import replace
from typing import Any

from lance import Index, LanceDataset

from engine import budget
from engine.indexes import deltas, parts, streamed
from engine.indexes.checkpoint import Checkpoint
from engine.indexes.parameters import column_of
from engine.indexes.recipe import SEED, Recipe
from engine.job import Job
from engine.lancelib import disk, errors, fieldpaths, flat, pages
from engine.lancelib.errors import brief
from engine.outcome import Failure, Outcome
from engine.request import BuildRequest
from engine.safety.discard import NEVER_OFFERED, discard

# Lance chooses the ids of these parts itself, so their files are known only when a part is finished.
OWN_IDS = ("BTREE", "NGRAM", "LABEL_LIST")


class Assembly:
    def __init__(self, checkpoint: Checkpoint, recipe: Recipe, sizes: dict[int, int]) -> None:
        """The sizes are the bytes of the column in each fragment."""
        self.checkpoint = checkpoint
        self.job: Job[BuildRequest] = checkpoint.job
        self.ds: LanceDataset = checkpoint.ds
        self.type = recipe.type
        self.sizes = sizes
        column = fieldpaths.spelled(self.ds, self.job.request.column_name)
        self.arguments: dict[str, Any] = {
            **recipe.arguments(),
            "column": column,
            "name": self.job.index,
            "replace": True,
        }
        self.is_divided = streamed.applies(self.job, self.ds, recipe, sum(sizes.values()))
        self._recipe = recipe
        self._seed = recipe.models.get(SEED)
        self._rows = checkpoint.sources.rows
        self._total = sum(self._rows.values())
        checkpoint.begin(recipe)
        self.built = checkpoint.parts()
        self._done = sum(self._rows[fragment] for part in self.built for fragment in part.fragment_ids)
        self.job.resumed = self._done / self._total

    @property
    def left(self) -> dict[int, int]:
        covered = {fragment for part in self.built for fragment in part.fragment_ids}
        return {fragment: size for fragment, size in self.sizes.items() if fragment not in covered}

    def report(self, stage: str = "build_parts", more: int = 0) -> None:
        self.job.supervisor.progress(stage, self._done + more, self._total, "rows")

    def add(self, part: Index) -> None:
        if self.type == "INVERTED":  # this gives its files their final names
            self.checkpoint.expect(part.uuid)
            part = self.ds.merge_existing_index_segments([part])
        self.checkpoint.keep(part)
        self.built.append(part)
        self._done += sum(self._rows[fragment] for fragment in part.fragment_ids)

    def build_here(self) -> None:
        """Build the parts that are left, one after the other."""
        self.report()
        size = sum(self.sizes.values())
        least = size * parts.PARTITION_ROWS * self.arguments.get("num_partitions", 0) // self._total
        most = flat.segment_bytes() if self.is_divided else size - 1  # a merge needs two
        for fragments in parts.consecutive(self.left, size, least, most):
            budget.release()
            with budget.batches(max(self.sizes[f] / max(1, self._rows[f]) for f in fragments)):
                self.add(self._part(fragments))
            self.report()

    def _part(self, fragments: list[int]) -> Index:
        arguments = {"fragment_ids": fragments, "progress_callback": self._advanced, **self.arguments}
        if self.type not in OWN_IDS:
            arguments["index_uuid"] = str(uuid.uuid4())
            self.checkpoint.expect(arguments["index_uuid"])
        if streamed.applies(self.job, self.ds, self._recipe, sum(self.sizes[f] for f in fragments)):
            return streamed.build(self.job, self.ds, self._recipe, fragments, arguments["index_uuid"])
        if self._seed:
            return deltas.build(self.job, self.ds, self._seed, fragments, arguments["index_uuid"])
        files = pages.large(self.job.table, self.ds, fragments, column_of(self.job, self.ds))
        with pages.view(self.job.table, self.ds, files) as view:
            return view.create_index_uncommitted(**arguments)

    def _advanced(self, progress: Any) -> None:
        if progress.unit == "rows" and progress.completed:
            self.report(more=min(progress.completed, self._total - self._done))

    def merged(self) -> list[Index]:
        """Copy the parts into new segments. They stay until the job is over, since it may yet be interrupted."""
        self.job.supervisor.progress("join_parts")
        disk.require(self.job.table.uri, sum(map(size_of, self.built)))
        ordered = sorted(self.built, key=lambda part: min(part.fragment_ids, default=0))
        groups = [ordered]
        if self.is_divided:
            sizes = dict(enumerate(map(size_of, ordered)))
            groups = [[ordered[place] for place in group] for group in parts.runs(sizes, flat.segment_bytes())]
        segments: list[Index] = []
        self._check_parts()
        try:
            for group in groups:
                is_whole = self.is_divided and len(group) == 1
                segments.append(self._duplicate(group[0]) if is_whole else self._join(group))
            self._check_parts()
        except BaseException:
            discard(self.job.table, [f"_indices/{segment.uuid}" for segment in segments], NEVER_OFFERED)
            raise
        return segments

    def _join(self, group: list[Index]) -> Index:
        budget.release()
        if partitions := self.arguments.get("num_partitions"):
            budget.fit_merge(sum(map(size_of, group)) / partitions)
        try:
            whole = self.ds.merge_existing_index_segments(group)
        except BaseException as error:  # a panic in Lance is no Exception
            self._check_parts()
            if not self.job.resumed or errors.may_pass(error) or errors.is_full(str(error)):
                raise
            raise self._spoiled(brief(error)) from error
        if any(part.uuid == whole.uuid for part in self.built):  # it would be removed with the parts
            raise self._spoiled("only one is left")
        return whole

    def _duplicate(self, part: Index) -> Index:
        name = str(uuid.uuid4())
        self.checkpoint.expect_merged(name)
        try:
            for file in part.files or []:
                self.job.table.files.duplicate(f"_indices/{part.uuid}/{file.path}", f"_indices/{name}/{file.path}")
        except (OSError, RuntimeError, ValueError):
            self._check_parts()
            raise
        return replace(part, uuid=name)

    def _check_parts(self) -> None:
        if not all(map(self.checkpoint.whole, self.built)):
            raise Failure(Outcome.FAILED, "a cleanup or another build removed parts of the new index", retry=True)

    def _spoiled(self, why: str) -> Failure:
        self.checkpoint.clear()
        return Failure(Outcome.FAILED, f"the kept parts cannot be merged, so the build starts over: {why}", retry=True)


def size_of(segment: Index) -> int:
    return sum(file.size_bytes for file in segment.files or [])
