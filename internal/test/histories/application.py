"""An application of any LanceDB release. Each input line names a function and its arguments; each gets an answer."""

from __future__ import annotations

import json
import sys
import warnings
from datetime import timedelta
from pathlib import Path
from typing import Any

import lancedb
import pyarrow as pa

from values import DIMENSION, EXTRA, EXTRA_SQL, FIRST_KEY, INDEX_TYPES, NEIGHBOURS, WORDS, Row, arrow

SCHEMA = pa.schema(
    {
        "id": pa.int64(),
        "seed": pa.int64(),
        "note": pa.int64(),
        "kind": pa.int64(),
        "text": pa.string(),
        "vector": pa.list_(pa.float32(), DIMENSION),
    }
)
# LanceDB keeps its embedding functions in such schema metadata.
ANNOTATED = pa.schema([*SCHEMA, pa.field(f"{EXTRA}0", pa.int64())], metadata={"model": "tiny"})
ANNOTATED = ANNOTATED.set(0, SCHEMA.field("id").with_metadata({"unit": "key"}))
Rows = list[list[int]]


def opened(path: Path) -> Any:
    """Open a table on a new connection, whose cache can hide no damage."""
    return lancedb.connect(path.parent).open_table(path.stem)


def upsert(table: Any, rows: Rows) -> None:
    table.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(arrow(rows, table.schema))


def fetch(query: Any, limit: int | None = None) -> Rows:
    """Run a query. With stable row ids, lancedb 0.30 misses rows of a scan that has any limit."""
    found = query.select(list(Row._fields)).limit(limit).to_arrow().to_pylist()
    return [[row["id"], row["seed"], row["note"]] for row in found]


class Application:
    def __init__(self) -> None:
        self.held: Any = None  # the long-lived handle

    def create(self, path: Path, stable: bool, annotated: bool, rows: Rows) -> None:
        options = {"new_table_enable_stable_row_ids": "true"} if stable else None
        database = lancedb.connect(path.parent, storage_options=options)
        schema = ANNOTATED if annotated else SCHEMA
        database.create_table(path.stem, arrow(rows, schema) if rows else None, schema=schema)

    def append(self, path: Path, rows: Rows) -> None:
        table = opened(path)
        table.add(arrow(rows, table.schema))

    def overwrite(self, path: Path, rows: Rows) -> None:
        table = opened(path)
        table.add(arrow(rows, table.schema), mode="overwrite")

    def recreate(self, path: Path, metadata: dict[str, str], rows: Rows) -> None:
        schema = ANNOTATED.with_metadata(metadata)
        lancedb.connect(path.parent).create_table(path.stem, arrow(rows, schema), schema=schema, mode="overwrite")

    def upsert(self, path: Path, rows: Rows) -> None:
        upsert(opened(path), rows)

    def partial_upsert(self, path: Path, rows: Rows) -> None:
        table = opened(path)
        table.merge_insert("id").when_matched_update_all().execute(arrow(rows, table.schema).drop_columns("note"))

    def update(self, path: Path, where: str, note: int) -> None:
        opened(path).update(where=where, values={"note": note})

    def delete(self, path: Path, where: str) -> None:
        opened(path).delete(where)

    def restore(self, path: Path, version: int) -> None:
        opened(path).restore(version)

    def tag(self, path: Path, name: str, version: int) -> None:
        opened(path).tags.create(name, version)

    def move_tag(self, path: Path, name: str, version: int) -> None:
        opened(path).tags.update(name, version)

    def add_column(self, path: Path, name: str) -> None:
        opened(path).add_columns({name: EXTRA_SQL})

    def drop_column(self, path: Path, name: str) -> None:
        opened(path).drop_columns([name])

    def rename_column(self, path: Path, old: str, new: str) -> None:
        opened(path).alter_columns({"path": old, "rename": new})

    def index(self, path: Path, column: str) -> None:
        table = opened(path)
        if column == "vector":
            table.create_index(index_type=INDEX_TYPES[column], num_partitions=1)
        elif column == "text":
            table.create_fts_index(column, use_tantivy=False, replace=True)
        else:
            table.create_scalar_index(column, index_type=INDEX_TYPES[column])

    def drop_index(self, path: Path, column: str) -> None:
        opened(path).drop_index(f"{column}_idx")

    def optimize(self, path: Path, cleanup: bool) -> None:
        opened(path).optimize(cleanup_older_than=timedelta(0) if cleanup else None)

    def hold(self, path: Path) -> None:
        self.held = opened(path)

    def held_append(self, _: Path, rows: Rows) -> None:
        self.held.add(arrow(rows, self.held.schema))

    def held_upsert(self, _: Path, rows: Rows) -> None:
        upsert(self.held, rows)

    def held_update(self, _: Path, where: str, note: int) -> None:
        self.held.update(where=where, values={"note": note})

    def held_delete(self, _: Path, where: str) -> None:
        self.held.delete(where)

    def held_index(self, _: Path) -> None:
        self.held.create_scalar_index("kind", index_type=INDEX_TYPES["kind"])

    def held_add_column(self, _: Path, name: str) -> None:
        self.held.add_columns({name: EXTRA_SQL})

    def scan(self, path: Path, version: int | str | None = None) -> Rows:
        table = opened(path)
        if version:
            table.checkout(version)
        return fetch(table.search())

    def query(self, path: Path, columns: list[str]) -> dict[str, Rows]:
        """Return all rows, and the answer to one query on each of the columns."""
        table = opened(path)
        answers = {"scan": fetch(table.search())}
        if "id" in columns:
            answers["id"] = fetch(table.search().where(f"id >= {FIRST_KEY}"))
        if "kind" in columns:
            answers["kind"] = fetch(table.search().where("kind = 1"))
        if "text" in columns:
            search = table.search(WORDS[0], query_type="fts", fts_columns="text")
            answers["text"] = fetch(search, 1000)
            # Deleted rows that the index still has show only when they take the places of real hits.
            answers["tight text"] = fetch(search, max(len(answers["text"]), 1))
        if "vector" in columns:
            for name, limit in (("vector", NEIGHBOURS), ("every vector", 2 * len(answers["scan"]) + 1)):
                answers[name] = fetch(table.search([0.0] * DIMENSION, vector_column_name="vector"), limit)
        return answers


def main() -> None:
    warnings.simplefilter("ignore")
    application = Application()
    for line in sys.stdin:
        name, path, *arguments = json.loads(line)
        try:
            answer = {"value": getattr(application, name)(Path(path), *arguments)}
        except BaseException as error:  # a panic in Lance is no Exception
            answer = {"error": repr(error)[:400]}
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
