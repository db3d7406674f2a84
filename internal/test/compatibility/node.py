"""The part of Python's lancedb that the probes use, served by a Node client. One table is open at a time."""

from __future__ import annotations

import base64
import functools
import json
import re
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pyarrow as pa

# Stand-ins for lancedb's modules, in which the probes look for optional features.
index = SimpleNamespace()
query = SimpleNamespace()


class NodeError(Exception):
    pass


@functools.cache
def server() -> subprocess.Popen[str]:
    command = ["node", str(Path(__file__).with_suffix(".mjs")), sys.argv[1]]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def call(method: str, **parameters: object) -> Any:
    node = server()
    assert node.stdout
    print(json.dumps([method, parameters]), file=node.stdin, flush=True)
    line = node.stdout.readline()
    if not line:
        server.cache_clear()
        raise NodeError("the client has crashed")
    answer = json.loads(line)
    if "error" in answer:
        raise NodeError(answer["error"])
    return answer["value"]


def encode(rows: pa.Table) -> str:
    sink = pa.BufferOutputStream()
    with pa.ipc.new_stream(sink, rows.schema) as writer:
        writer.write_table(rows)
    return base64.b64encode(sink.getvalue()).decode()


def camel_case(name: str) -> str:
    return re.sub(r"_(.)", lambda letter: letter[1].upper(), name)


class Query:
    def __init__(self, **parts: Any) -> None:
        self.parts = parts

    def _with(self, **parts: Any) -> Query:
        return Query(**self.parts | parts)

    def where(self, sql: str, prefilter: bool = True) -> Query:
        return self._with(where=sql, postfilter=not prefilter)

    def select(self, columns: list[str]) -> Query:
        return self._with(select=columns)

    def limit(self, rows: int) -> Query:
        return self._with(limit=rows)

    def offset(self, rows: int) -> Query:
        return self._with(offset=rows)

    def distance_type(self, metric: str) -> Query:
        return self._with(metric=metric)

    def refine_factor(self, factor: int) -> Query:
        return self._with(refine=factor)

    def ef(self, beam: int) -> Query:
        return self._with(ef=beam)

    def distance_range(self, lower_bound: float | None = None, upper_bound: float | None = None) -> Query:
        return self._with(range=[lower_bound, upper_bound])

    def to_arrow(self) -> pa.Table:
        found = call("query", **self.parts)
        if "stream" in found:
            return pa.ipc.open_stream(base64.b64decode(found["stream"])).read_all()
        if found["rows"]:
            return pa.Table.from_pylist(found["rows"])
        return pa.table({name: [] for name in self.parts["select"]})


@dataclass
class Merge:
    key: str
    inserts: bool = False

    def when_matched_update_all(self) -> Merge:
        return self

    def when_not_matched_insert_all(self) -> Merge:
        return Merge(self.key, inserts=True)

    def execute(self, rows: pa.Table, **_: object) -> None:
        call("merge", key=self.key, rows=encode(rows), inserts=self.inserts)


class Table:
    def search(self, wanted: Any = None, **_: object) -> Query:
        if wanted is None:
            return Query()
        return Query(text=wanted) if isinstance(wanted, str) else Query(vector=wanted.tolist())

    def count_rows(self, where: str | None = None) -> int:
        return int(call("count", where=where))

    def add(self, rows: pa.Table, **_: object) -> None:
        call("add", rows=encode(rows))

    def delete(self, where: str) -> None:
        call("delete", where=where)

    def update(self, where: str, values: dict[str, object]) -> None:
        call("update", where=where, values=values)

    def merge_insert(self, key: str) -> Merge:
        return Merge(key)

    def list_indices(self) -> object:
        return call("indexes")

    def optimize(self) -> None:
        call("optimize")

    def create_scalar_index(self, column: str, index_type: str, **options: object) -> None:
        named = {camel_case(name): value for name, value in options.items()}
        call("index", column=column, type=index_type, options=named)

    def create_index(self, vector_column_name: str, index_type: str, metric: str = "l2", **options: object) -> None:
        self.create_scalar_index(vector_column_name, index_type, distance_type=metric, **options)

    def create_fts_index(self, column: str, use_tantivy: bool, **options: object) -> None:
        assert not use_tantivy
        self.create_scalar_index(column, "INVERTED", **options)


@dataclass
class Connection:
    folder: Path
    storage_options: dict[str, str] = field(default_factory=dict)

    def open_table(self, name: str) -> Table:
        call("open", folder=str(self.folder), name=name)
        return Table()

    def create_table(self, name: str, schema: pa.Schema) -> Table:
        empty = encode(schema.empty_table())
        call("create", folder=str(self.folder), name=name, rows=empty, options=self.storage_options or None)
        return Table()


connect = Connection
