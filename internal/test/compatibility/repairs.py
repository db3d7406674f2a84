"""Checks that repair and undo do not harm a release. They run with their guards, so harm is a failure, no finding."""

from __future__ import annotations

import contextlib
import functools
import re
import time
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import lance

from compatibility.cases import COMMON, STABLE, Case
from compatibility.release import TRIES, Release, Wrong, index_names, is_new
from compatibility.scenarios import SCENARIOS, NotDone, Scenario
from engine.damage import sandbox
from engine.integrity import survey
from engine.quality import truth
from robustness import Failed

TABLES = (Case("INVERTED"), Case("INVERTED", (STABLE,)))  # their probes use each of the common indexes


def title(environment: Path, name: str, case: Case) -> str:
    return " ".join([environment.name, name, *case.features])


def selected(environment: Path, case: Case, only: str) -> list[str]:
    return [name for name in SCENARIOS if re.search(only, title(environment, name, case))]


@mock.patch.object(survey, "QUIET", 0)
@mock.patch.object(sandbox, "used", contextlib.nullcontext)
@mock.patch.object(truth, "QUERIES", 10)
def check(environment: Path, case: Case, names: list[str]) -> int:
    """Run scenarios on one table, and return how many do harm."""
    harmful = 0
    with Release.of(environment) as release:
        try:
            indexed = release.copy(release.plain(case))
        except Failed as failure:
            if STABLE not in case.features:
                raise
            print(f"{title(environment, 'repair and undo', case)}: no such table: {failure}")
            return 0
        for kind in COMMON:
            release.common_index(indexed, kind)
        probe = functools.cache(functools.partial(release.probe, case=case))
        for name in names:
            started = time.monotonic()
            scenario = Scenario(release, case, indexed)
            verdict, harm = judge(scenario, name, probe)
            print(f"{title(environment, name, case)}: {verdict} ({time.monotonic() - started:.1f} s)", flush=True)
            for line in [*scenario.notes, *harm]:
                print(f"    {line}")
            harmful += bool(harm)
    return harmful


def judge(scenario: Scenario, name: str, probe: Callable[[Path], Wrong]) -> tuple[str, list[str]]:
    """Return the verdict, and what is worse than on the twin."""
    try:
        SCENARIOS[name](scenario)
    except NotDone:
        return "not done", []
    except Failed as failure:
        return "FAILED", [str(failure)]
    harm = []
    if content(scenario.table) != content(scenario.twin):
        harm.append("its rows are not those of the twin")
    if index_names(scenario.table) != index_names(scenario.twin):
        harm.append("its indexes are not those of the twin")
    harm += [f"{query} {error}" for query, error in new_faults(scenario, probe).items()]
    return "HARM" if harm else "no harm", harm


def new_faults(scenario: Scenario, probe: Callable[[Path], Wrong]) -> Wrong:
    """Some faults of old releases are races, so the twin gets several tries to show them."""
    wrong = probe(scenario.table)
    for tries in range(TRIES):
        if not wrong:
            break
        twin = probe(scenario.release.copy(scenario.twin) if tries else scenario.twin)  # results are cached by path
        wrong = {query: error for query, error in wrong.items() if is_new(query, twin)}
    return wrong


def content(table: Path) -> list[dict[str, object]]:
    rows = lance.dataset(table).to_table(["id", "seed", "value"])
    return list(rows.sort_by([("id", "ascending"), ("seed", "ascending")]).to_pylist())
