"""How a job ends, and the words in which it says so."""

from __future__ import annotations

import math
from dataclasses import replace
from enum import Enum

from engine.message import Command, Message, Reason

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
    """Says how a job ends without success. With retry, another attempt may do better.

    A plain text says what happened, where the outcome tells the reason.
    """

    def __init__(self, outcome: Outcome, message: Message | str, retry: bool = False) -> None:
        super().__init__()
        self.outcome = outcome
        self.message = Message(Reason.OF_OUTCOME, message) if isinstance(message, str) else message
        self.retry = retry

    def __str__(self) -> str:
        return str(self.message)

    def then(self, action: str, command: Command = ()) -> Failure:
        """Return the same failure with a next step."""
        return Failure(self.outcome, replace(self.message, action=action, command=command), self.retry)

    def within(self, context: str) -> Failure:
        """Return the same failure, as the cause of a larger one."""
        return Failure(self.outcome, self.message.after(f"{context}: "), self.retry)

    def after(self, done: list[str]) -> Failure:
        """Return the same failure, with a message that begins with what the job did before."""
        return Failure(self.outcome, self.message.after("; ".join([*done, ""])), self.retry)


class Refusal(Failure):
    """Ends a job that would do harm, or cannot be done as asked."""

    def __init__(self, reason: Reason, detail: str, action: str = "", command: Command = ()) -> None:
        super().__init__(Outcome.REFUSED, Message(reason, detail, action, command))


class LackOfMemory(Failure):
    """Ends an attempt before it runs out of memory. A worker with more may take the job."""

    def __init__(self, detail: str, action: str) -> None:
        super().__init__(Outcome.FAILED, Message(Reason.OUT_OF_MEMORY, detail, action), retry=True)


def size(count: float) -> str:
    for unit in ("bytes", "kB", "MB", "GB"):
        if round(count) < KILO:  # or three digits would be written as 1e+03
            return f"{count:.3g} {unit}"
        count /= KILO
    return f"{count:,.0f} TB"


def share(recall: float, digits: int = 2) -> str:
    """Round down, as the master does, so that a recall never seems to meet a target that it misses."""
    return f"{math.floor(recall * 10**digits + 1e-6) / 10**digits:.{digits}f}"
