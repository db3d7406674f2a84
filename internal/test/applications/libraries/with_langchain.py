"""An application on LangChain."""

from __future__ import annotations

from typing import Any

from langchain_community.vectorstores import LanceDB
from langchain_core.embeddings import Embeddings

from applications.libraries.adapter import Adapter, Document, Hits
from applications.libraries.embedding import embed
from robustness.client.protocol import serve


class StandIn(Embeddings):
    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return [embed(text) for text in texts]

    def embed_query(self, text: str) -> list[float]:
        return embed(text)


class LangChain(Adapter):
    embedder = StandIn()

    def handle(self) -> Any:
        return self.store.get_table()

    def create(self, documents: list[Document]) -> None:
        self.open()
        self.add(documents)

    def open(self) -> None:
        self.store = LanceDB(uri=self.uri, table_name=self.name, embedding=self.embedder, mode="append")

    def add(self, documents: list[Document]) -> None:
        metadata = [{"kind": d["kind"], "source": d["id"]} for d in documents]  # its loaders name a source
        self.store.add_texts([d["text"] for d in documents], metadata, [d["id"] for d in documents])

    def upsert(self, document: Document) -> None:
        self.delete(document["id"])
        self.add([document])

    def delete(self, key: str) -> None:
        self.store.delete([key])

    def search(self, text: str, limit: int, kind: str) -> Hits:
        where = {"metadata.kind": kind} if kind else None
        found = self.store.similarity_search_with_score(text, limit, where, prefilter=True)
        return [(document.page_content, score) for document, score in found]

    def hybrid(self, text: str, limit: int) -> Hits:
        """Search the text only: LanceDB no longer accepts LangChain's hybrid query."""
        found = self.store.similarity_search_with_score(text, limit, query_type="fts")
        return [(document.page_content, None) for document in found]  # it has no scores for such a search


serve(LangChain)
