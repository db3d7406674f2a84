"""Cuts the power under `lancemaster run`, and checks the tables and the journal: make powercut.

Each cut has a new file system. Most fall on a random change to the tables' folders, which is where the danger is. The
others follow a random report of success, or the end of the run.

All reported work must survive. A failed cut keeps its image and logs.
"""

from __future__ import annotations

import argparse
import random
import re
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from powercut import filesystem, tables
from powercut.cuts import PATIENCE, Cuts
from powercut.tables import FRESH, SETTLED
from robustness import require
from robustness.processes import PROGRAM, PYTHON, Master, run, started, wait

POLL = 0.001  # seconds
FOLDERS = ("_versions", "_transactions", "_indices", "data")
RULE = ("--tables", SETTLED, "--tables", FRESH, "--index", "vector:IVF_FLAT", "--index", "text:INVERTED")
WORK = ("built", "indexed", "rewrote", "freed")  # how the reports of the four kinds of jobs begin
RESUME_EVERY = 10  # cuts; the next run takes as long as the one that was cut


def reports(log: str, table: str = r"\w+") -> list[str]:
    return re.findall(rf"^local/{table}: ((?:{'|'.join(WORK)}) .*)\n", log, re.MULTILINE)


class Changes:
    """Counts how often the tables' folders are seen to change."""

    def __init__(self, db: Path) -> None:
        self._folders = [db / f"{name}.lance" / folder for name in (SETTLED, FRESH) for folder in FOLDERS]
        self._stamps = self._read()
        self._count = 0

    def _read(self) -> list[int]:
        return [folder.stat().st_ctime_ns for folder in self._folders]

    def count(self) -> int:
        stamps = self._read()
        self._count += stamps != self._stamps
        self._stamps = stamps
        return self._count


@dataclass
class Moment:
    """When to cut: at the first of these."""

    changes: float = float("inf")
    reports: float = float("inf")
    delay: float = 0  # seconds after it
    journal: bool = True  # ext4 has just committed its journal

    @staticmethod
    def choose(dice: random.Random, whole: Moment) -> Moment:
        journal = dice.choice((True, False))
        if dice.choice((True, True, True, False)):
            return Moment(changes=dice.uniform(0, whole.changes), delay=dice.uniform(0, 5 * POLL), journal=journal)
        return Moment(reports=dice.uniform(0, whole.reports + 1), delay=dice.choice((0, 0.1)), journal=journal)


class Trial:
    """One cut. Its logs are beside the file system."""

    def __init__(self, system: filesystem.FileSystem) -> None:
        self.system = system
        self.db = system.root / "db"
        self.run = (PROGRAM, "run", self.db, *RULE, "--keep-versions", "1s", "--python", PYTHON)
        # With --data, a run does not look for a master on the default port.
        self.run += ("--data", self.db / ".lancemaster", "--short-slots", "2", "--log-level", "info")
        self.log = ""  # up to the cut

    def perform(self, moment: Moment, resume: bool) -> Moment:
        """Cut and check. Return how far the run got."""
        tables.create(self.db)
        self.system.flush()
        unsynced = tables.write(self.db)
        before = tables.manifests(self.db, FRESH)
        changes = self.cut(moment)
        self.system.reboot()
        tables.check_settled(self.db, reports(self.log, SETTLED))
        tables.check_fresh(self.db, reports(self.log, FRESH), before, unsynced)
        if resume:
            self.resume()
        else:
            self.check_journal()
        return Moment(changes, len(reports(self.log)))

    def cut(self, moment: Moment) -> int:
        log, changes = self.system.root.with_name("run.log"), Changes(self.db)

        def is_due() -> bool:
            if moment.reports < moment.changes:
                return len(reports(log.read_text())) >= moment.reports
            return changes.count() >= moment.changes

        with started(*self.run, log=log) as process:
            wait(lambda: "" if process.poll() is not None or is_due() else "lancemaster still runs", POLL)
            time.sleep(moment.delay)
            require(not process.poll(), "the run failed before the cut")
            count = changes.count()
            if moment.journal:
                self.system.commit_journal()
            self.log = log.read_text()
            self.system.cut()
        return count

    def check_journal(self) -> None:
        """The master must start, and know the rule and the jobs that it has reported."""
        with Master(self.db, self.system.root.with_name("up.log"), "--stub") as master:
            require(f"local/{FRESH}" in str(master("rule", "list")), "the journal has lost the rule")
            states = {job["job_id"]: job["state"] for job in master("job", "list")["jobs"]}
        for number in map(int, re.findall(r"job=(\d+) .* to=COMMITTED", self.log)):
            superseded = number not in states and number < max(states, default=0)  # a later success replaces it
            require(superseded or states.get(number) == "COMMITTED", f"the journal has lost the end of job {number}")

    def resume(self) -> None:
        """The next run must finish the work."""
        run(*self.run, patience=PATIENCE)
        tables.check_settled(self.db, ["built vector_idx", f"rewrote {tables.FRAGMENTS} fragments"])


def main() -> None:
    cuts = Cuts("powercut", argparse.ArgumentParser(description=__doc__), parallel=2)
    moments = [Moment()]  # the first cut follows a whole run, and shows how long one is
    seen: list[str] = []  # the first word of each report

    def perform(system: filesystem.FileSystem, number: int) -> Moment:
        trial = Trial(system)
        reached = trial.perform(moments[number - 1], resume=number % RESUME_EVERY == 0)
        seen.extend([report.split()[0] for report in reports(trial.log)])
        print(f"cut {number}: after {reached.changes} changes and {reached.reports} reports")
        return reached

    if whole := cuts.attempt(perform, 1):
        require(set(seen) == set(WORK), f"a run must do each kind of work, and reported only {set(seen)}")
    dice = random.Random(cuts.options.seed)
    moments += [Moment.choose(dice, whole or Moment(100, 10)) for _ in range(cuts.options.cuts - 1)]
    with ThreadPoolExecutor(cuts.options.parallel) as pool:
        list(pool.map(partial(cuts.attempt, perform), range(2, len(moments) + 1)))
    cuts.finish(f"{len(seen)} reported jobs")


if __name__ == "__main__":
    main()
