"""A copy of the table, with the commands and the application that work on it."""

from __future__ import annotations

import os
import re
import shutil
import statistics
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from learn.workload import KINDS, WRITES, Call, Workload
from life.keepers import PATIENCE, Ours
from robustness import require
from robustness.client import Client, Handle
from robustness.meter import Usage
from robustness.processes import learn_command

SCALAR_INDEXES = ("--index", "key", "--index", "tenant", "--index", "path")
VECTOR_INDEX = ("--index", "vector", "--metric", "cosine", "--filter", "tenant")
PLAN_LOG = "error,lance_datafusion_exec::exec=debug"
READS = 100  # timed calls of each kind
CHANGES = 50
BUDGET = 4  # CPU seconds, after which a twin that scans has been timed enough

Medians = dict[str, dict[str, float]]


def send(app: Handle, call: Call) -> Usage:
    function, arguments = call
    usage = Usage(**app.timed(function=function, **arguments))
    require(usage.value, f"a {function} has found no rows", app.table)
    return usage


class Twin(Ours):
    def run(self, *flags: str) -> Usage:
        """Compact too, so that twins differ only in their indexes."""
        return super().run(*flags, "--keep-versions", "7d")

    def copy(self, name: str) -> Twin:
        """Link the table's files, which never change, and leave out its rule."""
        twin = Twin(self.database.with_name(name))
        shutil.copytree(self.table, twin.table, copy_function=os.link)
        return twin

    @contextmanager
    def app(self, *, learn: bool = False, log_setting: str = "error") -> Iterator[Handle]:
        wrapper = learn_command(self.database) if learn else ()
        log = self.database.with_suffix(".log")
        log.write_text("")
        with Client.of(Path(sys.prefix), *wrapper, log=log, patience=PATIENCE, LANCEDB_LOG=log_setting) as client:
            app = Handle(client, self.table, "open")
            app.open()
            yield app
            client.finish()

    def indexes(self) -> dict[str, Any]:
        return {index.name: index for index in self.open().list_indices()}

    def indexes_used(self, calls: dict[str, Call]) -> dict[str, set[str]]:
        """Read them in Lance's log, so that lancemaster is not its own witness."""
        on_key = {name for name, index in self.indexes().items() if index.columns == ["key"]}
        used = {}
        with self.app(log_setting=PLAN_LOG) as app, app.client.log.open() as log:
            for kind, call in calls.items():
                send(app, call)
                plans = log.read()
                used[kind] = set(re.findall(r"(?:ANNSubIndex: name=|ScalarIndexQuery: .*@)(\w+)", plans))
                if "IndexedLookup" in plans:  # of an upsert, which does not name its index
                    used[kind] |= on_key
        return used


@contextmanager
def apps(twins: Sequence[Twin]) -> Iterator[dict[str, Handle]]:
    """Give each twin a process, so that none shares a cache or a heap."""
    with ExitStack() as stack:
        yield {twin.database.name: stack.enter_context(twin.app()) for twin in twins}


def take_turns(running: dict[str, Handle], workload: Workload, kind: str) -> dict[str, list[Usage]]:
    """Send each call to all twins in a changing order, so that all meet the same machine."""
    answers: dict[str, list[Usage]] = {name: [] for name in running}
    for call in workload.calls(kind, CHANGES if kind in WRITES else READS):
        for name in workload.random.permutation(list(running)):
            if kind in WRITES or sum(answer.cpu for answer in answers[name]) < BUDGET:
                answers[name].append(send(running[name], call))
    return answers


def cpu_medians(running: dict[str, Handle], workload: Workload, kinds: Sequence[str] = KINDS) -> Medians:
    """Return the milliseconds of each kind of call for each twin. Reads come first, while all rows are indexed."""
    medians: Medians = {name: {} for name in running}
    for kind in kinds:
        for name, answers in take_turns(running, workload, kind).items():
            medians[name][kind] = 1000 * statistics.median(answer.cpu for answer in answers)
    return medians
