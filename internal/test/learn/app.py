"""The application of the benchmark: app.py DATABASE. It answers each line of JSON with the cost of that call."""

from __future__ import annotations

import json
import sys
import time
from typing import Any

import lancedb
import pyarrow as pa


def search(table: Any, vector: list[float], where: str = "") -> list[str]:
    query = table.search(vector).distance_type("cosine").limit(10)
    if where:
        query = query.where(where, prefilter=True)
    return query.to_arrow()["key"].to_pylist()


def lookup(table: Any, where: str) -> list[str]:
    return table.search().where(where).to_arrow()["key"].to_pylist()


def upsert(table: Any, rows: list[dict[str, Any]]) -> int:
    merge = table.merge_insert("key").when_matched_update_all().when_not_matched_insert_all()
    return merge.execute(pa.Table.from_pylist(rows, table.schema)).num_updated_rows


def delete(table: Any, where: str) -> int:
    return table.delete(where).num_deleted_rows


def main() -> None:
    methods = {method.__name__: method for method in (search, lookup, upsert, delete)}
    table = lancedb.connect(sys.argv[1]).open_table("items")
    for line in sys.stdin:
        name, arguments = json.loads(line)
        began = time.perf_counter()
        used = time.process_time()
        result = methods[name](table, **arguments)
        cpu = 1000 * (time.process_time() - used)
        elapsed = 1000 * (time.perf_counter() - began)
        print(json.dumps({"result": result, "cpu": cpu, "elapsed": elapsed}), flush=True)


if __name__ == "__main__":
    main()
