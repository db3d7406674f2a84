"""Cuts the power under `lancemaster run`, and checks the tables and the journal: make powercut.

Each cut has a new file system. Most fall on a random change to the tables' folders, which is where the danger is. The
others follow a random report of success, or the end of the run.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import filesystem
import tables
from tables import FRESH, SETTLED, expect

PATIENCE = 600  # seconds
POLL = 0.001  # seconds
FOLDERS = ("_versions", "_transactions", "_indices", "data")
RULE = ("--tables", SETTLED, "--tables", FRESH, "--index", "vector:IVF_FLAT", "--index", "text:INVERTED")
WORK = ("built", "indexed", "rewrote", "freed")  # how the reports of the four kinds of jobs begin
RESUME_EVERY = 10  # cuts; the next run takes as long as the one that was cut


@contextmanager
def started(log: Path, *command: str | Path) -> Iterator[subprocess.Popen]:
    """Run a program, and kill it with its children."""
    with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out, start_new_session=True) as process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def wait(process: subprocess.Popen, due: Callable[[], object]) -> None:
    """Wait until something is due, or the process has ended."""
    deadline = time.monotonic() + PATIENCE
    while process.poll() is None and not due():
        expect(time.monotonic() < deadline, f"lancemaster still runs after {PATIENCE} s")
        time.sleep(POLL)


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


@dataclass
class Trial:
    """One cut, in a folder of its own."""

    program: Path
    folder: Path

    def __post_init__(self) -> None:
        self.db = self.folder / "mount" / "db"
        # With --data, a run does not look for a master on the default port.
        self.options = (
            "--data",
            self.db / ".lancemaster",
            "--python",
            sys.executable,
            "--short-slots",
            "2",
            "--log-level",
            "info",
        )
        self.run = (self.program, "run", self.db, *self.options, *RULE, "--keep-versions", "1s")
        self.log = ""  # up to the cut

    def perform(self, moment: Moment, resume: bool) -> Moment:
        """Cut and check. Return how far the run got."""
        with filesystem.mounted(self.folder) as system:
            tables.create(self.db)
            system.flush()
            unsynced = tables.write(self.db)
            before = tables.manifests(self.db, FRESH)
            changes = self.cut(system, moment)
            system.reboot()
            tables.check_settled(self.db, reports(self.log, SETTLED))
            tables.check_fresh(self.db, reports(self.log, FRESH), before, unsynced)
            if resume:
                self.resume()
            else:
                self.check_journal()
        return Moment(changes, len(reports(self.log)))

    def cut(self, system: filesystem.FileSystem, moment: Moment) -> int:
        log, changes = self.folder / "run.log", Changes(self.db)
        with started(log, *self.run) as process:
            if moment.reports < moment.changes:
                wait(process, lambda: len(reports(log.read_text())) >= moment.reports)
            else:
                wait(process, lambda: changes.count() >= moment.changes)
            time.sleep(moment.delay)
            expect(not process.poll(), "the run failed before the cut")
            count = changes.count()
            if moment.journal:
                system.commit_journal()
            self.log = log.read_text()
            system.cut()
        return count

    def check_journal(self) -> None:
        """The master must start, and know the rule and the jobs that it has reported."""
        log = self.folder / "up.log"
        with started(log, self.program, "up", self.db, "--stub", "--listen", "127.0.0.1:0") as process:
            ready = r"export LANCEMASTER_ADDR=(\S+)\n"
            wait(process, lambda: re.search(ready, log.read_text()))
            expect(process.poll() is None, "the master does not start on its journal")
            address = re.findall(ready, log.read_text())[0]

            def ask(*command: str) -> str:
                asked = [self.program, *command, "--addr", address, "-o", "json"]
                return subprocess.check_output(asked, text=True, timeout=PATIENCE)

            expect(f"local/{FRESH}" in ask("rule", "list"), "the journal has lost the rule")
            states = {job["job_id"]: job["state"] for job in json.loads(ask("job", "list"))["jobs"]}
        for number in map(int, re.findall(r"job=(\d+) .* to=COMMITTED", self.log)):
            superseded = number not in states and number < max(states, default=0)  # a later success replaces it
            expect(superseded or states.get(number) == "COMMITTED", f"the journal has lost the end of job {number}")

    def resume(self) -> None:
        """The next run must finish the work."""
        with started(self.folder / "next.log", *self.run) as process:
            expect(process.wait(PATIENCE) == 0, "the next run failed")
        tables.check_settled(self.db, ["built vector_idx", f"rewrote {tables.FRAGMENTS} fragments"])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--cuts", type=int, default=200)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--parallel", type=int, default=2)
    args = parser.parse_args()
    if os.geteuid():
        sys.exit("power cuts need root, to mount an image on a loop device")
    top = Path(tempfile.mkdtemp(prefix="powercut-"))
    print(f"powercut: seed {args.seed}, in {top}", flush=True)
    seen: list[str] = []  # the first word of each report

    def attempt(number: int, moment: Moment) -> Moment | None:
        trial = Trial(args.program.resolve(), top / str(number))
        trial.folder.mkdir()
        try:
            reached = trial.perform(moment, resume=number % RESUME_EVERY == 0)
        except (tables.BrokenError, OSError, ValueError, subprocess.SubprocessError) as error:
            print(f"cut {number} FAILED: {error}; see {trial.folder}", flush=True)
            return None
        finally:
            seen.extend([report.split()[0] for report in reports(trial.log)])
        print(f"cut {number}: after {reached.changes} changes and {reached.reports} reports", flush=True)
        shutil.rmtree(trial.folder)
        return reached

    # The first cut follows a whole run, and shows how long one is.
    whole = attempt(1, Moment())
    expect(set(seen) == set(WORK), f"a run must do each kind of work, and reported only {set(seen)}")
    dice = random.Random(args.seed)
    moments = [Moment.choose(dice, whole or Moment(100, 10)) for _ in range(args.cuts - 1)]
    with ThreadPoolExecutor(args.parallel) as pool:
        failed = [whole, *pool.map(attempt, range(2, args.cuts + 1), moments)].count(None)
    print(f"powercut: {args.cuts - failed} of {args.cuts} cuts passed, with {len(seen)} reported jobs")
    if not failed:
        top.rmdir()
    return int(failed > 0)


if __name__ == "__main__":
    os.environ.pop("LANCEMASTER_ADDR", None)  # the run must use its own master
    sys.exit(main())
