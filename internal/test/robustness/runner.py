"""Starts histories, finds out whose fault a failure is, and shrinks it."""

import contextlib
import itertools
import os
import re
import shutil
import tempfile
import threading
import time
from pathlib import Path

from robustness.client import Client
from robustness.drivers.engine import Engine
from robustness.drivers.program import Program
from robustness.history import APPLICATION, History, Taken
from robustness.processes import BIN
from robustness.steps import traits_of
from robustness.table import CURRENT_RELEASE, Table

DRIVERS = ("engine", "master", "s3", "stock")
MEMORY = "/dev/shm"  # where the engine's syncs take no time
SHRINKING = 120  # the most seconds for one failure
PENDING_REMAPS = "has pending remaps"  # after a deferred compaction, even the current release may refuse to optimize
# What an application does without us: nothing, or more and more of the same work by itself.
EQUIVALENTS = (
    ("^build text", "index text"),  # no text search works without it
    ("^drop ", "drop-index "),
    ("^(maintain optimize|run)", "optimize"),
    ("^(maintain compact|reclaim|repair).*", "optimize"),
)
TWINS = [EQUIVALENTS[:count] for count in range(len(EQUIVALENTS) + 1)]
TWINS.append((*EQUIVALENTS[:2], ("^erase.*", "index text")))  # an erasure rebuilds it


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
            self.callback(lambda folder=folder: self.keeps_folders or shutil.rmtree(folder))
            self.drivers[kind] = Engine(self, folder, revision) if kind == "engine" else Program(self, folder, kind)

    def client(self, release: str) -> Client:
        key = (threading.get_ident(), release)
        if key not in self.clients:
            self.clients[key] = self.enter_context(Client.of(BIN / "twins" / release))
        return self.clients[key]

    def play(self, first: str, *lines: str | Taken, keep: bool = False) -> History:
        """The first line names the release, the kind of row ids and the driver, as in "lancedb-0.42.1 stable s3"."""
        release, row_ids, kind = header(first)
        driver = self.drivers[kind]
        table = Table(driver, f"h{next(self.numbers)}", release, self.client, stable=row_ids == "stable")
        history = History(first, table)
        if kind in ("master", "s3"):
            driver.suspend(table)
        history.play(lines)
        driver.stages.settle()  # a master that was killed may still be starting
        if table.model.rule:
            driver.master("rule", "remove", table.name)
        if not (keep and history.failure):
            shutil.rmtree(table.path.parent, ignore_errors=True)
            shutil.rmtree(table.aside)
        return history

    def twin_fails(self, history: History) -> bool:
        """Say whether a step of the application fails alike on a twin that has met neither lancemaster nor damage."""
        if not traits_of(history.failed_step.line) & APPLICATION:
            return False
        twins = []
        for equivalents, steps in itertools.product(TWINS, (history.taken, history.lineage)):
            own = list(steps)
            for ours, theirs in equivalents:
                own = [step._replace(line=re.sub(ours, theirs, step.line)) for step in own]
            twins.append((*(step for step in own if traits_of(step.line) & APPLICATION), history.failed_step))
        release, row_ids, _ = header(history.lines[0])
        for twin in dict.fromkeys(twins):
            played = self.play(f"{release} {row_ids}", *twin)
            if played.signature() == history.signature():
                if all(PENDING_REMAPS in str(one.failure) for one in (history, played)):
                    return True
                history.table.log.append(
                    "    the untouched twin fails alike, so suspect the step, the model or LanceDB"
                )
                return not self.play(f"{CURRENT_RELEASE} {row_ids}", *twin).failure  # or the model may be wrong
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


def header(first: str) -> list[str]:
    return [*first.split(), "engine"][:3]
