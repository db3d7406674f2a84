"""Plays a profile on LanceDB for Python. Its argument is one of profiles.py, as JSON.

The vectors come with the requests.
"""

from __future__ import annotations

import json
import math
import sys
from datetime import timedelta
from functools import reduce
from types import SimpleNamespace
from typing import Any

import lancedb
import pyarrow as pa

from applications.libraries.adapter import Adapter, Document, Hits
from applications.libraries.embedding import DIMENSION
from robustness.client.protocol import serve

PROFILE = SimpleNamespace(**json.loads(sys.argv[1]))
INDEXES = {
    "text": lambda table, column: table.create_fts_index(column),
    "phrases": lambda table, column: table.create_fts_index(column, with_position=True, remove_stop_words=False),
    "btree": lambda table, column: table.create_scalar_index(column),
    "ivf_pq": lambda table, column: table.create_index(
        PROFILE.index_metric, vector_column_name=column, index_type="IVF_PQ"
    ),
}


def fill(template: Any, document: Document) -> Any:
    if template is None:
        return document["vector"]
    if isinstance(template, dict):
        return {name: fill(value, document) for name, value in template.items()}
    if isinstance(template, list):
        return [fill(value, document) for value in template]
    return template.format_map(document) if isinstance(template, str) else template


def rows(documents: list[Document]) -> pa.Table:
    filled = [fill(PROFILE.row, document) for document in documents]
    types = {field.name: field.type for field in pa.Table.from_pylist(filled[:1]).schema}
    types["vector"] = pa.list_(pa.float32(), DIMENSION)
    schema = pa.schema(pa.field(name, kind, nullable=not PROFILE.required) for name, kind in types.items())
    return pa.Table.from_pylist(filled, schema)


class Generic(Adapter):
    def fresh(self) -> Any:
        interval = None if PROFILE.consistency is None else timedelta(seconds=PROFILE.consistency)
        return lancedb.connect(self.uri, read_consistency_interval=interval).open_table(self.name)

    def handle(self) -> Any:
        return self.fresh() if PROFILE.handle == "each call" else self.store

    def text_of(self, row: dict[str, Any]) -> str:
        return reduce(dict.get, PROFILE.text.split("."), row)

    def create(self, documents: list[Document]) -> None:
        table = lancedb.connect(self.uri).create_table(self.name, rows(documents))
        for column, kind in PROFILE.indexes.items():
            INDEXES[kind](table, column)

    def open(self) -> None:
        self.store = self.fresh()
        if PROFILE.optimizes_at_start:
            self.store.optimize()

    def merge(self, documents: list[Document]) -> None:
        merge = self.handle().merge_insert(PROFILE.merge_on)
        merge.when_matched_update_all().when_not_matched_insert_all().execute(rows(documents))

    def add(self, documents: list[Document]) -> None:
        if PROFILE.adds_by_merge:
            self.merge(documents)
        else:
            self.handle().add(rows(documents))

    def upsert(self, document: Document) -> None:
        if PROFILE.merge_on:
            self.merge([document])
        else:
            self.delete(document["id"])
            self.add([document])

    def delete(self, key: str) -> None:
        self.handle().delete(PROFILE.key.format(id=key))

    def tuned(self, query: Any) -> Any:
        if PROFILE.metric:
            query = query.distance_type(PROFILE.metric)
        if PROFILE.refine:
            query = query.refine_factor(PROFILE.refine)
        if PROFILE.probes:
            query = query.nprobes(PROFILE.probes)
        return query.limit(PROFILE.limit)

    def search(self, vector: list[float], limit: int, kind: str, exact: bool = False) -> Hits:
        query = self.tuned(self.handle().search(vector))
        if kind:
            query = query.where(PROFILE.filter.format(kind=kind))
        if exact:
            query = query.distance_type(PROFILE.index_metric).bypass_vector_index()
        near = [row for row in query.to_list() if row["_distance"] <= (PROFILE.threshold or math.inf)]
        return [(self.text_of(row), row["_distance"]) for row in near[:limit]]

    def hybrid(self, text: str, vector: list[float], limit: int) -> Hits:
        query = self.tuned(self.handle().search(query_type="hybrid").vector(vector).text(text)).limit(limit)
        return [(self.text_of(row), None) for row in query.to_list()]

    def uses_index(self, vector: list[float]) -> bool:
        return "ANNSubIndex" in self.tuned(self.handle().search(vector)).explain_plan()


serve(Generic)
