"""Judges a run as a whole. Histories also pass if every job is refused, or if each ends early at an excuse."""

from argparse import Namespace
from collections import Counter
from collections.abc import Iterator

from robustness.mixes import MIXES

EXCUSABLE = 0.12  # the share of histories that may end at a fault of an older LanceDB, and three more


def objections(args: Namespace, outcomes: Counter[str], excused: int) -> Iterator[str]:
    """Say why a run proves too little."""
    played = outcomes["histories"]
    if excused > EXCUSABLE * played + 3:
        yield "too many histories were excused"
    if args.replay or args.only.pattern:  # chosen histories need not have each kind of job
        return
    mix = MIXES[args.mix]
    for outcome, in_hundred in mix.least.items():
        needed = in_hundred * (played - mix.idle) // 100
        if outcomes[outcome] < needed:
            yield f"the run proves too little: {outcome} {outcomes[outcome]} times instead of at least {needed}"
