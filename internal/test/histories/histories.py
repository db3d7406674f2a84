"""Plays random histories of writes, jobs, damage, repair and undo; see docs/contributing/testing.md."""

from __future__ import annotations

import argparse
import contextlib
import itertools
import os
import random
import sys
import tempfile
from pathlib import Path

os.environ |= {"LANCE_LOG": "error", "LANCEDB_LOG": "error", "RUST_BACKTRACE": "0", "AWS_EC2_METADATA_DISABLED": "true"}
# The tables are tiny, so more threads would only spin.
os.environ |= dict.fromkeys(("OPENBLAS_NUM_THREADS", "RAYON_NUM_THREADS", "TOKIO_WORKER_THREADS"), "1")

import hypothesis
from hypothesis.configuration import set_hypothesis_home_dir
from hypothesis.stateful import run_state_machine_as_test

import worker
from client import Client
from machine import Machine
from runner import Runner, Stop

EPISODES = 4  # of a history, after its table is created
BATCH = 9  # examples of one seed; after ten, Hypothesis mostly draws near-copies of earlier ones
MEMORY = "/dev/shm"  # where the engine's syncs take no time


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("environments", type=Path, nargs="+", help="named lancedb-VERSION, the current release first")
    parser.add_argument("--count", type=int, default=200, help="the number of histories")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--engine", default="", help="a git revision; the default is the working tree")
    parser.add_argument("--replay", default="", help="one history, with semicolons between its steps")
    parser.add_argument("--file", type=Path, help="histories to replay, one a line")
    parser.add_argument("--keep-going", action="store_true", help="go on after a failure")
    parser.add_argument("--shrink", action="store_true", help="leave out the steps that a failure does not need")
    parser.add_argument("--verbose", action="store_true", help="print every history")
    return parser.parse_args()


def draw(runner: Runner, count: int, seed: int) -> None:
    print(f"SEED={seed}", flush=True)
    set_hypothesis_home_dir(runner.folder / "hypothesis")
    settings = hypothesis.settings(
        max_examples=BATCH,
        stateful_step_count=1 + EPISODES,
        phases=[hypothesis.Phase.generate],
        database=None,
        deadline=None,
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    while runner.histories < count:
        run_batch(runner, count, f"{seed} {runner.histories}", settings)


def run_batch(runner: Runner, count: int, seed: str, settings: hypothesis.settings) -> None:
    """Play the examples of one seed but the first, which is the simplest and always the same."""
    examples = itertools.count()

    @hypothesis.seed(seed)
    def machine() -> Machine:
        return Machine(runner, dry_run=next(examples) == 0 or runner.histories >= count)

    run_state_machine_as_test(machine, settings=settings)  # type: ignore[arg-type]  # it takes any factory


def replay(runner: Runner, text: str) -> None:
    for line in text.splitlines():
        if not line or line.startswith("#"):
            continue
        if line.split()[0] in runner.clients:
            runner.finish(runner.replay([step.strip() for step in line.split(";")]))
        else:
            print(f"left out, since its release was not given: {line}")


def main() -> int:
    args = arguments()
    with contextlib.ExitStack() as stack:
        parent = MEMORY if os.access(MEMORY, os.W_OK) else None
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="histories-", dir=parent)))
        worker.load(args.engine, folder)
        clients = {}
        for environment in args.environments:
            clients[environment.name] = stack.enter_context(contextlib.closing(Client(environment)))
        command = f"make histories ENGINE={args.engine}" if args.engine else "make histories"
        runner = Runner(clients, folder, command, args.keep_going, args.shrink, args.verbose)
        with contextlib.suppress(Stop):
            if args.file or args.replay:
                replay(runner, args.replay or args.file.read_text())
            else:
                draw(runner, args.count, args.seed)
        runner.report()
    return 1 if runner.failures else 0


if __name__ == "__main__":
    sys.exit(main())
