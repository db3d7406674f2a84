"""Plays a profile with the plain application of any release, through the methods that the adapters have."""

import math
import re
import shutil
import tempfile
from collections import Counter
from functools import reduce
from pathlib import Path
from typing import Any

import pyarrow as pa

from applications.libraries.embedding import DIMENSION, vector
from applications.profiles import Profile
from applications.quality import Hits
from robustness.client import Client, Handle

Document = dict[str, str]  # id, text and kind


class Player:
    """Stands in for a Client. Each method gets the handle that its call names."""

    def __init__(self, profile: Profile, client: Client) -> None:
        self.profile = profile
        self.client = client
        self.is_vectordb = "vectordb" in Path(client.command[-1]).name
        self.writes: Counter[Path] = Counter()

    def call(self, method: str, path: Path, handle: str, **arguments: Any) -> Any:
        table = Handle(self.client, path, "" if self.profile.handle == "each call" else handle)
        if self.profile.handle == "checked out" and method != "create":
            table.refresh()
        return getattr(self, method)(table, **arguments)

    def fill(self, template: Any, document: Document) -> Any:
        if template is None:
            return vector(document["text"], self.profile.unit) if document["text"] else [0] * DIMENSION
        if isinstance(template, dict):
            return {name: self.fill(value, document) for name, value in template.items()}
        if isinstance(template, list):
            return [self.fill(value, document) for value in template]
        return re.sub(r"\{(\w+)\}", lambda name: document[name[1]], template) if isinstance(template, str) else template

    def rows(self, documents: list[Document]) -> pa.Table | list[dict]:
        filled = [self.fill(self.profile.row, document) for document in documents]
        if "node" in self.client.command:  # its applications leave the schema to the client
            return filled
        types = {field.name: field.type for field in pa.Table.from_pylist(filled[:1]).schema}
        types["vector"] = pa.list_(pa.float32(), DIMENSION)
        schema = pa.schema(pa.field(name, kind, nullable=not self.profile.required) for name, kind in types.items())
        return pa.Table.from_pylist(filled, schema)

    def create(self, table: Handle, documents: list[Document]) -> None:
        profile = self.profile
        table.create(rows=self.rows([{"id": "none", "kind": "", "text": ""}] if profile.placeholder else documents))
        if profile.placeholder:
            table.delete(where=profile.key.format(id="none"))
        for column, options in profile.indexes.items():
            table.index(column=column, **options, **{"metric": profile.index_metric} if column == "vector" else {})
        if profile.placeholder:
            table.append(rows=self.rows(documents))

    def open(self, table: Handle) -> None:
        table.open(consistency=self.profile.consistency)
        if self.profile.optimizes_at_start:
            table.optimize()

    def follow(self, table: Handle, recipe: str) -> None:
        table.follow(recipe=recipe)

    def cron(self, table: Handle) -> None:
        self.client.call("optimize", table.table)

    def written(self, table: Handle) -> None:
        self.writes[table.table] += 1
        if self.profile.optimizes_every and self.writes[table.table] % self.profile.optimizes_every == 0:
            table.optimize()

    def add(self, table: Handle, documents: list[Document], merges: bool = False) -> None:
        if merges or self.profile.adds_by_merge:
            table.upsert(rows=self.rows(documents), key=self.profile.merge_on)
        else:
            table.append(rows=self.rows(documents))
        self.written(table)

    def upsert(self, table: Handle, document: Document) -> None:
        if not self.profile.merge_on:
            self.delete(table, document["id"])
        self.add(table, [document], merges=bool(self.profile.merge_on))

    def delete(self, table: Handle, key: str) -> None:
        table.delete(where=self.profile.key.format(id=key))
        self.written(table)

    def query(self, text: str, relevance: float = 1) -> dict[str, Any]:
        profile = self.profile
        query = {"column": "vector", "near": vector(text, profile.unit, relevance), "limit": profile.limit}
        query |= {"distance_type": profile.metric, "refine_factor": profile.refine, "nprobes": profile.probes}
        query["distance_range"] = profile.sends_range and {"lower_bound": 0, "upper_bound": profile.threshold}
        return {name: value for name, value in query.items() if value}

    def hits(self, found: pa.Table) -> Hits:
        path = self.profile.text.split(".")
        rows = found.select([name for name in found.column_names if name != "vector"]).to_pylist()
        return [(reduce(dict.get, path, row), row.get("_distance")) for row in rows]

    def search(self, table: Handle, limit: int, kind: str, exact: bool = False, **wanted: Any) -> Hits:
        profile = self.profile
        query = self.query(**wanted)
        if kind:
            query |= {"where": profile.filter.format(kind=kind), "prefilter": not profile.postfilter_limit}
            query["limit"] = profile.postfilter_limit or profile.limit
        if exact:
            query |= {"distance_type": profile.index_metric, "bypass_vector_index": {}}
        return [hit for hit in self.hits(table.search(**query)) if hit[1] <= (profile.threshold or math.inf)][:limit]

    def hybrid(self, table: Handle, text: str, limit: int) -> Hits:
        if self.profile.text_search == "text":
            return self.hits(table.search(near=text, limit=limit))
        return self.hits(table.search(**self.query(text) | {"text": text, "limit": limit}))

    def texts(self, table: Handle, fresh: bool) -> list[str]:
        reader = Handle(self.client, table.table) if fresh else table
        found = reader.search(select=self.profile.text.split(".")[:1], limit=reader.count())
        return sorted(text for text, _ in self.hits(found))

    def uses_index(self, table: Handle) -> bool:
        """vectordb shows no plan. Its query uses an index if it fails on a copy without the index's files."""
        if not self.is_vectordb:
            return "ANNSubIndex" in table.search(**self.query(""), plan=True)
        with tempfile.TemporaryDirectory() as folder:
            copy = shutil.copytree(table.table, f"{folder}/t.lance", ignore=shutil.ignore_patterns("_indices"))
            return "_indices" in self.client.exchange(["search", copy, self.query("")]).get("error", "")
