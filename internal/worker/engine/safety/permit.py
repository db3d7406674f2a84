"""The leader's word that the rule in force still permits a job's next commit or delete."""

from __future__ import annotations

import math
from collections.abc import Callable
from time import monotonic

from engine.job import ROUNDS, Job
from engine.outcome import Failure, Outcome

LIFETIME = 2.0  # seconds, counted from the request, so that a frozen or cut-off worker acts on no old answer


class Permit:
    """The permit for one change. `recheck` repeats the checks of the table, which a long wait has outdated."""

    def __init__(self, job: Job, recheck: Callable[[], object] = lambda: None, *, needed: bool = True) -> None:
        self._supervisor = job.supervisor
        self._recheck = recheck
        self._expires = -math.inf if needed else math.inf

    def is_fresh(self) -> bool:
        return monotonic() < self._expires

    def require(self) -> None:
        """Return once there is a fresh permit. A job that is denied one is killed; see also commit.revocable."""
        if self.is_fresh():
            return
        for _ in range(ROUNDS):
            self._expires = monotonic() + LIFETIME
            self._supervisor.permit()
            if self.is_fresh():
                return
            self._recheck()
        why = f"each of {ROUNDS} permits took the leader more than {LIFETIME:g} s"
        raise Failure(Outcome.FAILED, why, retry=True).then("check the load of the masters, and the network to them")
