"""Makes a table look as if a newer Lance had written it: newer.py NOVELTY PATH."""

import sys
from pathlib import Path

from engine.lancelib import manifest, protobuf
from engine.lancelib.manifest import Flags, ManifestFile

UNKNOWN = 1 << 40
NOVELTIES = {
    "reader flag": lambda stored: stored.with_flags(Flags(UNKNOWN, UNKNOWN)),
    "writer flag": lambda stored: stored.with_flags(Flags(writer=UNKNOWN)),
    "old version": lambda stored: stored.with_flags(Flags(writer=UNKNOWN)),
    "index": lambda stored: stored.with_index_entries(
        [protobuf.replaced(entry, {manifest.SEGMENT_VERSION: 99}) for entry in stored.index_entries()]
    ),
    "writer": lambda stored: stored.with_fields(
        {manifest.WRITER: protobuf.delimited(1, b"lance") + protobuf.delimited(2, b"99.1.0")}
    ),
}

novelty, table = sys.argv[1:]
file = sorted(Path(table, "_versions").glob("*.manifest"))[novelty == "old version"]  # the newest is the first
file.write_bytes(NOVELTIES[novelty](ManifestFile(file.read_bytes())).content)
