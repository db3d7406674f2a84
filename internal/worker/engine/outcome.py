"""How a job ends, and the words in which it says so."""

from __future__ import annotations

import math
import re
from enum import Enum

KILO = 1000
ENDS = 300  # characters that stay at each end of a long error

# What file systems and object stores say to somebody who may not do this.
DENIED = (
    "lacked the necessary privileges|lacked valid authentication|401 Unauthorized|403 Forbidden"
    "|Permission denied|Operation not permitted|Read-only file system"
    r"|\(code: \w*(AccessDenied|AccessDisabled)\w*\)"  # S3 answers a bulk delete with 200, and an error for each key
)
# What stores say to somebody who asks too often. Some say it with the status 403.
THROTTLED = r"status code: 429 |(<Code>|: )\w*(SlowDown|ServerBusy|Throttling|TooManyRequests|LimitExceeded)"
# What they say when they are down or overloaded. 501 and 507 do not pass by themselves.
UNREACHABLE = (
    r"error sending request|error decoding response body|response body error|dispatch failure|dns error|timed out"
    r"|[Cc]onnection (refused|reset|closed)|status code: (408|429|5(?!01|07)\d\d) |SlowDown"
    r"|Transport endpoint is not connected|Host is down"
)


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


def brief(error: BaseException) -> str:
    """Say what went wrong, without the places in Lance's source, its upload settings and the XML of object stores."""
    text = re.sub(r",? ?/\S+\.rs:\d+:\d+| \(\d+ bytes, LANCE_[^)]*\)", "", str(error) or type(error).__name__)
    text = re.sub(r"<\?xml.*<Code>(.*?)</Code>.*<Message>(.*?)</Message>.*", r"\1: \2", text, flags=re.DOTALL)
    if len(text) <= 2 * ENDS:
        return text
    # The cause comes last. Only whole words stay, since the worker could not recognize a part of a secret.
    return " ".join([*text[:ENDS].split()[:-1], "...", *text[-ENDS:].split()[1:]])


def size(count: float) -> str:
    for unit in ("bytes", "kB", "MB", "GB"):
        if round(count) < KILO:  # or three digits would be written as 1e+03
            return f"{count:.3g} {unit}"
        count /= KILO
    return f"{count:,.0f} TB"


def share(recall: float, digits: int = 2) -> str:
    """Round down, as the master does, so that a recall never seems to meet a target that it misses."""
    return f"{math.floor(recall * 10**digits + 1e-6) / 10**digits:.{digits}f}"
