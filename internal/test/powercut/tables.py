"""The tables of the power cuts, and what must be true of them afterwards."""

from __future__ import annotations

import re
from pathlib import Path

import lance
import pyarrow as pa
from lance import LanceDataset

from robustness import require
from robustness.values import Row, arrow, schema, vector, word

# The first is wholly on disk, and has a tag, a branch and a clone. The last writes to the second are not synced.
SETTLED, FRESH = "settled", "fresh"
ROWS, APPENDED, FRAGMENTS = 1100, 100, 55
OLD = set(range(ROWS))
SYNCED = set(range(ROWS + APPENDED))
WRITTEN = set(range(10, ROWS + 2 * APPENDED))


def blob(key: int) -> bytes:
    return str(key).encode() * (1 if key % 250 else 40_000)  # a large one gets a file


def rows(start: int, count: int, blobs: bool = False) -> pa.Table:
    keys = range(start, start + count)
    table = arrow([Row(key, key) for key in keys], schema([]))
    return table.append_column(lance.blob_field("blob"), lance.blob_array(list(map(blob, keys)))) if blobs else table


def create(db: Path) -> None:
    """Write tables that each need a build, an optimize, a compaction with an index remap, and a cleanup."""
    for name in (SETTLED, FRESH):
        uri, fresh = db / f"{name}.lance", name == FRESH
        ds = lance.write_dataset(rows(0, ROWS, fresh), uri, max_rows_per_file=ROWS // FRAGMENTS)
        ds.create_scalar_index("id", "BTREE")
        if fresh:
            ds.create_index("vector", "IVF_FLAT", num_partitions=1)
        else:
            ds.create_scalar_index("text", "INVERTED")
        ds.insert(rows(ROWS, APPENDED, fresh))
        if not fresh:
            ds.tags.create("tagged", 1)
            ds.create_branch("dev", 2)
            ds.shallow_clone(str(db / "clone.lance"), 3)


def write(db: Path) -> set[Path]:
    """Write as an application does, without a sync. Return the new manifests."""
    before = manifests(db, FRESH)
    ds = lance.write_dataset(rows(ROWS + APPENDED, APPENDED, blobs=True), db / f"{FRESH}.lance", mode="append")
    ds.delete("id < 10")
    return manifests(db, FRESH) - before


def manifests(db: Path, name: str) -> set[Path]:
    return set(db.glob(f"{name}.lance/_versions/*.manifest"))


def check_rows(ds: LanceDataset, keys: set[int]) -> None:
    """Read all rows, and query each index."""
    found = ds.to_table(schema([]).names).sort_by("id")
    require(found.equals(rows(min(keys), len(keys))), f"version {ds.version} has other rows")
    if "blob" in ds.schema.names:
        large = ds.to_table(["id"], filter="id % 250 = 0", with_row_id=True)
        read = [file.read() for file in ds.take_blobs("blob", ids=large["_rowid"].to_pylist())]
        require(read == list(map(blob, large["id"].to_pylist())), "it has other blobs")
    indexes = {index.name for index in ds.describe_indices()}
    for key in (min(keys), max(keys)):
        queries = {
            "id_idx": {"filter": f"id = {key}"},
            "text_idx": {"full_text_query": word(Row(key, key), "text")},
            "vector_idx": {"nearest": {"column": "vector", "q": vector(Row(key, key)), "k": 1}},
        }
        for name in indexes:
            require(ds.to_table(**queries[name])["id"].to_pylist() == [key], f"{name} does not find row {key}")


def check_reports(ds: LanceDataset, reports: list[str]) -> None:
    """Look for each piece of work that was reported."""
    indexed = {index.name: index.num_rows_indexed for index in ds.describe_indices()}
    removed = 0
    for report in reports:
        for name in re.findall(r"(?:built|rows in) (\w+)", report):
            require(indexed.get(name, 0) >= ds.count_rows(), f"this is lost: {report}")
        if re.match(r"rewrote \d+ fragments", report):
            require(len(ds.get_fragments()) < FRAGMENTS, f"this is lost: {report}")
        if freed := re.match(r"freed .* in (\d+) versions", report):
            removed += int(freed[1])
            require(ds.version - len(ds.versions()) >= removed, f"this is lost: {report}")


def check_settled(db: Path, reports: list[str]) -> None:
    ds = lance.dataset(db / f"{SETTLED}.lance")
    check_rows(ds, SYNCED)
    check_reports(ds, reports)
    for old in (ds.checkout_version("tagged"), ds.checkout_version(("dev", None)), lance.dataset(db / "clone.lance")):
        check_rows(old, OLD)


def check_fresh(db: Path, reports: list[str], before: set[Path], unsynced: set[Path]) -> None:
    """Once a job has changed the table, the application's writes must be there.

    Until then they may be lost or torn, as without lancemaster, but the last synced version must be whole.
    """
    now = manifests(db, FRESH)
    untouched = not reports and now - unsynced == before - unsynced
    if untouched:
        for manifest in now & unsynced:
            manifest.unlink()
            manifest.with_name("latest_version_hint.json").unlink(missing_ok=True)  # or a verify would miss it
    ds = lance.dataset(db / f"{FRESH}.lance")
    check_rows(ds, SYNCED if untouched else WRITTEN)
    check_reports(ds, reports)
