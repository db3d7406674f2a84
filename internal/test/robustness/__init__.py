"""Plays histories on Lance tables, and checks what their applications see; see docs/contributing/robustness.md."""

import os

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


class Failed(Exception):
    """A call has failed, or a promise is broken. Failures are grouped by their symptom."""

    def __init__(self, symptom: str, detail: object = "") -> None:
        super().__init__(f"{symptom}: {detail}" if detail else symptom)
        self.symptom = symptom


def require(holds: object, symptom: str, detail: object = "") -> None:
    if not holds:
        raise Failed(symptom, detail)
