"""An application on LanceDB itself."""

from __future__ import annotations

from typing import Any

import lancedb

from adapter import Adapter, Document, Hits
from embedding import embed


def rows(documents: list[Document]) -> list[Document]:
    return [{**document, "vector": embed(document["text"])} for document in documents]


class LanceDB(Adapter):
    def handle(self) -> Any:
        return self.store

    def create(self, documents: list[Document]) -> None:
        self.store = lancedb.connect(self.uri).create_table(self.name, rows(documents))
        self.store.create_fts_index("text")

    def open(self) -> None:
        self.store = lancedb.connect(self.uri).open_table(self.name)

    def add(self, documents: list[Document]) -> None:
        self.store.add(rows(documents))

    def upsert(self, document: Document) -> None:
        self.store.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(rows([document]))

    def delete(self, key: str) -> None:
        self.store.delete(f"id = '{key}'")

    def search(self, text: str, limit: int, kind: str) -> Hits:
        query = self.store.search(embed(text)).limit(limit)
        if kind:
            query = query.where(f"kind = '{kind}'")
        return [(row["text"], row["_distance"]) for row in query.to_list()]

    def hybrid(self, text: str, limit: int) -> Hits:
        query = self.store.search(query_type="hybrid").vector(embed(text)).text(text).limit(limit)
        return [(row["text"], None) for row in query.to_list()]


LanceDB.serve()
