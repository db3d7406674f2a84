"""Starts histories, finds out whose fault a failure is, and reports."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path

from client import Client
from history import APPLICATION, WRITES, History
from values import INDEX_TYPES

# What an application would do without us. A text search needs an index, so it would build that one itself.
EQUIVALENTS = {"maintain optimize": "optimize", "build text": "index text"}
DROPS = {f"drop {column}": f"drop-index {column}" for column in INDEX_TYPES}
# The steps that take a write number.
NUMBERED = {"append", "upsert", "update", "overwrite", "recreate", "tag", "add-column", "rename-column", "annotate"}
NUMBERED |= {"held-append", "held-upsert", "held-update", "held-add-column", "half-sync"}
NUMBERED |= {"branch", "clone", "linked-copy", "fork-write"}


class Stop(BaseException):
    """Ends the run. Hypothesis would replay the history after an Exception."""


@dataclass
class Runner:
    clients: dict[str, Client]  # the current release first
    folder: Path
    command: str  # that replays a history
    keep_going: bool
    shrink: bool
    verbose: bool
    histories: int = 0
    steps: int = 0
    outcomes: Counter[str] = field(default_factory=Counter)
    excused: Counter[str] = field(default_factory=Counter)
    failures: dict[str, list[History]] = field(default_factory=lambda: defaultdict(list))

    def start(self, first: str) -> History:
        return History(first, self.clients, self.folder)

    def replay(self, steps: list[str]) -> History:
        history = self.start(steps[0])
        history.play(*steps[1:])
        return history

    def finish(self, history: History) -> None:
        history.close()
        self.histories += 1
        self.steps += len(history.steps)
        self.outcomes.update(history.table.outcomes)
        if self.verbose:
            print(*history.table.log, history.violation or "passed", "", sep="\n")
        if not history.violation:
            return
        if self.is_clients_fault(history):
            self.excused[f"{history.steps[0]}: {signature(history)}"] += 1
            return
        self.failures[signature(history)].append(history)
        print(f"history {self.histories}: {history.violation}\n    {self.replay_command(history)}", flush=True)
        if not self.keep_going:
            raise Stop

    def is_clients_fault(self, history: History) -> bool:
        """Say whether a step of the application fails alike on a twin that has met neither us nor damage."""
        if history.steps[-1].split()[0] not in APPLICATION:
            return False
        return self.twin_fails(history) or self.twin_fails(self.shrunk(history))

    def twin_fails(self, history: History) -> bool:
        first, *steps = history.steps
        maintained = [EQUIVALENTS.get(step, step) for step in steps]
        dropped = {f"index {column}" for column in INDEX_TYPES if column not in history.table.model.indexed}
        undropped = [step for step in maintained if step not in dropped]
        own_drops = [DROPS.get(step, step) for step in maintained]
        twins = [steps, maintained, undropped, own_drops, without_crashed(steps), without_crashed(undropped)]
        if any(outcome.endswith("rebuild_index") for outcome in history.table.outcomes):  # that indexes new rows too
            twins.append(["optimize" if step.startswith("repair") else step for step in maintained])
        if "reclaim" in steps or "maintain compact" in steps:  # these may merge new rows into an index, too
            twins.append(["optimize" if step in ("reclaim", "maintain compact") else step for step in maintained])
        if history.losses:
            twins += [with_losses(twin, history) for twin in (steps, maintained, own_drops)]
        if history.went_back():
            twins += [without_restores(twin, history) for twin in (steps, maintained, own_drops)]
        for twin in twins:
            own = [step for step in twin if step.split()[0] in APPLICATION]
            if self.fails_alike([first, *own], history):
                return True
        return False

    def fails_alike(self, steps: list[str], history: History) -> History | None:
        other = self.replay(steps)
        other.close()
        return other if signature(other) == signature(history) else None

    def shrunk(self, history: History) -> History:
        """Leave out each step that the failure does not need. Hypothesis would take hundreds of replays."""
        for position in range(len(history.steps) - 2, 1, -1):
            steps = history.steps[:position] + history.steps[position + 1 :]
            history = self.fails_alike(steps, history) or history
        return history

    def replay_command(self, history: History) -> str:
        return f"{self.command} REPLAY='{'; '.join(history.steps)}'"

    def report(self) -> None:
        """Print the shortest history of each kind of failure, and what the run has covered."""
        for name, histories in self.failures.items():
            history = min(histories, key=lambda history: len(history.steps))
            if self.shrink:
                history = self.shrunk(history)
            print(f"\n=== {name} ({len(histories)} histories)")
            print(*history.table.log, f"FAILED: {history.violation}", self.replay_command(history), sep="\n")
        print("\njobs and repair steps:", ", ".join(f"{name} {count}" for name, count in sorted(self.outcomes.items())))
        for name, count in sorted(self.excused.items()):
            print(f"{count} ended at a fault that LanceDB has on its own: {name}")
        failed = sum(map(len, self.failures.values()))
        print(f"histories: {self.histories} with {self.steps} steps, {failed} failed")


def without_crashed(steps: list[str]) -> list[str]:
    """Leave out the writes that a crash can have destroyed."""
    kept: list[str] = []
    for step in steps:
        name, *words = step.split()
        lost = []
        for _ in range(int(words[0]) if name == "crash" else 0):
            if len(kept) > 1 and kept[-1].split()[0] in WRITES:
                lost.append(kept.pop().split()[0])
        kept += ["lost-write" for write in lost if write in NUMBERED]
        kept.append(step)
    return kept


def without_restores(steps: list[str], history: History) -> list[str]:
    """Leave out each restore or rollback, and what it took back. A twin has other versions to go back to."""
    twin = []
    for position, step in enumerate(steps[:-1], start=1):
        if position in history.lineage:
            twin.append(step)
        elif step.split()[0] in NUMBERED:
            twin.append("lost-write")
    return [*twin, steps[-1]]


def with_losses(steps: list[str], history: History) -> list[str]:
    """Replace each repair that gave up rows with a delete, so that later steps meet the same keys."""
    twin = list(steps)
    for position, keys in history.losses.items():
        twin[position - 1] = " ".join(["lose", *map(str, keys)])
    return twin


def signature(history: History) -> str:
    if not history.violation:
        return ""
    return f"{history.violation.symptom}, at {history.steps[-1].split()[0]}"
