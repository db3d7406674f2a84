"""Runs Lance's optimize of an index up to its commit, so that the new segments can be queried first."""

from __future__ import annotations

import contextlib
import json
import time
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from lance import LanceDataset, optimize

from engine.lancelib import flat, manifest, protobuf, widths
from engine.lancelib.clone import cloned
from engine.lancelib.manifest import StoredSegment
from engine.lancelib.private import encoded_bitmap
from engine.lancelib.table import Table

if TYPE_CHECKING:  # an older pylance, which may still check indexes, lacks these calls
    from lance.lance.indices import IndexDescription
    from lance.optimize import IndexSegmentResult, OptimizeIndexTask

CREATED_AT = 8  # the field of a segment


@dataclass(frozen=True)
class Optimized:
    """Segments whose files are in the table, and which no version names yet."""

    results: list[IndexSegmentResult]

    @classmethod
    def of(cls, table: Table, ds: LanceDataset, index: IndexDescription, merged: int | None, divide: bool) -> Optimized:
        """Index the new rows, and merge so many segments, or as many as Lance likes.

        `divide` is for the exact index: it then gets no partition beyond the budget, and so may keep more segments.
        """
        options: dict[str, Any] = {"index_names": [index.name], "num_indices_to_merge": merged}
        column, too_large = index.field_names[0], set()
        if divide:
            most = max(1, flat.segment_bytes() // widths.of_row(ds, column))
            options["max_rows_per_segment"] = most
            if flat.can_write(ds, column):
                too_large = {fragment.fragment_id for fragment in ds.get_fragments() if fragment.count_rows() > most}
        plan = optimize.OptimizeIndices.plan(ds, options)
        built = [
            streamed(table, ds, column, task) if too_large.intersection(task.fragments) else task.execute(ds)
            for task in plan.tasks
        ]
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


def streamed(table: Table, ds: LanceDataset, column: str, task: OptimizeIndexTask) -> IndexSegmentResult | None:
    """Execute a task for an exact index without holding its rows. Lance gives such a fragment a task of its own."""
    planned = json.loads(task.json())
    entry = bytes.fromhex(planned["reference"])
    reference = StoredSegment.parse(entry)
    if planned["old_segments"]:
        return task.execute(ds)
    name = uuid.uuid4()
    like = flat.files_of(table, ds, reference.id, reference.base)
    rows = flat.rows_of(table, ds, column, task.fragments, flat.metric_of(like))
    sizes = flat.write(rows, like, table.files, str(name))
    changed: dict[int, int | bytes | None] = {
        manifest.SEGMENT_ID: protobuf.delimited(1, name.bytes),
        manifest.SEGMENT_READ_VERSION: ds.version,
        manifest.SEGMENT_COVERAGE: encoded_bitmap(task.fragments),
        CREATED_AT: time.time_ns() // 1_000_000,
        manifest.SEGMENT_BASE: None,
        manifest.SEGMENT_FILES: None,
    }
    entry = protobuf.replaced(entry, changed)
    for path, size in sizes.items():
        file = protobuf.delimited(1, path.encode()) + protobuf.numeric(2, size)
        entry += protobuf.delimited(manifest.SEGMENT_FILES, file)
    result = {key: planned[key] for key in ("plan_id", "read_version", "group")}
    return optimize.IndexSegmentResult.from_json(json.dumps(result | {"segment": entry.hex(), "replaces": []}))


def in_base(result: IndexSegmentResult, base: int) -> IndexSegmentResult:
    content = json.loads(result.json())
    segment = bytes.fromhex(content["segment"])
    if StoredSegment.parse(segment).base is None:
        content["segment"] = protobuf.replaced(segment, {manifest.SEGMENT_BASE: base}).hex()
    return optimize.IndexSegmentResult.from_json(json.dumps(content))
