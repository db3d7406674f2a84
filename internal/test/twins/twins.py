"""Checks that no table is worse off under lancemaster than its untouched twin; see docs/contributing/testing.md."""

from __future__ import annotations

import argparse
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from random import Random

os.environ |= {"LANCE_LOG": "error", "LANCE_INCLUDE_VECTOR_CENTROIDS": "false", "AWS_EC2_METADATA_DISABLED": "true"}
os.environ["OPENBLAS_NUM_THREADS"] = "1"  # its idle threads spin

import processes
from history import History, Outraced
from scenarios import Scenario, Version, scenarios

AT_ONCE = 8  # histories, which mostly wait
APPLICATION = Path(__file__).with_name("application.py")


def version_of(environment: Path) -> Version:
    return tuple(map(int, environment.name.removeprefix("lancedb-").split(".")))


def play(args: argparse.Namespace, root: Path, master: Callable[..., str], environment: Path, s: Scenario) -> bool:
    name = f"{s.name}-{environment.name}"
    kept, twin = (root / folder / f"{name}.lance" for folder in ("kept", "twins"))
    try:
        with processes.application(root / f"{name}.log", environment / "bin/python", APPLICATION) as app:
            dice = Random(f"{args.seed} {name}")
            history = History(s, version_of(environment), dice, kept, twin, master, app, args.pause)
            print(f"ok   {name}: {history.run(args.epochs)}", flush=True)
    except processes.Failed as failure:
        if isinstance(failure, Outraced) and s.outspends and not s.calm:  # nothing else can be checked from here on
            print(f"...  {name}: {failure}; it starts again without that race", flush=True)
            return play(args, root, master, environment, replace(s, name=f"{s.name}-calm", calm=True))
        print(f"FAIL {name}: {failure}\n     {s}", flush=True)
        return False
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="the lancemaster binary")
    parser.add_argument("environments", type=Path, nargs="+", help="virtual environments named lancedb-VERSION")
    parser.add_argument("--seed", type=int, default=Random().randrange(10**6))
    parser.add_argument("--epochs", type=int, default=1, help="how often retention passes in each history")
    parser.add_argument("--pause", type=float, default=0, help="the most seconds to wait after each write")
    parser.add_argument("--only", default="", help="a regular expression for the names of the histories")
    args = parser.parse_args()
    cases = [
        (environment, s)
        for environment in args.environments
        for s in scenarios(version_of(environment), Random(f"{args.seed} {environment.name}"))
        if re.search(args.only, f"{s.name}-{environment.name}")
    ]
    if not cases or args.epochs < 1:
        parser.error("nothing to run; check --only and --epochs")
    root = Path(tempfile.mkdtemp(prefix="twins-"))
    (root / "kept").mkdir()
    print(f"twins: SEED={args.seed}", flush=True)
    with processes.master(args.program, root / "kept", root / "up.log") as master, ThreadPoolExecutor(AT_ONCE) as pool:
        master("settings", "set", "upkeep.interval=1s")
        passed = sum(pool.map(lambda case: play(args, root, master, *case), cases))
    print(f"twins: {passed} passed, {len(cases) - passed} failed, SEED={args.seed}")
    if passed < len(cases):
        sys.exit(f"tables and logs are in {root}")
    shutil.rmtree(root)


if __name__ == "__main__":
    main()
