"""One start of an application on a table, from its first request to its exit. A wrapper may stand in between."""

from __future__ import annotations

import json
import os
import select
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from processes import PATIENCE, Failed, running
from quality import Hits

Command = Sequence[str | Path]


def learn_command(program: Path, folder: Path, *flags: str) -> Command:
    """Return the wrapper that learns from an application."""
    return [program, "learn", folder, "--yes", *flags, "--python", sys.executable, "--"]


class Session:
    """Speaks the protocol of libraries/adapter.py."""

    def __init__(self, process: subprocess.Popen, table: Path) -> None:
        self.process = process
        self.table = table

    @classmethod
    def variables(cls, table: Path) -> dict[str, str]:
        return {}

    @classmethod
    @contextmanager
    def start(cls, command: Command, table: Path, log: Path, **variables: str) -> Iterator[Session]:
        """Run the command, and end it by closing its input. It must then exit with 0, and have printed only answers."""
        environment = {**os.environ, **cls.variables(table), **variables}
        pipe = subprocess.PIPE
        with log.open("w") as out, running(*command, stdin=pipe, stdout=pipe, stderr=out, env=environment) as process:
            yield cls(process, table)
            process.stdin.close()
            status = process.wait(PATIENCE)
            surplus = process.stdout.read()
        if status or surplus:
            raise Failed(f"the exit status is {status}, and stdout ends with {surplus!r}; see {log}")

    def send(self, message: Any) -> None:
        print(json.dumps(message), file=self.process.stdin, flush=True)

    def receive(self) -> dict[str, Any]:
        ready, _, _ = select.select([self.process.stdout], [], [], PATIENCE)
        line = self.process.stdout.readline() if ready else ""
        try:
            answer = json.loads(line)
        except ValueError:
            raise Failed(f"the application on {self.table} answers {line!r}") from None
        if "error" in answer:
            raise Failed(f"a call on {self.table} fails: {answer['error']}")
        return answer

    def call(self, method: str, **arguments: Any) -> Any:
        self.send([method, str(self.table), arguments])
        return self.receive()["value"]

    def create(self, documents: list[dict[str, Any]]) -> None:
        self.call("create", documents=documents)

    def open(self) -> None:
        self.call("open")

    def search(self, **query: Any) -> Hits:
        return self.call("search", **query)


class McpSession(Session):
    """Speaks MCP with mcp-local-rag, which ingests files. Each kind of document has its own folder."""

    requests = 0

    @classmethod
    def variables(cls, table: Path) -> dict[str, str]:
        files = files_of(table)
        files.mkdir(parents=True, exist_ok=True)
        return {"DB_PATH": str(table.parent), "BASE_DIR": str(files), "CACHE_DIR": str(files.with_name("models"))}

    def request(self, method: str, **parameters: Any) -> dict[str, Any]:
        self.requests += 1
        self.send({"jsonrpc": "2.0", "id": self.requests, "method": method, "params": parameters})
        answer = self.receive()
        if answer.get("id") != self.requests or answer["result"].get("isError"):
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
            file = files_of(self.table) / kind / "notes.txt"
            file.parent.mkdir()
            file.write_text("\n\n".join(texts))
            self.call("ingest_file", filePath=str(file))

    def open(self) -> None:
        client = {"name": "applications", "version": "1"}
        self.request("initialize", protocolVersion="2025-06-18", capabilities={}, clientInfo=client)
        self.send({"jsonrpc": "2.0", "method": "notifications/initialized"})

    def search(self, **query: Any) -> Hits:
        scope = {"scope": str(files_of(self.table) / query["kind"])} if query["kind"] else {}
        found = self.call("query_documents", query=query["text"], limit=query["limit"], **scope)
        return [(hit["text"], hit["score"]) for hit in found]


def files_of(table: Path) -> Path:
    """Return the folder of the ingested files, which the copies of a table share."""
    return table.parents[1] / "files"
