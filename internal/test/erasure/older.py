"""An application of an older LanceDB. Each input line names a function and its arguments; each gets an answer."""

from __future__ import annotations

import json
import sys
import warnings
from datetime import timedelta
from pathlib import Path
from typing import Any

import lancedb
import pyarrow as pa


def opened(path: Path) -> Any:
    return lancedb.connect(path.parent).open_table(path.stem)


def rows_in(file: str) -> pa.Table:
    return pa.ipc.open_file(file).read_all()


def create(path: Path, file: str, stable: bool) -> None:
    options = {"new_table_enable_stable_row_ids": "true"} if stable else None
    lancedb.connect(path.parent, storage_options=options).create_table(path.stem, rows_in(file))


def append(path: Path, file: str) -> None:
    opened(path).add(rows_in(file))


def overwrite(path: Path, file: str) -> None:
    opened(path).add(rows_in(file), mode="overwrite")


def upsert(path: Path, file: str) -> None:
    opened(path).merge_insert("key").when_matched_update_all().execute(rows_in(file))


def update(path: Path, where: str, note: str) -> None:
    opened(path).update(where=where, values={"note": note})


def delete(path: Path, where: str) -> None:
    opened(path).delete(where)


def drop(path: Path, column: str) -> None:
    opened(path).drop_columns([column])


def restore(path: Path, version: int) -> None:
    opened(path).restore(version)


def optimize(path: Path, cleanup: bool) -> None:
    opened(path).optimize(cleanup_older_than=timedelta(0) if cleanup else None)


def index(path: Path, column: str, kind: str) -> None:
    table = opened(path)
    if kind.startswith("IVF"):
        table.create_index(index_type=kind, num_partitions=2, num_sub_vectors=2)
    elif kind == "INVERTED":
        table.create_fts_index(column, use_tantivy=False, replace=True)
    else:
        table.create_scalar_index(column, index_type=kind)


def keys(path: Path, query: dict[str, Any]) -> list[str]:
    table = opened(path)
    if "vector" in query:
        found = table.search(query["vector"]).nprobes(10).refine_factor(1000).limit(1)
    elif "text" in query:
        found = table.search(query["text"], query_type="fts").limit(10)
    else:
        found = table.search().where(query["where"]).limit(None)
    return sorted(found.select(["key"]).to_arrow()["key"].to_pylist())


def main() -> None:
    warnings.simplefilter("ignore")
    for line in sys.stdin:
        function, path, *arguments = json.loads(line)
        try:
            answer = {"value": globals()[function](Path(path), *arguments)}
        except BaseException as error:  # a panic in Lance is no Exception
            answer = {"error": f"{type(error).__name__}: {error}"}
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
