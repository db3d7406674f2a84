"""An application on GraphRAG's vector store, which trains an IVF_FLAT index on one row and deletes that row."""

from __future__ import annotations

from typing import Any

from graphrag_vectors.filtering import F
from graphrag_vectors.lancedb import LanceDBVectorStore
from graphrag_vectors.vector_store import VectorStoreDocument

from applications.libraries.adapter import Adapter, Document, Hits
from applications.libraries.embedding import DIMENSION, embed
from robustness.client.protocol import serve


def convert(document: Document) -> VectorStoreDocument:
    data = {"text": document["text"], "kind": document["kind"]}
    return VectorStoreDocument(id=document["id"], vector=embed(document["text"]), data=data)


class GraphRAG(Adapter):
    def handle(self) -> Any:
        return self.store.document_collection

    def create(self, documents: list[Document]) -> None:
        self.open()
        self.store.create_index()
        self.add(documents)

    def open(self) -> None:
        fields = {"text": "str", "kind": "str"}
        self.store = LanceDBVectorStore(db_uri=self.uri, index_name=self.name, vector_size=DIMENSION, fields=fields)
        self.store.connect()

    def add(self, documents: list[Document]) -> None:
        self.store.load_documents([convert(document) for document in documents])

    def upsert(self, document: Document) -> None:
        self.store.update(convert(document))

    def delete(self, key: str) -> None:
        self.store.remove([key])

    def search(self, text: str, limit: int, kind: str) -> Hits:
        found = self.store.similarity_search_by_vector(embed(text), limit, filters=F.kind == kind if kind else None)
        return [(hit.document.data["text"], hit.score) for hit in found]


serve(GraphRAG)
