"""What a job that verifies or repairs reports. internal/job/integrity explains each field."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import TypedDict

from engine.message import Message

MOST = 32  # entries of a list


class Finding(TypedDict, total=False):
    file: str
    kind: str
    problem: str
    scope: str
    detail: str
    branch: str
    index: str
    fragment: int
    first_row: int
    rows: int
    first_version: int
    last_version: int


@dataclass(frozen=True)
class Loss:
    rows_lost: int = 0
    readable_rows_lost: int = 0
    rows_returned: int = 0
    unknown_commits: int = 0

    def __add__(self, other: Loss) -> Loss:
        return Loss(
            self.rows_lost + other.rows_lost,
            self.readable_rows_lost + other.readable_rows_lost,
            self.rows_returned + other.rows_returned,
            self.unknown_commits + other.unknown_commits,
        )

    def report(self) -> dict[str, int]:
        return {key: count for key, count in asdict(self).items() if count or key != "unknown_commits"}

    def __str__(self) -> str:
        readable = f", up to {self.readable_rows_lost:,} of them readable" if self.readable_rows_lost else ""
        lost = f"loses {counted(self.rows_lost, 'row')}{readable}" if self.rows_lost else "loses no row"
        returned = counted(self.rows_returned, "deleted or replaced row")
        return f"{lost}, and brings back {returned}" if self.rows_returned else lost


class Key(TypedDict, total=False):
    columns: list[str]
    source: str
    guessed: bool
    candidates: list[list[str]]
    duplicates: int
    extra_rows: int


class Report(TypedDict, total=False):
    version: int
    rows: int
    findings: list[Finding]
    more_findings: int
    plan: dict[str, object]
    notices: list[Message]
    read_next: int
    repaired: bool
    record: str
    key: Key


def counted(count: int, noun: str) -> str:
    return f"{count:,} {noun}{'' if count == 1 else 'es' if noun.endswith('x') else 's'}"


def some(items: list[str], shown: int = 3, between: str = ", ") -> str:
    """List the first items, and count the others."""
    more = f" and {len(items) - shown:,} more" if len(items) > shown else ""
    return between.join(items[:shown]) + more
