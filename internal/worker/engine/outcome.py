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


class Reason(str, Enum):
    """Why a job failed, where its outcome does not tell. internal/job/reason explains each."""

    AUTO_CLEANUP = "AUTO_CLEANUP"
    DEFERRED_REMAP = "DEFERRED_REMAP"
    DISK_FULL = "DISK_FULL"
    FILE_OWNER = "FILE_OWNER"
    FOREIGN_FILES = "FOREIGN_FILES"
    INDEX_IRREPRODUCIBLE = "INDEX_IRREPRODUCIBLE"
    INVALID = "INVALID"
    MEM_WAL = "MEM_WAL"
    NOT_UNDOABLE = "NOT_UNDOABLE"
    OUT_OF_MEMORY = "OUT_OF_MEMORY"
    PREVIEW_FAILED = "PREVIEW_FAILED"
    READER_TOO_OLD = "READER_TOO_OLD"
    REBUILD_NEEDED = "REBUILD_NEEDED"
    STORE_UNSAFE = "STORE_UNSAFE"
    TOO_FEW_ROWS = "TOO_FEW_ROWS"
    WORKER_OUTDATED = "WORKER_OUTDATED"


class Failure(Exception):
    """Says how a job ends without success. With retry, another attempt may do better."""

    def __init__(self, outcome: Outcome, message: str, retry: bool = False, reason: Reason | None = None) -> None:
        super().__init__(message)
        self.outcome, self.retry = outcome, retry
        self.reason = reason

    def reworded(self, message: str) -> Failure:
        """Return the same failure with another message."""
        return Failure(self.outcome, message, self.retry, self.reason)

    def after(self, done: list[str]) -> Failure:
        """Return the same failure, with a message that begins with what the job did before."""
        return self.reworded("; ".join([*done, str(self)]))


class Refusal(Failure):
    """Ends a job that would do harm, or cannot be done as asked."""

    def __init__(self, reason: Reason, message: str) -> None:
        super().__init__(Outcome.REFUSED, message, reason=reason)


class LackOfMemory(Failure):
    """Ends an attempt before it runs out of memory. A worker with more may take the job."""

    def __init__(self, message: str) -> None:
        super().__init__(Outcome.FAILED, message, retry=True, reason=Reason.OUT_OF_MEMORY)


def size(count: float) -> str:
    for unit in ("bytes", "kB", "MB", "GB"):
        if round(count) < KILO:  # or three digits would be written as 1e+03
            return f"{count:.3g} {unit}"
        count /= KILO
    return f"{count:,.0f} TB"


def share(recall: float, digits: int = 2) -> str:
    """Round down, as the master does, so that a recall never seems to meet a target that it misses."""
    return f"{math.floor(recall * 10**digits + 1e-6) / 10**digits:.{digits}f}"
