"""Plays the histories of a mix, or one that is given; see docs/contributing/robustness.md."""

import argparse
import os
import random
import re
import sys

import hermetic.hermetic  # noqa: F401

os.environ |= {"LANCE_LOG": "error", "LANCEDB_LOG": "error", "LANCE_INCLUDE_VECTOR_CENTROIDS": "false"}
os.environ |= {"RUST_BACKTRACE": "0", "OPENBLAS_NUM_THREADS": "1"}  # its idle threads spin

from robustness.mixes import MIXES
from robustness.playing import play_in_shares
from robustness.processes import BIN
from robustness.runner import DRIVERS
from robustness.steps import STEPS
from robustness.verdict import objections


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("robustness", description=__doc__)
    parser.add_argument("mix", choices=MIXES)
    parser.add_argument("releases", nargs="+", help="folders in bin/twins, the current release first")
    parser.add_argument("--count", type=int, default=200, help="the number of random histories")
    parser.add_argument("--masters", type=int, default=0, help="how many of them go through a master, half on S3")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="of the first one")
    parser.add_argument("--epochs", type=int, default=1, help="of twins: how often retention passes")
    parser.add_argument("--pause", type=float, default=0, help="of twins: the most seconds after a write")
    parser.add_argument("--only", type=re.compile, default="", help="a regular expression for the names of histories")
    parser.add_argument("--engine", default="", help="a git revision; the default is the working tree")
    parser.add_argument("--replay", default="", help="one history, with semicolons between its steps")
    parser.add_argument("--keep-going", action="store_true", help="go on after a failure")
    parser.add_argument("--verbose", action="store_true", help="print every history")
    return parser.parse_args()


def parse(text: str) -> list[str]:
    lines = [" ".join(line.split()) for line in text.split(";") if line.strip()]
    if not lines or not re.fullmatch(rf"\S+ (plain|stable)( ({'|'.join(DRIVERS)}))?", lines[0]):
        sys.exit(f"a history begins with a release, plain or stable, and optionally one of {', '.join(DRIVERS)}")
    installed = BIN / "twins" / lines[0].split()[0] / "done"
    if not installed.exists():
        sys.exit(f"no such release is installed; for one of compatibility/measured, run: make {installed}")
    for name in {re.sub(r"^(during \S+ \d+ )?(held )?", "", line).split()[0] for line in lines[1:]} - STEPS.keys():
        sys.exit(f"there is no step {name}; the steps are {', '.join(sorted(STEPS))}")
    return lines


def main() -> None:
    args = arguments()
    mix = MIXES[args.mix]
    texts = {"replay": args.replay} if args.replay else dict(mix.draw(args))
    histories = {name: parse(text) for name, text in texts.items() if args.only.search(f"{name} {text * mix.random}")}
    if not histories:
        sys.exit(f"no history has such a name; there are {', '.join(texts)}")
    print(f"{args.mix}: SEED={args.seed}", flush=True)
    outcomes, excused, failures = play_in_shares(args, histories)
    print("\nplayed:", ", ".join(f"{name} {count}" for name, count in sorted(outcomes.items())))
    for name, count in sorted(excused.items()):
        print(f"{count} ended at a fault that the untouched twin has too: {name}")
    failures.update(objections(args, outcomes, excused.total()))
    print(f"{args.mix}: {outcomes['histories']} played, {excused.total()} excused, {failures.total()} failed")
    if failures:
        sys.exit("\n".join(f"{count} failed: {name}" for name, count in failures.items()))


if __name__ == "__main__":
    main()
