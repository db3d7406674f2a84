"""An application on langroid's vector store."""

from __future__ import annotations

import sys
from typing import Any
from unittest.mock import patch

from applications.libraries.adapter import Adapter, Document, Hits
from applications.libraries.embedding import DIMENSION, vector
from robustness.client.protocol import serve


def stay_offline(event: str, arguments: tuple[Any, ...]) -> None:
    if event in ("socket.getaddrinfo", "socket.connect"):
        raise PermissionError(f"the application is offline: {event}{arguments}")


sys.addaudithook(stay_offline)
with patch("tiktoken.encoding_for_model"):  # the import would download a tokenizer, which the store does not use
    from langroid.embedding_models.base import EmbeddingModel
    from langroid.mytypes import DocMetaData, EmbeddingFunction
    from langroid.mytypes import Document as LangroidDocument
    from langroid.vector_store.lancedb import LanceDB, LanceDBConfig


class StandIn(EmbeddingModel):
    embedding_dims = DIMENSION

    def embedding_fn(self) -> EmbeddingFunction:
        return lambda texts: [vector(text, unit=False) for text in texts]


def convert(document: Document) -> LangroidDocument:
    return LangroidDocument(content=document["text"], metadata=DocMetaData(id=document["id"], source=document["kind"]))


class Langroid(Adapter):
    def create(self, documents: list[Document]) -> None:
        self.open()
        self.store.add_documents([convert(document) for document in documents])

    def open(self) -> None:
        self.store = LanceDB(LanceDBConfig(storage_path=self.uri, collection_name=self.name, embedding_model=StandIn()))

    def search(self, text: str, limit: int, kind: str) -> Hits:
        found = self.store.similar_texts_with_scores(text, limit, f"metadata.source = '{kind}'" if kind else None)
        self.store.get_documents_by_ids([found[0][0].id()])  # as its agents do for the context of a hit
        return [(document.content, 1 - similarity) for document, similarity in found]


serve(Langroid)
