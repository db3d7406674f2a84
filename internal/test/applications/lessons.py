"""The applications whose queries lancemaster has to learn."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from applications import profiles
from applications.cases import FEW, HERE, Library
from applications.profiles import Profile
from applications.sessions import Command

MANY = 28_000  # rows; scalar indexes are due at 25,000, and mcp-local-rag joins some documents


@dataclass(frozen=True)
class Lesson:
    name: str
    command: Callable[[Path], Command]  # from the folder of the environments
    metric: str  # of its scores on an untouched table
    rows: int = FEW
    filters: bool = True  # half of its searches have a filter
    repeats: int = 1  # it sends each search so many times
    indexed: tuple[str, ...] = ()  # the columns that must get a scalar index
    before: tuple[str, ...] | None = None  # the README's line comes first, and leaves vector indexes for these metrics
    profile: Profile | None = None
    keywords: bool = False  # its searches have words of the documents, and its scores must stay exactly
    mcp: bool = False  # it speaks that protocol
    table: str = "items.lance"


def langroid(environments: Path) -> Command:
    return Library("langroid", "langroid").command(environments)


def langchain_js(environments: Path) -> Command:
    return ["node", HERE / "libraries/with_langchain_js.mjs", environments / "langchain-js"]


def mcp_local_rag(environments: Path) -> Command:
    server = environments / "mcp-local-rag/node_modules/mcp-local-rag/dist/index.js"
    return ["node", "--import", HERE / "libraries/hook.mjs", server]


def mistakable(name: str, profile: Profile, client: str, before: tuple[str, ...]) -> Lesson:
    """Play a profile that has the columns of an application with another metric."""
    command = Library(name, name, profile, client).command
    return Lesson(name, command, profile.metric or "l2", filters=bool(profile.filter), before=before, profile=profile)


LESSONS = [
    Lesson(
        "learn-mcp-local-rag",
        mcp_local_rag,
        "dot",
        MANY,
        indexed=("filePath",),  # id can be a key, and lancedb 0.38 has no safe index for one
        keywords=True,
        mcp=True,
        table="chunks.lance",
    ),
    Lesson("learn-langroid", langroid, "cosine", MANY, repeats=2, indexed=("metadata.source", "id")),
    Lesson("learn-langchain-js", langchain_js, "l2", filters=False),
    mistakable("learn-memory-pro-1.0", profiles.MEMORY_PRO_1_0, "node-0.26.2", before=("l2",)),
    mistakable("learn-memory-pro-1.0-indexed", profiles.MEMORY_PRO_1_0_INDEXED, "node-0.26.2", before=("l2",)),
    mistakable("learn-payload", profiles.PAYLOAD, "lancedb-0.25.3", before=()),
]
