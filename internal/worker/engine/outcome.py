"""How a job ends, and the words in which it says so."""

from __future__ import annotations

import re

# Result codes of the backend contract. The first four promise that nothing was committed.
STALE = "PRE_INVOCATION_STALE_ADMISSION"
SCHEMA = "PRE_INVOCATION_UNSUPPORTED_SCHEMA_CONTRACT"
ACCESS = "PRE_INVOCATION_CREDENTIAL_EXPIRED"
REJECTED = "PRE_INVOCATION_RESOURCE_REJECTED"
OK = "NATIVE_OK"
CONFLICT = "NATIVE_COMMIT_CONFLICT"
NOT_FOUND = "NATIVE_NOT_FOUND"
UNKNOWN = "NATIVE_IO"

KILO = 1000

# What object stores say to somebody who may not do this.
DENIED = "lacked the necessary privileges|lacked valid authentication|401 Unauthorized|403 Forbidden"


class Failure(Exception):
    """Says how a job ends without success. With retry, another attempt may do better."""

    def __init__(self, code: str, message: str, retry: bool = False) -> None:
        super().__init__(message)
        self.code, self.retry = code, retry


def brief(error: BaseException) -> str:
    """Say what went wrong, without the places in Lance's source and the XML of object stores."""
    text = re.sub(r",? ?/\S+\.rs:\d+:\d+", "", str(error) or type(error).__name__)
    return re.sub(r"<\?xml.*<Code>(.*?)</Code>.*<Message>(.*?)</Message>.*", r"\1: \2", text, flags=re.DOTALL)[:600]


def size(count: float) -> str:
    for unit in ("bytes", "kB", "MB", "GB"):
        if count < KILO:
            return f"{count:.3g} {unit}"
        count /= KILO
    return f"{count:,.0f} TB"
