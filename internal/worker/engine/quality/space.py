"""A column of vectors with a metric, and the searches in it. Distances are as Lance defines them."""

from __future__ import annotations

import itertools
import math
import uuid
from collections.abc import Collection, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from typing import Any

import lance
import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset, LanceScanner
from numpy.typing import NDArray

from engine import pin
from engine.lancelib import fieldpaths, private
from engine.lancelib.pages import STREAMED
from engine.quality.query import Answer, Query, Vector
from engine.quality.selection import Selection

Options = dict[str, Any]  # of a vector query

# The releases of Lance from which a plain query probes as many partitions as it needs, and searches a graph widely.
# Before GOOD_GRAPHS, a search of HNSW finds far fewer neighbours, and no option imitates that.
ADAPTIVE_PROBES, WIDE_BEAM, GOOD_GRAPHS = 14, 15, 11
CURRENT = pin.major(pin.PYLANCE)
FIXED_PROBES = 20
PAIRS, VALUES = 20_000, 1 << 21  # that are compared at once
FEW_HIDDEN = 10  # rows, for which a longer answer costs less than a filter
THREADS = 3  # for small searches, each of which leaves the processors idle half of the time


@dataclass(frozen=True)
class Space:
    ds: LanceDataset
    column: str  # as Lance spells its path
    metric: str
    reader: int = CURRENT  # the application's Lance, whose defaults the searches have
    segments: list[str] | None = None  # of the index to search, where the column has several
    large_pages: bool = False  # so a search without the index would exceed the budget
    partitions: int = 0  # of the index
    exhaustive: bool = False  # a search goes through all rows of the index, whatever its limit and its filter
    graph: bool = False  # the index links each stored vector to its neighbours, so that is too easy a query
    batched: bool = False  # queries share searches, since the job has no room to cache the index
    threads: int = THREADS  # searches at a time
    indexed_only: bool = False  # searches leave out the unindexed rows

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
    def resolution(self) -> float:
        """Return the least distance that Lance can tell from none. Some are subtracted from one, in float32."""
        return 1e-6 if self.metric in ("cosine", "dot") else 0

    @property
    def batches(self) -> bool:
        """Say whether one scan can serve many queries."""
        return not self.multivector and "query_index" not in self.ds.schema.names

    def scanner(self, query: Query, options: Options | None = None, **more: Any) -> LanceScanner:
        """Search as an application does. Its limit must be the query's, since Lance probes more for a larger one."""
        nearest: dict[str, Any] = {"column": self.column, "q": query.vector, "k": query.k, **(options or {})}
        if self.reader < ADAPTIVE_PROBES:
            nearest.setdefault("nprobes", FIXED_PROBES)
        if self.reader < WIDE_BEAM:
            nearest.setdefault("ef", query.k * nearest.get("refine_factor", 1) * 3 // 2)
        if self.segments and nearest.get("use_index", True):
            more["index_segments"] = self.segments
        if self.indexed_only:
            more["fast_search"] = True
        if query.among:
            more["row_addr_allowlist"] = query.among.encoded
        if query.hidden:
            more["row_addr_blocklist"] = private.encoded_rows(query.hidden)
        return self.ds.scanner(nearest=nearest, **more)

    def search(self, query: Query, options: Options | None = None, **more: Any) -> Answer:
        seen: list[Any] = []
        more |= {"columns": ["_distance"], "with_row_id": True, "scan_stats_callback": seen.append}
        asked = query
        if self.exhaustive and not options and len(query.hidden) <= FEW_HIDDEN:
            asked = replace(query, k=query.k + len(query.hidden), hidden=frozenset())
        found = self.scanner(asked, options, **more).to_table()
        hits = list(zip(found["_rowid"].to_pylist(), found["_distance"].to_pylist(), strict=True))
        hits = [hit for hit in hits if hit[0] not in query.hidden][: query.k] if asked is not query else hits
        partitions = sum(stats.all_counts.get("partitions_searched", 0) for stats in seen)
        return Answer(hits, sum(stats.bytes_read for stats in seen), partitions)

    @property
    def exactly(self) -> Options:
        """Return the options of a search without the index."""
        return {"metric": self.metric, "use_index": False}

    def scan(self, queries: Sequence[Vector], k: int, among: Selection | None = None) -> pa.Table:
        """Search exactly. The rows have `query_index`, `_distance` and `_rowid`."""
        only: dict[str, Any] = {"row_addr_allowlist": among.encoded} if among else {}

        def flat(query: Sequence[Any]) -> pa.Table:
            nearest = {"column": self.column, "q": query, "k": k, **self.exactly}
            return self.ds.scanner(["_distance"], nearest=nearest, with_row_id=True, **STREAMED, **only).to_table()

        if self.batches:
            return flat(list(queries))
        found = enumerate(map(flat, queries))
        return pa.concat_tables(rows.append_column("query_index", pa.repeat(i, len(rows))) for i, rows in found)

    def distances(self, vectors: Sequence[Vector], rows: Sequence[Collection[int]]) -> list[dict[int, float]]:
        """Return the exact distances from each vector to its rows, the nearest first. A row without one is left out."""
        asked = [i for i, some in enumerate(rows) if some]
        each = max(1, sum(map(len, rows))) / max(1, len(asked))
        if self.type.value_type == pa.float32():
            compare, size = self.subtract, max(1, int(VALUES / self.dimension / each))
        else:  # Lance compares each vector of a group with the rows of all
            compare, size = self.compare, max(1, int(math.sqrt(PAIRS / each)))
        groups = [asked[start : start + size] for start in range(0, len(asked), size)]
        with ThreadPoolExecutor(THREADS) as pool:
            compared = pool.map(lambda group: compare([(vectors[i], rows[i]) for i in group]), groups)
            found = dict(zip(asked, itertools.chain.from_iterable(compared), strict=True))
        return [found.get(i, {}) for i in range(len(vectors))]

    def compare(self, group: Sequence[tuple[Vector, Collection[int]]]) -> list[dict[int, float]]:
        found: list[dict[int, float]] = [{} for _ in group]
        copy, ids = self.subset(row for _, rows in group for row in rows)
        if not ids:  # they do not exist
            return found
        places = {row: place for place, row in enumerate(ids)}
        keys = [n * len(ids) + places[row] for n, (_, rows) in enumerate(group) for row in rows if row in places]
        pairs = copy.scan([vector for vector, _ in group], len(ids))
        key = pc.add(pc.multiply(pairs["query_index"].cast("int64"), len(ids)), pairs["_rowid"].cast("int64"))
        wanted = pc.and_(pc.is_in(key, pa.array(keys, pa.int64())), pc.is_finite(pairs["_distance"]))
        for hit in pairs.filter(wanted).sort_by("_distance").to_pylist():
            found[hit["query_index"]][ids[hit["_rowid"]]] = hit["_distance"]
        return found

    def subtract(self, group: Sequence[tuple[Vector, Collection[int]]]) -> list[dict[int, float]]:
        """Do what compare does, but faster, in NumPy. Other types than float32 would round differently."""
        stored, places = self.matrix(row for _, rows in group for row in rows)
        found = []
        for vector, rows in group:
            ids = [row for row in rows if row in places]
            query, others = np.array(vector, np.float64), stored[[places[row] for row in ids]].astype(np.float64)
            with np.errstate(all="ignore"):
                if self.metric == "cosine":
                    apart = 1 - others @ query / (np.linalg.norm(others, axis=1) * np.linalg.norm(query))
                else:
                    apart = 1 - others @ query if self.metric == "dot" else np.square(others - query).sum(axis=1)
            found.append({ids[i]: float(apart[i]) for i in np.argsort(apart) if math.isfinite(apart[i])})
        return found

    def matrix(self, rows: Iterable[int]) -> tuple[NDArray[Any], dict[int, int]]:
        """Return the vectors of those rows that have one, and the place of each row among them."""
        table = self.read(rows)
        table = table.filter(table["vector"].is_valid())
        column = table["vector"].combine_chunks()
        values = getattr(column, "storage", column).flatten().to_numpy(zero_copy_only=False)
        return values.reshape(-1, self.dimension), {row: place for place, row in enumerate(table["id"].to_pylist())}

    def read(self, rows: Iterable[int]) -> pa.Table:
        """Return the `vector` and the `id` of those rows that exist."""
        ids, read = sorted(set(rows)), {"vector": fieldpaths.quoted(self.column), "id": "_rowid"}
        if self.ds.data_storage_version == "0.1":  # it cannot be filtered by row id
            return private.take_rows(self.ds, ids, read)
        return self.ds.to_table(read, f"_rowid IN ({', '.join(map(str, ids))})")

    def subset(self, rows: Iterable[int]) -> tuple[Space, list[int]]:
        """Copy rows into memory. The list has the original id of each row of the copy."""
        table = self.read(rows)
        return self.in_memory(table), table["id"].to_pylist()

    def in_memory(self, rows: pa.Table) -> Space:
        """Make a table of rows that `read` has returned. Its row ids are their places."""
        copy = lance.write_dataset(rows.select(["vector"]), f"memory://{uuid.uuid4()}", max_rows_per_file=1 << 30)
        return Space(copy, "vector", self.metric, self.reader)
