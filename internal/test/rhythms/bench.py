"""Runs a Spark job in three rhythms, beside lancemaster, a cron job's optimize(), and nothing: make bench-engines."""

import argparse
import contextlib
import itertools
import re
import tempfile
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import mean

import hermetic.hermetic  # noqa: F401
from rhythms.jobs import RHYTHMS, Job, schedule
from robustness import batch
from robustness.client import CallFailed, Client
from robustness.processes import Master

RULE = "lancemaster"
HOLD = "lancemaster, hold"
CRON = "cron"
UNTOUCHED = "untouched"
COMPACTED = {("pauses", RULE), ("pauses", HOLD), ("irregular", HOLD)}  # as promised
LAG = "20s"
CRON_INTERVAL = 60  # seconds


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lancedb", type=Path, help="the folder of the release that has Spark's version of Lance")
    parser.add_argument("--minutes", type=float, default=7, help="for which each job computes and pauses")
    parser.add_argument("--seed", type=int, default=1, help="of the irregular rhythm")
    parser.add_argument("--only", type=re.compile, default="", help="a regular expression for the rhythms")
    return parser.parse_args()


@contextlib.contextmanager
def cron(application: Client, tables: list[Path]) -> Iterator[None]:
    stop = threading.Event()

    def optimize() -> None:
        while not stop.wait(CRON_INTERVAL):
            for table in tables:
                with contextlib.suppress(CallFailed):  # it has lost its commit
                    application.call("optimize", table)

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(optimize)
        try:
            yield
        finally:
            stop.set()
        running.result()


def measure(options: argparse.Namespace, folder: Path, stack: contextlib.ExitStack) -> dict[tuple[str, str], Job]:
    """All jobs run at once, each in its own JVM. The twins follow, without the waiting."""
    application = stack.enter_context(Client.of(options.lancedb))
    rhythms = list(filter(options.only.search, RHYTHMS))
    schedules = {rhythm: list(schedule(rhythm, 60 * options.minutes, options.seed)) for rhythm in rhythms}
    jobs = {}
    for rhythm, (number, arm) in itertools.product(rhythms, enumerate((RULE, HOLD, CRON))):
        path = folder / ("cron" if arm == CRON else "kept") / f"{rhythm}{number}/t.lance"
        jobs[rhythm, arm] = Job(path, stack.enter_context(batch.engine("spark")))
        jobs[rhythm, arm].create(application)
    with ThreadPoolExecutor(len(jobs)) as pool:
        list(pool.map(lambda job: job.statement(0), jobs.values()))  # nothing shows a job before its first commit
        optimized = [jobs[rhythm, CRON].path for rhythm in rhythms]
        with Master(folder / "kept", folder / "up.log") as master, cron(application, optimized):
            master("keep", "local/**", f"--lag={LAG}", "--keep-versions=7d")
            list(pool.map(lambda key: jobs[key].play(schedules[key[0]], holds=key[1] == HOLD), jobs))
    for rhythm in rhythms:
        twin = Job(folder / f"untouched/{rhythm}/t.lance", jobs[rhythm, RULE].spark)
        twin.create(application)
        for _ in jobs[rhythm, RULE].fragments:
            twin.statement(0)
        jobs[rhythm, UNTOUCHED] = twin
    return dict(sorted(jobs.items(), key=lambda item: rhythms.index(item[0][0])))


def main() -> None:
    options = arguments()
    harmed = []
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        jobs = measure(options, Path(folder), stack)
        print(f"{'rhythm':11}{'beside':19}{'failed':>10}{'wrong rows':>12}{'fragments: mean':>17}{'last':>6}")
        for (rhythm, arm), job in jobs.items():
            wrong = job.wrong_rows()
            failed = f"{len(job.errors)} of {len(job.fragments)}"
            print(f"{rhythm:11}{arm:19}{failed:>10}{wrong:12}{mean(job.fragments):17.1f}{job.fragments[-1]:6}")
            is_promised = arm != CRON and (rhythm, arm) != ("irregular", RULE)
            if is_promised and (job.errors or wrong):
                harmed.append(f"{rhythm}, {arm}: {job.errors[0] if job.errors else 'wrong rows'}")
            if (rhythm, arm) in COMPACTED and job.fragments == jobs[rhythm, UNTOUCHED].fragments:
                harmed.append(f"{rhythm}, {arm}: the table was never compacted")
    if harmed:
        raise SystemExit("\n".join(harmed))


if __name__ == "__main__":
    main()
