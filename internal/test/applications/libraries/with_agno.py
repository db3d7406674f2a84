"""An application on agno."""

from __future__ import annotations

import json
from typing import Any

from agno.knowledge.document import Document as AgnoDocument
from agno.knowledge.embedder import Embedder
from agno.vectordb.lancedb import LanceDb
from agno.vectordb.search import SearchType

from applications.libraries.adapter import Adapter, Document, Hits
from applications.libraries.embedding import DIMENSION, embed
from robustness.client.protocol import serve


class StandIn(Embedder):
    def get_embedding(self, text: str) -> list[float]:
        return embed(text)

    def get_embedding_and_usage(self, text: str) -> tuple[list[float], None]:
        return embed(text), None


def convert(document: Document) -> AgnoDocument:
    return AgnoDocument(content=document["text"], name=document["id"], meta_data={"kind": document["kind"]})


class Agno(Adapter):
    embedder = StandIn(dimensions=DIMENSION)

    def text_of(self, row: dict[str, Any]) -> str:
        return json.loads(row["payload"])["content"]

    def create(self, documents: list[Document]) -> None:
        self.open()
        self.add(documents)

    def open(self) -> None:
        self.store = LanceDb(uri=self.uri, table_name=self.name, embedder=self.embedder)

    def add(self, documents: list[Document]) -> None:
        self.store.insert(documents[0]["id"], [convert(document) for document in documents])

    def upsert(self, document: Document) -> None:
        """Replace a document that was added alone, since agno replaces all that were added together."""
        self.store.upsert(document["id"], [convert(document)])

    def delete(self, key: str) -> None:
        if not self.store.delete_by_name(key):  # it only logs its errors
            raise RuntimeError(f"{key} was not deleted")

    def search(self, text: str, limit: int, kind: str) -> Hits:
        self.store.search_type = SearchType.vector
        if kind:  # it filters the hits afterwards
            return [(found.content, None) for found in self.store.search(text, 10 * limit, {"kind": kind})][:limit]
        return [(found.content, None) for found in self.store.search(text, limit)]

    def hybrid(self, text: str, limit: int) -> Hits:
        self.store.search_type = SearchType.hybrid
        return [(found.content, None) for found in self.store.search(text, limit)]


serve(Agno)
