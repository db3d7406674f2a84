"""The calls of application.py in the worker's own pylance, which has every type of index and of ref."""

from datetime import timedelta
from functools import cached_property
from typing import Any

import lance
import pyarrow as pa
from lance.indices import IndexConfig

from robustness.client.protocol import serve


class Application:
    def __init__(self, address: str) -> None:
        self.uri, _, self.branch_name = address.partition("#")

    @cached_property
    def ds(self) -> lance.LanceDataset:
        ds = lance.dataset(self.uri)
        return ds.checkout_version((self.branch_name, None)) if self.branch_name else ds

    def create(self, rows: pa.Table, stable: bool = False, mode: str = "create") -> None:
        lance.write_dataset(rows, self.uri, enable_stable_row_ids=stable, mode=mode)

    def open(self) -> int:
        self.ds = lance.dataset(self.uri)
        return self.ds.version

    def append(self, rows: pa.Table, mode: str = "append") -> None:
        self.ds.insert(rows, mode=mode)

    def upsert(self, rows: pa.Table, key: str, inserts: bool = True) -> None:
        merge = self.ds.merge_insert(key).when_matched_update_all()
        (merge.when_not_matched_insert_all() if inserts else merge).execute(rows)

    def update(self, where: str, values: dict[str, object]) -> None:
        self.ds.update({column: repr(value) for column, value in values.items()}, where)

    def delete(self, where: str) -> None:
        self.ds.delete(where)

    def restore(self, version: int) -> None:
        self.ds.checkout_version(version).restore()

    def tag(self, name: str, version: int, move: bool = False) -> None:
        (self.ds.tags.update if move else self.ds.tags.create)(name, version)

    def branch(self, name: str) -> None:
        self.ds.create_branch(name, (self.branch_name or None, self.ds.version))

    def clone(self, name: str) -> None:
        self.ds.shallow_clone(f"{self.uri.rpartition('/')[0]}/{name}.lance", self.ds.version)

    def drop_column(self, name: str) -> None:
        self.ds.drop_columns([name])

    def index(self, column: str, kind: str, **options: Any) -> None:
        if kind.startswith("IVF"):
            self.ds.create_index(column, kind, replace=True, **options)
        elif kind == "JSON":
            self.ds.create_scalar_index(column, IndexConfig("json", {"path": "owner", "target_index_type": "btree"}))
        else:
            self.ds.create_scalar_index(column, kind, name=f"{column.partition('.')[0]}_idx")

    def drop_index(self, name: str) -> None:
        self.ds.drop_index(name)

    def optimize(self, cleanup: bool = False) -> None:
        deferred = any(index.name == "__lance_frag_reuse" for index in self.ds.describe_indices())
        self.ds.optimize.compact_files(defer_index_remap=deferred)
        self.ds.optimize.optimize_indices()
        if cleanup:
            self.ds.cleanup_old_versions(timedelta(0), error_if_tagged_old_versions=False)

    def scan(self, version: int | str = 0) -> pa.Table:
        return (self.ds.checkout_version(version) if version else self.ds).to_table(blob_handling="all_binary")

    def search(self, select: list[str], column: str = "", near: Any = None, **clauses: Any) -> pa.Table:
        if isinstance(near, list):
            return self.ds.to_table(select, nearest={"column": column, "q": near, "k": clauses.pop("limit"), **clauses})
        return self.ds.to_table(select, filter=clauses.pop("where", None), full_text_query=near, **clauses)


if __name__ == "__main__":
    serve(Application)
