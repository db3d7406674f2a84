"""Compares the `_distance` of an index with the exact one. Applications put thresholds on it."""

from __future__ import annotations

import math
import statistics
from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from engine.lancelib.descriptions import type_of
from engine.protocol import Measurement
from engine.quality import columns, truth
from engine.quality.query import ROUNDING, Query
from engine.quality.selection import Selection
from engine.quality.space import FIXED_PROBES, Space
from engine.quality.truth import Graded
from engine.request import Request
from engine.safety import compatibility

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

MOST_HITS = 0.95  # have at most the error that is reported
# For the scale: queries, the bounds of the random rows that they rank, and the hits that it takes to tell.
QUERIES, LEAST_ROWS, MOST_ROWS, ENOUGH = 5, 100, 2000, 20
OTHER_SCALE = 1.5
EXPLAINED = 0.5  # of the error is left at most once the scale is corrected; otherwise the index is merely coarse


def doubled(index_type: str, space: Space) -> bool:
    """Say whether pylance returns twice the distance. Its quantized indexes compare unit vectors by L2."""
    return (
        space.metric == "cosine" and not index_type.endswith("FLAT") and ("HNSW" in index_type or not space.multivector)
    )


def correction(request: Request, space: Space, index: IndexDescription) -> float:
    """Return the factor from pylance's distances to the application's. LanceDB halves the doubled ones, unless old."""
    index_type = type_of(index)
    # Beside unindexed rows, Lance computes all distances exactly.
    estimates = len(columns.covered(space.ds, index)) == len(space.ds.get_fragments())
    return 0.5 if estimates and doubled(index_type, space) and not uncorrected(request, index_type) else 1


def uncorrected(request: Request, index_type: str) -> list[compatibility.Finding]:
    """Return the findings by which the application's LanceDB passes doubled distances on."""
    findings = compatibility.findings(request, "build", index_type)
    return [found for found in findings if found.doubles_distances()]


def doubling_tolerated(request: Request, index_type: str) -> bool:
    return any(found.tolerated(request) for found in uncorrected(request, index_type))


def pairs(graded: Sequence[Graded], factor: float) -> list[tuple[float, float]]:
    """Return the estimated and the exact distance of each hit."""
    hits = [(factor * distance, one.exact.get(row)) for one in graded for row, distance in one.answer.hits]
    return [(estimate, exact) for estimate, exact in hits if exact is not None and math.isfinite(estimate)]


def error(lists: Sequence[Sequence[Graded]], factor: float) -> Measurement:
    """Report the largest error of any list of queries. The relative one is largest for the nearest hits."""
    bounds = [error_bounds(found) for graded in lists if (found := pairs(graded, factor))]
    if not bounds:
        return {}
    absolute, relative = (float(f"{max(values):.3g}") for values in zip(*bounds, strict=True))
    if relative <= ROUNDING or absolute <= lists[0][0].resolution:
        return {"distance_error": 0}
    return {"distance_error": absolute, "distance_relative_error": relative}


def error_bounds(found: Sequence[tuple[float, float]]) -> tuple[float, float]:
    errors = sorted(abs(estimate - exact) for estimate, exact in found)
    bound = errors[math.ceil(MOST_HITS * len(errors)) - 1]
    typical = statistics.fmean(abs(exact) for _, exact in found)
    return bound, bound / typical if typical else float(bound > 0)


def infinite(graded: Sequence[Graded]) -> bool:
    """Lance adds the rows of a narrow filter that it has not come across, without computing their distances."""
    return any(math.isinf(distance) and row in one.exact for one in graded for row, distance in one.answer.hits)


def other_scale(request: Request, space: Space, index: IndexDescription, queries: Sequence[Query]) -> float | None:
    """Return the factor by which all distances are off, if any. Far rows show it, where noise matters little."""
    count = min(max(LEAST_ROWS, space.ds.count_rows() // 1000), MOST_ROWS)
    among = Selection([columns.sample(space.ds, "_rowid", count)["id"].combine_chunks()])
    # With a lower limit, the hits would be those whose estimates happen to be too small.
    far = [replace(query, vector=query.unmoved, k=count, among=among, nearest={}) for query in queries[:QUERIES]]
    answers = truth.ask(space, far, {"nprobes": FIXED_PROBES})
    found = pairs(truth.grade(space, far, answers), correction(request, space, index))
    size = math.fsum(exact * exact for _, exact in found)
    if len(found) < ENOUGH or not size:
        return None
    factor = math.fsum(estimate * exact for estimate, exact in found) / size
    left = math.hypot(*(estimate - factor * exact for estimate, exact in found))
    if left > EXPLAINED * math.hypot(*(estimate - exact for estimate, exact in found)):
        return None
    # The distance to a coarse PQ code lacks all that the code leaves out.
    least = -math.inf if type_of(index).endswith("PQ") else 1 / OTHER_SCALE
    # A few outliers decide that factor, and a scalar quantizer clips those.
    typical = statistics.median(estimate / exact for estimate, exact in found if exact)
    return None if any(least <= one <= OTHER_SCALE for one in (factor, typical)) else round(factor, 2)
