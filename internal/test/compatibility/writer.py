"""An application that keeps one handle open. Each input line names a write and a table, and gets an answer."""

from __future__ import annotations

import json
import sys
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pyarrow as pa

from library import lancedb


def rows(first: int, count: int, value: int = 0) -> pa.Table:
    return pa.table({"id": range(first, first + count), "value": [value] * count, "note": ["none"] * count})


def upsert(table: Any, new: pa.Table) -> None:
    table.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(new)


def patch(table: Any, new: pa.Table) -> None:
    table.merge_insert("id").when_matched_update_all().execute(new)


WRITES: dict[str, Callable[[Any], object]] = {
    "fill": lambda table: [table.add(rows(first, 100)) for first in (0, 100, 200)],
    "index": lambda table: table.create_scalar_index("id", index_type="BTREE"),
    "read": lambda table: (table.count_rows("id = 60"), table.count_rows("value = 1")),
    "append": lambda table: table.add(rows(300, 10)),
    "delete": lambda table: table.delete("id < 50"),
    "delete a fragment": lambda table: table.delete("id >= 200 AND id < 300"),
    "delete another": lambda table: table.delete("id = 70"),
    "delete the appended": lambda table: table.delete("id >= 300"),
    "upsert": lambda table: upsert(table, rows(0, 50, 1)),
    "upsert a fragment": lambda table: upsert(table, rows(0, 100, 1)),
    "upsert a column": lambda table: patch(table, rows(0, 50, 1).select(["id", "value"])),
    "add a column": lambda table: table.add_columns({"twice": "id * 2"}),
    "add a required column": lambda table: table.add_columns({"one": "1"}),
    "rename a column": lambda table: table.alter_columns({"path": "note", "rename": "remark"}),
    "optimize": lambda table: table.optimize(),
    "append one": lambda table: table.add(rows(500, 1)),
    "delete one": lambda table: table.delete("id = 60"),
    "update one": lambda table: table.update(where="id = 60", values={"value": 2}),
    "upsert one": lambda table: upsert(table, rows(60, 1, 2)),
    "add another column": lambda table: table.add_columns({"thrice": "id * 3"}),
    "index the values": lambda table: table.create_scalar_index("value", index_type="BTREE"),
    "drop a column": lambda table: table.drop_columns(["value"]),
}


class Writer:
    def __init__(self) -> None:
        self.table: Any = None

    def do(self, name: str, path: Path) -> None:
        if name == "create":
            self.table = lancedb.connect(path.parent).create_table(path.stem, schema=rows(0, 1).schema)
        elif name == "open":
            self.table = lancedb.connect(path.parent).open_table(path.stem)
        elif name == "replace the columns":
            other = pa.table({"text": ["a", "b"], "id": [1.5, 2.5]})
            lancedb.connect(path.parent).create_table(path.stem, other, mode="overwrite").add(other)
        else:
            WRITES[name](self.table)


def main() -> None:
    warnings.simplefilter("ignore")
    writer = Writer()
    for line in sys.stdin:
        name, path, _ = json.loads(line)
        answer: dict[str, object] = {"value": None}
        try:
            writer.do(name, Path(path))
        except BaseException as error:  # a panic in Lance is no Exception
            answer = {"error": repr(error)[:300]}
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
