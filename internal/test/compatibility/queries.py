"""Has an application send each kind of query, and names each call in its log."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path

import numpy as np
import pyarrow as pa

from robustness import Failed
from robustness.client import Client, Crashed, Handle

FOLDER = "my täbles, 1"
MARK = "call: "
FAILED = "the client cannot"
ROWS = 300
DIMENSIONS = 8

# A value that looks like the rest of its plan.
SECRET = "secret\"), it''s\n\n  KNNVectorDistance: metric=dot\nsecret AND secret@1 = x"

random = np.random.default_rng(0)
VECTOR = random.normal(size=DIMENSIONS).tolist()
PAIR = [VECTOR, [-number for number in VECTOR]]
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


def queries(table: Handle) -> Calls:
    search = partial(table.search, column="vector", near=VECTOR, select=["id"], limit=5, distance_type="cosine")
    lookup = partial(table.search, select=["id", "n"], limit=2)
    return {
        "search": search,
        "prefilter": lambda: search(where="tenant = 'secret' AND n > 5"),
        "indexed prefilter": lambda: search(where="tenant IN ('secret', 'a', 'b', 'c')"),
        "postfilter": lambda: search(where=f"value = '{SECRET}'", prefilter=False),
        "refine": lambda: search(refine_factor=3),
        "range": lambda: search(refine_factor=1, distance_range={"lower_bound": 0.1, "upper_bound": 0.9}),
        "batch": lambda: search(near=PAIR),
        "lookup": lambda: lookup(where=f"id = '{SECRET}'"),
        "pattern": lambda: lookup(where="value LIKE 'secret%' AND (n = 1 OR lower(tenant) = 'secret')"),
        "count": lambda: table.count(where="tenant = 'secret'"),
        "delete": lambda: table.delete(where="id = 'secret'"),
        "update": lambda: table.update(where="id = 'secret'", values={"n": 0}),
        "full scan": lambda: lookup(select=["id"]),
    }


def text_queries(table: Handle) -> Calls:
    search = partial(table.search, select=["id"])
    return {
        "text": lambda: search(column="value", near="hello\n\nsecret", limit=3, where="tenant = 't1'"),
        "hybrid": lambda: search(column="vector", near=VECTOR, text="hello", limit=5),
    }


def builds(table: Handle) -> Calls:
    options = {"metric": "cosine", "num_partitions": 1, "num_sub_vectors": 2}
    return {
        "vector index": lambda: table.index(column="vector", kind="IVF_PQ", **options),
        "key index": lambda: table.index(column="id", kind="BTREE"),
        "tenant index": lambda: table.index(column="tenant", kind="BITMAP"),
        "text index": lambda: table.index(column="value", kind="INVERTED"),
    }


def multivector(table: Handle) -> None:
    table.create(rows=pa.table({"vector": pa.ListArray.from_arrays(range(0, 21, 2), vectors(20))}))
    table.search(column="vector", near=PAIR, distance_type="cosine", limit=5)


def send(client: Client, folder: Path) -> None:
    def run(stage: str, calls: Calls) -> None:
        with client.log.open("a", buffering=1) as log:
            for name, call in calls.items():
                print(f"{MARK}{stage}, {name}", file=log)
                try:
                    call()
                except Crashed:
                    raise
                except Failed:
                    print(FAILED, file=log)

    table, pages = (Handle(client, folder / FOLDER / name, "open") for name in ("items.lance", "pages.lance"))
    table.create(rows=rows(0, 1).schema.empty_table())
    table.append(rows=rows(0, ROWS))
    run("no index", queries(table) | {"multivector": lambda: multivector(pages)})
    run("writes", builds(table))
    run("indexed", queries(table) | text_queries(table))
    table.append(rows=rows(2 * ROWS, 10))
    run("new rows", queries(table) | text_queries(table))
    run("writes", {"upsert": lambda: table.upsert(rows=rows(ROWS - 1, 2), key="id"), "optimize": table.optimize})
