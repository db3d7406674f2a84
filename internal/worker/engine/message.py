"""The one shape of failures, warnings and notes. internal/job/reason has the same, and explains each code."""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from dataclasses import dataclass, replace
from enum import Enum

TABLE = "TABLE"  # in a command; the master puts in the table's name


class Reason(str, Enum):
    """Decisions depend on this code, never on a text."""

    OF_OUTCOME = ""  # a failure whose outcome says all

    ACCESS_DENIED = "ACCESS_DENIED"
    AUTO_CLEANUP = "AUTO_CLEANUP"
    BUILD_LIMITED = "BUILD_LIMITED"
    CHECK_LIMITS = "CHECK_LIMITS"
    COPY_USELESS = "COPY_USELESS"
    DEFERRED_REMAP = "DEFERRED_REMAP"
    DISK_FULL = "DISK_FULL"
    EXPOSES_BUG = "EXPOSES_BUG"
    FAILED = "FAILED"  # an error that nothing explains; if it comes twice, the master takes it for lasting
    FILE_ARCHIVED = "FILE_ARCHIVED"
    FILE_OWNER = "FILE_OWNER"
    FOREIGN_FILES = "FOREIGN_FILES"
    INDEX_IRREPRODUCIBLE = "INDEX_IRREPRODUCIBLE"
    INDEX_REJECTED = "INDEX_REJECTED"
    INDEX_SLOWS_WRITES = "INDEX_SLOWS_WRITES"
    INDEX_UNSAFE = "INDEX_UNSAFE"
    INDEX_UNSUITED = "INDEX_UNSUITED"
    INVALID = "INVALID"
    LANCE_TOO_NEW = "LANCE_TOO_NEW"
    LOCKED_OUT = "APPLICATION_LOCKED_OUT"
    LONG_TEXTS = "LONG_TEXTS"
    MEM_WAL = "MEM_WAL"
    NOT_CHECKED = "NOT_CHECKED"
    NOT_COMPACTABLE = "NOT_COMPACTABLE"
    NOT_ERASED = "NOT_ERASED"
    NOT_UNDOABLE = "NOT_UNDOABLE"
    NOT_WORTHWHILE = "NOT_WORTHWHILE"
    OTHER_WORK_FIRST = "OTHER_WORK_FIRST"
    OUT_OF_MEMORY = "OUT_OF_MEMORY"
    PREVIEW_FAILED = "PREVIEW_FAILED"
    READER_TOO_OLD = "READER_TOO_OLD"
    REBUILD_NEEDED = "REBUILD_NEEDED"
    RECALL_LOW = "RECALL_LOW"
    RECALL_POOR = "RECALL_POOR"
    ROWS_RECOVERABLE = "ROWS_RECOVERABLE"
    SCORES_CHANGE = "SCORES_CHANGE"
    STORE_UNSAFE = "STORE_UNSAFE"
    TABLE_BUSY = "TABLE_BUSY"
    TABLE_DAMAGED = "TABLE_DAMAGED"
    TABLE_HELD = "TABLE_HELD"
    TOO_FEW_ROWS = "TOO_FEW_ROWS"
    WORKER_OUTDATED = "WORKER_OUTDATED"
    WRITES_SCAN = "WRITES_SCAN"


class Severity(str, Enum):
    FAILURE = "failure"
    WARNING = "warning"
    NOTE = "note"


Command = tuple[str, ...]


@dataclass(frozen=True)
class Message:
    """A code, what happened, and the next step. Its fields are those of the JSON that the worker reads."""

    code: Reason
    detail: str  # what happened, without advice
    action: str = ""  # the next step; it leads up to the command, as "rebuild it with"
    command: Command = ()
    severity: Severity = Severity.WARNING  # in a list of notices
    subject: str = ""  # an index

    def __str__(self) -> str:
        """Return the whole line, as the message of a result has it."""
        step = ": ".join(filter(None, [self.action, shlex.join(self.command)]))
        return f"{self.detail}; {step}" if step else self.detail

    def after(self, lead: str) -> Message:
        """Return the message with some words before what happened."""
        return replace(self, detail=lead + self.detail)


def note(code: Reason, detail: str, action: str = "", command: Command = ()) -> Message:
    return Message(code, detail, action, command, Severity.NOTE)


def lancemaster(*arguments: str) -> Command:
    return ("lancemaster", *arguments)


def lines(messages: Iterable[Message]) -> str:
    return "; ".join(map(str, messages))
