"""Runs the engine's jobs. Those that are measured lack the table of findings, so that none is refused."""

from __future__ import annotations

import contextlib
from pathlib import Path
from unittest import mock

import lance
from lance.file import LanceFileReader

from compatibility.cases import UNINDEXED, Case
from engine import commit, operations
from engine.attempts import Attempts
from engine.indexes.build import build
from engine.indexes.create import attempt
from engine.job import Job
from engine.lancelib.descriptions import spoiled
from engine.maintenance import copying, tiers
from engine.maintenance.segments import Index
from engine.message import Message, Reason
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.request import decode
from engine.safety import compatibility, readers
from engine.tests import planner
from robustness import Failed
from robustness.drivers import requests

planner.install()

NO_FINDINGS = {"pylance": lance.__version__, "releases": [], "findings": []}
unguarded = mock.patch.object(compatibility, "table", lambda: NO_FINDINGS)


def request(table: Path, mutation: str, reader: str = lance.__version__) -> requests.Request:
    return requests.of(table, mutation, lance.dataset(table).version, reader, older_than_ms=0)


@unguarded
def index(table: Path, case: Case) -> None:
    """Build and commit. The verification is left out: it takes seconds, and uses only our own Lance."""
    properties = case.parameters
    text_format = properties.pop("format_version", None)
    for column in case.indexed:
        asked = request(table, "CREATE") | requests.building(column, case.type, properties, lance.__version__)
        if text_format:
            asked["text_format_version"] = text_format
        job = Job(decode(asked), Supervisor())
        attempts, ds = Attempts(job), job.table.open()
        commit.transaction(job, ds, attempt(attempts, ds, build(job, ds)))


@unguarded
def maintain(table: Path, job: str, split: bool) -> None:
    """With `split`, new rows get a segment of their own, as they do in a large index. Otherwise they are merged."""
    asked = request(table, "COMPACT" if job == UNINDEXED else job.upper())
    finding = Message(Reason.READER_TOO_OLD, "a finding")
    unsafe = {d.name: finding for d in lance.dataset(table).describe_indices()} if job == UNINDEXED else {}
    with (
        mock.patch.object(readers, "unreadable", return_value=unsafe),
        mock.patch.object(tiers.LIMITS, "overhead", 1e18),
        contextlib.nullcontext() if split else mock.patch.object(Index, "segmented", return_value=False),
    ):
        result = operations.run(asked, Supervisor())
    # A job that does nothing proves nothing, unless the engine leaves that index alone for every reader.
    if result["outcome"] != Outcome.DONE and not spoiled(lance.dataset(table)):
        raise Failed(result["message"])


def guarded(table: Path, job: str, reader: str, supervisor: Supervisor | None = None) -> None:
    """Run a job with the table of findings, and with --accept-client-bugs. It may be refused, but must not fail."""
    asked = request(table, job.upper(), reader) | {"accepts_client_bugs": True}
    result = operations.run(asked, supervisor or Supervisor())
    if result["outcome"] not in (Outcome.DONE, Outcome.NOTHING_TO_DO, Outcome.REFUSED):
        raise Failed(result["message"])


def copy_pages(table: Path) -> None:
    """Compact by binary copy, as if the fragments were large."""
    with mock.patch.object(copying, "LEAST_ROWS", 0):
        maintain(table, "compact", split=False)
    ds = lance.dataset(table)
    if ds.data_storage_version == "0.1":  # Lance cannot copy that format
        return
    file = table / "data" / ds.get_fragments()[0].data_files()[0].path
    if all(len(column.pages) <= 1 for column in LanceFileReader(str(file)).metadata().columns):
        raise Failed("the rows were encoded again, so nothing is proven")
