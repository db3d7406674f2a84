"""An application on llama-index."""

from __future__ import annotations

from typing import Any

from llama_index.core.schema import NodeRelationship, RelatedNodeInfo, TextNode
from llama_index.core.vector_stores.types import MetadataFilter, MetadataFilters, VectorStoreQuery
from llama_index.vector_stores.lancedb import LanceDBVectorStore

from applications.libraries.adapter import Adapter, Document, Hits
from applications.libraries.embedding import embed
from robustness.client.protocol import serve


def node(document: Document) -> TextNode:
    return TextNode(
        id_=document["id"],
        text=document["text"],
        embedding=embed(document["text"]),
        metadata={"kind": document["kind"]},
        relationships={NodeRelationship.SOURCE: RelatedNodeInfo(node_id=document["id"])},
    )


class LlamaIndex(Adapter):
    def create(self, documents: list[Document]) -> None:
        self.open()
        self.add(documents)

    def open(self) -> None:
        self.store = LanceDBVectorStore(uri=self.uri, table_name=self.name)

    def add(self, documents: list[Document]) -> None:
        self.store.add([node(document) for document in documents])

    def upsert(self, document: Document) -> None:
        self.delete(document["id"])
        self.add([document])

    def delete(self, key: str) -> None:
        # The store's own delete puts the key in double quotes, which this LanceDB takes for a column.
        self.store.table.delete(f"doc_id = '{key}'")

    def search(self, text: str, limit: int, kind: str) -> Hits:
        filters = MetadataFilters(filters=[MetadataFilter(key="kind", value=kind)]) if kind else None
        result = self.query(text, limit, filters, "vector")
        return [(found.text, score) for found, score in zip(result.nodes, result.similarities, strict=True)]

    def hybrid(self, text: str, limit: int) -> Hits:
        return [(found.text, None) for found in self.query(text, limit, None, "hybrid").nodes]

    def query(self, text: str, limit: int, filters: MetadataFilters | None, query_type: str) -> Any:
        query = VectorStoreQuery(query_embedding=embed(text), query_str=text, similarity_top_k=limit, filters=filters)
        return self.store.query(query, query_type=query_type)


serve(LlamaIndex)
