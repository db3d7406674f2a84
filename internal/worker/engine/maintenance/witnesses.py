"""Keeps the conflicts of old versions visible to stale handles; see internal/lance/liveness/witnesses.go.

A witness is a version that would go, and whose conflicts no later version has. The plan lets a few stay, and has
barriers replace the others.
"""

from __future__ import annotations

from engine import commit
from engine.erasure import remnants
from engine.job import Job
from engine.lancelib.conflicts import Conflicts
from engine.message import Message, Reason
from engine.outcome import Refusal
from engine.safety.plan import Plan
from engine.safety.writers import Postponed


class Witnesses:
    def __init__(self, job: Job, plan: Plan) -> None:
        """Have the plan keep those that can stay. In an erasure, only one without values of its own can."""
        self.job = job
        self.plan = plan
        found = plan.ask("witnesses", retired=sorted(plan.retired))["witnesses"]
        if unproven := set(found["unproven"]):
            newest = remnants.newest_units(plan)
            free = [version for version in unproven if not remnants.version_has_values(plan, version, newest)]
            found = plan.ask("witnesses", retired=sorted(plan.retired), without_values=free)["witnesses"]
        self.versions: list[int] = found["versions"]  # that need the barriers
        self.for_columns: int = found["for_columns"]
        self.columns_replaced: int = found["columns_replaced"]  # when, or 0 if that was long ago
        self._barriers = [Conflicts(**barrier) for barrier in found["barriers"]]

    def keep(self) -> None:
        """Let them stay. Those that a cleanup has retired to make room still need their barrier."""
        self.plan.keep(set(self.versions) - self.plan.retired)
        self.versions = [version for version in self.versions if version in self.plan.retired]

    def replace(self) -> Message | None:
        """Commit the barriers, or say why that has to wait."""
        if not self.versions:
            return None
        self.job.own |= self.plan.files.keys() - {file.path for file in self.plan.dead().unnamed}
        try:
            for barrier in self._barriers:
                if not commit.barrier(self.job, barrier):
                    return Message(Reason.TABLE_BUSY, commit.NO_GAP)
        except (Postponed, Refusal) as obstacle:
            return obstacle.message
        self.versions = []
        return None
