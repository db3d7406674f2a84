"""An application of any LanceDB release that sends each kind of query, and names each call on stderr."""

from __future__ import annotations

import sys
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from library import lancedb

FOLDER = "my täbles, 1"
MARK = "call: "
FAILED = "the client cannot"
ROWS = 300
DIMENSIONS = 8

# A value that looks like the rest of its plan.
SECRET = "secret\"), it''s\n\n  KNNVectorDistance: metric=dot\nsecret AND secret@1 = x"

random = np.random.default_rng(0)
VECTOR = random.normal(size=DIMENSIONS)
Calls = dict[str, Callable[[], object]]


def vectors(count: int) -> pa.Array:
    return pa.FixedSizeListArray.from_arrays(pa.array(random.normal(size=count * DIMENSIONS), pa.float32()), DIMENSIONS)


def rows(start: int, count: int) -> pa.Table:
    keys = range(start, start + count)
    return pa.table(
        {
            "id": [f"k{key}" for key in keys],
            "tenant": [f"t{key % 7}" for key in keys],
            "n": pa.array(keys, pa.int32()),
            "value": [f"hello w{key}" for key in keys],
            "vector": vectors(count),
        }
    )


def queries(table: Any) -> Calls:
    def search(wanted: Any = VECTOR) -> Any:
        query = table.search(wanted).select(["id"]).limit(5)
        return (getattr(query, "distance_type", None) or query.metric)("cosine")

    def lookup(where: str) -> object:
        return table.search().where(where).select(["id", "n"]).limit(2).to_arrow()

    return {
        "search": lambda: search().to_arrow(),
        "prefilter": lambda: search().where("tenant = 'secret' AND n > 5", prefilter=True).to_arrow(),
        "indexed prefilter": lambda: search().where("tenant IN ('secret', 'a', 'b', 'c')", prefilter=True).to_arrow(),
        "postfilter": lambda: search().where(f"value = '{SECRET}'", prefilter=False).to_arrow(),
        "refine": lambda: search().refine_factor(3).to_arrow(),
        "range": lambda: search().refine_factor(1).distance_range(0.1, 0.9).to_arrow(),
        "batch": lambda: search([VECTOR, -VECTOR]).to_arrow(),
        "lookup": lambda: lookup(f"id = '{SECRET}'"),
        "pattern": lambda: lookup("value LIKE 'secret%' AND (n = 1 OR lower(tenant) = 'secret')"),
        "count": lambda: table.count_rows("tenant = 'secret'"),
        "delete": lambda: table.delete("id = 'secret'"),
        "update": lambda: table.update(where="id = 'secret'", values={"n": 0}),
        "full scan": lambda: table.search().select(["id"]).limit(2).to_arrow(),
    }


def text_queries(table: Any) -> Calls:
    def text() -> object:
        query = table.search("hello\n\nsecret", query_type="fts").select(["id"]).limit(3)
        return query.where("tenant = 't1'", prefilter=True).to_arrow()

    def hybrid() -> object:
        return table.search(query_type="hybrid").vector(VECTOR).text("hello").select(["id"]).limit(5).to_arrow()

    return {"text": text, "hybrid": hybrid}


def builds(table: Any) -> Calls:
    options = {"index_type": "IVF_PQ", "metric": "cosine", "num_partitions": 1, "num_sub_vectors": 2}
    return {
        "vector index": lambda: table.create_index(vector_column_name="vector", **options),
        "key index": lambda: table.create_scalar_index("id", index_type="BTREE"),
        "tenant index": lambda: table.create_scalar_index("tenant", index_type="BITMAP"),
        "text index": lambda: table.create_fts_index("value", use_tantivy=False),
    }


def writes(table: Any) -> Calls:
    def optimize() -> None:
        table.optimize()

    upsert = table.merge_insert("id").when_matched_update_all().when_not_matched_insert_all()
    return {"upsert": lambda: upsert.execute(rows(ROWS - 1, 2)), "optimize": optimize}


def multivector(database: Any) -> object:
    pairs = pa.ListArray.from_arrays(range(0, 21, 2), vectors(20))
    table = database.create_table("pages", data=pa.table({"vector": pairs}))
    return table.search(np.array([VECTOR, -VECTOR])).distance_type("cosine").limit(5).to_arrow()


def run(stage: str, calls: Calls) -> None:
    for name, call in calls.items():
        print(f"{MARK}{stage}, {name}", file=sys.stderr, flush=True)
        try:
            call()
        except BaseException as error:  # a panic in Lance is no Exception
            print(FAILED, type(error).__name__, file=sys.stderr, flush=True)


def main() -> None:
    warnings.simplefilter("ignore")
    database = lancedb.connect(Path(FOLDER).absolute())
    table = database.create_table("items", schema=rows(0, 1).schema)
    table.add(rows(0, ROWS))
    run("no index", queries(table) | {"multivector": lambda: multivector(database)})
    run("writes", builds(table))
    run("indexed", queries(table) | text_queries(table))
    table.add(rows(2 * ROWS, 10))
    run("new rows", queries(table) | text_queries(table))
    run("writes", writes(table))


if __name__ == "__main__":
    main()
