"""The three ways to have a fast table: lancemaster, a cron job, and writing it again."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import lancedb

from large import bare
from life.lives import Model
from robustness import meter
from robustness.meter import Usage
from robustness.processes import PYTHON, lancemaster, run

PATIENCE = 3600  # seconds
INDEXES = ("--index", "vector", "--index", "id:btree", "--index", "text:fts")
COMPRESSED = ("--max-size", "30%")  # as the cron job's index is

CRON = """
import sys, lancedb
from datetime import timedelta
from lancedb.index import BTree, FTS, IvfSq
table = lancedb.connect(sys.argv[1]).open_table("items")
if table.list_indices() or table.count_rows() < 256:
    table.optimize(cleanup_older_than=timedelta(seconds=int(sys.argv[2])))
else:
    for column, config in {"vector": IvfSq(), "id": BTree(), "text": FTS()}.items():
        table.create_index(column, config=config)
"""


class Keeper:
    def __init__(self, database: Path) -> None:
        self.database = database
        self.table = database / "items.lance"

    def open(self) -> Any:
        return lancedb.connect(self.database).open_table("items")

    def execute(self, runner: Callable[..., object], *words: object) -> Usage:
        """Measure a command with the start of its processes. Only the table's new files count as written."""
        before = meter.sizes(self.table)
        usage = meter.measure(runner, *words, patience=PATIENCE)
        return replace(usage, written=sum(size for file, size in meter.sizes(self.table).items() if file not in before))


class Cron(Keeper):
    """Builds one IVF_SQ once the table has enough rows, and calls optimize() ever after."""

    def maintain(self, retention: int) -> Usage:
        return self.execute(run, sys.executable, "-c", CRON, self.database, retention)


class Ours(Keeper):
    def run(self, *flags: str) -> Usage:
        return self.execute(lancemaster, "run", self.database, *flags, "--python", PYTHON)

    def maintain(self, retention: int) -> Usage:
        return self.run(*INDEXES, *COMPRESSED, "--keep-versions", f"{retention}s")


class Fresh(Ours):
    """The same rows, newly written and indexed. lancemaster chooses the index whenever the table has grown by half."""

    chosen: dict[str, Any] | None = None

    def rewrite(self, model: Model) -> None:
        shutil.rmtree(self.database, ignore_errors=True)
        rows = model.rows(*model.contents())
        lancedb.connect(self.database).create_table("items", rows.to_reader(8192), schema=rows.schema)
        if not self.chosen or len(rows) > 1.5 * self.chosen["rows"] or self.chosen["type"] == "IVF_FLAT":
            built = [m for job in self.maintain(PATIENCE).value["jobs"] for m in job["result"].get("measurements", [])]
            self.chosen = next((found for found in built if "recall" in found), None)
            return
        bare.build(self.table, {"vector": self.chosen, "id": {"type": "BTREE"}, "text": {"type": "INVERTED"}}, PATIENCE)
