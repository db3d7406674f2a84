"""Draws random histories from grammar.txt."""

import re
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path
from random import Random

from robustness import Failed
from robustness.table import release_of

OPTIMIZE_SPARES_TAGS = (0, 41)  # the first lancedb whose optimize() does not fail on an old tag
FRAGILE_SHARE = 0.2  # of the compactions


def grammar() -> dict[str, list[str]]:
    """Return the choices of each symbol, each as often as its weight says."""
    symbols: dict[str, list[str]] = {}
    for line in Path(__file__).with_name("grammar.txt").read_text().splitlines():
        if line.strip() and not line.startswith("#"):
            choice = re.fullmatch(r"([A-Z_]*)\s*(\d+)\s+(.*)", line)
            if not choice:
                raise Failed("a line of grammar.txt lacks its weight or its steps", line)
            symbols.setdefault(choice[1] or next(reversed(symbols)), []).extend([choice[3]] * int(choice[2]))
    return symbols


SYMBOLS = grammar()


def expand(text: str, dice: Random) -> str:
    text = re.sub(r"\[(.*?)\]", lambda optional: dice.choice(["", optional[1]]), text)
    text = re.sub(r"[^\s;]*\|[^\s;]*", lambda word: dice.choice(word[0].split("|")), text)
    return re.sub(r"\$(\w+)", lambda symbol: expand(dice.choice(SYMBOLS[symbol[1]]), dice), text)


def seeded(args: Namespace) -> Iterator[tuple[str, Random, str]]:
    """Yield the name, the dice and the driver of each history."""
    for seed in range(args.seed, args.seed + args.count):
        has_master = seed >= args.seed + args.count - args.masters
        yield f"SEED={seed}", Random(seed), ("master", "s3")[seed % 2] if has_master else "engine"


def histories(args: Namespace) -> Iterator[tuple[str, str]]:
    current, *older = args.releases
    for name, dice, driver in seeded(args):
        release = dice.choice([current] * (len(older) + 1) + older)
        last = "$EPISODE" if driver == "engine" else "$RULE"
        yield name, expand(f"{release} plain|stable {driver}; $TABLE; {'$EPISODE; ' * 3} {last}; $EPISODE", dice)


def erasures(args: Namespace) -> Iterator[tuple[str, str]]:
    for name, dice, driver in seeded(args):
        release = dice.choice(args.releases[:1] * 2 * len(args.releases) + args.releases)
        own = "ANY_" if release == args.releases[0] else ""
        columns = dice.sample(["doc", "meta", "place", "blob"], 2) if own else []
        create = f"{release} plain|plain|stable {driver}; create 300 key number remark labels {' '.join(columns)}"
        steps = [f"${own}INDEX"] * dice.randint(3, 6) + [f"${own}REMOVAL"] * dice.randint(2, 9)
        yield name, expand("; ".join([create, *steps, "erase release"]), dice)


def pins(args: Namespace) -> Iterator[tuple[str, str]]:
    """The history of an older application begins with the optimize() for which a pin is refused."""
    current, *older = args.releases
    for name, dice, driver in seeded(args):
        release = dice.choice([current] * (len(older) + 1) + older)
        steps = [f"{release} plain|plain|stable {driver}; create 40 annotated; append 30"]
        steps += ["optimize; pin-refused"] if release_of(release) < OPTIMIZE_SPARES_TAGS else ["[index id]"]
        steps += ["start-loader 0|0|90", *["$TRAINING"] * 3, "end-loader; maintain cleanup"]
        yield name, expand("; ".join(steps), dice)


def redactions(args: Namespace) -> Iterator[tuple[str, str]]:
    current, *older = args.releases
    for name, dice, driver in seeded(args):
        release = dice.choice([current] * 2 * len(older) + older)
        own = "ANY_" if release == current else ""
        columns = [dice.choice(["doc", "meta", "place"]), "blob"] if own else []
        create = f"{release} plain|plain|stable {driver}; create 300 key number remark labels {' '.join(columns)}"
        steps = [f"${own}INDEX"] * dice.randint(0, 4) + [f"${own}WEEK"] * dice.randint(1, 4)
        yield name, expand("; ".join([create, *steps, "$FORGETTING; $SEQUEL; [$FORGETTING]"]), dice)


def compactions(args: Namespace) -> Iterator[tuple[str, str]]:
    current, *older = args.releases
    for name, dice, driver in seeded(args):
        if dice.random() < FRAGILE_SHARE:
            yield name, expand("$FRAGILE; append 20" + "; $MERGING" * 3, dice).replace(";", f" {driver};", 1)
            continue
        release = dice.choice([current] * (len(older) + 1) + older)
        own = "ANY_" if release == current else ""
        columns = dice.sample(["doc", "meta", "place", "blob"], 2) if own else []
        create = f"{release} plain|plain|stable {driver}; create 300 annotated key number remark labels"
        steps = [f"${own}INDEX"] * dice.randint(0, 5) + ["$CHURN; $CONTEST; $AFTERMATH"] * 2
        yield name, expand("; ".join([" ".join([create, *columns]), *steps]), dice)
