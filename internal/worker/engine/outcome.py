"""How a job ends, and the words in which it says so."""

from __future__ import annotations

import math
from enum import Enum

KILO = 1000


class Outcome(str, Enum):
    """What happened in an attempt. internal/job/outcome.go explains each."""

    DONE = "done"
    NOTHING_TO_DO = "nothing_to_do"
    STALE = "stale"
    UNSUPPORTED = "unsupported"
    REFUSED = "refused"
    REJECTED = "rejected"
    DENIED = "denied"
    DAMAGED = "damaged"
    UNREACHABLE = "unreachable"
    CONFLICT = "conflict"
    FAILED = "failed"
    UNKNOWN = "unknown"
    SEALED = "sealed"
    UNPROVABLE = "unprovable"


class Failure(Exception):
    """Says how a job ends without success. With retry, another attempt may do better."""

    def __init__(self, outcome: Outcome, message: str, retry: bool = False) -> None:
        super().__init__(message)
        self.outcome, self.retry = outcome, retry

    def after(self, done: list[str]) -> Failure:
        """Return the same failure, with a message that begins with what the job did before."""
        return Failure(self.outcome, "; ".join([*done, str(self)]), self.retry)


class LackOfMemory(Failure):
    """Ends an attempt before it runs out of memory. A worker with more may take the job."""

    def __init__(self, message: str) -> None:
        super().__init__(Outcome.FAILED, message, retry=True)


def size(count: float) -> str:
    for unit in ("bytes", "kB", "MB", "GB"):
        if round(count) < KILO:  # or three digits would be written as 1e+03
            return f"{count:.3g} {unit}"
        count /= KILO
    return f"{count:,.0f} TB"


def share(recall: float, digits: int = 2) -> str:
    """Round down, as the master does, so that a recall never seems to meet a target that it misses."""
    return f"{math.floor(recall * 10**digits + 1e-6) / 10**digits:.{digits}f}"
