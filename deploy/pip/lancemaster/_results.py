"""What the program answers. Each result has all of its JSON in `raw`."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Literal

JSON = dict[str, Any]


@dataclass(frozen=True)
class Measurement:
    """What a worker found when it compared an index with a scan."""

    index: str
    type: str
    recall: float | None  # None: the index is exact
    query_ms: float | None
    scan_ms: float | None
    bytes: int
    raw: JSON = field(repr=False)

    @classmethod
    def of(cls, m: JSON) -> Measurement:
        return cls(m["index"], m.get("type", ""), m.get("recall"), m.get("query_ms"), m.get("scan_ms"), m["bytes"], m)

    @property
    def filtered_recall(self) -> float | None:
        """Recall@10 under the worst of the filters that were tried."""
        return self.raw.get("filtered_recall")

    @property
    def distance_error(self) -> float | None:
        """95 % of the hits have a `_distance` within this much of the exact one."""
        return self.raw.get("distance_error")

    @property
    def cold_bytes(self) -> int | None:
        """What the first query of a freshly opened table reads."""
        return self.raw.get("cold_bytes")


@dataclass(frozen=True)
class Job:
    """A job as it was when the master answered."""

    id: int
    state: Literal["PENDING", "RUNNING", "COMMITTED", "NOT_COMMITTED", "UNKNOWN"]
    kind: str  # CREATE, OPTIMIZE, ...
    uri: str
    index: str
    message: str  # what happened
    measurements: list[Measurement]
    raw: JSON = field(repr=False)

    @property
    def failed(self) -> bool:
        """One that found nothing to do has not, though its state is NOT_COMMITTED."""
        return self.state in ("NOT_COMMITTED", "UNKNOWN") and self.raw["result"]["reason"] != "IF_CONDITION_NOOP"

    @classmethod
    def of(cls, j: JSON) -> Job:
        result, target = j.get("result", {}), j["target"]
        return cls(
            id=j["job_id"],
            state=j["state"],
            kind=j["intent"]["mutation"],
            uri=target["locator"],
            index=target["index_name"],
            message=result.get("message", ""),
            measurements=[Measurement.of(m) for m in result.get("measurements", [])],
            raw=j,
        )


@dataclass(frozen=True)
class IndexGain:
    """The time of a query without and with an index, and what the index costs."""

    table: str
    index: str
    scan_ms: float
    query_ms: float
    bytes: int
    cold_bytes: int | None

    @classmethod
    def of(cls, x: JSON) -> IndexGain:
        return cls(x["table"], x["index"], x["scan_ms"], x["query_ms"], x["bytes"], x.get("cold_bytes"))


@dataclass(frozen=True)
class Gains:
    """What jobs have achieved. Recall and speed-up are medians, of the vector indexes if there are any."""

    indexes_built: int
    rows_indexed: int
    fragments_compacted: int
    bytes_freed: int
    recall: float | None
    speed_up: float | None
    lowest_filtered_recall: float | None = None
    indexes: tuple[IndexGain, ...] = ()  # the 20 that save the most time
    bytes_added: int = 0  # in the data and index files that jobs have written
    requests: int = 0  # that workers have made to object stores

    @classmethod
    def of(cls, g: JSON) -> Gains:
        sums = g["indexes_built"], g["rows_indexed"], g["fragments_compacted"], g["bytes_freed"]
        indexes = tuple(IndexGain.of(x) for x in g.get("indexes", []))
        costs = g.get("bytes_added", 0), g.get("requests", 0)
        return cls(*sums, g.get("recall"), g.get("speed_up"), g.get("lowest_filtered_recall"), indexes, *costs)


def unprotected_in(answer: JSON) -> list[tuple[str, str]]:
    return [(u["rule"], u["command"]) for u in answer.get("unprotected", [])]


@dataclass(frozen=True)
class Plan:
    """What follows from rules."""

    tables: int
    work: list[tuple[str, str]]  # a table, and what is done for it
    warnings: list[str]
    raw: JSON = field(repr=False)

    @classmethod
    def of(cls, p: JSON) -> Plan:
        of_work = [f"{w['table']}: {warning}" for w in p["work"] for warning in w.get("warnings", [])]
        warnings = p.get("warnings", []) + of_work + p.get("ignored_filters", [])
        return cls(p["tables"], [(w["table"], w["text"]) for w in p["work"]], warnings, p)

    @property
    def unprotected(self) -> list[tuple[str, str]]:
        """Each narrower rule that lacks a given protection, and the command line that would give it."""
        return unprotected_in(self.raw)


@dataclass(frozen=True)
class Run:
    """What a run has done."""

    tables: int
    jobs: list[Job]
    gains: Gains
    attention: list[tuple[str, str]]  # a table, and what a person has to do
    finished: bool
    raw: JSON = field(repr=False)

    @classmethod
    def of(cls, r: JSON) -> Run:
        attention = [(t["table"], t["error"]) for t in r.get("attention") or []]
        return cls(r["tables"], [Job.of(j) for j in r["jobs"]], Gains.of(r["gains"]), attention, r["finished"], r)

    @property
    def unprotected(self) -> list[tuple[str, str]]:
        """Each narrower rule that lacks a given protection, and the command line that would give it."""
        return unprotected_in(self.raw)


@dataclass(frozen=True)
class Status:
    """What needs attention, what runs, and what was gained in the last 30 days."""

    warnings: list[str]
    attention: list[str]  # the worst tables
    failed: list[Job]
    running: list[Job]
    gains: Gains
    raw: JSON = field(repr=False)

    @classmethod
    def of(cls, s: JSON) -> Status:
        return cls(
            warnings=[w["message"] for w in s["warnings"]] + s.get("gaps", []),
            attention=[t["table"] for t in s["attention"]],
            failed=[Job.of(j) for j in s["failed"]],
            running=[Job.of(j) for j in s["running"]],
            gains=Gains.of(s["gains"]),
            raw=s,
        )
