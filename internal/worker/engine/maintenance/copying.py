"""Decides whether a compaction copies the encoded pages of its fragments, or decodes and encodes their rows.

A copy takes less CPU and memory, but keeps the pages as they are. So a scan still needs a read for each source fragment
and column. That is cheap only on a local disk, and only if the fragments were large.
"""

from __future__ import annotations

from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine.lancelib import disk
from engine.lancelib.table import Table
from engine.maintenance.blobs import live_bytes

LEAST_ROWS = 20_000  # of the average fragment
LEAST_BYTES = 64_000_000  # likewise, for wide rows
SETTING = "lance.compaction.compaction_mode"


def pays(table: Table, ds: LanceDataset, fragments: list[FragmentMetadata]) -> bool:
    """Lance itself encodes all the same if there are deleted rows, blobs, or files of different layouts."""
    if not disk.local(table.uri) or ds.config().get(SETTING, "").lower() == "reencode":
        return False
    rows = sum(f.physical_rows for f in fragments)
    return rows >= LEAST_ROWS * len(fragments) or sum(map(live_bytes, fragments)) >= LEAST_BYTES * len(fragments)
