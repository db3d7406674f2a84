"""Makes memwal.lance in the current folder, and keeps the files that the master reads."""

import os
import uuid
from pathlib import Path

import lance
import pyarrow as pa
from lance.mem_wal import CompactedSsTable

KEY = pa.field("id", pa.int64(), False, {"lance-schema:unenforced-primary-key": "true"})


def rows(first: int, end: int) -> pa.Table:
    return pa.table({"id": range(first, end)}, pa.schema([KEY]))


ds = lance.write_dataset(rows(0, 1), "memwal.lance")
ds.initialize_mem_wal()
shards = [str(uuid.UUID(int=n, version=4)) for n in (1, 2)]
for generation in rows(1, 11), rows(11, 31):
    with ds.mem_wal_writer(shards[0]) as writer:
        writer.put(generation)
one, two = map(ds.mem_wal_writer, shards)
one.put(rows(100, 400))
two.put(pa.concat_tables([rows(1000, 1600), rows(1600, 2000)]))
two.delete(rows(0, 2))
merge = ds.merge_insert("id").when_not_matched_insert_all()
merge.mark_sstables_as_compacted([CompactedSsTable(shards[0], 1)], (ds.mem_wal_index_details() or {})["dir_id"])
merge.execute(rows(1, 11))
ds.update_config({"last": "version"})  # the manifest of a merge is large

newest = min(Path("memwal.lance/_versions").glob("*.manifest"))
for file in Path("memwal.lance").rglob("*"):
    if file.is_file() and file != newest and file.suffix not in (".arrow", ".binpb"):
        file.unlink()
os._exit(0)  # closing the writers would flush them
