"""The three ways to have a fast table: lancemaster, a cron job, and writing it again."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import lancedb

from lives import Model

PATIENCE = 3600  # seconds
INDEXES = ("--index", "vector", "--index", "id:btree", "--index", "text:fts")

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
BUILD = """
import json, sys, lance
ds = lance.dataset(sys.argv[1])
if sys.argv[2]:
    ds.create_index("vector", sys.argv[2], **json.loads(sys.argv[3]))
ds.create_scalar_index("id", "BTREE")
ds.create_scalar_index("text", "INVERTED")
"""


@dataclass(frozen=True)
class Cost:
    cpu: float  # seconds, with the start of each process
    written: int  # bytes of the files that are new afterwards
    output: str


class Keeper:
    def __init__(self, database: Path) -> None:
        self.database = database

    def open(self) -> Any:
        return lancedb.connect(self.database).open_table("items")

    def files(self) -> dict[Path, int]:
        return {file: file.stat().st_size for file in (self.database / "items.lance").rglob("*") if file.is_file()}

    def execute(self, *command: object) -> Cost:
        files, start = self.files(), os.times()
        ran = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=PATIENCE, check=False)
        if ran.returncode:
            raise SystemExit(f"{command} ended with status {ran.returncode}\n{ran.stdout}{ran.stderr}")
        end = os.times()
        cpu = end.children_user + end.children_system - start.children_user - start.children_system
        return Cost(cpu, sum(size for file, size in self.files().items() if file not in files), ran.stdout)


class Cron(Keeper):
    """Builds one IVF_SQ once the table has enough rows, and calls optimize() ever after."""

    def maintain(self, retention: int) -> Cost:
        return self.execute(sys.executable, "-c", CRON, self.database, retention)


class Ours(Keeper):
    def __init__(self, database: Path, program: Path, python: Path) -> None:
        super().__init__(database)
        self.program = program
        self.python = python

    def maintain(self, retention: int) -> Cost:
        flags = (*INDEXES, "--keep-versions", f"{retention}s", "--python", self.python, "-o", "json")
        return self.execute(self.program, "run", self.database, *flags)


class Fresh(Ours):
    """The same rows, newly written and indexed. lancemaster chooses the index whenever the table has grown by half."""

    chosen: dict[str, Any] | None = None

    def rewrite(self, model: Model) -> None:
        shutil.rmtree(self.database, ignore_errors=True)
        rows = model.rows(*model.contents())
        lancedb.connect(self.database).create_table("items", rows.to_reader(8192), schema=rows.schema)
        if not self.chosen or len(rows) > 1.5 * self.chosen["rows"] or self.chosen["type"] == "IVF_FLAT":
            built = [m for job in jobs_of(self.maintain(PATIENCE)) for m in job["result"].get("measurements", [])]
            self.chosen = next((found for found in built if "recall" in found), None)
            return
        pairs = (setting.split("=") for setting in self.chosen["set"])
        settings = json.dumps({name: int(value) for name, value in pairs if name.startswith("num_")})
        self.execute(self.python, "-c", BUILD, self.database / "items.lance", self.chosen["type"], settings)


def jobs_of(run: Cost) -> list[dict[str, Any]]:
    return list(json.loads(run.output)["jobs"])
