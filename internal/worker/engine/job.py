"""A request while it runs."""

from __future__ import annotations

import copy
import json
import time
from typing import TYPE_CHECKING, Protocol

from lance import LanceDataset

from engine.lancelib import manifest
from engine.lancelib.manifest import Flags
from engine.lancelib.partitions import Partitions
from engine.lancelib.private import serialized_manifest
from engine.lancelib.table import Table
from engine.message import Message
from engine.protocol import Erasure, Measurement, Others, Recalls, Request, Supervisor

if TYPE_CHECKING:
    from engine.indexes.assembly import Assembly
    from engine.safety.writers import Writers

ROUNDS = 10  # how often a job restarts when others win the commit


class Cluster(Protocol):
    """Other machines, over which a build can be spread."""

    def connect(self) -> None:
        """Fail if they cannot be reached."""

    def build(self, assembly: Assembly) -> None:
        """Build the parts that are left, or leave them to the worker."""


class Job:
    def __init__(self, request: Request, supervisor: Supervisor, cluster: Cluster | None = None) -> None:
        self.request, self.supervisor, self.cluster = request, supervisor, cluster
        self.table = Table(request["dataset_uri"], request.get("storage_options"), supervisor.create_object)
        self.main = self.table  # also in a job on a branch
        self.began = time.monotonic()
        self.index, self.admitted = request["index_name"], request["admitted_dataset_version"]
        self.erasure: Erasure | None = json.loads(request.get("erasure_json") or "null")
        self.others: Others = json.loads(request.get("others_json") or "{}")
        self.recalls: Recalls = json.loads(request.get("recalls_json") or "{}")
        self.figures: dict[str, int] = {}
        self.warnings: list[Message] = []  # for the measurement of the index that is being built
        self.measurements: list[Measurement] = []
        self.landed = False  # a guarded commit of this attempt
        self.probed = False
        self.compaction_flags: dict[object, Flags] = {}  # that trials have added
        self.checkpointed = False  # its index has a checkpoint in the table
        self.resumed = 0.0  # the share of the rows that earlier attempts had indexed
        self.damaged: set[str] = set()  # of a repair: the ids of the index segments that it replaces or drops
        self.coverage: set[int] = set()  # of a rebuild that must add no rows: the fragments of the old index
        self.own: set[str] = set()  # files and index segments that it has written, or knows to be committed
        self.interrupted = list(request.get("interrupted", []))  # when this worker has left files in the table
        self.partitions = Partitions()
        self.writers: Writers | None = None  # see writers.of
        self._segments: tuple[bytes, dict[str, str]] = (b"", {})

    @property
    def is_unfiltered(self) -> bool:
        """Say whether the searches are known to have no prefilter; see indextype.Unfiltered."""
        return self.request.get("unfiltered") in ("watched", "stated")

    def count(self, **more: int) -> None:
        """Add to the figures. The supervisor hears of it at once, since the process may be killed before its result."""
        for name, value in more.items():
            self.figures[name] = self.figures.get(name, 0) + value
        self.supervisor.figures(self.figures)

    def stored_segments(self, ds: LanceDataset) -> dict[str, str]:
        """Return the index of each segment that a manifest has. It is cached if Lance's own view of them is."""
        message = serialized_manifest(ds)  # with its time and its transaction
        if self._segments[0] != message or not self.table.cached:
            self._segments = message, manifest.segments(self.table, ds)
        return self._segments[1]

    def on(self, branch: Table) -> Job:
        """Return this job as one on a branch of its table."""
        job = copy.copy(self)
        job.table = branch
        return job
