"""A request while it runs."""

from __future__ import annotations

import copy
import time
from typing import TYPE_CHECKING, Generic, Protocol, TypeVar

from engine.lancelib.manifest import Flags
from engine.lancelib.partitions import Partitions
from engine.lancelib.table import Table
from engine.message import Message
from engine.protocol import Measurement, Supervisor
from engine.request import Request

if TYPE_CHECKING:
    import typing_extensions

    from engine.indexes.assembly import Assembly
    from engine.safety.writers import Writers

    # A plain Job is one of any kind. Python itself knows such defaults only from 3.13 on.
    R_co = typing_extensions.TypeVar("R_co", bound=Request, default=Request, covariant=True)
else:
    R_co = TypeVar("R_co", covariant=True)

ROUNDS = 10  # how often a job restarts when others win the commit


class Cluster(Protocol):
    """Other machines, over which a build can be spread."""

    def connect(self) -> None:
        """Fail if they cannot be reached."""

    def build(self, assembly: Assembly) -> None:
        """Build the parts that are left, or leave them to the worker."""


class Job(Generic[R_co]):
    def __init__(self, request: R_co, supervisor: Supervisor, cluster: Cluster | None = None) -> None:
        self.request = request
        self.supervisor = supervisor
        self.cluster = cluster
        self.table = Table(request.dataset_uri, request.storage_options, supervisor.create_object)
        self.main = self.table  # also in a job on a branch
        self.began = time.monotonic()
        self.index = request.index_name
        self.admitted = request.admitted_dataset_version
        self.erasure = request.erasure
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
        self.interrupted = list(request.interrupted)  # when this worker has left files in the table
        self.partitions = Partitions()
        self.writers: Writers | None = None  # see writers.of

    def count(self, **more: int) -> None:
        """Add to the figures. The supervisor hears of it at once, since the process may be killed before its result."""
        for name, value in more.items():
            self.figures[name] = self.figures.get(name, 0) + value
        self.supervisor.figures(self.figures)

    def on(self, branch: Table) -> Job[R_co]:
        """Return this job as one on a branch of its table."""
        job = copy.copy(self)
        job.table = branch
        return job
