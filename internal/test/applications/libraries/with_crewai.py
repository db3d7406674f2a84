"""An application on CrewAI's memory, which calls optimize() in a thread when it opens and after every 100 saves."""

from __future__ import annotations

import threading
from typing import Any

from crewai.memory.storage.lancedb_storage import LanceDBStorage
from crewai.memory.types import MemoryRecord

from applications.libraries.adapter import Adapter, Document, Hits
from applications.libraries.embedding import embed
from robustness.client.protocol import serve

PATIENCE = 300  # seconds


def convert(document: Document) -> MemoryRecord:
    text = document["text"]
    return MemoryRecord(id=document["id"], content=text, scope="/" + document["kind"], embedding=embed(text))


def await_optimize() -> None:
    for thread in threading.enumerate():
        if thread.name == "lancedb-compact":
            thread.join(PATIENCE)


class CrewAI(Adapter):
    def handle(self) -> Any:
        return self.store._table

    def text_of(self, row: dict[str, Any]) -> str:
        return row["content"]

    def create(self, documents: list[Document]) -> None:
        self.open()
        self.add(documents)

    def open(self) -> None:
        self.store = LanceDBStorage(self.uri, self.name)
        await_optimize()

    def add(self, documents: list[Document]) -> None:
        self.store.save([convert(document) for document in documents])
        await_optimize()

    def upsert(self, document: Document) -> None:
        self.store.update(convert(document))

    def delete(self, key: str) -> None:
        self.store.delete(record_ids=[key])

    def search(self, text: str, limit: int, kind: str) -> Hits:
        found = self.store.search(embed(text), scope_prefix="/" + kind, limit=limit)
        return [(record.content, score) for record, score in found]


serve(CrewAI)
