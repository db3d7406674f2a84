"""Measures what `lancemaster learn` gains an application, and what it costs: make bench-learn.

Only the mode "calls" has goals. They are ratios between twins that take turns, so they hold on any machine.
"""

from __future__ import annotations

import argparse
import re
import sys
import tempfile
from pathlib import Path

from learn import calls, scalars, wrapper
from learn.twin import Twin
from learn.workload import Workload


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("data", type=Path)
    parser.add_argument("--rows", type=int, default=500_000)
    parser.add_argument("--only", default="")
    args = parser.parse_args()
    modes = [mode for mode in ("calls", "scalars", "wrapper") if re.search(args.only, mode)]
    if not modes:
        parser.error("--only matches none of calls, scalars and wrapper")
    args.data.mkdir(parents=True, exist_ok=True)
    missed = []
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        if "calls" in modes:
            twin = Twin(folder / "calls/learn")
            missed = calls.bench(twin, Workload(args.data, args.rows))
        if "scalars" in modes:
            scalars.bench(Twin(folder / "scalars/without"), args.data)
        if "wrapper" in modes:
            wrapper.bench(Twin(folder / "wrapper/alone"), args.data)
    for goal in missed:
        print(f"goal missed: {goal}")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
