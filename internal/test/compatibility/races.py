"""Measures which writes fail if a compaction commits first, and checks compactions that carry deletes over.

A write through a handle that has read before the compaction takes the same path in Lance as one that loses the race.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import lance

from compatibility import jobs, rows, writes
from compatibility.cases import NO_INDEX, STABLE, Case
from compatibility.release import PAGED, Release, Wrong, attempt, beside_cron, is_new
from engine.protocol import Supervisor
from engine.request import decode
from engine.safety import compatibility
from robustness import Failed
from robustness.client import Handle
from robustness.drivers import requests

KINDS = (NO_INDEX, "BTREE", "BITMAP", "INVERTED", "IVF_FLAT")
CASES = [Case(kind, features) for kind, features in itertools.product(KINDS, [(), (STABLE,)])]
RACED = [case for case in CASES if case.type in (NO_INDEX, "BTREE")]  # an upsert has another plan if its key is indexed
KEYS = range(58, 64)  # `meddle` deletes one of them, and updates another
WHERE = f"id >= {KEYS.start} AND id < {KEYS.stop}"
WRITES: dict[str, Callable[[Handle, Case], object]] = {
    "append": lambda table, case: table.append(rows=rows.arrow(case, rows.made(case, [900]))),
    "delete": lambda table, _: table.delete(where=WHERE),
    "update": lambda table, _: table.update(where=WHERE, values={"note": 9}),
    "upsert": lambda table, case: table.upsert(rows=rows.arrow(case, rows.made(case, KEYS, 1)), key="id"),
    "partial upsert": lambda table, case: table.upsert(
        rows=rows.arrow(case, rows.made(case, KEYS, 1), ["id", "seed"]), key="id", inserts=False
    ),
}


def is_selected(environment: Path, only: str) -> bool:
    return re.search(only, f"{environment.name} races") is not None


def tables(release: Release, cases: list[Case]) -> Iterator[tuple[Case, Path]]:
    """Yield the tables that the release can make, with its own indexes."""
    for case in cases:
        try:
            table = release.own_index(case, release.plain(case))
        except Failed:
            continue
        if table:
            yield case, table


def content(table: Path) -> list[dict[str, object]]:
    return lance.dataset(table).to_table(["id", "note", "seed"]).sort_by("id").to_pylist()


def is_compacted(table: Path) -> bool:
    return lance.dataset(table).get_fragment(0) is None


def race(release: Release, case: Case, before: Path, after: Path) -> Wrong:
    """Return the writes that fail or leave wrong rows, if the table changes after their handle was opened."""
    wrong = {}
    for name, write in WRITES.items():
        fresh = release.copy(after)
        if attempt(functools.partial(release.use, write, fresh, case)):
            continue  # it fails without a race, too
        table = release.copy(before)
        with contextlib.closing(Handle(release.client, table, "stale")) as handle:
            handle.open()
            shutil.copytree(after, table, dirs_exist_ok=True)
            try:
                write(handle, case)
            except Failed as failure:
                wrong[name] = str(failure)
        if name not in wrong and content(table) != content(fresh):
            wrong[name] = "it succeeds, with wrong rows"
    return wrong


def failing_writes(release: Release) -> list[str]:
    """Return the writes that do not survive a compaction, on the tables that the worker compacts for this release."""
    failing: set[str] = set()
    for case, before in tables(release, RACED):
        after = release.copy(before)
        jobs.guarded(after, "compact", release.lance)
        if is_compacted(after):
            failing.update(race(release, case, before, after))
        elif case == Case(NO_INDEX):
            raise Failed("the table was not compacted, so nothing is proven")
    return sorted(failing)


def meddle(table: Handle, case: Case) -> None:
    table.delete(where="id % 20 = 0")
    table.update(where="id % 7 = 5", values={"note": 5})
    writes.upsert(table, case)


class Interrupted(Supervisor):
    """Lets the application write once, after the compaction has chosen the version that it reads."""

    def __init__(self, write: Callable[[], object]) -> None:
        self.write = functools.cache(write)

    def progress(self, stage: str, *_: object) -> None:
        if stage == "compacting":
            self.write()


def widened(probe: str) -> str:
    """Drop the limit or the prefilter. If that query is wrong on the twin, the order of the rows decides this one."""
    return re.sub(PAGED, "filter", probe).replace(": a prefilter", ": a word")


def after_carrying(release: Release, case: Case, before: Path) -> Wrong | None:
    """Return what is worse than on a twin with the same writes, or None if the worker has carried nothing over."""
    table = release.copy(before)
    jobs.guarded(table, "compact", release.lance, Interrupted(lambda: release.use(meddle, table, case)))
    if not is_compacted(table):
        return None
    twin = release.copy(before)
    release.use(meddle, twin, case)
    if content(table) != content(twin):
        return {"scan": "the rows differ"}
    excused = functools.cache(lambda: release.probe(twin, case))
    wrong = {}
    for probe, error in release.probe(table, case).items():
        if is_new(probe, excused()) and widened(probe) not in excused():
            wrong[probe] = error
    if wrong and not attempt(lambda: release.use(writes.optimize, twin, case)):
        wrong = beside_cron(wrong, release.probe(twin, case))
    if case in RACED:
        wrong |= race(release, case, before, table)
    return wrong


def check(environment: Path) -> int:
    """Return how many tables are worse off after a compaction beside the application's writes."""
    harmful = 0
    with Release.of(environment) as release:
        if not compatibility.retries_after_compaction(decode(requests.of("", "COMPACT", 1, release.lance))):
            return 0
        for case, table in tables(release, CASES):
            harm = after_carrying(release, case, table)
            if harm is None and case == Case(NO_INDEX):
                harm = {"compaction": "it has carried nothing over, so nothing is proven"}
            verdict = "not compacted" if harm is None else "HARM" if harm else "no harm"
            details = [f"{probe} {error}" for probe, error in (harm or {}).items()]
            print(f"{environment.name} races {case}: {verdict}", *details, sep="\n    ", flush=True)
            harmful += bool(harm)
    return harmful
