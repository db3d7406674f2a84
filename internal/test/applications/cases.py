"""The libraries, and how their tables are maintained."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).parent
PAGE = HERE.parents[2] / "docs/applications.md"
README_FLAGS = ("--index", "vector", "--recall", "0.95")
RETENTION = 3  # seconds


@dataclass(frozen=True)
class Library:
    name: str  # of its environment
    heading: str  # of its recipe in the manual
    hybrid: bool = True
    replaces_index: bool = False  # it rebuilds the full-text index within a search
    optimizes: bool = False  # by itself
    stale: bool = True  # without the recipe, its handle does not use a vector index that was built later

    def command(self, environment: Path) -> list[str | Path]:
        script = HERE / "libraries" / f"with_{self.name.replace('-', '_')}"
        if self.name == "typescript":
            return ["node", script.with_suffix(".mjs"), environment]
        return [environment / "bin/python", "-B", script.with_suffix(".py")]

    def recipe(self) -> str:
        """Return the first code block below its heading."""
        found = re.search(rf"^#+ {self.heading}\n[^#]*?^```\w+\n(.*?)^```$", PAGE.read_text(), re.MULTILINE | re.DOTALL)
        if not found:
            raise LookupError(f"{PAGE} has no recipe for {self.heading}")
        return found[1]


LIBRARIES = [
    Library("lancedb", "LanceDB for Python"),
    Library("typescript", "LanceDB for TypeScript"),
    Library("llama-index", "LlamaIndex", replaces_index=True),
    Library("langchain", "LangChain", replaces_index=True, stale=False),  # it opens the table for each call
    Library("agno", "Agno", replaces_index=True),
    Library("graphrag", "GraphRAG", hybrid=False, stale=False),  # it has an index of its own, which covers no row
    Library("crewai", "CrewAI", hybrid=False, optimizes=True),
]


@dataclass(frozen=True)
class Case:
    name: str
    rows: int
    cleans: bool  # the retention passes after each run
    recipe: bool = False
    hybrid: bool = True

    def flags(self) -> list[str]:
        return [*README_FLAGS, *[f"--keep-versions={RETENTION}s"] * self.cleans, *["--fresh-handles"] * self.recipe]

    def fits(self, library: Library) -> bool:
        return self.hybrid or library.replaces_index


CASES = [
    Case("readme", 12_000, cleans=False),  # enough rows for a quantized index
    Case("cleanup", 2000, cleans=True),
    Case("vectors", 2000, cleans=True, hybrid=False),  # hybrid searches keep these libraries' tables from compaction
    Case("recipe", 2000, cleans=True, recipe=True),
]
