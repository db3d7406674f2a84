"""Keeps the recipe and the finished parts of a long build, so that any later attempt or job goes on from there."""

from __future__ import annotations

import base64
import contextlib
import functools
import math
import uuid
from collections.abc import Iterator
from datetime import datetime
from typing import Any

import lance
import pyarrow as pa
from lance import Index, LanceDataset

from engine.attempts import Attempts
from engine.indexes.parameters import column_of
from engine.indexes.recipe import Recipe
from engine.indexes.shelf import MERGED, PART, PLAN, Note, Shelf, folder_of
from engine.indexes.sources import Sources, digest
from engine.job import Job
from engine.outcome import Failure, Outcome
from engine.request import BuildRequest

FORMAT = 1  # a checkpoint of another format, or of another pylance, is built again
TRAINED_ON = 0.5  # of the rows must have been there when the models were trained


class Checkpoint:
    def __init__(self, job: Job[BuildRequest], ds: LanceDataset) -> None:
        self.job = job
        self.ds = ds
        self.shelf = Shelf(job.table, folder_of(job.index))
        self.recipe: Recipe | None = None
        self.missed: dict[str, float] = {}  # the recall of each choice that was built in vain
        self._name = ""
        self._owner = ""  # stands in the plan, until another attempt goes on from it
        self._plan: Note = {}
        for name, plan in self.shelf.notes(PLAN):
            self._announce()
            if plan["subject"] == self._subject() and self.sources.share(plan["stamps"]) >= TRAINED_ON:
                self._name, self._plan = name, plan
                models = {key: decoded(model) for key, model in plan["models"].items()}
                self.recipe = Recipe(plan["type"], plan["settings"], models)

    @functools.cached_property
    def sources(self) -> Sources:
        return Sources(self.ds, column_of(self.job, self.ds))

    def _announce(self) -> None:
        self.job.checkpointed = True
        self.job.supervisor.checkpoint()

    def _subject(self) -> str:
        column = column_of(self.job, self.ds)
        return digest((FORMAT, lance.__version__, column.id(), str(column.to_arrow().type)))

    def _goal(self) -> str:
        return digest(self.job.request.choice_inputs)

    def chosen(self, metric: str) -> Recipe | None:
        """Return what an earlier attempt chose for the same goal."""
        if not self.recipe or self._plan["goal"] != self._goal() or self.recipe.settings.get("metric") != metric:
            return None
        self.missed = self._plan["missed"]
        return self.recipe

    def resumed(self, wanted: Recipe) -> Recipe:
        """Return the recipe of an earlier attempt if it is the same. Partitions may have followed the table's size."""
        if not self.recipe or self.recipe.type != wanted.type:
            return wanted
        settings = dict(self.recipe.settings)
        if before := settings.get("num_partitions"):
            scaled = before * self.ds.count_rows() / self._plan["rows"]
            if min(before, math.floor(scaled)) <= wanted.settings["num_partitions"] <= max(before, math.ceil(scaled)):
                settings["num_partitions"] = wanted.settings["num_partitions"]
        return self.recipe if settings == wanted.settings else wanted

    def begin(self, recipe: Recipe) -> None:
        """Make this the recipe to resume. Parts of another one are removed."""
        if recipe != self.recipe:
            self._announce()
            self.clear()
            self.recipe = recipe
            self._name = str(uuid.uuid4())
            self._plan = self._planned(recipe)
        self._owner = str(uuid.uuid4())
        latest = {"owner": self._owner, "goal": self._goal(), "missed": self.missed, "guard": Attempts(self.job).guard}
        self.shelf.take_over({self._name: self._plan | latest})

    def clear(self) -> None:
        self.recipe = None
        self._owner = ""
        self.job.resumed = 0
        self.shelf.empty()

    def _planned(self, recipe: Recipe) -> Note:
        return {
            "index": self.job.index,
            "replaces": any(index.name == self.job.index for index in self.ds.describe_indices()),
            "column": self.job.request.column_name,
            "subject": self._subject(),
            "rows": self.ds.count_rows(),
            "stamps": self.sources.stamps(self.sources.rows),
            "type": recipe.type,
            "settings": recipe.settings,
            "models": {key: encoded(model) for key, model in recipe.models.items()},
        }

    def parts(self) -> list[Index]:
        """Return the finished parts that are right for this version, and remove those that are not."""
        found = []
        covered: set[int] = set()
        for name, note in self.shelf.notes(PART):
            if note.get("plan") != self._name:  # it is unfinished, and another attempt may still be at work on it
                continue
            part = self._segment(name, note)
            if self.sources.unchanged(note["stamps"], note["live"]) and self.whole(part):
                if covered.isdisjoint(part.fragment_ids):
                    self.shelf.renew(name)
                    found.append(part)
                    covered.update(part.fragment_ids)
            elif note["version"] <= self.ds.version:
                self.shelf.discard(PART, name)
        return found

    def whole(self, part: Index) -> bool:
        return all(self.shelf.store.size(f"_indices/{part.uuid}/{f.path}") == f.size_bytes for f in part.files or [])

    def expect(self, part: str) -> None:
        """Note a part before it has files, so that they are removed even if it is never finished."""
        self.shelf.write(PART, part, {})

    def keep(self, part: Index) -> None:
        """Note a finished part. Lance has synced its files."""
        url, details = part.index_details or ("", b"")
        note = {
            "plan": self._name,
            "version": self.ds.version,
            "stamps": self.sources.stamps(part.fragment_ids),
            "live": self.sources.masks(part.fragment_ids),
            "fields": part.fields,
            "index_version": part.index_version,
            "details": (url, details.hex()),
            "files": {file.path: file.size_bytes for file in part.files or []},
            "metadata": part.metadata,
        }
        self.shelf.write(PART, part.uuid, note)

    def _segment(self, name: str, note: Note) -> Index:
        url, details = note["details"]
        fragments: Any = {number for number, _, _ in note["stamps"]}
        return Index(
            name,
            self.job.index,
            note["fields"],
            self.ds.version,  # its own may have been cleaned up
            fragments,
            note["index_version"],
            created_at=datetime.now().astimezone(),
            files=[lance.IndexFile(path, size) for path, size in note["files"].items()],
            index_details=(url, bytes.fromhex(details)),
            metadata=note["metadata"],
        )

    def expect_merged(self, segment: str) -> None:
        self.shelf.write(MERGED, segment, {})

    @contextlib.contextmanager
    def verifying(self, segments: list[Index]) -> Iterator[None]:
        """Note the whole index while it is tested, so that the next attempt removes it if this one is killed."""
        if not self._owner:
            yield
            return
        for segment in segments:
            self.expect_merged(segment.uuid)
        yield
        for segment in segments:
            with contextlib.suppress(FileNotFoundError):
                self.shelf.forget(MERGED, segment.uuid)
        if self._owner not in [plan.get("owner") for _, plan in self.shelf.notes(PLAN)]:  # see Shelf.take_over
            raise Failure(Outcome.CONFLICT, "another build of this index or a cleanup has taken over", retry=True)


def end(job: Job, committed: bool = False) -> None:
    """Remove the checkpoint of a job that is over, unless another job has gone on from it."""
    shelf = Shelf(job.table, folder_of(job.index))
    with contextlib.suppress(OSError, RuntimeError, ValueError):
        if committed or all(plan.get("guard") == Attempts(job).guard for _, plan in shelf.notes(PLAN)):
            shelf.remove()


def encoded(model: object) -> object:
    if not isinstance(model, pa.Array):
        return model
    batch, sink = pa.record_batch({"model": model}), pa.BufferOutputStream()
    with pa.ipc.new_stream(sink, batch.schema) as stream:
        stream.write_batch(batch)
    return {"arrow": base64.b64encode(sink.getvalue()).decode()}


def decoded(model: object) -> object:
    if not isinstance(model, dict) or "arrow" not in model:
        return model
    return pa.ipc.open_stream(base64.b64decode(model["arrow"])).read_next_batch()["model"]
