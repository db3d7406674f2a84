"""Says how an index that was chosen to hold under any filter may be divided: never into further partitions, and into
segments for the sake of memory only if the application copes with them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.lancelib import flat
from engine.lancelib.descriptions import type_of
from engine.request import KnownRecall, Request
from engine.safety import compatibility
from engine.safety.features import Features

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

OPTIMIZES_SEGMENTS, IGNORES_STALE_VECTORS = (3, 0), (7, 0)  # the first releases of Lance that do


def is_unsplit(request: Request, index: IndexDescription) -> bool:
    known = request.recalls.indexes.get(index.name, KnownRecall())
    return known.unsplit or ((index.details or {}).get("target_partition_size") or 0) >= flat.UNSPLIT


def merged(request: Request, index: IndexDescription, wanted: int | None) -> int | None:
    """Return how many segments an optimize merges. Lance splits partitions only where that is left to it."""
    return 0 if wanted is None and is_unsplit(request, index) else wanted


def suits_build(request: Request) -> bool:
    return compatibility.reader(request) >= OPTIMIZES_SEGMENTS


def suits_optimize(request: Request, ds: LanceDataset, index: IndexDescription) -> bool:
    """Only a merge of all segments removes the vectors that a partial upsert has replaced."""
    if type_of(index) != flat.TYPE or not is_unsplit(request, index) or not suits_build(request):
        return False
    return compatibility.reader(request) >= IGNORES_STALE_VECTORS or not Features.of(ds, index).rewritten_columns
