"""Says whether the application copes with an exact index that has several segments for the sake of memory."""

from __future__ import annotations

from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.lancelib import flat
from engine.lancelib.descriptions import type_of
from engine.request import Request
from engine.safety import compatibility
from engine.safety.features import Features

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

OPTIMIZES_SEGMENTS, IGNORES_STALE_VECTORS = (3, 0), (7, 0)  # the first releases of Lance that do


def suits_build(request: Request) -> bool:
    return compatibility.reader(request) >= OPTIMIZES_SEGMENTS


def suits_optimize(request: Request, ds: LanceDataset, index: IndexDescription) -> bool:
    """Only a merge of all segments removes the vectors that a partial upsert has replaced."""
    if not flat.is_unsplit(type_of(index), index.details or {}) or not suits_build(request):
        return False
    return compatibility.reader(request) >= IGNORES_STALE_VECTORS or not Features.of(ds, index).rewritten_columns
