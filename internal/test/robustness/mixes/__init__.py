"""A mix draws named histories. What it draws never depends on a table, so a seed gives every engine the same steps."""

from argparse import Namespace
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from robustness.checks.compactions import CARRIED
from robustness.mixes import drawn, scenarios


class Mix(NamedTuple):
    draw: Callable[[Namespace], Iterator[tuple[str, str]]]
    random: bool = False  # so a failure shrinks, and may be LanceDB's own
    at_once: int = 1  # more only for histories without races
    proof: str = ""  # an outcome that a run must have


def pinned(_: Namespace) -> Iterator[tuple[str, str]]:
    """A history is named after the [heading] above it, and its line."""
    for number, line in enumerate(Path(__file__).with_name("pinned.txt").read_text().splitlines(), 1):
        if line.startswith("["):
            heading = line.strip("[]")
        elif line and not line.startswith("#"):
            yield f"{heading}:{number}", line


MIXES = {
    "histories": Mix(drawn.histories, random=True),
    "erasures": Mix(drawn.erasures, random=True, proof="erased markers"),
    "compactions": Mix(drawn.compactions, random=True, proof=CARRIED),
    "twins": Mix(scenarios.twins, at_once=8),
    "repairs": Mix(scenarios.repairs, at_once=3),
    "pinned": Mix(pinned),
}
