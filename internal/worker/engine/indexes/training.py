"""Trains the models of a vector index, on samples that fit the budget."""

from __future__ import annotations

from dataclasses import replace

import pyarrow as pa
from lance import LanceDataset
from lance.indices import IndicesBuilder, IvfModel

from engine import budget
from engine.indexes import definition, deltas, ranges
from engine.indexes.parameters import column_of
from engine.indexes.recipe import ENDS, SEED, Recipe
from engine.indexes.trials import unless_refused
from engine.job import Job
from engine.lancelib import fieldpaths, private
from engine.lancelib.kinds import STREAMING
from engine.lancelib.sizes import RQ_BITS
from engine.message import Message, Reason
from engine.quality import columns
from engine.quality.space import Space
from engine.request import BuildRequest

RATE, ITERATIONS = 256, 50  # Lance's defaults; the rate is in rows for each centroid
LOW_RATE, LEAST_RATE = 32, 16
PROBES = 2048  # rows that tell how many are null
CODES = 256  # centroids of a quantizer


def separable(job: Job[BuildRequest], ds: LanceDataset) -> bool:
    """Say whether Lance trains on the column apart from a build: on no nested one, and on few types."""
    element = getattr(column_of(job, ds).to_arrow().type, "value_type", None)
    return "." not in job.request.column_name and element in (pa.float16(), pa.float32())


class Trainer:
    def __init__(self, job: Job[BuildRequest], ds: LanceDataset, metric: str) -> None:
        self.job = job
        self.space = Space(ds, fieldpaths.spelled(ds, job.request.column_name), metric)

    def rate(self, centroids: int, wanted: int) -> int:
        """Lower a sample rate to fit the budget, unless the request names it."""
        fitting = budget.current().sample // (self.space.dimension * 4)
        named = self.job.request.properties
        if min(centroids * wanted, self.space.ds.count_rows()) <= fitting or {"sample_rate", *STREAMING} & named.keys():
            return wanted
        rate = min(wanted, max(LEAST_RATE, fitting // centroids))
        if rate < min(wanted, LOW_RATE):
            what = f"the index was trained on only {rate} rows per centroid, so searches can be slower or less exact"
            cure = "to train on more, raise --job-memory and rebuild it"
            self.job.warnings.append(Message(Reason.BUILD_LIMITED, what, cure))
        return rate

    def centroids(self, partitions: int, rate: int = RATE, iterations: int = ITERATIONS) -> pa.Array:
        self.job.supervisor.progress("train")
        budget.release()
        builder = IndicesBuilder(self.space.ds, self.space.column)
        rate = self.rate(partitions, rate)
        model = builder.train_ivf(partitions, distance_type=self.space.metric, sample_rate=rate, max_iters=iterations)
        return model.centroids

    def with_centroids(self, recipe: Recipe) -> Recipe:
        if "ivf_centroids" in recipe.models:
            return recipe
        settings = recipe.settings
        effort = settings.get("sample_rate", RATE), settings.get("max_iters", ITERATIONS)
        return replace(recipe, models={"ivf_centroids": self.centroids(settings["num_partitions"], *effort)})

    def with_old_range(self, recipe: Recipe) -> Recipe:
        """Leave the outliers out of an IVF_SQ's range if the old index does. Else a rebuild would lose recall."""
        ds = self.space.ds
        partitions = recipe.settings.get("num_partitions", 0)
        if recipe.models or self.job.request.goal.binds_filters or not ranges.applies(recipe.type, partitions):
            return recipe
        old = definition.replaced(self.job, ds)
        if not old or old.type != recipe.type or not separable(self.job, ds):
            return recipe
        span = None
        with unless_refused(), definition.unless_damaged(self.job, old.name):
            span = ranges.span_of(ds, old.name)
        trimmed = ranges.trimmed(self.space) if span else None
        if not span or not trimmed or not trimmed.resembles(span):
            return recipe
        rate = min(recipe.settings.get("sample_rate", RATE), self.vectors() // partitions)
        with unless_refused():
            centroids = self.centroids(partitions, rate, recipe.settings.get("max_iters", ITERATIONS))
            return replace(recipe, models={"ivf_centroids": centroids, ENDS: trimmed.ends})
        return recipe

    def for_parts(self, recipe: Recipe) -> Recipe:
        """Learn once what all parts share. Only so can they be merged."""
        settings, models = recipe.settings, dict(self.with_centroids(recipe).models)
        rows = self.space.ds.count_rows()
        if "target_partition_size" not in settings:
            # A build in one piece notes this by itself. Without it, the next optimize would repartition the index.
            models.setdefault("target_partition_size", max(1, self.vectors() // settings["num_partitions"]))
        if "num_sub_vectors" in settings and "pq_codebook" not in models:
            trained = IndicesBuilder(self.space.ds, self.space.column).train_pq(
                IvfModel(models["ivf_centroids"], self.space.metric),
                settings["num_sub_vectors"],
                sample_rate=self.rate(
                    2 * CODES, min(settings.get("sample_rate", RATE), rows // CODES)
                ),  # residuals too
                max_iters=settings.get("max_iters", ITERATIONS),
            )
            models["pq_codebook"] = trained.codebook
        if recipe.type == "IVF_RQ" and "rabitq_model" not in models:
            models["num_bits"] = settings.get("num_bits", RQ_BITS)
            models["rabitq_model"] = private.rq_model(self.space.dimension, models["num_bits"])
        if recipe.type == deltas.TYPE and SEED not in models:
            models[SEED] = deltas.seed(self.space.ds, self.space.column, replace(recipe, models=models))
        return replace(recipe, models=models)

    def vectors(self) -> int:
        """Estimate the rows that have a vector. To count them would read the whole column."""
        ds, value = self.space.ds, {"value": fieldpaths.quoted(self.space.column)}
        some = ds.take(sorted(columns.drawn([0], [ds.count_rows()], PROBES)), value)["value"]
        return int(ds.count_rows() * max(1, len(some) - some.null_count) // len(some))

    def for_one_piece(self, recipe: Recipe) -> Recipe:
        """Leave the training to the build, if its sample fits.

        The index notes a rate that its build is given, and rebuilds inherit it. So that is the last resort.
        """
        wanted, partitions = recipe.settings.get("sample_rate", RATE), recipe.settings["num_partitions"]
        if self.rate(partitions, wanted) < wanted and separable(self.job, self.space.ds):
            recipe = self.with_centroids(recipe)
        untrained = 0 if "ivf_centroids" in recipe.models else partitions
        rate = self.rate(max(untrained, CODES if recipe.type.endswith(("PQ", "SQ")) else 0), wanted)
        return recipe if rate == wanted else replace(recipe, models=recipe.models | {"sample_rate": rate})
