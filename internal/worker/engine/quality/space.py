"""A column of vectors with a metric, and the searches in it. Every distance is computed by Lance."""

from __future__ import annotations

import uuid
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

import lance
import pyarrow as pa
from lance import LanceDataset, LanceScanner

from engine.quality import columns

Vector = list[Any]  # of numbers, or of vectors

# The releases of Lance from which a plain query probes as many partitions as it needs, and searches a graph widely.
# Before GOOD_GRAPHS, a search of HNSW finds far fewer neighbours, and no option imitates that.
CURRENT, ADAPTIVE_PROBES, WIDE_BEAM, GOOD_GRAPHS = 15, 14, 15, 11
FIXED_PROBES = 20

# Lance would read 2 GB ahead.
STREAMED: dict[str, Any] = {"io_buffer_size": 64 << 20, "batch_readahead": 2, "fragment_readahead": 2}


@dataclass(frozen=True)
class Space:
    ds: LanceDataset
    column: str  # as Lance spells its path
    metric: str
    reader: int = CURRENT  # the application's Lance, whose defaults the searches have
    segments: list[str] | None = None  # of the index to search, where the column has several

    @property
    def type(self) -> pa.DataType:
        found: Any = self.ds.lance_schema.field(self.column)  # the stub of LanceField lacks to_arrow
        kind = found.to_arrow().type
        return getattr(kind, "storage_type", kind)

    @property
    def multivector(self) -> bool:
        return not pa.types.is_fixed_size_list(self.type)

    @property
    def dimension(self) -> int:
        return int((self.type.value_type if self.multivector else self.type).list_size)

    @property
    def batches(self) -> bool:
        """Say whether one scan can serve many queries."""
        return not self.multivector and "query_index" not in self.ds.schema.names

    def scanner(self, query: Vector, k: int, **options: int) -> LanceScanner:
        if self.reader < ADAPTIVE_PROBES:
            options.setdefault("nprobes", FIXED_PROBES)
        if self.reader < WIDE_BEAM:
            options.setdefault("ef", k * options.get("refine_factor", 1) * 3 // 2)
        nearest = {"column": self.column, "q": query, "k": k, **options}
        only: dict[str, Any] = {"index_segments": self.segments} if self.segments else {}
        return self.ds.scanner(["_distance"], nearest=nearest, with_row_id=True, **only)

    def search(self, query: Vector, k: int, **options: int) -> list[int]:
        """Ask the index, and return row ids, the nearest first."""
        return list(self.scanner(query, k, **options).to_table()["_rowid"].to_pylist())

    def scan(self, queries: Sequence[Vector], k: int) -> pa.Table:
        """Search exactly. The rows have `query_index`, `_distance` and `_rowid`."""

        def flat(query: Sequence[Any]) -> pa.Table:
            nearest = {"column": self.column, "q": query, "k": k, "metric": self.metric, "use_index": False}
            return self.ds.scanner(["_distance"], nearest=nearest, with_row_id=True, **STREAMED).to_table()

        if self.batches:
            return flat(list(queries))
        found = enumerate(map(flat, queries))
        return pa.concat_tables(rows.append_column("query_index", pa.repeat(i, len(rows))) for i, rows in found)

    def subset(self, rows: Iterable[int]) -> tuple[Space, list[int]]:
        """Copy rows into memory. The list has the original id of each row of the copy."""
        ids, read = sorted(set(rows)), {"vector": columns.quoted(self.column), "id": "_rowid"}
        if self.ds.data_storage_version == "0.1":  # it cannot be filtered by row id
            table = self.ds._take_rows(ids, read)
        else:
            table = self.ds.to_table(read, f"_rowid IN ({', '.join(map(str, ids))})")
        copy = lance.write_dataset(table.select(["vector"]), f"memory://{uuid.uuid4()}", max_rows_per_file=1 << 30)
        return Space(copy, "vector", self.metric, self.reader), table["id"].to_pylist()
