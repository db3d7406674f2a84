"""What `make compatibility` has measured of LanceDB's releases. internal/job/readers reads the same table."""

from __future__ import annotations

import functools
import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import lance

from engine import pin
from engine.lancelib.manifest import Flags
from engine.request import ReplaceRequest, Request

Version = tuple[int, ...]  # major and minor
RECALL = "recall"  # the symptom of a release that finds fewer neighbours than the worker's Lance, in the same index
OF_ANY_INDEX = {"distance_ranges", "column=multivector"}  # the index that a rebuild replaces has these faults, too


@dataclass(frozen=True)
class Finding:
    """A job harms applications up to a version of Lance, on tables that have all of the features."""

    job: str
    type: str  # of index; empty: whatever indexes the table has
    features: list[str]
    up_to: str
    symptoms: list[str]
    shared_from: str = ""  # the oldest Lance whose own create_index or optimize() has the same faults

    def tolerated(self, request: Request) -> bool:
        """Say whether the application's own call has the faults too, and a person asks or the table has them now."""
        had = isinstance(request, ReplaceRequest) and not OF_ANY_INDEX.isdisjoint(self.features)
        unverifiable = RECALL in self.symptoms and (request.goal.choose or request.goal.min_recall)
        accepted = had or (request.by_name and not unverifiable)
        return bool(accepted and self.shared_from) and reader(request) >= version(self.shared_from)

    def doubles_distances(self) -> bool:
        return "metric=cosine" in self.features and "_distance" in self.symptoms

    def fixed_in(self) -> dict[str, Any] | None:
        """Return the first release that is known to be free of it."""
        return next((r for r in table()["releases"] if version(r["lance"]) > version(self.up_to)), None)


@functools.cache
def table() -> dict[str, Any]:
    """In the source tree the file is a link. A worker writes its own copy there."""
    return dict(json.loads(Path(__file__).with_suffix(".json").read_text()))


@functools.cache
def version(text: str) -> Version:
    return tuple(map(int, text.removeprefix("lance-").split(".")[:2]))


def name(release: dict[str, Any]) -> str:
    clients = [f"lancedb {release['lancedb']}"] if "lancedb" in release else []
    if release.get("node", release.get("lancedb")) != release.get("lancedb"):
        clients.append(f"Node client {release['node']}")
    return f"Lance {release['lance'].removeprefix('lance-')} ({', '.join(clients)})"


def may_write() -> bool:
    return pin.major(lance.__version__) == pin.major(pin.PYLANCE)


def reader(request: Request) -> Version:
    return version(request.oldest_reader or pin.PYLANCE)


def findings(request: Request, job: str, index_type: str) -> tuple[Finding, ...]:
    """Return those that can hit the application, which may run any Lance from its oldest reader on."""
    return findings_since(reader(request), job, index_type)


@functools.lru_cache(maxsize=256)
def findings_since(oldest: Version, job: str, index_type: str) -> tuple[Finding, ...]:
    """The guards of each commit ask again, and the table has hundreds."""
    found = []
    for entry in table()["findings"]:
        if entry["job"] == job and entry["type"] == index_type:
            finding = Finding(**entry)
            fixed = finding.fixed_in()
            if not fixed or oldest < version(fixed["lance"]):
                found.append(finding)
    return tuple(found)


def possible_releases(request: Request) -> list[dict[str, Any]]:
    """Return the releases from the oldest reader on. One that was not measured counts as the one before it."""
    releases: list[dict[str, Any]] = table()["releases"]
    first = max(0, sum(version(r["lance"]) <= reader(request) for r in releases) - 1)
    return releases[first:]


def unknown_flags(request: Request, flags: Flags) -> Flags:
    """Return those of the flags that some release from the oldest reader on does not accept."""
    unknown = Flags()
    for release in possible_releases(request):
        unknown |= flags - Flags(**release["flags"])
    return unknown


def retries_after_compaction(request: Request) -> bool:
    """Say whether the application repeats a delete, an update or an upsert whose fragments were compacted meanwhile."""
    return not any(release["fails_after_compaction"] for release in possible_releases(request))
