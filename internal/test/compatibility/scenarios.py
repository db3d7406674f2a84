"""Damages and repairs a table, or undoes a job, with the engine's guards. Only the application writes to the twin."""

from __future__ import annotations

import json
import os
from collections.abc import Callable
from pathlib import Path

import lance

from compatibility import writes
from compatibility.cases import COMMON, VECTORS, Case
from compatibility.release import Release, index_names
from engine import operations
from engine.outcome import Outcome
from engine.protocol import Supervisor
from robustness import Failed
from robustness.client import Handle
from robustness.drivers import requests
from robustness.model import Result


class NotDone(Exception):
    """The engine refuses the job, or the release cannot prepare it."""


class Scenario:
    def __init__(self, release: Release, case: Case, indexed: Path) -> None:
        self.release = release
        self.case = case
        self.table = release.copy(indexed)
        self.twin = indexed
        self.notes: list[str] = []
        self.recreated: list[str] = []  # index types, by the application

    def repair_by_drop(self) -> None:
        self.twin = self.release.copy(self.table)
        self._write(writes.delete_second_fragment, self.twin)
        os.truncate(self._data_file(1), 0)
        self._repair(strategy="drop-fragments")

    def repair_by_rollback(self) -> None:
        self._write(writes.upsert, self.table)
        os.truncate(self._data_file(-1), 0)
        self._repair(strategy="rollback")

    def repair_of_compaction(self) -> None:
        """A release's own faults vary with the layout, so the twin is compacted unless the repair takes that back."""
        self._write(writes.optimize, self.table)
        compacted = self.release.copy(self.table)
        os.truncate(self._data_file(0), 0)
        self._repair()
        if fragment_ids(self.table) != fragment_ids(self.twin):
            self.twin = compacted
            for kind in self.recreated:  # its own optimize had broken them
                self.release.common_index(compacted, kind)

    def repair_of_manifest(self) -> None:
        written = self._write(writes.upsert, self.table)
        self.twin = self.release.copy(self.table)
        for file in written:
            if file.suffix == ".manifest":
                os.truncate(file, file.stat().st_size // 2)
        self._repair()

    def repair_of_commit(self) -> None:
        for file in self._write(writes.upsert, self.table):
            if file.suffix in (".manifest", ".txn"):
                os.truncate(file, 0)
        self._repair()

    def repair_of_indexes(self) -> None:
        for folder in self.table.glob("_indices/*"):
            os.truncate(max(folder.iterdir(), key=lambda file: file.stat().st_size), 0)
        self._repair()

    def undo_of_drop(self) -> None:
        for name in sorted(index_names(self.table)):
            dropped = self._run("DROP", index_name=name)
            if dropped and not self._undo(dropped):
                self._create_again(name)

    def undo_of_build(self) -> None:
        for kind, column in COMMON.items():
            if f"{column}_idx" not in index_names(self.table):
                continue
            options = {"num_partitions": 1, "metric": "l2"} if kind in VECTORS else {}
            built = self._run("REPLACE", **requests.building(column, kind, options, self.release.lance))
            if built:
                self._undo(built)

    def undo_of_repair(self) -> None:
        file = self._data_file(1)
        content = file.read_bytes()
        os.truncate(file, 0)
        if not self._undo(self._repair(strategy="drop-fragments")):
            raise NotDone
        file.write_bytes(content)

    def _write(self, write: Callable[[Handle, Case], None], table: Path) -> set[Path]:
        """Let the application write, and return the new files."""
        before = set(table.rglob("*"))
        try:
            self.release.use(write, table, self.case)
        except Failed as failure:
            self.notes.append(f"the application's own {write.__name__} fails before any job: {failure}")
            raise NotDone from failure
        return set(table.rglob("*")) - before

    def _data_file(self, position: int) -> Path:
        return self.table / "data" / lance.dataset(self.table).get_fragments()[position].data_files()[0].path

    def _repair(self, **options: str) -> Result:
        """Confirm the plan. The application creates the indexes again that it announces to drop."""
        verified = self._run("VERIFY", integrity_json=json.dumps(options))
        plan = verified.get("integrity", {}).get("plan")
        if not plan:
            raise Failed("VERIFY has found no damage")
        if plan.get("obstacle"):
            self.notes.append(plan["obstacle"])
            raise NotDone
        repaired = self._run("REPAIR", integrity_json=json.dumps(options | {"accept": plan["id"]}))
        if not repaired:
            raise Failed("a plan without an obstacle is refused")
        if repaired["outcome"] == Outcome.STALE:  # as for an index that the application's own optimize has broken
            self.notes.append(repaired["message"])
            return self._repair()
        for step in plan["steps"]:
            if step["action"] == "drop_index":
                self._create_again(step["text"])
        return repaired

    def _create_again(self, text: str) -> None:
        for kind, column in COMMON.items():
            if f"{column}_idx" in text:
                self.notes.append(f"the application has to create its {kind} again")
                self.release.common_index(self.table, kind)
                self.recreated.append(kind)

    def _undo(self, job: Result) -> Result:
        return self._run("UNDO", **requests.undoing(job))

    def _run(self, mutation: str, **fields: object) -> Result:
        """Return the request with its result, or nothing if the job is refused."""
        version = len(list(self.table.glob("_versions/*.manifest")))
        request = requests.of(self.table, mutation, version, self.release.lance, **fields)
        result = operations.run(request, Supervisor())
        if result["outcome"] == Outcome.REFUSED:
            self.notes.append(f"{mutation} refused: {result['message']}")
            return {}
        asks_again = result["outcome"] == Outcome.STALE and result.get("integrity", {}).get("repaired")
        if result["outcome"] != Outcome.DONE and not asks_again:
            raise Failed(f"{mutation}: {result['message']}")
        return dict(request | result)


def fragment_ids(table: Path) -> list[int]:
    return [fragment.fragment_id for fragment in lance.dataset(table).get_fragments()]


SCENARIOS = {
    "repair drop-fragments": Scenario.repair_by_drop,
    "repair rollback": Scenario.repair_by_rollback,
    "repair compaction": Scenario.repair_of_compaction,
    "repair manifest": Scenario.repair_of_manifest,
    "repair manifest and transaction": Scenario.repair_of_commit,
    "repair indexes": Scenario.repair_of_indexes,
    "undo drop": Scenario.undo_of_drop,
    "undo build": Scenario.undo_of_build,
    "undo repair": Scenario.undo_of_repair,
}
