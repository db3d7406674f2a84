"""A LanceDB application of any version. Each input line names a method, a table and arguments; each gets an answer."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import sys
import warnings
from functools import cache, cached_property
from pathlib import Path
from typing import Any

import lancedb
import numpy as np
import pyarrow as pa

# Only the icu tokenizer finds the words of the last text, and only positions tell the first two apart.
TEXTS = ["red fox", "fox red", "blue owl", "我们喜欢北京的天气"]
ALL = 10**6  # as the limit of a query
BLOB_SIZES = [None, 100, 5000, 10_000, 20_000, 30_000, 60_000]  # inline, in packed files, and in files of their own


def vectors(ids: list[int], dimension: int) -> np.ndarray:
    """Return points in few directions, as an index finds no neighbours in noise. Lengths vary, so metrics differ."""
    basis = np.random.default_rng(0).normal(size=(6, dimension))
    return (np.array([np.random.default_rng(i).normal(size=6) for i in ids]) @ basis).astype("float32")


def blob(key: int, revision: int) -> bytes | None:
    size = BLOB_SIZES[(key + revision) % len(BLOB_SIZES)]
    return None if size is None else np.random.default_rng([key, revision]).bytes(size)


def rows(ids: list[int], revision: int, dimension: int, blobs: bool) -> pa.Table:
    texts = [f"{TEXTS[(i + revision) % len(TEXTS)]} w{i % 500}" for i in ids]
    columns = {"id": ids, "kind": [(i + revision) % 7 for i in ids], "text": texts}
    if dimension:
        columns["vector"] = pa.FixedSizeListArray.from_arrays(vectors(ids, dimension).ravel(), dimension)
    table = pa.table(columns)
    if blobs:
        column = lancedb.blob("blob", inline_size_threshold=1000, dedicated_size_threshold=50_000)
        return table.append_column(column, lancedb.schema.blob_array([blob(i, revision) for i in ids]))
    return table


def found(query: Any, limit: int = ALL) -> list[int]:
    return sorted(query.select(["id"]).limit(limit).to_arrow()["id"].to_pylist())


class Application:
    """A connection with one handle, which stays at the version that it last opened or wrote."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.db = lancedb.connect(path.parent)

    @cached_property
    def table(self) -> Any:
        return self.db.open_table(self.path.stem)

    def version(self) -> int:
        return self.table.version

    def refresh(self) -> None:
        self.table.checkout_latest()

    def create(self, stable_ids: bool, **new: Any) -> None:
        options = {"new_table_enable_stable_row_ids": "true"} if stable_ids else None
        lancedb.connect(self.path.parent, storage_options=options).create_table(self.path.stem, rows(**new))

    def append(self, **new: Any) -> None:
        self.table.add(rows(**new))

    def upsert(self, **new: Any) -> None:
        self.table.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(rows(**new))

    def delete(self, where: str) -> None:
        self.table.delete(where)

    def optimize(self) -> None:
        self.table.optimize()

    def index(self, column: str, **options: Any) -> None:
        if column == "vector":
            self.table.create_index(metric="cosine", num_partitions=2, max_iterations=3, sample_rate=8, **options)
        elif column == "text":
            self.table.create_fts_index(column, use_tantivy=False, replace=True, **options)
        else:
            self.table.create_scalar_index(column, **options)

    def tag(self, name: str) -> None:
        self.table.tags.create(name, self.table.version)

    def cleans_itself(self) -> bool:
        for manifest in self.path.glob("_versions/*.manifest"):
            with contextlib.suppress(FileNotFoundError):
                return b"lance.auto_cleanup" in manifest.read_bytes()
        return False

    def clone(self, name: str) -> None:
        if self.cleans_itself():  # without a tag, maintenance leaves such a table alone
            Application(self.path).tag(f"source-of-{name}")  # the newest version is cloned
        self.db.clone_table(name, str(self.path))

    def branch(self, name: str) -> None:
        branch = self.table.branches.create(name)
        branch.add(branch.to_arrow().sort_by("id").slice(0, 1))

    def digest(self, tag: str = "", clone: str = "", branch: str = "") -> str:
        """Sum up all values, whatever the order of the rows."""
        table = self.db.open_table(clone or self.path.stem) if tag or clone else self.table
        if tag:
            table.checkout(tag)
        data = (table.branches.checkout(branch) if branch else table).to_arrow().sort_by("id")
        digest = hashlib.sha256(str(data.select(["id", "kind", "text"]).to_pydict()).encode())
        if "vector" in data.column_names:
            digest.update(data["vector"].combine_chunks().flatten().to_numpy().tobytes())
        if "blob" in data.column_names:
            for value in table.fetch_blobs("blob", self.row_ids()).to_pylist():
                digest.update(b"null" if value is None else value)
        return f"{data.num_rows} rows, {digest.hexdigest()[:12]}"

    def row_ids(self) -> list[int]:
        # Without a filter, old versions drop rows from a scan with a limit.
        data = self.table.search().where("id >= 0").select(["id"]).with_row_id(True).limit(ALL).to_arrow()
        return data.sort_by("id")["_rowid"].to_pylist()

    def filter(self, where: str) -> list[int]:
        return found(self.table.search().where(where))

    def hits(self, query: str) -> list[int]:
        return found(self.table.search(query, query_type="fts"))

    def recall(self, ids: list[int], dimension: int) -> dict[str, float]:
        """Return the share of the 10 true neighbours that searches find, without options and with refinement."""
        data = self.table.to_arrow()
        points = data["vector"].combine_chunks().flatten().to_numpy().reshape(-1, dimension)
        points = points / np.linalg.norm(points, axis=1, keepdims=True)
        right = {"plain": 0, "refined": 0}
        for query in vectors(ids, dimension):
            truth = data["id"].to_numpy()[np.argsort(points @ query)[-10:]]
            for how in right:
                search = self.table.search(query).distance_type("cosine")
                near = found(search.refine_factor(5) if how == "refined" else search, len(truth))
                if len(set(near)) != len(truth):
                    raise ValueError(f"a search for {len(truth)} rows found {near}")
                right[how] += len(set(near) & set(truth))
        return {how: count / (10 * len(ids)) for how, count in right.items()}


def main() -> None:
    warnings.simplefilter("ignore")  # the calls that all versions have are deprecated in the newest
    running = cache(Application)
    for line in sys.stdin:
        method, path, arguments = json.loads(line)
        try:
            # A fresh connection has no cache that could hide a missing file.
            application = Application(Path(path)) if arguments.pop("fresh", False) else running(Path(path))
            answer = {"value": getattr(application, method)(**arguments)}
        except BaseException as error:  # a panic in Lance is no Exception
            answer = {"error": repr(error)}
        print(json.dumps(answer), flush=True)
    os._exit(0)  # some versions abort while the interpreter shuts down


if __name__ == "__main__":
    main()
