"""An application of the worker's own pylance, with the functions of older.py and all types of indexes."""

from __future__ import annotations

from datetime import timedelta
from pathlib import Path
from typing import Any

import lance
import pyarrow as pa
from lance.indices import IndexConfig

from model import Violation


class Current:
    lance = lance.__version__

    def call(self, function: str, table: Path, *arguments: object) -> Any:
        try:
            return getattr(self, function)(table, *arguments)
        except BaseException as error:  # a panic in Lance is no Exception
            raise Violation(f"the application's {function} fails", str(error)) from error

    def create(self, path: Path, rows: pa.Table, stable: bool) -> None:
        lance.write_dataset(rows, path, enable_stable_row_ids=stable)

    def append(self, path: Path, rows: pa.Table) -> None:
        lance.dataset(path).insert(rows)

    def overwrite(self, path: Path, rows: pa.Table) -> None:
        lance.write_dataset(rows, path, mode="overwrite")

    def upsert(self, path: Path, rows: pa.Table) -> None:
        lance.dataset(path).merge_insert("key").when_matched_update_all().execute(rows)

    def update(self, path: Path, where: str, note: str) -> None:
        lance.dataset(path).update({"note": f"'{note}'"}, where)

    def delete(self, path: Path, where: str) -> None:
        lance.dataset(path).delete(where)

    def drop(self, path: Path, column: str) -> None:
        lance.dataset(path).drop_columns([column])

    def restore(self, path: Path, version: int) -> None:
        lance.dataset(path, version).restore()

    def optimize(self, path: Path, cleanup: bool) -> None:
        ds = lance.dataset(path)
        deferred = any(index.name == "__lance_frag_reuse" for index in ds.describe_indices())
        ds.optimize.compact_files(defer_index_remap=deferred)
        ds.optimize.optimize_indices()
        if cleanup:
            ds.cleanup_old_versions(timedelta(0), error_if_tagged_old_versions=False)

    def defer(self, path: Path) -> None:
        lance.dataset(path).optimize.compact_files(defer_index_remap=True, materialize_deletions_threshold=0)

    def index(self, path: Path, column: str, kind: str) -> None:
        ds = lance.dataset(path)
        if kind.startswith("IVF"):
            codes = {"num_sub_vectors": 2} if kind.endswith("PQ") else {}
            ds.create_index(column, kind, replace=True, num_partitions=2, **codes)
        elif kind == "JSON":
            ds.create_scalar_index(column, IndexConfig("json", {"path": "owner", "target_index_type": "btree"}))
        else:
            ds.create_scalar_index(column, kind)

    def keys(self, path: Path, query: dict[str, Any]) -> list[str]:
        options: dict[str, Any] = {"filter": query.get("where"), "full_text_query": query.get("text")}
        if "vector" in query:
            options["nearest"] = {"column": "vector", "q": query["vector"], "k": 1, "nprobes": 10}
            options["nearest"] |= {"refine_factor": 1000, "ef": 1000}
        return sorted(lance.dataset(path).to_table(["key"], **options)["key"].to_pylist())
