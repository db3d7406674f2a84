"""The tables of the tests of reclaim: reclaim.py FUNCTION PATH."""

import os
import sys
from datetime import timedelta
from pathlib import Path

import lance
import pyarrow as pa
from table import rows

BATCH, BATCHES = 25, 240
ROWS = 4000  # of each table in the end


def imported(path: str) -> None:
    """Write a table as an application does: in small batches, and with a change of mind."""
    ds = lance.write_dataset(rows(BATCH), path)
    for batch in range(1, BATCHES):
        ds.insert(rows(BATCH, batch * BATCH))
    ds.delete("id % 3 = 0")


def appended(path: str) -> None:
    lance.dataset(path).insert(rows(BATCH))


def pinned(path: str) -> None:
    """Write four versions that share no file, for a tag, a branch, a clone and nobody."""
    for _ in range(5):
        ds = lance.write_dataset(rows(ROWS), path, mode="overwrite")
    ds.tags.create("first", 1)
    ds.create_branch("dev", 2)
    ds.shallow_clone(str(Path(path).with_name("clone.lance")), 3)


def cloned(path: str) -> None:
    """Clone a table of small fragments, and clone the clone. Both have deleted rows, and no data file of their own."""
    ds = lance.write_dataset(rows(BATCH * BATCHES), path, max_rows_per_file=100)
    for name in ("child", "grandchild"):
        ds = ds.shallow_clone(str(Path(path).with_name(f"{name}.lance")), ds.version)
        ds.delete("id % 3 = 0")


def related(folder: str) -> None:
    """Clone one table and branch another through relative paths. Then only those need the first files."""
    os.chdir(Path(folder).parent)
    source, trunk = (f"{Path(folder).name}/{name}.lance" for name in ("source", "trunk"))
    lance.write_dataset(rows(ROWS), source).shallow_clone(f"{folder}/clone.lance", 1).delete("id < 0")
    lance.write_dataset(rows(ROWS), trunk).create_branch("dev")
    for path in (source, trunk):
        lance.write_dataset(rows(ROWS), path, mode="overwrite")


def read_related(folder: str) -> None:
    os.chdir(Path(folder).parent)
    branch = lance.dataset(f"{folder}/trunk.lance").checkout_version(("dev", None))
    assert [ds.to_table().num_rows for ds in (lance.dataset(f"{folder}/clone.lance"), branch)] == [ROWS, ROWS]


def narrowed(path: str) -> None:
    """Drop the largest column of a large fragment and a small one."""
    lance.write_dataset(rows(ROWS), path, max_rows_per_file=ROWS - 10).drop_columns(["vec"])


def skewed(path: str) -> None:
    """Delete a few rows that hold most of the bytes."""
    values = [os.urandom(10_000) for _ in range(200)] + [os.urandom(50) for _ in range(ROWS)]
    table = pa.table({"id": range(len(values)), "value": values})
    lance.write_dataset(table, path, max_rows_per_file=len(values) - 10).delete("id < 200")


def blobs(path: str) -> None:
    table = pa.table({"id": range(20), "blob": lance.blob_array([os.urandom(200_000) for _ in range(20)])})
    lance.write_dataset(table, path, data_storage_version="2.2").delete("id % 4 > 0")


def widened(path: str) -> None:
    """Add a column of NULLs, which takes space only once it is merged with values."""
    wide = pa.field("wide", pa.list_(pa.float32(), 256))
    ds = lance.write_dataset(rows(ROWS - 10), path, max_rows_per_file=1000)
    ds.add_columns(wide)
    ds.insert(rows(10, ROWS).append_column(wide, pa.array([[0.5] * 256] * 10, wide.type)))


def tagged(path: str) -> None:
    """Delete more bytes than the tag has in rows, and fewer than it has with its index."""
    ds = lance.write_dataset(rows(ROWS), path)
    ds.create_index("vec", "IVF_HNSW_FLAT", num_partitions=1)
    ds.tags.create("indexed", ds.version)
    ds.insert(rows(ROWS + 500, ROWS))
    ds.delete(f"id < 500 OR id >= {ROWS + 500}")


def upserted(path: str) -> None:
    ds = lance.write_dataset(rows(ROWS), path)
    for _ in range(3):
        ds.merge_insert("id").when_matched_update_all().execute(rows(ROWS))


def backfilled(path: str) -> None:
    """Leave the file of an add_columns that has died."""
    upserted(path)
    appended(path)
    lance.dataset(path).get_fragments()[0].merge_columns({"next": "id + 1"})


def replaced(path: str) -> None:
    """Replace the columns of a table, as Lance 14 does."""
    lance.write_dataset(pa.table({"other": [1]}), path)
    ds = lance.write_dataset(rows(ROWS), path, mode="overwrite")
    ds.merge_insert("id").when_matched_update_all().execute(rows(ROWS))
    own = lance.__version__.encode()
    for manifest in Path(path).glob("_versions/*.manifest"):
        manifest.write_bytes(manifest.read_bytes().replace(own, b"14" + own[2:]))


def fragmented(path: str) -> None:
    ds = lance.write_dataset(rows(ROWS), path, max_rows_per_file=500)
    ds.delete("id % 3 = 0")


def untagged(path: str) -> None:
    """Empty the file of a tag."""
    fragmented(path)
    lance.dataset(path).tags.create("prod", 1)
    Path(path, "_refs/tags/prod.json").write_bytes(b"")


def wasteful(folder: str) -> None:
    """Write tables of one fragment that is mostly dead."""
    for version in ("2.0", "2.1", "2.2"):
        values: list[bytes | None] = [os.urandom(300) for _ in range(300)]
        values[3] = None
        values[7] = os.urandom(1_000_000)
        table = pa.table({"id": range(300), "value": values})
        lance.write_dataset(table, f"{folder}/row{version}.lance", data_storage_version=version).delete("id = 7")
    lance.write_dataset(rows(ROWS), f"{folder}/dropped.lance").drop_columns(["vec"])
    table = table.append_column("other", table["id"])
    rewritten = lance.write_dataset(table, f"{folder}/rewritten.lance")
    rewritten.create_scalar_index("id", "BTREE")  # or Lance would write whole rows
    rewritten.merge_insert("id").when_matched_update_all().execute(pa.table({"id": range(300), "value": [b""] * 300}))
    table = pa.table({"id": range(5), "blob": lance.blob_array([os.urandom(200_000) for _ in range(5)])})
    lance.write_dataset(table, f"{folder}/blobs.lance").drop_columns(["blob"])


def with_secret(path: str) -> lance.LanceDataset:
    table = rows(300).append_column("mail", pa.array(["ada@example.org", *map(str, range(299))]))
    ds = lance.write_dataset(table, path)
    ds.create_scalar_index("mail", "BTREE")
    return ds


def forgotten(path: str) -> None:
    with_secret(path).delete("mail = 'ada@example.org'")


def remembered(path: str) -> None:
    ds = with_secret(path)
    ds.tags.create("before", 1)
    ds.shallow_clone(str(Path(path).with_name("clone.lance")), 2)
    ds.delete("mail = 'ada@example.org'")


def optimized(path: str) -> None:
    ds = lance.dataset(path)
    ds.optimize.compact_files()
    ds.cleanup_old_versions(timedelta(0))


def check(path: str) -> None:
    """Read the oldest versions, the newest and the branches, and print the number of versions."""
    ds = lance.dataset(path)
    versions = [ds.checkout_version(ref["version"]) for ref in ds.version_refs()]
    branches = [ds.checkout_version((name, None)) for name in ds.branches.list()]
    for version in (*versions[:3], ds, *branches):
        version.to_table()
    assert ds.count_rows() == ROWS
    print(len(versions), end="")


globals()[sys.argv[1]](sys.argv[2])
