"""Runs Lance's optimize of an index up to its commit, so that the new segments can be queried first."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from lance import LanceDataset, optimize

from engine.lancelib import manifest, protobuf
from engine.lancelib.clone import cloned
from engine.lancelib.manifest import StoredSegment
from engine.lancelib.table import Table

if TYPE_CHECKING:  # an older pylance, which may still check indexes, lacks these calls
    from lance.optimize import IndexSegmentResult


@dataclass(frozen=True)
class Optimized:
    """Segments whose files are in the table, and which no version names yet."""

    results: list[IndexSegmentResult]

    @classmethod
    def of(cls, ds: LanceDataset, index: str, merged: int | None) -> Optimized:
        """Index the new rows, and merge so many segments, or as many as Lance likes."""
        options: dict[str, Any] = {"index_names": [index], "num_indices_to_merge": merged}
        plan = optimize.OptimizeIndices.plan(ds, options)
        built = [task.execute(ds) for task in plan.tasks]
        return cls([result for merge in plan.merges if (result := merge.execute(ds, built))])

    @property
    def segments(self) -> list[StoredSegment]:
        return [StoredSegment.parse(bytes.fromhex(json.loads(result.json())["segment"])) for result in self.results]

    @property
    def folders(self) -> list[str]:
        return [f"_indices/{segment.id}" for segment in self.segments]

    @contextlib.contextmanager
    def previewed(self, table: Table, ds: LanceDataset, cache: int) -> Iterator[LanceDataset]:
        """Yield a clone that is as the table will be."""
        with cloned(table, ds, cache) as clone:
            (source,) = clone.base_paths().keys() - ds.base_paths().keys()
            optimize.OptimizeIndices.commit(clone, [in_base(result, source) for result in self.results])
            yield clone

    def commit(self, ds: LanceDataset) -> None:
        """`ds` moves to the new version."""
        optimize.OptimizeIndices.commit(ds, list(self.results))


def in_base(result: IndexSegmentResult, base: int) -> IndexSegmentResult:
    content = json.loads(result.json())
    segment = bytes.fromhex(content["segment"])
    if StoredSegment.parse(segment).base is None:
        content["segment"] = protobuf.replaced(segment, {manifest.SEGMENT_BASE: base}).hex()
    return optimize.IndexSegmentResult.from_json(json.dumps(content))
