"""The mix in which each kind of our jobs falls into each kind of statement of the batch engines.

A history's name has the phase in which the statement stands still, and what protects it: a hold ("held", or "ruled" for
a rule under a hold), nothing ("unheld"), or a commit that has shown a batch writer ("known"). Whatever has waited must
land afterwards. A "control" must do harm, or the staging would prove nothing.
"""

import itertools
from argparse import Namespace
from collections.abc import Iterator

# The application that shares an engine's tables has the same version of Lance.
RELEASES = {"spark": "lancedb-0.30.2", "daft": "lancedb-0.41.0", "ray": "lancedb-0.36.0", "duckdb": "lancedb-0.32.0"}
STATEMENTS = {
    "spark": ("insert", "update", "merge", "delete", "backfill"),
    "daft": ("insert", "update", "merge", "backfill"),
    "ray": ("insert", "backfill"),
}
TELLTALES = {"spark": "delete", "daft": "backfill", "ray": "backfill"}  # their commits show a batch writer
RECIPES = {"spark": "spark", "ray": "ray", "daft": "daft", "duckdb": "duckdb", "airflow": "spark"}  # with their engines
STORES = {"folder": "stock", "s3": "stock-s3"}
# It has work for each job: small fragments, unindexed rows, deleted ones, and old versions.
TABLE = "create 300; index vector; append 100; append 100; delete 0 40"
QUIET = (
    "pause 5000"  # right after a commit of LanceDB, a new data file is taken for its next write, which would be retried
)
REPAIR = "damage vector 0 missing now; meet repair"
# After the commits of the first two, a cleanup could remove the version that the statement reads.
ALL_JOBS = f"meet build; meet optimize; meet undo; meet cleanup; meet compact; meet erase; {REPAIR}"
MOVE_NO_ROWS = f"meet cleanup; meet build; meet optimize; meet undo; {REPAIR}"
AFTERWARDS = "meet compact lands; meet erase lands"

LEAST = {f"{job} waited": 10 for job in ("compact", "erase", "cleanup", "repair", "undo")}
LEAST |= {"rule waited": 5, "control harmed": 4, "recipe done": 3}


def scenarios(engine: str, kind: str, store: str) -> Iterator[tuple[str, str]]:
    start = f"start {engine} {kind}"
    for phase in ("computing", "written"):
        ended = "finish; end-hold; meet repair lands; meet undo lands"
        yield f"{phase}-held", f"take-hold; {start} {phase}; {ALL_JOBS}; {ended}; {AFTERWARDS}"
    ruled = f"{start} computing; meet rule; finish; end-hold; meet rule lands"
    yield "computing-ruled", f"take-hold {'name' if store == 'folder' else 'uri'}; {ruled}"
    yield "written-unheld", f"{QUIET}; {start} written; {ALL_JOBS}; finish; meet repair lands; {AFTERWARDS}"
    yield "computing-unheld", f"{start} computing; {MOVE_NO_ROWS}; finish; meet repair lands; {AFTERWARDS}"
    yield "computing-known", f"{start} computing after={TELLTALES[engine]}; meet rule; finish; {AFTERWARDS}"
    if engine == "spark" and kind in ("update", "merge", "delete"):  # here a compaction would double rows silently
        yield "deleted-unheld", f"{start} deleted; meet compact; meet erase; finish; {AFTERWARDS}"
        yield "deleted-control", f"{start} deleted; optimize; finish late; apply-late; {AFTERWARDS}"
    # Nothing shows a first statement before its first file. An insert survives, as it names no fragment.
    ending = "finish" if kind == "insert" else "finish harmed"
    yield "computing-control", f"{start} computing; meet compact lands; {ending}"


def histories(_: Namespace) -> Iterator[tuple[str, str]]:
    """The longest comes first. The engines alternate, since each runs one statement at a time."""
    yield "spark-rhythm", f"{RELEASES['spark']} plain stock; {TABLE}; batches 17 45 lag=20s keep-versions=7d"
    lanes = [list(of_engine(engine)) for engine in STATEMENTS]
    places = ((number / len(lane), history) for lane in lanes for number, history in enumerate(lane))
    for _place, history in sorted(places):
        yield history
    for name, engine in RECIPES.items():
        yield f"recipe-{name}", f"{RELEASES[engine]} plain stock; recipe {name} {engine}"


def of_engine(engine: str) -> Iterator[tuple[str, str]]:
    for kind, (store, driver) in itertools.product(STATEMENTS[engine], STORES.items()):
        for name, steps in scenarios(engine, kind, store):
            yield f"{engine}-{kind}-{name}-{store}", f"{RELEASES[engine]} plain {driver}; {TABLE}; {steps}"
