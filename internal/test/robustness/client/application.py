"""The calls of a plain application, in any Python release of LanceDB."""

import os
from datetime import timedelta
from functools import cached_property
from typing import Any

import lancedb
import lancedb.index
import pyarrow as pa
import pyarrow.compute as pc

from robustness import meter
from robustness.client.protocol import serve

CONFIGS = {"FM": "Fm", "NGRAM": "NGram", "ZONEMAP": "ZoneMap", "RTREE": "RTree"}  # create_scalar_index lacks them


class Application:
    """One handle, which stays at the version that it has last opened or written. "URI#name" is a branch."""

    def __init__(self, address: str) -> None:
        self.uri, _, self.branch_name = address.partition("#")
        self.interval: timedelta | None = None
        self.folder, _, self.name = self.uri.removesuffix(".lance").rpartition("/")

    @cached_property
    def table(self) -> Any:
        table = lancedb.connect(self.folder, read_consistency_interval=self.interval).open_table(self.name)
        return table.branches.checkout(self.branch_name) if self.branch_name else table

    def open(self, consistency: int | None = None) -> int:
        self.interval = None if consistency is None else timedelta(seconds=consistency)
        vars(self).pop("table", None)
        return self.version()

    def follow(self, recipe: str) -> None:
        """Open the table with code from the manual."""
        variables: dict[str, Any] = {"uri": self.folder}
        exec(recipe, variables)
        self.table = variables["table"]

    def version(self) -> int:
        return self.table.version

    def versions(self) -> list[int]:
        return [entry["version"] for entry in self.table.list_versions()]

    def tags(self) -> dict[str, int]:
        return {name: tag["version"] for name, tag in self.table.tags.list().items()}

    def refresh(self) -> None:
        self.table.checkout_latest()

    def count(self, where: str | None = None) -> int:
        return self.table.count_rows(where)

    def indexes(self) -> list[str]:
        return [index.name for index in self.table.list_indices()]

    def create(self, rows: pa.Table, stable: bool = False, mode: str = "create") -> None:
        options = {"storage_options": {"new_table_enable_stable_row_ids": "true"}} if stable else {}
        database = lancedb.connect(self.folder, **options)
        self.table = database.create_table(self.name, rows or None, schema=rows.schema, mode=mode)

    def append(self, rows: pa.Table, **options: str) -> None:
        self.table.add(rows, **options)

    def upsert(self, rows: pa.Table, key: str, inserts: bool = True, **options: str) -> int | None:
        merge = self.table.merge_insert(key).when_matched_update_all()
        result = (merge.when_not_matched_insert_all() if inserts else merge).execute(rows, **options)
        return getattr(result, "num_updated_rows", None)

    def update(self, where: str, values: dict[str, object]) -> None:
        self.table.update(where=where, values=values)

    def delete(self, where: str) -> int | None:
        return getattr(self.table.delete(where), "num_deleted_rows", None)

    def restore(self, version: int) -> None:
        self.table.restore(version)

    def tag(self, name: str, version: int, move: bool = False) -> None:
        (self.table.tags.update if move else self.table.tags.create)(name, version)

    def check_out_pin(self) -> int:
        """Open the pin whose command this process is."""
        self.table.checkout(os.environ["LANCEMASTER_PIN_NAME"])
        assert self.table.version == int(os.environ["LANCEMASTER_PIN_VERSION"])
        return self.table.version

    def batch(self, start: int, rows: int) -> pa.Table:
        """Return some rows of a new scan. With stable row ids, lancedb 0.30 would miss rows by their offsets."""
        return self.search().sort_by("id").slice(start, rows)

    def process_id(self) -> int:
        return os.getpid()

    def branch(self, name: str) -> None:
        self.table.branches.create(name, self.branch_name or None)

    def clone(self, name: str) -> None:
        lancedb.connect(self.folder).clone_table(name, self.uri)

    def add_column(self, name: str, sql: str) -> None:
        self.table.add_columns({name: sql})

    def drop_column(self, name: str) -> None:
        self.table.drop_columns([name])

    def rename_column(self, old: str, new: str) -> None:
        self.table.alter_columns({"path": old, "rename": new})

    def index(self, column: str, kind: str, **options: object) -> None:
        if kind.startswith("IVF"):
            self.table.create_index(vector_column_name=column, index_type=kind, **options)
        elif kind == "INVERTED":
            self.table.create_fts_index(column, use_tantivy=False, replace=True, **options)
        elif config := getattr(lancedb.index, CONFIGS.get(kind, ""), None):
            self.table.create_index(column, config=config(), **options)
        else:
            self.table.create_scalar_index(column, index_type=kind, **options)

    def drop_index(self, name: str) -> None:
        self.table.drop_index(name)

    def optimize(self, cleanup: bool = False) -> None:
        if hasattr(self.table, "optimize"):
            self.table.optimize(cleanup_older_than=timedelta(0) if cleanup else None)
        else:
            self.table.compact_files()

    def scan(self, version: int | str = 0) -> pa.Table:
        """Return all values of a version or a tag, with the contents of a column named blob."""
        if version:
            self.table.checkout(version)
        if "blob" not in self.table.schema.names:
            return self.with_leaves(self.search())
        rows = self.search(with_row_id=True)
        blobs = self.table.fetch_blobs("blob", rows["_rowid"].to_pylist())
        return rows.drop_columns(["blob", "_rowid"]).append_column("blob", blobs)

    def with_leaves(self, rows: pa.Table) -> pa.Table:
        """Replace the columns still and shot by the sizes of their blobs, and by the score.

        Lance 8 fetches no blobs, and shows a NULL one as empty. It misreads a score unless that is read alone.
        """
        if "still" in rows.column_names:
            sizes = pc.struct_field(rows["still"], "size").fill_null(0)
            rows = rows.drop_columns("still").append_column("still_size", sizes)
        if "shot" in rows.column_names:
            sizes = pc.struct_field(rows["shot"], ["image", "size"]).fill_null(0)
            scores = self.search(select=["shot.score"])["shot.score"]
            rows = rows.drop_columns("shot").append_column("shot_size", sizes).append_column("shot_score", scores)
        return rows

    def search(
        self, column: str = "", near: Any = None, prefilter: bool = True, plan: bool = False, **clauses: Any
    ) -> Any:
        """Query a column by a text, a "phrase" or a vector, or scan. A vector with the clause `text` is hybrid.

        Each clause names a method of the query, as limit does, and has its argument or a dict of them.
        """
        if isinstance(near, str):
            if near.startswith('"') and hasattr(lancedb.query, "PhraseQuery"):
                near = lancedb.query.PhraseQuery(near.strip('"'), column)
            query = self.table.search(near, query_type="fts", fts_columns=column)
        elif "text" in clauses:
            query = self.table.search(query_type="hybrid", vector_column_name=column).vector(near)
        elif near:
            query = self.table.search(near, vector_column_name=column)
        else:  # with stable row ids, lancedb 0.30 misses rows of a scan that has any limit
            query = self.table.search().limit(None)
        for name, value in clauses.items():
            if name == "where" and near:
                query = query.where(value, prefilter=prefilter)
            elif name == "distance_type" and not hasattr(query, name):
                query = query.metric(value)
            elif name != "ef" or hasattr(query, name):  # the oldest releases have a fixed beam
                query = getattr(query, name)(**value) if isinstance(value, dict) else getattr(query, name)(value)
        return query.explain_plan() if plan else query.to_arrow()

    def timed(self, function: str, **arguments: object) -> dict[str, Any]:
        """Make another call, and return the fields of its Usage, which leaves out the pipe."""
        return vars(meter.timed(getattr(self, function), **arguments))


if __name__ == "__main__":
    serve(Application)
