"""What the adapters share."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import lancedb

from applications.libraries.embedding import embed

Document = dict[str, Any]  # id, text and kind
Hits = list[tuple[str, float | None]]  # texts with their scores, the best first


class Adapter:
    """An application with one store, which stays open.

    A subclass calls its library in open, create, add, upsert, delete and search, and in hybrid if it has that.
    """

    store: Any
    embedder: Any = None

    def __init__(self, table: str) -> None:
        self.uri = str(Path(table).parent)
        self.name = Path(table).stem

    def open(self) -> None:
        raise NotImplementedError

    def handle(self) -> Any:
        """Return the LanceDB table that the library would use now."""
        return self.store.table

    def text_of(self, row: dict[str, Any]) -> str:
        return row["text"]

    def follow(self, recipe: str) -> None:
        """Open the store with the code of the manual."""
        self.open()
        variables = {"uri": self.uri, "embedder": self.embedder, "store": self.store}
        exec(recipe, variables)
        self.store = variables["store"]

    def cron(self) -> None:
        """Do what a user would put into cron instead of lancemaster."""
        lancedb.connect(self.uri).open_table(self.name).optimize()

    def texts(self, fresh: bool) -> list[str]:
        table = lancedb.connect(self.uri).open_table(self.name) if fresh else self.handle()
        return sorted(self.text_of(row) for row in table.to_arrow().drop_columns("vector").to_pylist())

    def uses_index(self) -> bool:
        return "ANNSubIndex" in self.handle().search(embed(""), vector_column_name="vector").explain_plan()
