"""The mixes that put each release of LanceDB through fixed scenarios, with the program as it is shipped."""

import itertools
from argparse import Namespace
from collections.abc import Iterator, Sequence
from random import Random
from typing import NamedTuple

from robustness.checks.twins import QUICK_COSINE
from robustness.mixes.drawn import expand
from robustness.steps.life import CURRENT, MAINTAINED
from robustness.table import RIGHT_PARTIAL_UPSERTS, release_of

ROUNDS = 4  # in an epoch
WRITES = 30  # in a round
RIGHT_FILTERS = (0, 34)  # for older releases lancemaster builds no BITMAP and no BTREE
RIGHT_COSINE = (0, 41)  # for older ones it leaves quantized cosine indexes alone
INDEX_FILES = {"vector": 2, "id": 2, "text": 4}
WAYS = ("missing", "empty", "torn", "zeroed")
DAMAGES = {kind: f"damage {kind} 1|2|3|4 {{}} now" for kind in ("data", "deletion", "index", "transaction", "tag")}
DAMAGES |= {"manifest": "damage manifest 1 {} now", "branch": "damage-branch ref {}"}
WITH_REFS = "create 200; tag name=v1.0; append 100; index vector; index id|text; branch name=side/a; delete 0|60 20"
WITH_REFS += "; append 30; delete|upsert 0|30|60 20; append 30"


class Life(NamedTuple):
    start: str
    writes: Sequence[str]  # drawn at random; @ is a place
    events: Sequence[str] = ()  # each happens once in an epoch
    row_ids: str = "plain"


def lives(release: tuple[int, ...], dice: Random) -> Iterator[tuple[str, Life]]:
    maintained = release >= MAINTAINED
    current = release >= CURRENT
    quantized = not MAINTAINED <= release < RIGHT_COSINE
    upserts = ["upsert @ 4 new=4"] * maintained  # in older releases they fail by themselves on an indexed key
    small = ["append 1", "append 1", *upserts, "delete @ 10"]
    mixed = [*small, "append 20"]
    cosine = " ".join(f"{key}={value}" for key, value in QUICK_COSINE.items())

    def create(fewest: int, most: int, dimension: int) -> str:
        return f"create {dice.randint(fewest, most)} dimension={dimension}"

    kind = dice.choice(["IVF_PQ", "IVF_PQ", "IVF_FLAT", *["IVF_SQ", "IVF_RQ"] * current]) if quantized else "IVF_FLAT"
    indexed = f"index vector {kind} num_sub_vectors=24 {cosine}; keep" + f" vector:{kind.lower()}" * maintained
    yield "wide", Life(f"{create(2000, 10_000, 384)}; {indexed}", ["append 1"])
    keep = "keep" + " text:inverted" * maintained + " kind:bitmap" * (release >= RIGHT_FILTERS)
    yield "narrow", Life(f"{create(120_000, 150_000, 0)}; index id; {keep}", ["append 100", "append 1|100", *upserts])
    refs = ["clone own=true", "tag"] * maintained + ["branch own=true; fork-write 1 append"] * current
    yield "shared", Life(f"{create(1000, 3000, 256)}; keep", [*mixed, "append 100"], refs)
    if not maintained:
        return
    sizes = dice.choice([(2000, 10_000), (12_000, 16_000)])  # for an exact index, or a quantized one
    yield "chosen", Life(f"{create(*sizes, 256)}; keep vector", small)
    graph = f"index vector IVF_HNSW_SQ m=48 ef_construction=400 {cosine}" * quantized
    text = f"index text with_position=true base_tokenizer={'icu' if current else 'whitespace'}"
    rebuilds = "rebuild text" + "; rebuild vector" * quantized + "; rebuild id" * (release >= RIGHT_FILTERS)
    keep = "keep" + " text:inverted" * (release < RIGHT_PARTIAL_UPSERTS)  # or the rule leaves it alone
    yield "tuned", Life(f"create 1000 dimension=256; {graph}; {text}; index id; {keep}", mixed, [rebuilds])
    # With an index, older releases find an upserted row twice, or lack a feature flag.
    yield "stable", Life("create 2000 dimension=256; keep" + " vector id:btree" * current, small, row_ids="stable")
    deletes = ["append 1", "delete @ 130", "delete @ 130"]  # each tenth of 74 MB that goes calls for a rewrite
    yield "churned", Life("create 9000 dimension=2048; keep", deletes)
    if current:
        yield "blobs", Life("create 300 blob dimension=0; index id; keep", mixed, row_ids="stable")


def epoch(name: str, life: Life, dice: Random, pause: float) -> Iterator[str]:
    def write() -> str:
        place = dice.choice([dice.randrange(100), -dice.randint(1, 200)])  # half hit the newest fragments and segments
        waits = f"; pause {dice.randint(0, int(1000 * pause))}" if pause else ""
        return dice.choice(life.writes).replace("@", str(place)) + waits

    turns = {event: dice.randrange(1, ROUNDS) for event in life.events}
    for turn in range(ROUNDS):
        last = turn == ROUNDS - 1
        yield "outspend" if last and name == "churned" else ""
        yield "rule never=compact" if last else ""  # so that a compaction comes after the last write
        yield from (write() for _ in range(WRITES))
        yield f"compare {'fresh' if turn % 2 else 'held'} recall={int(last)}; settle"
        yield from (event for event in turns if turns[event] == turn)
    yield f"append 1; rule never=; idle; compare held; {write()}; let-go; compare fresh"
    # Lance does not retry an optimize that loses to a job.
    yield "rule never=optimize,replace,compact; append 5; own-optimize; rule never=; compare held"


def twins(args: Namespace) -> Iterator[tuple[str, str]]:
    for release in args.releases:
        dice = Random(f"{args.seed} {release}")
        for name, life in lives(release_of(release), dice):
            steps = [f"{release} {life.row_ids} stock", life.start]
            for _ in range(args.epochs):
                steps += epoch(name, life, dice, args.pause)
            yield f"{name}-{release}", expand("; ".join(steps), dice)


def defaults(args: Namespace) -> Iterator[tuple[str, str]]:
    """Small appends, a bulk load and many deleted rows would each be compacted under a retention."""
    for release in args.releases:
        dice = Random(f"{args.seed} {release}")
        current = release_of(release) >= CURRENT
        for row_ids in ("plain", "stable")[: 1 + current]:
            steps = [f"{release} {row_ids} stock; create 100 dimension=64", *["append 10"] * 10, "append 11000"]
            steps += ["index text", "age 30" * current]  # an older release would clean up by itself
            steps += ["keep-defaults vector" + " kind:bitmap" * (release_of(release) >= RIGHT_FILTERS)]
            steps += ["far-clone; catch-up; only-added fresh"]
            for number in range(args.epochs):
                steps += ["append 1|5"] * 26 + ["delete 0|30|60 1500 2; far-clone; catch-up"]
                steps += ["upsert|update 10|40|70 20; append 200; catch-up; partial-upsert 20|50|80 20 text"]
                steps += ["add-column" * (number == 0), "tag; catch-up; only-added held|fresh"]
            steps += ["consent"] * current
            yield f"{row_ids}-{release}", expand("; ".join(steps), dice)


def repairs(args: Namespace) -> Iterator[tuple[str, str]]:
    """Damage each file of each index, all of them, and each other kind of file."""
    index = "index vector IVF_PQ num_sub_vectors=4 if_missing=1; index id if_missing=1; index text if_missing=1"
    files = [f"{column} {back}" for column, count in INDEX_FILES.items() for back in range(count + 1)]
    damages = [" ".join(case) for case in itertools.product([*files, "deletion 1", "data 2"], ["empty", "missing"])]
    for release in args.releases:
        start = f"{release} plain stock; create 600 annotated"
        for damage in [*damages, "manifest 1 empty", "manifest+data+text+vector 1+2+0+0 empty"]:
            before = f"{start}; {index}; delete 0 5; append 10; append 10; damage {damage} now; verify damaged"
            yield f"{damage} {release}", f"{before}; repair exact; {index}; append 10; optimize; verify whole"
        for commit in ("add-column", "drop-column", "recreate 10 tiny"):  # the schema's metadata must survive
            yield f"{commit} {release}", f"{start}; {commit}; damage manifest 1 empty now; repair automatic"
    dice = Random(args.seed)
    for (kind, damage), how, driver in itertools.product(DAMAGES.items(), WAYS, ("stock", "s3")):
        before = f"{args.releases[0]} plain {driver}; {WITH_REFS}; verify whole; {damage.format(how)}; verify damaged"
        yield f"{kind} {how} {driver}", expand(f"{before}; repair exact; verify whole; append 1", dice)
