"""Writes tables whose histories the Go tests read, into the folder that is given."""

import sys
import uuid
from datetime import timedelta
from pathlib import Path

import lance
import pyarrow as pa

ROOT = Path(sys.argv[1])


def rows(count: int = 50) -> pa.Table:
    return pa.table({"id": pa.array(range(count), pa.int64()), "text": pa.array(["red fox"] * count, pa.string())})


def new(name: str, count: int = 50) -> lance.LanceDataset:
    return lance.write_dataset(rows(count), ROOT / name)


def maintain(ds: lance.LanceDataset) -> None:
    for name in ("text_idx", "id_idx"):
        ds.optimize.optimize_indices(num_indices_to_merge=1, index_names=[name])
    ds.optimize.compact_files()


def build_as_a_job(ds: lance.LanceDataset) -> lance.LanceDataset:
    fragments = [f.fragment_id for f in ds.get_fragments()]
    segment = ds.create_index_uncommitted("id", "BTREE", name="ours", replace=True, fragment_ids=fragments)
    derived = str(uuid.uuid5(uuid.NAMESPACE_OID, str(ds.version)))
    return ds.commit(ds, lance.Transaction(ds.version, lance.LanceOperation.CreateIndex([segment], []), uuid=derived))


ds = new("idle")
ds.insert(rows())  # version 2
ds.create_scalar_index("id", "BTREE")
ds.optimize.compact_files()

ds = new("repacked")
ds.add_columns({"twice": "id * 2"})
ds.update_config({"lance.compaction.max_data_files_per_fragment": "1"})  # version 3
ds.optimize.compact_files()

ds = new("cleaned")
ds.insert(rows())
ds.optimize.compact_files()  # version 4
ds.cleanup_old_versions(timedelta(0))
ds.create_scalar_index("id", "BTREE")

ds = new("maintained", 0)
ds.create_scalar_index("text", "INVERTED")
ds.create_scalar_index("id", "BTREE")
for _ in range(3):
    ds.insert(rows())
    maintain(ds)
build_as_a_job(ds)

ds = new("optimized")
ds.create_scalar_index("id", "BTREE")
ds.insert(rows())
ds.insert(rows())
ds.optimize.compact_files()
ds.optimize.optimize_indices(num_indices_to_merge=1)

ds = new("replaced")
for _ in range(2):
    ds.create_scalar_index("text", "INVERTED", replace=True)
    for _ in range(6):
        ds.insert(rows(1))

for count in (1, 12):
    for _ in range(count):
        blobs = pa.table({"blob": lance.blob_array([bytes(200_000)])})
        lance.write_dataset(blobs, ROOT / f"blobs{count}", mode="append")
