"""A LanceDB application of any version. Each input line names a method, a table and arguments; each gets an answer."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import sys
import warnings
from pathlib import Path
from typing import Any

import lancedb
import numpy as np
import pyarrow as pa

# Only the icu tokenizer finds the words of the last text, and only positions tell the first two apart.
TEXTS = ["red fox", "fox red", "blue owl", "我们喜欢北京的天气"]
ALL = 10**6  # as the limit of a query


def vectors(ids: list[int], dimension: int) -> np.ndarray:
    """Return points in few directions, as an index finds no neighbours in noise. Lengths vary, so metrics differ."""
    basis = np.random.default_rng(0).normal(size=(6, dimension))
    return (np.array([np.random.default_rng(i).normal(size=6) for i in ids]) @ basis).astype("float32")


def rows(ids: list[int], revision: int, dimension: int) -> pa.Table:
    texts = [f"{TEXTS[(i + revision) % len(TEXTS)]} w{i % 500}" for i in ids]
    columns = {"id": ids, "kind": [(i + revision) % 7 for i in ids], "text": texts}
    if dimension:
        columns["vector"] = pa.FixedSizeListArray.from_arrays(vectors(ids, dimension).ravel(), dimension)
    return pa.table(columns)


def found(query: Any, limit: int = ALL) -> list[int]:
    return sorted(query.select(["id"]).limit(limit).to_arrow()["id"].to_pylist())


class Application:
    """Each call opens the table, so that no cache hides a missing file."""

    def __init__(self, path: Path) -> None:
        self.path, self.db = path, lancedb.connect(path.parent)

    def open(self) -> Any:
        return self.db.open_table(self.path.stem)

    def create(self, **new: Any) -> None:
        self.db.create_table(self.path.stem, rows(**new))

    def append(self, **new: Any) -> None:
        self.open().add(rows(**new))

    def upsert(self, **new: Any) -> None:
        self.open().merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(rows(**new))

    def delete(self, where: str) -> None:
        self.open().delete(where)

    def optimize(self) -> None:
        self.open().optimize()

    def index(self, column: str, **options: Any) -> None:
        if column == "vector":
            self.open().create_index(metric="cosine", num_partitions=2, max_iterations=3, sample_rate=8, **options)
        elif column == "text":
            self.open().create_fts_index(column, use_tantivy=False, replace=True, **options)
        else:
            self.open().create_scalar_index(column, **options)

    def tag(self, name: str) -> None:
        table = self.open()
        table.tags.create(name, table.version)

    def cleans_itself(self) -> bool:
        for manifest in self.path.glob("_versions/*.manifest"):
            with contextlib.suppress(FileNotFoundError):
                return b"lance.auto_cleanup" in manifest.read_bytes()
        return False

    def clone(self, name: str) -> None:
        if self.cleans_itself():  # without a tag, maintenance leaves such a table alone
            self.tag(f"source-of-{name}")
        self.db.clone_table(name, str(self.path))

    def branch(self, name: str) -> None:
        branch = self.open().branches.create(name)
        branch.add(branch.to_arrow().sort_by("id").slice(0, 1))

    def digest(self, tag: str = "", clone: str = "", branch: str = "") -> str:
        """Sum up all values, whatever the order of the rows."""
        table = self.db.open_table(clone or self.path.stem)
        if tag:
            table.checkout(tag)
        data = (table.branches.checkout(branch) if branch else table).to_arrow().sort_by("id")
        digest = hashlib.sha256(str(data.select(["id", "kind", "text"]).to_pydict()).encode())
        if "vector" in data.column_names:
            digest.update(data["vector"].combine_chunks().flatten().to_numpy().tobytes())
        return f"{data.num_rows} rows, {digest.hexdigest()[:12]}"

    def filter(self, where: str) -> list[int]:
        return found(self.open().search().where(where))

    def hits(self, query: str) -> list[int]:
        return found(self.open().search(query, query_type="fts"))

    def recall(self, ids: list[int], dimension: int) -> dict[str, float]:
        """Return the share of the 10 true neighbours that searches find, without options and with refinement."""
        table = self.open()
        data = table.to_arrow()
        points = data["vector"].combine_chunks().flatten().to_numpy().reshape(-1, dimension)
        points = points / np.linalg.norm(points, axis=1, keepdims=True)
        right = {"plain": 0, "refined": 0}
        for query in vectors(ids, dimension):
            truth = data["id"].to_numpy()[np.argsort(points @ query)[-10:]]
            for how in right:
                search = table.search(query).distance_type("cosine")
                near = found(search.refine_factor(5) if how == "refined" else search, len(truth))
                if len(set(near)) != len(truth):
                    raise ValueError(f"a search for {len(truth)} rows found {near}")
                right[how] += len(set(near) & set(truth))
        return {how: count / (10 * len(ids)) for how, count in right.items()}


def main() -> None:
    warnings.simplefilter("ignore")  # the calls that all versions have are deprecated in the newest
    for line in sys.stdin:
        method, path, arguments = json.loads(line)
        try:
            answer = {"value": getattr(Application(Path(path)), method)(**arguments)}
        except BaseException as error:  # a panic in Lance is no Exception
            answer = {"error": repr(error)}
        print(json.dumps(answer), flush=True)
    os._exit(0)  # some versions abort while the interpreter shuts down


if __name__ == "__main__":
    main()
