"""What the worker and this process say to each other, one JSON value a line.

Standard input carries a request, later perhaps a line that allows its commit, and after the result the next request.
When it closes, the worker is gone, and this process ends at once. Each line of standard output has an event: "memory"
(the least that the build needs), "checkpoint" (the table has one for this build), "progress", "figures" (of what is
committed so far), "ready" (asks to commit), "again" (nothing was committed, the job restarts), "object_version" (asks
for a download, and gets a line in answer), "create_object" (the same for an upload), "noncurrent" (the same for a
listing of object versions), "permit" (the same for the leader's permit), "clones" (the same for the versions that
clones need), "plan" (the same for what to delete or to merge), "drafts" (the same, once the worker has noted them), and
at last "result".
"""

from __future__ import annotations

import json
import os
import queue
import sys
import threading
import time
from dataclasses import asdict
from typing import TYPE_CHECKING, Any, TypedDict, cast

from engine.message import Message, Reason, Severity
from engine.outcome import Failure, Outcome
from engine.report import Report

if TYPE_CHECKING:
    from engine.request import Request

PROGRESS_PAUSE = 0.2  # seconds between two reports on the same stage


class QueryOptions(TypedDict, total=False):
    nprobes: int
    refine_factor: int
    ef: int
    recall: float
    query_ms: float


class FilteredRecall(TypedDict, total=False):
    filter: str
    column: str
    recall: float
    recall_error: float
    infinite_distances: bool


class LimitRecall(TypedDict, total=False):
    limit: int
    filtered: bool
    recall: float
    recall_error: float


class Measurement(TypedDict, total=False):
    """What queries of an index have shown. internal/job/measurement.go explains each field."""

    index: str
    column: str
    type: str
    set: list[str]
    rows: int
    bytes: int
    queries: int
    recall: float
    recall_error: float
    recall_at_100: float
    filtered_recall: float
    filtered_recall_error: float
    filters: list[FilteredRecall]
    limits: list[LimitRecall]
    filter_options: QueryOptions
    distance_error: float
    distance_relative_error: float
    distance_scale: float
    query_ms: float
    scan_ms: float
    fetches_rows: bool
    cold_bytes: int
    build_seconds: float
    verify_seconds: float
    options: list[QueryOptions]
    long_texts: bool
    graph_missed: bool
    moved_queries: bool
    wrong: str
    notices: list[Message]


class Skipped(TypedDict):
    """An index that an optimize of all has left alone."""

    index: str
    code: Reason
    detail: str


class RowLoss(TypedDict):
    """The rows that an erasure takes from a branch, a tag or a pin."""

    kind: str
    name: str
    rows: int


class Result(TypedDict, total=False):
    outcome: Outcome
    reason: Reason
    skipped: list[Skipped]
    message: str  # the whole line
    parts: Message  # of the message, unless that only says what was done
    notices: list[Message]
    retry: bool  # another attempt may do better
    starved: bool  # but only with more memory
    version: int  # that the job committed
    transaction: str
    figures: dict[str, int]
    measurements: list[Measurement]
    integrity: Report
    losses: list[RowLoss]
    probed: bool  # the store has just passed the probe
    # Of the self-test.
    pylance: str
    types: list[str]
    does: list[str]


def failure_result(failure: Failure) -> Result:
    message = failure.message
    result: Result = {"outcome": failure.outcome, "message": str(message), "parts": message, "retry": failure.retry}
    return result | {"reason": message.code} if message.code else result


def done_result(done: list[str], notices: list[Message]) -> Result:
    """Say what was done, and what else is worth knowing."""
    summary = "; ".join(done)
    return {
        "outcome": Outcome.DONE,
        "message": "; ".join([summary, *map(line_of, notices)]),
        "parts": Message(Reason.OF_OUTCOME, summary),
        "notices": notices,
    }


def line_of(notice: Message) -> str:
    if notice.subject and notice.code != Reason.INDEX_UNSAFE:
        return f"skipped {notice.subject}: {notice}"
    return f"warning: {notice}" if notice.severity == Severity.WARNING else str(notice)


class Download(TypedDict, total=False):
    found: bool
    error: str


class Upload(TypedDict, total=False):
    created: bool  # false without an error: the object exists
    error: str


class Retired(TypedDict):
    """What a cleanup tells the leader before it deletes files; see TLanceIndexJobClonesRequest in idl/report.thrift."""

    retired: str
    just_retired: bool
    may_wait: bool
    versions: int


class Lent(TypedDict, total=False):
    versions: list[int]  # that clones need
    later: bool
    error: str


class Supervisor:
    """Hears how a job goes. This one ignores it, and allows every commit."""

    def progress(self, stage: str, done: int = 0, total: int = 0, unit: str = "") -> None: ...
    def memory(self, need: int) -> None: ...
    def figures(self, figures: dict[str, int]) -> None: ...
    def checkpoint(self) -> None: ...
    def ready(self) -> None: ...
    def permit(self) -> None: ...
    def again(self) -> None: ...

    def drafts(self, names: list[str]) -> None:
        """Name the lists of the files that are to be deleted if this process is killed; see safety/drafts.py."""

    def lent_versions(self, question: Retired) -> Lent:
        return {"error": "no leader can search for clones"}

    def plan(self, request: Request, question: dict[str, object]) -> dict[str, Any]:
        """Say what to delete or to merge; see safety/plan.py and maintenance/tiers.py."""
        return {"failure": {"kind": "failed", "path": "", "detail": "only a worker makes plans"}}

    def object_version(self, uri: str, skip: int, to: str) -> Download:
        """Download an earlier version of an object, after skipping so many newer ones. pylance cannot."""
        return {"found": False}

    def create_object(self, uri: str, source: str) -> Upload:
        """Upload a file with a conditional put. pylance cannot."""
        return {"error": "only a worker has a conditional put"}

    def noncurrent(self, before: float) -> Download:
        """Say whether the bucket keeps a version of a table's deleted file that was written before a time."""
        return {"found": False}


class Pipes(Supervisor):
    """The worker, at the other end of standard input and output."""

    def __init__(self) -> None:
        self._out = os.fdopen(os.dup(1), "w", encoding="utf-8")
        os.dup2(2, 1)  # what a library prints goes to standard error
        self._lines: queue.SimpleQueue[str] = queue.SimpleQueue()
        self._shown = ("", 0.0)
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self) -> None:
        for line in sys.stdin:
            self._lines.put(line)
        os._exit(1)

    def _tell(self, event: str, **more: object) -> None:
        self._out.write(json.dumps({"event": event, **more}, default=asdict) + "\n")
        self._out.flush()

    def request(self) -> dict[str, Any]:
        self._shown = ("", 0.0)
        return dict(json.loads(self._lines.get()))

    def result(self, result: Result) -> None:
        self._tell("result", **result)

    def progress(self, stage: str, done: int = 0, total: int = 0, unit: str = "") -> None:
        last, at = self._shown
        if stage != last or time.monotonic() - at > PROGRESS_PAUSE:
            self._shown = (stage, time.monotonic())
            self._tell("progress", stage=stage, done=done, total=total, unit=unit)

    def memory(self, need: int) -> None:
        self._tell("memory", need=need)

    def figures(self, figures: dict[str, int]) -> None:
        self._tell("figures", figures=figures)

    def checkpoint(self) -> None:
        self._tell("checkpoint")

    def ready(self) -> None:
        """Wait until the job may commit. One that was cancelled never may: its process is killed."""
        self._tell("ready")
        self._lines.get()

    def permit(self) -> None:
        """Wait until the leader permits the next change, if the job needs that. A denial kills it, or raises."""
        self._tell("permit")
        if denial := json.loads(self._lines.get()):
            raise Failure(Outcome.FAILED, denial, retry=True)

    def again(self) -> None:
        self._tell("again")

    def drafts(self, names: list[str]) -> None:
        self._tell("drafts", drafts=names)
        self._lines.get()

    def object_version(self, uri: str, skip: int, to: str) -> Download:
        self._tell("object_version", uri=uri, skip=skip, to=to)
        return cast(Download, json.loads(self._lines.get()))

    def create_object(self, uri: str, source: str) -> Upload:
        self._tell("create_object", uri=uri, source=source)
        return cast(Upload, json.loads(self._lines.get()))

    def lent_versions(self, question: Retired) -> Lent:
        self._tell("clones", question=question)
        return cast(Lent, json.loads(self._lines.get()))

    def plan(self, request: Request, question: dict[str, object]) -> dict[str, Any]:
        self._tell("plan", plan=question)
        return dict(json.loads(self._lines.get()))

    def noncurrent(self, before: float) -> Download:
        self._tell("noncurrent", before_ms=int(1000 * before))
        return cast(Download, json.loads(self._lines.get()))
