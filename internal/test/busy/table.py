"""The benchmark's table, and its copies with what they must hold."""

import bisect
import contextlib
import math
import os
import shutil
from pathlib import Path

import lance
import pyarrow as pa

from large.tables import APPEND, Rows
from robustness import meter
from robustness.client import Client, Handle

DIMENSION = 64
ROWS = Rows(DIMENSION)
PARTITION = 8192  # rows
PROBES = 10  # rows that were written, and as many others
UPSERT_BYTES = 50_000  # no data file of the application is as large


def prepare(path: Path, count: int, client: Client) -> None:
    """Write large fragments with three indexes, and delete 40 % of their rows."""
    rows = pa.concat_tables(ROWS.table(first, min(APPEND, count - first)) for first in range(0, count, APPEND))
    lance.write_dataset(rows, path)
    table = Handle(client, path)
    table.index(column="vector", kind="IVF_SQ", num_partitions=max(count // PARTITION, 1))
    table.index(column="id", kind="BTREE")
    table.index(column="text", kind="INVERTED")
    table.delete(where="id % 5 < 2")


def pairs(rows: pa.Table) -> list[tuple[int, str]]:
    """Return each row's id and key. No two writes give a row the same key."""
    return list(zip(rows["id"].to_pylist(), rows["key"].to_pylist(), strict=True))


class Copy:
    """The contenders use its URI. The benchmark reads its folder, which has no latency."""

    def __init__(self, original: Path, path: Path, uri: str) -> None:
        self.original = lance.dataset(original)
        self.path = shutil.copytree(original, path)
        self.uri = uri
        self.name = f"local/{path.stem}"
        self.keys = dict(pairs(self.original.to_table(["id", "key"])))  # by id, after all acknowledged writes
        self.touched: list[int] = []  # the ids of those writes
        self.first_files = self.large_files()
        self.added_files: dict[tuple[str, ...], os.stat_result] = {}
        os.sync()

    def large_files(self) -> set[str]:
        """List all index and data files, apart from temporary ones and those of upserts."""
        data = [file for file, size in meter.sizes(self.path / "data").items() if size > UPSERT_BYTES]
        return {file for file in (*data, *meter.sizes(self.path / "_indices")) if file.endswith((".lance", ".idx"))}

    def note_files(self) -> None:
        for file in self.large_files() - self.first_files:
            with contextlib.suppress(FileNotFoundError):
                self.added_files[Path(file).parts[-2:]] = Path(file).stat()  # a segment moves with its folder

    def written(self, until: float = math.inf) -> int:
        """Return the bytes that maintenance has added up to a time. A noted file counts even if it is gone."""
        self.note_files()
        return sum(file.st_size for file in self.added_files.values() if file.st_mtime <= until)

    def is_compacted(self, version: int | None = None) -> bool:
        ds = lance.dataset(self.path, version)
        return not any(ds.get_fragment(fragment.fragment_id) for fragment in self.original.get_fragments())

    def compacted_at(self) -> float:
        """Return the time of that commit, or infinity. What follows it at once is the indexing of new rows."""
        versions = lance.dataset(self.path).versions()
        first = bisect.bisect_left(versions, True, key=lambda version: self.is_compacted(version["version"]))
        return versions[first]["timestamp"].timestamp() if first < len(versions) else math.inf

    def has_first_files(self) -> bool:
        return any(Path(file).exists() for file in self.first_files)

    def deleted_rows(self) -> int:
        return sum(fragment.num_deletions for fragment in lance.dataset(self.path).get_fragments())

    def wrong_rows(self, client: Client) -> int:
        """Count the missing, outdated and doubled rows of a scan, and of searches through each index."""
        table = Handle(client, self.path, "checks")
        wrong = self.mismatches(table.search(select=["id", "key"]), set(self.keys.items()))
        ids = [*spread(self.touched), *spread(list(self.keys))]
        for row in self.original.to_table(filter=f"id IN ({', '.join(map(str, ids))})").to_pylist():
            wanted = {(row["id"], row["key"])} if self.keys.get(row["id"]) == row["key"] else set()
            for query in (
                {"where": f"id = {row['id']}"},
                {"column": "text", "near": row["text"]},
                {"column": "vector", "near": row["vector"]},
            ):
                wrong += self.mismatches(table.search(select=["id", "key"], limit=10, **query), wanted)
        table.close()
        return wrong

    def mismatches(self, hits: pa.Table, wanted: set[tuple[int, str]]) -> int:
        found = set(pairs(hits))
        right = sum(self.keys.get(number) == key for number, key in found)
        return len(hits) - right + len(wanted - found)


def spread(ids: list[int]) -> list[int]:
    return ids[:: len(ids) // PROBES + 1]
