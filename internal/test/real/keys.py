"""An application that upserts by a key, and one day sends a row without one. usage: keys.py FOLDER ACTION"""

import os
import sys

import lancedb
import pyarrow as pa

ROWS = 30_000


def rows(ids: list[str | None]) -> pa.Table:
    tenants = [f"t{i * 7 // len(ids)}" for i in range(len(ids))]
    return pa.table({"id": pa.array(ids, pa.string()), "tenant": tenants})


def upsert(table: lancedb.table.Table, ids: list[str | None]) -> None:
    table.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(rows(ids))


def main(folder: str, action: str) -> None:
    db = lancedb.connect(folder)
    if action == "create":
        db.create_table("items", rows([f"key{i}" for i in range(ROWS)]))
        return
    table = db.open_table("items")
    if action == "upsert":
        upsert(table, ["key1", "new"])
    elif action == "index":
        table.create_scalar_index("id", replace=True)
    elif action == "null":
        upsert(table, ["key2", None])
        types = sorted(f"{index.columns[0]}:{index.index_type}" for index in table.list_indices())
        print(table.count_rows("id IS NULL"), table.count_rows("id = 'key2'"), *types)


if __name__ == "__main__":
    main(*sys.argv[1:])
    sys.stdout.flush()
    os._exit(0)  # older releases can abort while Python ends their threads
