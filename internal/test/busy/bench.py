"""Removes deleted rows beside an application that never rests: make bench-busy."""

import argparse
import contextlib
import os
import re
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from statistics import median

import hermetic.hermetic  # noqa: F401
from busy import latency, table
from busy.trials import Outcome, Trials
from robustness.client import Client
from robustness.processes import s3

S3_LATENCY = 0.03  # seconds
TIME_GOAL = 1.5
BYTES_GOAL = 1.1
LATENCY_GOAL = 2


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lancedb", type=Path, help="the folder in which it is installed")
    parser.add_argument("--rows", type=int, nargs="+", default=[100_000, 1_000_000])
    parser.add_argument("--rates", type=float, nargs="+", default=[1, 10], help="commits a second; inf has no pauses")
    parser.add_argument("--writers", type=int, default=1, help="the processes that share a rate")
    parser.add_argument("--runs", type=int, default=1, help="of each trial")
    parser.add_argument("--deadline", type=int, help="seconds for an erasure, and the most for a compaction")
    parser.add_argument("--only", type=re.compile, default="", help="a regular expression for names like 's3 cron'")
    return parser.parse_args()


def deadline_for(store: str, rows: int) -> int:
    """Return the default deadline. An erasure waits for half of it, and has to rebuild all indexes in the rest."""
    return (360 if store == "s3" else 120) + 400 * rows // 1_000_000


def compare(trials: Trials, store: str, options: argparse.Namespace) -> Iterator[Outcome]:
    """Run and print the chosen trials of one table and store. Yield the outcomes of lancemaster beside a writer."""

    def run(rate: float, *names: str) -> dict[str, Outcome]:
        outcomes = {name: Outcome() for name in names if options.only.search(f"{store} {name}")}
        for name, outcome in outcomes.items():
            for _ in range(options.runs):
                getattr(trials, name)(outcome, rate)
            show(f"{name} at {rate:g}/s" if rate else name, outcome)
        return outcomes

    quiet = run(0, "quiet")
    landed: list[float] = []
    starved: list[float] = []
    for rate in options.rates:
        outcomes = quiet | run(rate, "other", "up", "cron")
        if ours := outcomes.get("up"):
            (starved if ours.missed else landed).append(ours.traffic.rate())
            show_ratios(ours, outcomes.get("quiet"), outcomes.get("other"))
            yield ours
    yield from run(max(options.rates), "erase").values()
    if landed:
        print(f"  the highest rate at which each compaction landed: {max(landed):.1f} commits a second")
    if starved:
        print(f"  the lowest rate at which one did not: {min(starved):.1f} commits a second")


def show(name: str, outcome: Outcome) -> None:
    traffic = outcome.traffic
    line = f"{name:15}{median(outcome.seconds):6.1f} s{median(outcome.written) / 1e6:7.1f} MB written"
    line += f"{median(outcome.deleted_rows):8,.0f} deleted rows left, {outcome.missed} of {len(outcome.seconds)} missed"
    if traffic.seconds:
        line += f"; {len(traffic.latencies)} writes at {traffic.rate():.1f}/s, p99 {1000 * traffic.slowest():.0f} ms"
        line += f", {len(traffic.errors)} failed, {outcome.wrong_rows} wrong rows"
    print(line)
    for error, count in Counter(error[:200] for error in traffic.errors + outcome.failed_jobs).most_common(3):
        print(f"    {count}x {error}")


def show_ratios(ours: Outcome, quiet: Outcome | None, other: Outcome | None) -> None:
    for name, baseline in {"quiet": quiet, "other": other}.items():
        if not baseline or baseline.missed or ours.missed:
            continue
        ratios = [
            judged("time", median(ours.seconds) / median(baseline.seconds), TIME_GOAL),
            judged("bytes", median(ours.written) / median(baseline.written), BYTES_GOAL),
        ]
        if baseline is other:
            ratios.append(judged("p99", ours.traffic.slowest() / other.traffic.slowest(), LATENCY_GOAL))
        print(f"  up over {name}: {', '.join(ratios)}")


def judged(name: str, ratio: float, goal: float) -> str:
    return f"{name} {ratio:.2f}x" + (f" (MISSES {goal}x)" if ratio > goal else "")


def main() -> None:
    options = arguments()
    outcomes: list[Outcome] = []
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        copies = folder / "tables"
        copies.mkdir()
        os.environ.update(stack.enter_context(s3(folder)))
        relay = stack.enter_context(latency.relayed(os.environ["AWS_ENDPOINT"], S3_LATENCY))
        os.environ["AWS_ENDPOINT"] = relay.endpoint
        client = stack.enter_context(Client.of(options.lancedb))
        writers = [stack.enter_context(Client.of(options.lancedb)) for _ in range(options.writers)]
        for rows in options.rows:
            original = folder / f"originals/{rows}.lance"
            table.prepare(original, rows, client)
            for store, root in {"local": str(copies), "s3": f"s3://{copies.name}"}.items():
                deadline = options.deadline or deadline_for(store, rows)
                print(f"\n{rows:,} rows, {store}, a deadline of {deadline} s")
                outcomes += compare(Trials(original, copies, root, deadline, writers, client), store, options)
    if any(outcome.wrong_rows or outcome.traffic.errors for outcome in outcomes):
        raise SystemExit("beside lancemaster, writes have failed or rows are wrong")


if __name__ == "__main__":
    main()
