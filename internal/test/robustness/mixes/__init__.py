"""A mix draws named histories. What it draws never depends on a table, so a seed gives every engine the same steps."""

from argparse import Namespace
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from robustness.checks.compactions import CARRIED
from robustness.checks.defaults import USED
from robustness.mixes import drawn, engines, scenarios
from robustness.steps.defaults import CONTROL
from robustness.steps.pins import OUTLIVED
from robustness.steps.redactions import ERASED, RESUMED


class Mix(NamedTuple):
    draw: Callable[[Namespace], Iterator[tuple[str, str]]]
    least: Mapping[str, int]  # how often each of these outcomes must occur in a hundred histories
    random: bool = False  # so a failure shrinks, and may be LanceDB's own
    at_once: int = 1  # more only for histories without races
    idle: int = 3  # histories that may need no job at all, so that a few that are drawn again pass


def pinned(_: Namespace) -> Iterator[tuple[str, str]]:
    """A history is named after the [heading] above it, and its line."""
    for number, line in enumerate(Path(__file__).with_name("pinned.txt").read_text().splitlines(), 1):
        if line.startswith("["):
            heading = line.strip("[]")
        elif line and not line.startswith("#"):
            yield f"{heading}:{number}", line


def done(**jobs: int) -> dict[str, int]:
    return {f"{kind.upper()} done": count for kind, count in jobs.items()}


# Each least number is about a third of the usual one, so that chance does not fail a run.
MIXES = {
    "histories": Mix(
        drawn.histories,
        done(create=3, replace=2, drop=4, optimize=5, compact=30, cleanup=90, verify=120, repair=50, undo=10),
        random=True,
    ),
    "erasures": Mix(drawn.erasures, done(optimize=2, compact=25, cleanup=50) | {"erased markers": 20}, random=True),
    "compactions": Mix(
        drawn.compactions,
        done(optimize=20, compact=50, cleanup=35, verify=50, repair=25, undo=5) | {CARRIED: 25},
        random=True,
    ),
    "pins": Mix(
        drawn.pins, done(compact=10, cleanup=100) | {"pinned": 100, "pin expired": 40, OUTLIVED: 10}, random=True
    ),
    "redactions": Mix(drawn.redactions, done(erase=40) | {ERASED: 25, RESUMED: 6}, random=True),
    "twins": Mix(scenarios.twins, done(create=15, replace=8, optimize=20, compact=30, cleanup=30), at_once=8),
    "defaults": Mix(scenarios.defaults, done(create=100, optimize=100) | {USED: 100, CONTROL: 50}, at_once=3, idle=0),
    "repairs": Mix(scenarios.repairs, done(verify=100, repair=50), at_once=3),
    "engines": Mix(engines.histories, engines.LEAST, at_once=4),
    "pinned": Mix(pinned, done(replace=2, drop=2, optimize=2, compact=10, cleanup=10, verify=30, repair=20, undo=3)),
}
