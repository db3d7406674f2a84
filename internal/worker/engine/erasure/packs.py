"""Finds the removed values in files of managed blobs. Small blobs share a file, and no compaction rewrites that."""

from __future__ import annotations

from collections import defaultdict

import pyarrow.compute as pc
from lance import LanceDataset

from engine.lancelib import fields
from engine.lancelib.managed import name_of


def bytes_in_use(ds: LanceDataset) -> dict[str, int]:
    """Return for the name of each blob file how far live rows cover it without a gap. Their ranges may overlap."""
    ranges = defaultdict(set)
    for blobs in fields.blob_descriptors(ds, ds.get_fragments()):
        for blob in blobs.filter(pc.ends_with(blobs["blob_uri"], ".blob")).to_pylist():
            ranges[name_of(blob["blob_uri"])].add((blob["position"], blob["size"]))
    return {name: covered(some) for name, some in ranges.items()}


def covered(ranges: set[tuple[int, int]]) -> int:
    end = 0
    for position, size in sorted(ranges):
        if position > end:
            break
        end = max(end, position + size)
    return end
