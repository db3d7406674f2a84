"""Says how an index that was chosen to hold under any filter may be divided: never into further partitions, and into
segments for the sake of memory only if the application copes with them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.lancelib import flat, widths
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


def suits_build(request: Request) -> bool:
    return compatibility.reader(request) >= OPTIMIZES_SEGMENTS


def suits_optimize(request: Request, ds: LanceDataset, index: IndexDescription) -> bool:
    """Only a merge of all segments removes the vectors that a partial upsert has replaced."""
    if type_of(index) != flat.TYPE or not is_unsplit(request, index) or not suits_build(request):
        return False
    return compatibility.reader(request) >= IGNORES_STALE_VECTORS or not Features.of(ds, index).rewritten_columns


def merged(request: Request, ds: LanceDataset, index: IndexDescription, wanted: int | None) -> int | None:
    """Return how many of the newest segments an optimize merges. Lance splits partitions only if that is left to it.

    The limit on segments may ask for more than the memory holds. A part of that would rewrite the newest segment in
    each optimize, so only those merge that the newer rows make half as large again.
    """
    if wanted is None:
        return 0 if is_unsplit(request, index) else None
    newest_first = [segment.size_bytes or 0 for segment in reversed(index.segments)]
    if sum(newest_first[:wanted]) <= flat.segment_bytes() or not suits_optimize(request, ds, index):
        return wanted
    gathered = (ds.count_rows() - index.num_rows_indexed) * widths.of_row(ds, index.field_names[0])
    for count, size in enumerate(newest_first[:wanted]):
        if size > 2 * gathered or gathered + size > flat.segment_bytes():
            return count
        gathered += size
    return wanted
