"""Builds an index and queries it in a preview. Only one that passes may be committed."""

from __future__ import annotations

import contextlib
import functools
import itertools
import json
import math
import time
from collections.abc import Iterator

from lance import Index, LanceDataset

from engine import budget
from engine.calls import trial
from engine.indexes import definition, rescoring, scalars
from engine.indexes.build import build, check_files, folders, least_memory, requested
from engine.indexes.checkpoint import Checkpoint
from engine.indexes.choice import BUILDS, Chooser
from engine.indexes.parameters import size_bound
from engine.indexes.recipe import Recipe
from engine.job import Job
from engine.keys import faults
from engine.lancelib import descriptions, fieldpaths
from engine.message import Message, Reason
from engine.outcome import Failure, Outcome, share, size
from engine.protocol import Measurement
from engine.quality import limits, options, preview, scores, vectors
from engine.quality.exam import Exam
from engine.quality.space import Space
from engine.quality.vectors import DEFAULT_TARGET
from engine.request import BuildRequest
from engine.safety.drafts import Drafts

DOUBLED = 2
LEAST_ERROR = 0.01  # that the comparison with the old index allows for; two builds of one recipe differ by as much
HEADROOM = 0.03  # of recommended query options, which are tried on fewer queries


class Verifier:
    def __init__(self, job: Job[BuildRequest], ds: LanceDataset) -> None:
        self.job, self.ds, self.exam = job, ds, Exam(job, ds)
        self.chooses = job.request.goal.choose
        self.target = job.request.goal.min_recall or (DEFAULT_TARGET if self.chooses else 0)
        self.started = time.monotonic()
        self.long_texts = False  # under an index for whole values
        self.checkpoint = Checkpoint(job, ds)
        self._old: dict[str, Measurement] = {}

    @functools.cached_property
    def most_bytes(self) -> int:
        return size_bound(self.job, self.ds)

    def build(self, passed: Drafts) -> list[Index]:
        """Return an index that has passed. The job has its measurement, or that of the last one that failed."""
        try:
            return self.first_passing(self.recipes(), passed)
        except trial.HarmsUpserts as declined:
            if not scalars.allows_bloom_filter(self.job, self.ds):
                raise
            self.job.warnings.append(scalars.stands_in(declined.harm))
            try:
                return self.first_passing(self.bloom_filter(), passed)
            except Failure as failure:
                raise declined if failure.outcome == Outcome.NOTHING_TO_DO else failure from None

    def bloom_filter(self) -> Iterator[Recipe]:
        yield self.checkpoint.resumed(requested(self.job, self.ds, "BLOOMFILTER"))

    def first_passing(self, recipes: Iterator[Recipe], passed: Drafts) -> list[Index]:
        objection = Message(Reason.INDEX_REJECTED, "")
        for recipe in itertools.islice(recipes, BUILDS):
            trial.require(self.job, self.ds, recipe.arguments())
            faults.check_build(self.job, self.ds, recipe.type)
            with contextlib.closing(Drafts.of_build(self.job)) as drafts:
                with drafts.watching():
                    segments = build(self.job, self.ds, recipe, self.checkpoint)
                drafts.add(folders(segments))
                check_files(self.job, segments)
                with self.checkpoint.verifying(segments):
                    found = self.measure(recipe, segments)
                self.job.measurements = [found]
                against = self.objection(recipe, found)
                if not against:
                    trial.confirm(self.job, self.ds, recipe.arguments())
                    passed.add(folders(segments))
                    drafts.release(folders(segments))
                    return segments
                objection = against
            if "wrong" in found and self.job.resumed:  # a part may have been damaged while it waited
                self.checkpoint.clear()
                raise Failure(Outcome.FAILED, f"the resumed build starts over, since {found['wrong']}", retry=True)
            if "wrong" in found or self.too_large(found):  # the next candidate is no cure
                break
        rest = "" if self.job.damaged else ", and the table is as it was"  # else it is a step of another job
        raise Failure(Outcome.REJECTED, objection).within(f"{self.job.index} is not committed{rest}")

    def recipes(self) -> Iterator[Recipe]:
        request = self.job.request
        if not self.chooses and request.goal.guards_keys and scalars.takes_bloom_filter(self.job, self.ds):
            yield from self.bloom_filter()
        elif not self.chooses:
            yield self.checkpoint.resumed(requested(self.job, self.ds))
        elif not descriptions.is_vector(request.index_type.upper()):
            name, hints = scalars.choose(self.job, self.ds)
            self.job.warnings += hints
            self.long_texts = bool(hints)
            yield self.checkpoint.resumed(requested(self.job, self.ds, name))
        else:
            old = definition.replaced(self.job, self.ds)
            named = request.properties
            metric = named.get("metric") or (old.parameters.get("metric") if old else None) or "l2"
            yield from self.choices(metric)

    def choices(self, metric: str) -> Iterator[Recipe]:
        """Go on with the choice of an earlier attempt, and repeat none that has missed the target."""
        request, checkpoint = self.job.request, self.checkpoint
        earlier = checkpoint.chosen(metric)
        if earlier and self.still_fits(earlier):
            yield earlier
            checkpoint.missed[label(earlier)] = self.binding_recall(self.job.measurements[0])
        space = Space(self.ds, fieldpaths.spelled(self.ds, request.column_name), metric, vectors.reader_of(request))
        floor = self.old(metric).get("recall", 0) - LEAST_ERROR / 2
        chooser = Chooser(self.job, space, functools.partial(self.exam.workload, space), self.target, floor)
        for recipe in chooser.recipes():
            if label(recipe) not in checkpoint.missed:
                yield checkpoint.resumed(recipe)
                checkpoint.missed[label(recipe)] = self.binding_recall(self.job.measurements[0])
            chooser.missed(checkpoint.missed[label(recipe)])

    def still_fits(self, recipe: Recipe) -> bool:
        """After a lack of memory, another choice may have smaller partitions.

        Finished parts get one more try first: with half of the threads, their merge and test hold fewer partitions.
        """
        granted = budget.current()
        if not granted.retries or (granted.retries == 1 and self.checkpoint.parts()):
            return True
        return least_memory(self.job, self.ds, recipe) <= budget.LIBRARIES + granted.partitions

    def binding_recall(self, found: Measurement) -> float:
        """Return the recall that has to reach the target: also at other limits, and under filters."""
        filtered = found.get("filtered_recall", 1) if self.job.request.goal.binds_filters else 1
        return min(found.get("recall", 1), filtered, limits.lowest(found.get("limits", [])))

    def measure(self, recipe: Recipe, segments: list[Index]) -> Measurement:
        partitions = recipe.settings.get("num_partitions", 0)
        previewed = preview.with_segments(self.job, self.ds, segments, recipe.type, partitions)
        with self.exam.timed(), previewed as (ds, index):
            found = self.exam.measure(ds, index)
            warnings = list(self.job.warnings)
            cosine = str(recipe.settings.get("metric")).lower() == "cosine"
            if "distance_scale" in found and cosine and scores.doubling_tolerated(self.job.request, recipe.type):
                wrong = found.pop("wrong")
                if round(found.pop("distance_scale")) != DOUBLED:  # of which the job has a note already
                    warnings.append(Message(Reason.SCORES_CHANGE, wrong))
            if vectors.is_vector(index):
                warnings = [*rescoring.warnings(self.job, self.exam, recipe), *warnings]
            if "recall" in found and "wrong" not in found:
                aim = self.target or DEFAULT_TARGET
                if found["recall"] + (0 if self.target else found["recall_error"]) < aim:
                    found["options"] = self.exam.options(ds, index, min(1, aim + HEADROOM))
                    warnings = warnings if self.target else [low_recall(found), *warnings]
                self.exam.cure_filters(ds, index, found, aim)
            warnings += found.get("notices", [])
        if self.long_texts:
            found["long_texts"] = True
        if "HNSW" not in recipe.type and any("HNSW" in missed for missed in self.checkpoint.missed):
            found["graph_missed"] = True
        found["set"] = sorted(f"{name}={text(value)}" for name, value in recipe.settings.items())
        found["notices"] = list(dict.fromkeys(warnings))
        found["verify_seconds"] = round(self.exam.seconds, 2)
        found["build_seconds"] = round(time.monotonic() - self.started - self.exam.seconds, 2)
        return found

    def old(self, metric: str) -> Measurement:
        """Measure the index that an unasked rebuild must not fall behind. One that does not work sets no bar."""
        index = next((index for index in self.ds.describe_indices() if index.name == self.job.index), None)
        if not self.job.request.goal.no_worse or not index or not vectors.is_vector(index):
            return {}
        if metric not in self._old:
            self._old[metric] = {}
            if index.num_rows_indexed and vectors.space_of(self.job.request, self.ds, index).metric == metric:
                optimized = preview.optimized(self.job.table, self.ds, index)
                with self.exam.timed(), definition.unless_damaged(self.job, index.name), optimized as whole:
                    found = self.exam.measure(*whole)
                    self._old[metric] = found if vectors.finds_right_rows(found) else {}
        return self._old[metric]

    def too_large(self, found: Measurement) -> bool:
        return found["bytes"] > (self.most_bytes or math.inf)

    def objection(self, recipe: Recipe, found: Measurement) -> Message | None:
        """Say why an index must not be committed, and what to do about it."""
        if "wrong" in found:
            return rejected(found["wrong"], "check the table with Lance itself, or choose another --type")
        if self.too_large(found):
            most = size(self.most_bytes)
            what = f"as {recipe.type} it has {size(found['bytes'])}, and {most} are allowed"
            return rejected(what, "raise --max-size")
        return self.shortfall(recipe, found) if "recall" in found else None

    def shortfall(self, recipe: Recipe, found: Measurement) -> Message | None:
        measured = f"as {recipe.type} it has a recall of {share(found['recall'], 3)} ± {found['recall_error']:.3f}"
        if found["recall"] < self.target:
            return rejected(f"{measured}, and the target is {self.target:g}", self.ways_out(found))
        if limits.lowest(found.get("limits", [])) < self.target:
            missed = limits.words(limits.worst(found["limits"]), 3)
            return rejected(f"as {recipe.type} it has {missed}, and the target is {self.target:g}", self.way_out())
        if self.binding_recall(found) < self.target:
            return self.misses_under_filters(recipe, found)
        old = self.old(recipe.settings.get("metric", "l2"))
        error = max(LEAST_ERROR, math.hypot(found["recall_error"], old.get("recall_error", 0)))
        if found["recall"] < old.get("recall", 0) - error:
            return rejected(f"{measured}, and the old index has {share(old['recall'], 3)}", "--replace overrides that")
        return None

    def misses_under_filters(self, recipe: Recipe, found: Measurement) -> Message:
        worst = vectors.worst_filter(found)
        what = (
            f"as {recipe.type} it has a recall of {share(worst['recall'], 3)} under a filter that keeps "
            f"{worst['filter']}, and the target is {self.target:g}"
        )
        line = options.advice([found["filter_options"]], self.target)
        other = "leave out --filter" if self.job.request.goal.filter_columns else "give the table's rule --unfiltered"
        return rejected(what, f"{self.way_out()}, or {other}: {line}" if line else self.way_out())

    def way_out(self) -> str:
        if not self.chooses:
            return f"let the worker choose, with --recall {self.target:g} and no type or parameters"
        return "raise --max-size" if self.most_bytes else "lower --recall"

    def ways_out(self, found: Measurement) -> str:
        way = self.way_out()
        line = options.advice(found["options"], self.target)
        if line and definition.replaced(self.job, self.ds):  # a lower target might only make it worse
            return f"{way} (with that index, {line})"
        lower = max(0.01, math.floor(100 * (found["recall"] - 2 * found["recall_error"])) / 100)
        return f"{way}, or ask for --recall {lower:g}: {line}" if line else way


def label(recipe: Recipe) -> str:
    """Name a chosen recipe, whatever its training has drawn."""
    return json.dumps([recipe.type, recipe.settings], sort_keys=True)


def rejected(detail: str, action: str) -> Message:
    return Message(Reason.INDEX_REJECTED, detail, action)


def low_recall(found: Measurement) -> Message:
    facts = [f"recall is only {share(found['recall'])}", options.advice(found["options"], DEFAULT_TARGET)]
    cure = f"for an index that needs no query options, rebuild it with --recall {DEFAULT_TARGET}"
    return Message(Reason.RECALL_POOR, "; ".join(filter(None, facts)), cure)


def text(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value)
