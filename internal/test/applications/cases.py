"""The applications, and how their tables are maintained."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from applications import profiles
from applications.profiles import Profile
from robustness.client import Client

HERE = Path(__file__).parent
PAGE = HERE.parents[2] / "docs/applications.md"
README_FLAGS = ("--index", "vector", "--recall", "0.95")
RETENTION = 3  # seconds
FEW = 2000  # rows; they get an exact index, which is built much sooner
MOST_FLAGS = 2  # applications for which the README's line is not enough


@dataclass(frozen=True, eq=False)
class Library:
    """An application: the real library behind an adapter, or a profile on a generic client."""

    name: str
    title: str  # in the manual, and in what lancemaster recognizes
    profile: Profile | None = None
    client: str = ""  # the environment of a profile; a library has one of its name
    known: bool = True  # lancemaster recognizes its tables
    learned: bool = False  # its columns do not tell its metric, so the README's line follows a learn
    rows: int = 0  # if it needs fewer than its case has
    indexable: bool = True  # its client can use some vector index without faults
    has_recipe: bool = True
    hybrid: bool = True
    replaces_index: bool = False  # it rebuilds the full-text index on an open handle, within a search
    optimizes: bool = False  # by itself, between two writes
    stale: bool = True  # without the recipe, its handle does not use a vector index that was built later
    flag: str = ""  # that it may need, along with the recipe, to get what the cron job gives

    def command(self, environments: Path) -> list[str | Path]:
        if self.profile:
            return list(Client.of(environments / self.client).command)
        adapter = f"applications.libraries.with_{self.name.replace('-', '_')}"
        return [environments / self.name / "bin/python", "-B", "-m", adapter]

    def recipe(self) -> str:
        """Return the first code block below its heading."""
        found = re.search(rf"^#+ {self.title}\n[^#]*?^```\w+\n(.*?)^```$", PAGE.read_text(), re.MULTILINE | re.DOTALL)
        if not found:
            raise LookupError(f"{PAGE} has no recipe for {self.title}")
        return found[1]


def played(name: str, title: str, profile: Profile, client: str, **traits: Any) -> Library:
    traits.update(hybrid=bool(profile.text_search), optimizes=bool(profile.optimizes_every))
    return Library(name, title, profile, client, has_recipe=False, stale=False, **traits)


LIBRARIES = [
    Library("lancedb", "LanceDB for Python", profiles.PLAIN, "lancedb", known=False),
    Library("typescript", "LanceDB for TypeScript", profiles.PLAIN, "node-0.42.1", known=False, rows=FEW),
    Library("llama-index", "LlamaIndex", replaces_index=True, flag="--fresh-handles"),
    Library("langchain", "LangChain", stale=False, learned=True),  # it opens the table for each call
    Library("agno", "Agno", replaces_index=True, flag="--fresh-handles", learned=True),
    Library("graphrag", "GraphRAG", hybrid=False, stale=False, learned=True),  # its own index covers no row
    Library("crewai", "CrewAI", hybrid=False, optimizes=True),
    played("continue", "Continue", profiles.CONTINUE, "vectordb-0.4.20", rows=FEW, indexable=False),
    played("anythingllm", "AnythingLLM", profiles.ANYTHINGLLM, "node-0.15.0", rows=FEW),
    played("mastra", "Mastra", profiles.MASTRA, "node-0.22.3", rows=FEW),
    played("kilocode", "Kilo Code", profiles.KILOCODE, "node-0.26.2"),
    played("memory-lancedb-pro", "memory-lancedb-pro", profiles.MEMORY_PRO, "node-0.26.2", rows=FEW, learned=True),
    played("openclaw", "OpenClaw", profiles.OPENCLAW, "node-0.40.0"),
    played("cognee", "cognee", profiles.COGNEE, "lancedb-0.39.0"),
    played("haiku", "haiku.rag", profiles.HAIKU, "lancedb-0.39.0", rows=FEW, learned=True),
    played("haiku-indexed", "haiku.rag", profiles.HAIKU_INDEXED, "lancedb-0.39.0", rows=FEW, learned=True),
    played("pr-agent", "PR-Agent", profiles.PR_AGENT, "lancedb", learned=True),
]
assert sum(bool(library.flag) for library in LIBRARIES) <= MOST_FLAGS


@dataclass(frozen=True)
class Case:
    name: str
    rows: int
    cleans: bool  # the retention passes after each run
    recipe: bool = False
    hybrid: bool = True
    cron: bool = False  # a third copy is under a cron job, and each application has a run of its own

    def flags(self) -> list[str]:
        retention = f"{RETENTION}s" if self.cleans else "7d"
        return [*README_FLAGS, f"--keep-versions={retention}", *["--fresh-handles"] * self.recipe]

    def fits(self, library: Library) -> bool:
        return self.cron or (library.has_recipe and (self.hybrid or library.replaces_index))


CASES = [
    Case("readme", 12_000, cleans=False, cron=True),  # enough rows for a quantized index
    Case("cleanup", FEW, cleans=True),
    Case("vectors", FEW, cleans=True, hybrid=False),  # hybrid searches keep these libraries' tables from compaction
    Case("recipe", FEW, cleans=True, recipe=True),
]
