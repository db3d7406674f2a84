"""One start of an application on a table, from its first request to its exit. A wrapper may stand in between."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from applications.player import Player
from applications.quality import Hits
from robustness import Failed
from robustness.client import Client, Handle

Command = Sequence[str | Path]


@contextmanager
def session(command: Command, table: Path, log: Path, kind: Any, **variables: str) -> Iterator[Any]:
    """Yield the create, open and search of a Library or a Lesson. Its process must then exit in order."""
    with Client(*command, log=log, **variables) as client:
        app = Player(kind.profile, client) if kind.profile else client
        yield McpSession(client, table) if getattr(kind, "mcp", False) else Handle(app, table, "writer")
        client.finish()


class McpSession:
    """Speaks MCP with mcp-local-rag, which ingests files. Each kind of document has its own folder."""

    def __init__(self, client: Client, table: Path) -> None:
        self.client = client
        self.requests = 0
        self.files = table.parents[1] / "files"  # the copies of a table share them
        self.files.mkdir(parents=True, exist_ok=True)
        models = self.files.with_name("models")
        client.variables |= {"DB_PATH": str(table.parent), "BASE_DIR": str(self.files), "CACHE_DIR": str(models)}

    def request(self, method: str, **parameters: Any) -> dict[str, Any]:
        self.requests += 1
        answer = self.client.exchange({"jsonrpc": "2.0", "id": self.requests, "method": method, "params": parameters})
        if "error" in answer or answer.get("id") != self.requests or answer["result"].get("isError"):
            raise Failed(f"request {self.requests}, {method}, is answered with {answer}")
        return answer["result"]

    def call(self, method: str, **arguments: Any) -> Any:
        return json.loads(self.request("tools/call", name=method, arguments=arguments)["content"][0]["text"])

    def create(self, documents: list[dict[str, Any]]) -> None:
        self.open()
        paragraphs = defaultdict(list)
        for document in documents:
            paragraphs[document["kind"]].append(document["text"])
        for kind, texts in paragraphs.items():
            file = self.files / kind / "notes.txt"
            file.parent.mkdir()
            file.write_text("\n\n".join(texts))
            self.call("ingest_file", filePath=str(file))

    def open(self) -> None:
        client = {"name": "applications", "version": "1"}
        self.request("initialize", protocolVersion="2025-06-18", capabilities={}, clientInfo=client)
        self.client.send({"jsonrpc": "2.0", "method": "notifications/initialized"})

    def search(self, **query: Any) -> Hits:
        scope = {"scope": str(self.files / query["kind"])} if query["kind"] else {}
        found = self.call("query_documents", query=query["text"], limit=query["limit"], **scope)
        return [(hit["text"], hit["score"]) for hit in found]
