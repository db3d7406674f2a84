"""A copy of the table, with the commands and the application that work on it."""

from __future__ import annotations

import json
import os
import re
import shutil
import statistics
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from keepers import PATIENCE, Cost, Ours
from workload import KINDS, WRITES, Call, Workload

SCALAR_INDEXES = ("--index", "key", "--index", "tenant", "--index", "path")
VECTOR_INDEX = ("--index", "vector", "--metric", "cosine", "--filter", "tenant")
PLAN_LOG = "error,lance_datafusion_exec::exec=debug"
READS = 100  # timed calls of each kind
CHANGES = 50
BUDGET = 8000  # CPU milliseconds, after which a twin that scans has been timed enough


@dataclass(frozen=True)
class Answer:
    result: Any
    cpu: float  # milliseconds, of all threads of the application
    elapsed: float


@dataclass(frozen=True)
class App:
    process: subprocess.Popen[str]
    log: Path

    def send(self, call: Call) -> Answer:
        assert self.process.stdout
        print(json.dumps(call), file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        if not line:
            raise SystemExit(f"the application has ended\n{self.log.read_text()}")
        answer = Answer(**json.loads(line))
        if not answer.result:
            raise SystemExit(f"a {call[0]} in {self.log.stem} found no rows")
        return answer


class Twin(Ours):
    def copy(self, name: str) -> Twin:
        """Link the table's files, which never change, and leave out its rule."""
        database = self.database.with_name(name)
        shutil.copytree(self.database / "items.lance", database / "items.lance", copy_function=os.link)
        return Twin(database, self.program, self.python)

    def run(self, *flags: str) -> Cost:
        return self.execute(self.program, "run", self.database, *flags, "--python", self.python, "-o", "json")

    @contextmanager
    def app(self, *, learn: bool = False, log_setting: str = "error") -> Iterator[App]:
        command = [sys.executable, "-B", Path(__file__).with_name("app.py"), self.database]
        if learn:
            command = [self.program, "learn", self.database, "--yes", "--python", self.python, "--", *command]
        log = self.database.with_suffix(".log")
        env = os.environ | {"LANCEDB_LOG": log_setting}
        pipe = subprocess.PIPE
        with (
            log.open("w") as errors,
            subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=errors, env=env, text=True) as process,
        ):
            yield App(process, log)
            process.communicate(timeout=PATIENCE)

    def indexes(self) -> dict[str, Any]:
        return {index.name: index for index in self.open().list_indices()}

    def indexes_used(self, calls: dict[str, Call]) -> dict[str, set[str]]:
        """Read them in Lance's log, so that lancemaster is not its own witness."""
        on_key = {name for name, index in self.indexes().items() if index.columns == ["key"]}
        used = {}
        with self.app(log_setting=PLAN_LOG) as app, app.log.open() as log:
            for kind, call in calls.items():
                app.send(call)
                plans = log.read()
                used[kind] = set(re.findall(r"(?:ANNSubIndex: name=|ScalarIndexQuery: .*@)(\w+)", plans))
                if "IndexedLookup" in plans:  # of an upsert, which does not name its index
                    used[kind] |= on_key
        return used


@contextmanager
def apps(twins: Sequence[Twin]) -> Iterator[dict[str, App]]:
    """Give each twin a process, so that none shares a cache or a heap."""
    with ExitStack() as stack:
        yield {twin.database.name: stack.enter_context(twin.app()) for twin in twins}


def take_turns(running: dict[str, App], workload: Workload, kind: str) -> dict[str, list[Answer]]:
    """Send each call to all twins in a changing order, so that all meet the same machine."""
    answers: dict[str, list[Answer]] = {name: [] for name in running}
    for call in workload.calls(kind, CHANGES if kind in WRITES else READS):
        for name in workload.random.permutation(list(running)):
            if kind in WRITES or sum(answer.cpu for answer in answers[name]) < BUDGET:
                answers[name].append(running[name].send(call))
    return answers


def cpu_medians(running: dict[str, App], workload: Workload) -> dict[str, dict[str, float]]:
    """Return the milliseconds of each kind of call for each twin. Reads come first, while all rows are indexed."""
    medians: dict[str, dict[str, float]] = {name: {} for name in running}
    for kind in KINDS:
        for name, answers in take_turns(running, workload, kind).items():
            medians[name][kind] = statistics.median(answer.cpu for answer in answers)
    return medians
