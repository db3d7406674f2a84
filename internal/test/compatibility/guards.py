"""Checks that the engine obeys the table of findings on the indexes that a release builds itself.

A finding protects nobody if the engine does not recognize the index, whose metadata differs between releases.
"""

from __future__ import annotations

import re
from pathlib import Path

from compatibility.cases import Case
from compatibility.release import Release

CASES = [Case(kind) for kind in ("BTREE", "BITMAP", "LABEL_LIST", "INVERTED", "IVF_PQ")]
JOBS = ("compact", "optimize", "compact", "cleanup")  # our first commit adds to the metadata of an old index


def selected(environment: Path, only: str) -> list[Case]:
    return [case for case in CASES if re.search(only, f"{environment.name} guards {case}")]


def check(environment: Path, cases: list[Case]) -> int:
    """Maintain the table of each case as a rule would, and return how many are worse off."""
    harmful = 0
    with Release.of(environment) as release:
        for case in cases:
            indexed = release.own_index(case, release.plain(case))
            if not indexed:
                print(f"{environment.name} guards {case}: it has no such index", flush=True)
                continue
            harm = release.trial(case, indexed)(*JOBS, guarded=True)
            print(f"{environment.name} guards {case}: {'HARM' if harm else 'no harm'}", flush=True)
            for probe, error in harm.items():
                print(f"    {probe} {error}")
            harmful += bool(harm)
    return harmful
