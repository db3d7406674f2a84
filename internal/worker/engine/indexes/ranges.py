"""Keeps outliers from setting the range of an IVF_SQ.

Lance spreads the 256 levels of a code between the least and the greatest value of a random sample. So a few rows can
make the codes of all others coarse, and by another amount in each build. A narrower range clips the codes of those few.
A filter could select just them, so an index whose target holds under filters keeps Lance's range.
"""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset, LanceOperation

from engine.indexes import deltas
from engine.indexes.recipe import ENDS, Recipe
from engine.lancelib import fieldpaths
from engine.lancelib.kinds import ALWAYS_PROBED
from engine.quality import columns
from engine.quality.space import Space

CLIPPED = 0.002  # of the rows, at each end
WORTHWHILE = 2 / 3  # of the whole range; a wider one gains too little to clip any row
FRAGMENT = 1 << 32  # row ids


@dataclass(frozen=True)
class Range:
    ends: pa.Array  # two stored vectors, which have its least and its greatest value
    span: float
    whole: float  # the span with the outliers

    def resembles(self, span: float) -> bool:
        """Say whether an index with this span leaves out the outliers too."""
        return span - self.span < self.whole - span


def applies(index_type: str, partitions: int) -> bool:
    return index_type == deltas.TYPE and partitions > ALWAYS_PROBED


def trimmed(space: Space) -> Range | None:
    """Return the range without the outliers, or None if the column has none."""
    vectors = columns.sample(space.ds, fieldpaths.quoted(space.column), deltas.SAMPLE)["value"].combine_chunks()
    vectors = getattr(vectors, "storage", vectors)
    if len(vectors) * CLIPPED < 1:
        return None
    values = pc.list_flatten(vectors).to_numpy(zero_copy_only=False).reshape(-1, space.dimension).astype(np.float32)
    with np.errstate(all="ignore"):
        norms = np.linalg.norm(values, axis=1) if space.metric == "cosine" else 1
        lows = values.min(axis=1) / norms
        highs = values.max(axis=1) / norms
    rows = np.flatnonzero(np.isfinite(lows) & np.isfinite(highs))
    if len(rows) * CLIPPED < 1:
        return None
    lows = lows[rows]
    highs = highs[rows]
    inside = np.flatnonzero((lows >= np.quantile(lows, CLIPPED)) & (highs <= np.quantile(highs, 1 - CLIPPED)))
    least = inside[lows[inside].argmin()]
    greatest = inside[highs[inside].argmax()]
    span = float(highs[greatest] - lows[least])
    whole = float(highs.max() - lows.min())
    if not 0 < span <= WORTHWHILE * whole:
        return None
    return Range(vectors.take(rows[[least, greatest]]), span, whole)


def span_of(ds: LanceDataset, index: str) -> float:
    """Return the span of an existing IVF_SQ. All its segments have the same."""
    bounds = ds.stats.index_stats(index)["indices"][0]["sub_index"]["bounds"]
    return float(bounds["end"] - bounds["start"])


def index_sample(space: Space, recipe: Recipe) -> LanceDataset:
    """Index a copy in memory with the recipe's range: train on its ends alone, add the rows, and delete the ends."""
    ends = pa.table({space.column: recipe.models[ENDS]})
    ds = space.ds
    ds.insert(ends.cast(ds.schema))
    seed = ds.create_index_uncommitted(space.column, fragment_ids=[1], **recipe.arguments())
    ds = LanceDataset.commit(ds, LanceOperation.CreateIndex([seed], []), read_version=ds.version)
    ds.optimize.optimize_indices(num_indices_to_merge=0)
    ds.delete(f"_rowid >= {FRAGMENT}")
    return ds
