"""Has lancemaster or a cron job remove the deleted rows from a new copy of the table."""

import contextlib
import itertools
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path

from busy.table import Copy
from busy.traffic import Traffic, writing
from robustness.client import CallFailed, Client
from robustness.processes import Master, wait

POLL = 0.1  # seconds
RULE = ("--lag=1m", "--never=check")
RETENTION = "10s"  # under a deadline
CRON_ROUNDS = 3
NUMBERS = itertools.count(1)  # of copies


@dataclass
class Outcome:
    """The figures of some runs of one trial. The lists have an entry for each."""

    seconds: list[float] = field(default_factory=list)
    written: list[int] = field(default_factory=list)
    deleted_rows: list[int] = field(default_factory=list)  # that are left
    missed: int = 0  # runs that have not reached their goal in time
    wrong_rows: int = 0
    traffic: Traffic = field(default_factory=Traffic)
    failed_jobs: list[str] = field(default_factory=list)


@dataclass
class Trials:
    original: Path
    folder: Path  # of the copies
    root: str  # its URI
    deadline: int  # seconds
    writers: list[Client]
    client: Client  # of the cron job and the checks

    def quiet(self, outcome: Outcome, _: float) -> None:
        with self.copy() as table, self.master(outcome) as master:
            self.compact(outcome, table, master)

    def other(self, outcome: Outcome, rate: float) -> None:
        """The application writes to another table, so it shares only the machine with the compaction."""
        with (
            self.copy() as table,
            self.copy() as other,
            self.master(outcome) as master,
            self.traffic(outcome, other, rate),
        ):
            self.compact(outcome, table, master)

    def up(self, outcome: Outcome, rate: float) -> None:
        with self.copy() as table, self.master(outcome) as master, self.traffic(outcome, table, rate):
            self.compact(outcome, table, master)

    def cron(self, outcome: Outcome, rate: float) -> None:
        def optimize() -> None:
            for _ in range(CRON_ROUNDS):
                try:
                    self.client.call("optimize", table.uri)
                except CallFailed as failure:
                    outcome.failed_jobs.append(str(failure))
                if table.is_compacted():
                    return

        with self.copy() as table, self.traffic(outcome, table, rate), ThreadPoolExecutor(1) as pool:
            rounds = pool.submit(optimize)
            watch(outcome, table, lambda: rounds.done() or table.is_compacted(), CRON_ROUNDS * self.client.patience)
            rounds.result()
            outcome.written.append(table.written(table.compacted_at()))
            outcome.missed += not table.is_compacted()

    def erase(self, outcome: Outcome, rate: float) -> None:
        """The deadline is met if all of the original's data and index files are gone, and the master says so."""

        def is_erased() -> bool:
            if table.has_first_files():
                return False
            until = master("table", "show", table.name).get("erased_until")
            return bool(until) and datetime.fromisoformat(until.replace("Z", "+00:00")).timestamp() >= began

        with self.copy() as table, self.master(outcome) as master, self.traffic(outcome, table, rate):
            began = time.time()
            erasing = (f"--erase-within={self.deadline}s", f"--keep-versions={RETENTION}", "--fresh-handles")
            master("keep", table.name, *RULE, *erasing)
            watch(outcome, table, is_erased, self.deadline, interval=1)
            outcome.written.append(table.written())

    def compact(self, outcome: Outcome, table: Copy, master: Master) -> None:
        master("keep", table.name, *RULE, "--keep-versions=7d")
        watch(outcome, table, table.is_compacted, self.deadline)
        outcome.written.append(table.written(table.compacted_at()))

    @contextlib.contextmanager
    def copy(self) -> Iterator[Copy]:
        name = f"t{next(NUMBERS)}.lance"
        yield Copy(self.original, self.folder / name, f"{self.root}/{name}")
        shutil.rmtree(self.folder / name)

    @contextlib.contextmanager
    def traffic(self, outcome: Outcome, table: Copy, rate: float) -> Iterator[None]:
        with writing(self.writers, table, rate, outcome.traffic):
            yield
        outcome.wrong_rows += table.wrong_rows(self.client)

    @contextlib.contextmanager
    def master(self, outcome: Outcome) -> Iterator[Master]:
        """Run a master with an empty journal. In the end, note the jobs that have failed."""
        with tempfile.TemporaryDirectory() as own, Master(self.root, Path(own, "log"), f"--data={own}/data") as master:
            wait(lambda: "" if "pylance" in str(master("worker", "list")) else "no worker has joined", 0.2)
            yield master
            for job in master("job", "list")["jobs"] or []:
                result = job.get("result") or {}
                if result.get("outcome") not in (None, "done", "nothing_to_do", "stopped"):
                    outcome.failed_jobs.append(f"{job['intent']['mutation']}: {result.get('message')}")


def watch(outcome: Outcome, table: Copy, is_done: Callable[[], bool], limit: float, interval: float = POLL) -> None:
    """Wait for some seconds at most, and note how long that took and what is left."""
    began = time.monotonic()
    while not is_done():
        if time.monotonic() - began > limit:
            outcome.missed += 1
            break
        table.note_files()
        time.sleep(interval)
    outcome.seconds.append(time.monotonic() - began)
    outcome.deleted_rows.append(table.deleted_rows())
