"""Measures what `lancemaster learn` gains an application, and what it costs: make bench-learn.

All modes but "scalars" and "wrapper" have goals. They are ratios between twins, so they hold on any machine.
"""

from __future__ import annotations

import argparse
import re
import sys
import tempfile
from pathlib import Path

from learn import calls, choice, cold, keys, scalars, wrapper
from learn.twin import Twin
from learn.workload import Workload
from recall import sets


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("data", type=Path)
    parser.add_argument("--rows", type=int, default=500_000)
    parser.add_argument("--only", default="")
    args = parser.parse_args()
    tables = {"choice": list(choice.TABLES), "cold": list(cold.TABLES), "keys": list(keys.APPLICATIONS)}
    known = ("calls", "scalars", "wrapper", *(f"{mode} {name}" for mode, names in tables.items() for name in names))
    modes = [mode for mode in known if re.search(args.only, mode)]
    if not modes:
        parser.error(f"--only matches none of {', '.join(known)}")
    args.data.mkdir(parents=True, exist_ok=True)
    missed = []
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        if "calls" in modes:
            twin = Twin(folder / "calls/learn")
            missed = calls.bench(twin, Workload(sets.patches(args.data), args.rows))
        if "scalars" in modes:
            scalars.bench(Twin(folder / "scalars/without"), args.data)
        if "wrapper" in modes:
            wrapper.bench(Twin(folder / "wrapper/alone"), args.data)
        for mode, _, name in (mode.partition(" ") for mode in modes):
            if mode == "keys":
                missed += keys.bench(folder / mode, name)
            elif mode == "choice":
                missed += choice.bench(Twin(folder / name / "learn"), args.data, name)
            elif mode == "cold":
                missed += cold.bench(Twin(folder / name / "learn"), args.data, name)
    for goal in missed:
        print(f"goal missed: {goal}")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
