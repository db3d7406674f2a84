"""Plays histories on Lance tables, and checks what their applications see; see docs/contributing/robustness.md."""

import os
from typing import TypeVar

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"

T = TypeVar("T")


class Failed(Exception):
    """A call has failed, or a promise is broken. Failures are grouped by their symptom."""

    def __init__(self, symptom: str, detail: object = "") -> None:
        super().__init__(f"{symptom}: {detail}" if detail else symptom)
        self.symptom = symptom


def require(holds: object, symptom: str, detail: object = "") -> None:
    if not holds:
        raise Failed(symptom, detail)


def present(value: T | None, what: str) -> T:
    """Return a value that the steps so far must have brought about."""
    if value is None:
        raise Failed(f"there is no {what}")
    return value
