"""Asks the worker which fragments and index segments to merge. internal/lance/tiers decides that, and explains it."""

from __future__ import annotations

import json
import math
import sys
from collections.abc import Hashable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from engine.job import Job
from engine.request import merging_of
from engine.safety.plan import failure_of

UNBOUNDED = sys.float_info.max  # JSON has no infinity
PLAIN_TIERS = 1  # a floor that nothing is below
NO_ROOM = -1  # not even for tiny files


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
    kept: int = 0  # bytes of its files that a tag, a branch or a clone keeps
    remaps: int = 0  # bytes of such segments that its rewrite replaces

    @property
    def kin(self) -> Hashable:
        """Return what the fragments of one group have in common."""
        return self.segments, self.partition


@dataclass(frozen=True)
class Segment:
    rows: int
    size: int  # 0 if an old writer dropped it from the manifest
    kept: int = 0  # its bytes, if a tag, a branch or a clone keeps it


@dataclass(frozen=True)
class Kept:
    """The bytes that tags, branches and clones keep of the newest version. To rewrite those files frees nothing."""

    fragments: dict[int, int]
    segments: dict[str, int]
    room: float  # how many of them merges may rewrite all the same

    @staticmethod
    def of(job: Job) -> Kept:
        """A rule keeps to the table's room. A person's job has no limit, unless it is meant to free space."""
        found = answer(job, "kept", terms={"lent": list(job.request.keep_versions)})
        room = found["room"] if merging_of(job.request).budgeted else UNBOUNDED
        fragments = {int(number): size for number, size in found["fragments"].items()}
        return Kept(fragments, found["segments"], NO_ROOM if job.request.reclaim else room)

    def mark(self, fragments: list[Fragment], *, remapped: bool) -> list[Fragment]:
        marked = []
        for f in fragments:
            remaps = sum(self.segments.get(uuid, 0) for uuid in f.segments) if remapped else 0
            marked.append(replace(f, kept=self.fragments.get(f.id, 0), remaps=remaps))
        return marked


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
            "kept": f.kept,
            "remaps": f.remaps,
        }
        for f in fragments
    ]
    by_id = {f.id: f for f in fragments}
    chosen = ask(job, "groups", fragments=described, choice=choice, **details)
    return [[by_id[number] for number in group] for group in chosen]


def tails(job: Job, index: dict[str, object], room: float = 0, **details: object) -> Tails:
    return Tails(**ask(job, "tails", index=index, room=min(room, UNBOUNDED), **details))


def ask(job: Job, question: str, **merge: object) -> Any:
    return answer(job, question, merge=merge)


def answer(job: Job, question: str, **details: object) -> Any:
    found = job.supervisor.plan(job.request, {"ask": question} | details)
    if failure := found.get("failure"):
        raise failure_of(job.table, **failure)
    return found[question]


def ids(groups: list[Group]) -> set[int]:
    return {f.id for group in groups for f in group}


def full(f: Fragment) -> bool:
    return f.placed or f.rows >= LIMITS.full_rows or f.size >= LIMITS.full_bytes


def sparse(f: Fragment) -> bool:
    return not f.placed and f.deleted > LIMITS.deleted_share * f.rows
