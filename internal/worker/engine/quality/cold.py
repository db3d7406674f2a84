"""Says what a search reads when it opens a vector index, before it probes any partition.

A worker cannot observe that: its handle has the index open already, Lance shares what it has loaded among all handles
of a process, and the reader may have another Lance. So it is calculated, and a test compares it with Lance's reads.
"""

from __future__ import annotations

import os

from engine.lancelib.sizes import RQ_BYTES
from engine.quality.space import CURRENT, Space

# From this release on, Lance opens an IVF_RQ by reading the id and the factors of each row. Before, it read those of
# the probed partitions. On a large table with narrow partitions, they are most of a cold search.
RESIDENT_COLUMNS = 15


def centroid_bytes(space: Space, partitions: int) -> int:
    return 4 * space.dimension * partitions


def resident_bytes(index_type: str, rows: int, reader: int) -> int:
    """Return the bytes of the partitions that this reader loads whether or not it probes them."""
    return RQ_BYTES * rows if index_type == "IVF_RQ" and reader >= RESIDENT_COLUMNS else 0


def unseen_bytes(space: Space, index_type: str, rows: int, segments: int, probes: int) -> int:
    """Return what the reader's cold search reads beyond the worker's first one, which had so many probes."""
    partitions = space.partitions * segments
    probed = min(1, probes / partitions) if probes and partitions else 1
    columns = resident_bytes(index_type, rows, RESIDENT_COLUMNS)

    def with_probes(reader: int) -> float:
        return probed * (columns - resident_bytes(index_type, rows, reader))

    worker = RESIDENT_COLUMNS - 1 if os.environ.get("LANCE_RQ_RESIDENT_COLUMNS") == "off" else CURRENT
    by_reader = resident_bytes(index_type, rows, space.reader) + with_probes(space.reader)
    return centroid_bytes(space, partitions) + round(by_reader - with_probes(worker))
