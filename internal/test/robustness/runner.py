"""Starts histories, finds out whose fault a failure is, and shrinks it.

If a step of an older application fails, its own steps are replayed on a twin that meets neither lancemaster nor damage,
and again without those that a restore or a rollback took back. The history is excused only if a twin fails alike and
passes with the current release, where a wrong step or model would fail too. Current releases are never excused.
"""

import contextlib
import itertools
import os
import shutil
import tempfile
import threading
import time
from collections.abc import Iterable
from pathlib import Path

from robustness.batch import Engines
from robustness.client import Client
from robustness.drivers.engine import Engine
from robustness.drivers.program import Program
from robustness.history import APPLICATION, History, Taken
from robustness.processes import BIN
from robustness.steps import traits_of
from robustness.table import CURRENT_NODE_RELEASE, CURRENT_RELEASE, Table

DRIVERS = ("engine", "master", "s3", "stock", "stock-s3")
MEMORY = "/dev/shm"  # where the engine's syncs take no time
SHRINKING = 120  # the most seconds for one failure
PANIC = "RustPanic"
PANIC_TRIES = 20  # the optimize() of Lance 7 merges a text index in a random order, and panics only in some
# No text search works without an index, so where ours is the first, the twin has the application's to compare with.
STAND_INS = {"build text": "index text if_missing=1"}


class Runner(contextlib.ExitStack):
    """Keeps the processes that histories share. Each thread has its own clients."""

    def __init__(self, drivers: set[str], revision: str) -> None:
        super().__init__()
        self.clients: dict[tuple[int, str], Client] = {}
        self.drivers: dict[str, Engine | Program] = {}
        self.keeps_folders = False  # after a failure
        self.numbers = itertools.count(1)
        for kind in drivers | {"engine"}:
            parent = MEMORY if kind == "engine" and os.access(MEMORY, os.W_OK) else None
            folder = Path(tempfile.mkdtemp(prefix="robustness-", dir=parent))
            self.callback(self.remove, folder)
            self.drivers[kind] = Engine(self, folder, revision) if kind == "engine" else Program(self, folder, kind)
        self.engines = self.enter_context(Engines())

    def remove(self, folder: Path) -> None:
        if not self.keeps_folders:
            shutil.rmtree(folder)

    def client(self, release: str) -> Client:
        key = (threading.get_ident(), release)
        if key not in self.clients:
            self.clients[key] = self.enter_context(Client.of(BIN / "twins" / release))
        return self.clients[key]

    def play(self, first: str, *lines: str | Taken, keep: bool = False) -> History:
        """The first line names the release, the kind of row ids and the driver, as in "lancedb-0.42.1 stable s3"."""
        release, row_ids, kind = header(first)
        driver = self.drivers[kind]
        table = Table(driver, f"h{next(self.numbers)}", release, self, stable=row_ids == "stable")
        history = History(first, table)
        if isinstance(driver, Program) and not driver.stock:
            driver.suspend(table)
        with table.running:
            history.play(lines)
        driver.stages.settle()  # a master that was killed may still be starting
        if driver.master and table.model.rule:
            driver.master("rule", "remove", table.name)
        if isinstance(driver, Program) and table.twin and not history.failure:
            driver.results(table)  # so that the rule's jobs are counted
        if not (keep and history.failure):
            shutil.rmtree(table.path.parent, ignore_errors=True)
            shutil.rmtree(table.aside)
        return history

    def twin_fails(self, history: History) -> bool:
        """Say whether a step of an older application fails alike on a twin that has met neither us nor damage."""
        release, row_ids, _ = header(history.lines[0])
        failed = history.failed_step
        if not failed or not traits_of(failed.line) & APPLICATION or release in (CURRENT_RELEASE, CURRENT_NODE_RELEASE):
            return False
        tries = PANIC_TRIES if PANIC in str(history.failure) else 1
        for twin in dict.fromkeys(map(untouched, (history.taken, history.lineage))):
            steps = (*twin, failed)
            if any(self.play(f"{release} {row_ids}", *steps).signature() == history.signature() for _ in range(tries)):
                history.table.log.append(
                    "    the untouched twin fails alike, so suspect the step, the model or LanceDB"
                )
                return not self.play(f"{CURRENT_RELEASE} {row_ids}", *steps).failure  # or the model may be wrong
        return False

    def shrunk(self, history: History) -> History:
        """Leave out the steps that the failure does not need: runs of them first, then single ones."""
        deadline = time.monotonic() + SHRINKING
        for size in (8, 3, 1):
            for end in range(len(history.lines) - 1, size + 1, -size):
                if end < len(history.lines) and time.monotonic() < deadline:
                    shorter = self.play(*history.lines[: end - size], *history.lines[end:])
                    history = shorter if shorter.signature() == history.signature() else history
        return history


def untouched(steps: Iterable[Taken]) -> tuple[Taken, ...]:
    """Return the application's own steps. Nothing takes the place of our maintenance."""
    own = (step._replace(line=STAND_INS.get(step.line, step.line)) for step in steps)
    return tuple(step for step in own if traits_of(step.line) & APPLICATION)


def header(first: str) -> list[str]:
    return [*first.split(), "engine"][:3]
