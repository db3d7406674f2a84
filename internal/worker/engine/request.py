"""What the worker asks of this process: one type for each kind of job, and the decoder that makes them.

The fields are those of the dispatch in idl/backend.thrift, which explains them, and a few of the worker's own.
"""

import functools
import json
import uuid
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, is_dataclass
from enum import Enum
from types import UnionType
from typing import Any, get_args, get_origin, get_type_hints


@dataclass(frozen=True)
class Erasure:
    """What the master tells a job that erases; see internal/job/erasure.go."""

    clones: Sequence[str] = ()
    handles_from: int | None = None
    busy: bool = False
    within_ms: int = 0  # of the rule that has ordered a cleanup
    since_ms: int = 0

    def deadline(self, removed_at: float) -> float:
        """Return when a removal must be erased, or 0 if no rule says so."""
        return self.within_ms and max(removed_at, self.since_ms / 1000) + self.within_ms / 1000


@dataclass(frozen=True)
class Others:
    """What the master knows beside the table's files, about others; see internal/job/backendapi/others.go."""

    unattended: bool = False
    held_ms: Sequence[int] = (0, 0)  # when the last hold began and ended


@dataclass(frozen=True)
class PastRecall:
    version: int
    recall: float


@dataclass(frozen=True)
class KnownRecall:
    target: float = 0
    measured: Sequence[PastRecall] = ()  # the oldest first, also of the indexes that it has replaced
    unsplit: bool = False  # it was built never to be split, which an old writer's optimize drops from its details


@dataclass(frozen=True)
class Recalls:
    """What the master knows of a table's vector indexes; see internal/job/backendapi/recalls.go."""

    indexes: Mapping[str, KnownRecall] = field(default_factory=dict)
    never_rebuild: bool = False


@dataclass(frozen=True)
class Interruption:
    """An earlier attempt on the table that may have left uncommitted files; see internal/worker/interrupted.go."""

    from_ms: int
    until_ms: int
    data: bool


@dataclass(frozen=True)
class WholeUpserts:
    """Those that a log has shown to send all columns."""

    first_ms: int
    last_ms: int
    count: int


@dataclass(frozen=True)
class PartialUpserts:
    key: Sequence[str]


@dataclass(frozen=True)
class Calls:
    """What an index that nobody has named is tried on; see internal/job/indextype/calls.go."""

    operators: Sequence[str] = ()
    key: Sequence[str] = ()
    text: bool = False
    filters: Sequence[str] = ()
    whole_upserts: WholeUpserts | None = None
    partial_upserts: Sequence[PartialUpserts] = ()
    substring_limit: int = 0


@dataclass(frozen=True)
class Goal:
    """What an index has to achieve, and with which queries. Any job may have to test or to rebuild one."""

    choose: bool = False
    routine: bool = False
    min_recall: float = 0
    max_index_bytes: int = 0
    max_index_share: float = 0  # of the column
    no_worse: bool = False
    queries: str = ""
    filter_columns: Sequence[str] = ()
    filtered_percent: int = 50  # of the searches, unless the rule has learned it
    unfiltered: str = ""
    limits: Sequence[int] = ()
    exact_distances: bool = False
    skip_graphs: bool = False
    knows_readers: bool = False  # a person has named the oldest one
    metric_is_sent: bool = False
    metric_is_named: bool = False
    guards_keys: bool = False
    calls: Calls | None = None  # of an index that nobody has named
    max_num_partitions: int = 4096
    max_num_sub_vectors: int = 256

    @property
    def is_unfiltered(self) -> bool:
        """Say whether the searches are known to have no prefilter; see indextype.Unfiltered."""
        return self.unfiltered in ("watched", "stated")

    @property
    def binds_filters(self) -> bool:
        """Say whether the target must hold under filters."""
        return bool(self.filter_columns) or (self.choose and not self.is_unfiltered)


@dataclass(frozen=True)
class Merging:
    """How much an optimize or a compaction merges."""

    budgeted: bool = False  # a rule has ordered it, so the floor follows from the table's space budget
    merge_floor_bytes: int = 0
    merge_room_bytes: int | None = None  # None sets no limit
    merge_only: bool = False
    all_worn: bool = False


@dataclass(frozen=True)
class Options:
    """What a job is asked to verify or repair. internal/job/integrity explains each field."""

    read_share: float = 0
    read_bytes: int = 0
    read_from: int = 0
    suspects: Sequence[str] = ()
    copy: str = ""
    strategy: str = ""
    accept: str | None = None  # the id of the plan that a person has confirmed
    key: Sequence[str] = ()
    count_keys: bool = False
    key_only: bool = False
    late_deletes: str = ""

    @property
    def reads_data(self) -> bool:
        return bool(self.suspects or self.read_share or self.read_bytes)


@dataclass(frozen=True)
class Undone:
    """The job that an undo takes back."""

    mutation: str
    job_id: int = 0
    uuid: str = ""
    index_name: str = ""
    version: int = 0
    transaction: str = ""


class Step(Enum):
    """What is to be done about a job."""

    RUN = "run"
    SETTLE = "settle"  # its commit is in doubt, so end it for good
    ABANDON = "abandon"  # the build was cancelled, so only remove its checkpoint
    DISCARD_DRAFTS = "drafts"  # its process was killed, so only delete the files on the lists in `drafts`


@dataclass(frozen=True, kw_only=True)
class Request:
    """What all kinds of jobs have. The guards read it, and a rebuild within another job inherits it."""

    step: Step = Step.RUN
    drafts: Sequence[str] = ()
    job_id: int = 0
    job_uuid: str
    attempt: int = 1
    dataset_uri: str
    storage_options: dict[str, str] | None = field(default=None, repr=False)
    hidden_variables: Sequence[str] = ()  # conflict with the storage options; in upper case
    probed: bool = False  # the store has passed the probe lately
    interrupted: Sequence[Interruption] = ()
    admitted_dataset_version: int
    admitted_transaction: str = ""
    index_name: str
    oldest_reader: str = ""
    unreadable_index_types: Mapping[str, str] = field(default_factory=dict)
    by_name: bool = False
    accepts_client_bugs: bool = False
    reclaim: bool = False
    keep_versions: Sequence[int] = ()
    keep_since_ms: int | None = None
    orphan_age_ms: int | None = None
    rechecks_clones: bool = False
    erasure: Erasure | None = None
    goal: Goal = Goal()
    others: Others = Others()
    recalls: Recalls = field(default_factory=Recalls)
    mark: dict[str, Any] | None = None  # it is stored as it is


@dataclass(frozen=True, kw_only=True)
class BuildRequest(Request):
    column_name: str
    index_type: str
    properties: Mapping[str, Any] = field(default_factory=dict)
    guesses_type: bool = False  # the properties do not repeat the type, so that of a vector index is only a guess
    text_format_version: int | None = None
    choice_inputs: Sequence[object] = ()  # the values of CHOICE_INPUTS


class CreateRequest(BuildRequest): ...


class ReplaceRequest(BuildRequest): ...


class DropRequest(Request): ...


class CheckRequest(Request): ...


@dataclass(frozen=True, kw_only=True)
class MergeRequest(Request):
    merging: Merging = Merging()


def merging_of(request: Request) -> Merging:
    """Other kinds of jobs optimize an index only on their way, and have no budget for it."""
    return request.merging if isinstance(request, MergeRequest) else Merging()


class OptimizeRequest(MergeRequest): ...


class CompactRequest(MergeRequest): ...


@dataclass(frozen=True, kw_only=True)
class CleanupRequest(Request):
    older_than_ms: int
    keep_from_version: int
    handles_from_version: int = 0
    files_only: bool = False


@dataclass(frozen=True, kw_only=True)
class RowsRequest(Request):
    where: str = field(repr=False)  # personal data
    older_than_ms: int | None = None  # of the cleanup that follows, if one does


@dataclass(frozen=True, kw_only=True)
class IntegrityRequest(Request):
    integrity: Options = Options()


class VerifyRequest(IntegrityRequest): ...


class RepairRequest(IntegrityRequest): ...


@dataclass(frozen=True, kw_only=True)
class UndoRequest(Request):
    undoes: Undone


@dataclass(frozen=True)
class SelfTest:
    """Comes in place of a job, before the worker takes any."""

    read_only: bool = False  # the worker will change no table
    only_cleanup: bool = False  # the worker will only delete files
    brief: bool = False  # try no index type


# By the names in internal/job/mutation/kinds.go.
KINDS: dict[str, type[Request]] = {
    "CREATE": CreateRequest,
    "REPLACE": ReplaceRequest,
    "DROP": DropRequest,
    "OPTIMIZE": OptimizeRequest,
    "COMPACT": CompactRequest,
    "CLEANUP": CleanupRequest,
    "CHECK": CheckRequest,
    "VERIFY": VerifyRequest,
    "REPAIR": RepairRequest,
    "UNDO": UndoRequest,
    "FIND": RowsRequest,
    "ERASE": RowsRequest,
}
# The dispatch has each of these as a JSON text, in a field whose name ends with _json.
EMBEDDED = ("properties", "calls", "erasure", "others", "recalls", "mark", "integrity", "undoes")
# What the choice of an index depends on. A checkpoint stores a digest of these fields as they were sent.
CHOICE_INPUTS = (
    "choose", "properties_json", "min_recall", "max_index_bytes", "no_worse", "filter_columns", "oldest_reader",
    "max_num_partitions", "limits", "exact_distances", "max_index_share", "unfiltered", "knows_readers",
)  # fmt: skip


def decode(dispatch: Mapping[str, Any]) -> Request:
    """Return the request of a job. This is the one place where the absence of a field has a meaning."""
    sent = dict(dispatch)
    for name in EMBEDDED:
        sent[name] = json.loads(dispatch.get(f"{name}_json") or "null")
    sent["step"] = next((step for step in Step if dispatch.get(step.value)), Step.RUN)
    # A job without an id has one attempt, and that has an id.
    sent["job_uuid"] = dispatch.get("job_uuid") or str(uuid.uuid5(uuid.NAMESPACE_OID, dispatch["invocation_id"]))
    sent.setdefault("keep_from_version", dispatch["admitted_dataset_version"])
    sent["budgeted"] = "merge_floor_bytes" in dispatch
    sent["guesses_type"] = sent["properties"] is not None and "index_type" not in sent["properties"]
    sent["choice_inputs"] = [dispatch.get(name) for name in CHOICE_INPUTS]
    request: Request = typed(KINDS[dispatch["mutation_type"]], sent | {"goal": sent, "merging": sent})
    return request


def typed(hint: Any, value: Any) -> Any:
    """Turn a JSON value into the type of a hint. Fields that the type lacks are ignored, and null is the default."""
    if isinstance(hint, UnionType):
        return typed(get_args(hint)[0], value)
    if get_origin(hint) is Sequence:
        return [typed(get_args(hint)[0], item) for item in value]
    if get_origin(hint) is Mapping:
        return {key: typed(get_args(hint)[1], item) for key, item in value.items()}
    if isinstance(hint, type) and is_dataclass(hint):
        hints = hints_of(hint)
        return hint(**{name: typed(hints[name], value[name]) for name in hints if value.get(name) is not None})
    return value


@functools.cache
def hints_of(request: type) -> dict[str, Any]:
    return get_type_hints(request)
