"""Asks the worker which fragments and index segments to merge. internal/lance/tiers decides that, and explains it."""

from __future__ import annotations

import json
import math
import sys
from collections.abc import Hashable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from engine.job import Job
from engine.outcome import Failure, Outcome

UNBOUNDED = sys.float_info.max  # JSON has no infinity
PLAIN_TIERS = 1  # a floor that nothing is below


@dataclass
class Limits:
    full_rows: int
    full_bytes: int
    floor: int
    deleted_share: float
    max_segments: int
    graph_cost: int
    many_probed: int
    narrow_rows: int
    overhead: float


# In the source tree the file is a link. A worker writes its own copy there.
LIMITS = Limits(**json.loads(Path(__file__).with_suffix(".json").read_text()))


@dataclass(frozen=True)
class Fragment:
    id: int
    rows: int  # with the deleted ones
    deleted: int
    size: float  # bytes of the remaining rows
    segments: frozenset[str]  # that cover it; Lance merges only neighbours that have the same
    placed: bool = False  # it must stay as it is, as where its owner has put it in another base
    weight: float = math.inf  # bytes of the largest piece that its rewrite writes: itself, or one of its segments
    partition: Hashable = None  # it merges only with those of the same; see partitions.py

    @property
    def kin(self) -> Hashable:
        """Return what the fragments of one group have in common."""
        return self.segments, self.partition


@dataclass(frozen=True)
class Segment:
    rows: int
    size: int  # 0 if an old writer dropped it from the manifest


@dataclass(frozen=True)
class Tails:
    """How many of the newest segments of an index an optimize may merge with the new rows."""

    merged: int  # if it has the memory
    forced: int  # in any case
    cheap: int  # with any new rows
    as_one: bool  # it pays to merge all, if the index has the partitions for that


Group = list[Fragment]


def groups(job: Job, fragments: list[Fragment], choice: str, **details: object) -> list[Group]:
    """Return the groups to rewrite. The choices and their details are those of plans.Merge."""
    kins: dict[Hashable, int] = {}
    described = [
        {
            "id": f.id,
            "rows": f.rows,
            "deleted": f.deleted,
            "size": f.size,
            "weight": min(f.weight, UNBOUNDED),
            "kin": kins.setdefault(f.kin, len(kins)),
            "indexed": bool(f.segments),
            "placed": f.placed,
        }
        for f in fragments
    ]
    by_id = {f.id: f for f in fragments}
    chosen = ask(job, "groups", fragments=described, choice=choice, **details)
    return [[by_id[number] for number in group] for group in chosen]


def tails(job: Job, index: dict[str, object], room: float = 0, **details: object) -> Tails:
    return Tails(**ask(job, "tails", index=index, room=min(room, UNBOUNDED), **details))


def ask(job: Job, question: str, **merge: object) -> Any:
    answer = job.supervisor.plan(job.request, {"ask": question, "merge": merge})
    if failure := answer.get("failure"):
        raise Failure(Outcome.FAILED, failure["detail"], retry=True)
    return answer[question]


def ids(groups: list[Group]) -> set[int]:
    return {f.id for group in groups for f in group}


def full(f: Fragment) -> bool:
    return f.placed or f.rows >= LIMITS.full_rows or f.size >= LIMITS.full_bytes


def sparse(f: Fragment) -> bool:
    return not f.placed and f.deleted > LIMITS.deleted_share * f.rows
