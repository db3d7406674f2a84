"""Reads the files of tags and branches.

Lance's own lists are not used. They fail on a tag whose name is not ASCII, and take "main" for the name of a branch.
"""

from __future__ import annotations

import json
import math
import re
from dataclasses import dataclass
from datetime import datetime
from typing import Any
from urllib.parse import unquote

from engine.lancelib.files import Store
from engine.lancelib.manifest import DETACHED
from engine.outcome import Failure, Outcome

FOLDER = "_refs"
# Lance escapes the name. OpenDAL does not, so there the name of a branch can have folders.
FILE = re.compile(r"_refs/(?P<folder>tags|branches)/(?P<name>.+)\.json")
SIDECAR = re.compile(r"_refs/(tags|branches)/\._[^/]*\.json")
# By folder: the kind of ref, and its keys for the version that it refers to.
KINDS = {"tags": ("tag", "branch", "version"), "branches": ("branch", "parentBranch", "parentVersion")}
PIN_EXPIRES = "lancemaster.pin.expires"  # a tag with this key in its metadata is a pin
MAIN = "main"  # Lance stores null for the main branch, but older Java clients stored this


@dataclass(frozen=True)
class Ref:
    path: str
    kind: str
    name: str
    content: dict[str, Any]  # empty if the file is damaged

    @property
    def target(self) -> tuple[str, int]:
        """Return the branch and the version that a tag names. A detached one is in no history, and counts as 0."""
        version = self.content.get("version", 0)
        return branch_named(self.content.get("branch")), version if version < DETACHED else 0

    @property
    def parent(self) -> tuple[str, int]:
        """Return the branch and the version at which a branch begins."""
        return branch_named(self.content.get("parentBranch")), self.content.get("parentVersion", 0)

    @property
    def lineage(self) -> list[list[Any]]:
        """Return the forks that lead from the main branch to a branch, also through branches that were deleted."""
        return list(self.content.get("identifier", {}).get("version_mapping", []))

    @property
    def on_main(self) -> int:
        """Return the version of the main branch that it needs, or 0."""
        branch, version = self.target if self.kind == "tag" else self.parent
        if branch:
            version = self.lineage[0][0] if self.lineage else 0
        return version if version < DETACHED else 0

    @property
    def expires(self) -> float:
        """Return when a pin does. Any other tag, and a branch, never does."""
        try:
            stamp = self.content["metadata"][PIN_EXPIRES] if self.kind == "tag" else ""
            return datetime.fromisoformat(stamp.replace("Z", "+00:00")).timestamp()
        except (AttributeError, KeyError, TypeError, ValueError):
            return math.inf


def branch_named(stored: str | None) -> str:
    """Return the name of a branch, which is empty for the main one."""
    return stored if stored and stored != MAIN else ""


def parse(path: str, stored: bytes) -> Ref | None:
    """Return None for the file of another program."""
    named = FILE.fullmatch(path)
    if not named or SIDECAR.fullmatch(path):
        return None
    kind, branch, version = KINDS[named["folder"]]
    try:
        content = json.loads(stored)
    except ValueError:
        content = None
    is_whole = isinstance(content, dict) and isinstance(content.get(version), int)
    is_whole = is_whole and isinstance(content.get(branch), str | None)
    return Ref(path, kind, unquote(named["name"]), content if is_whole else {})


def contents(store: Store) -> dict[str, bytes]:
    """Return the files by their paths. One that cannot be found counts as deleted only if a second listing lacks it."""
    paths = sorted(filter(FILE.fullmatch, store.under(FOLDER)))
    found = dict(zip(paths, store.each(paths, store.content), strict=True))
    missing = {path for path, content in found.items() if content is None}
    if missing and (listed := missing.intersection(store.under(FOLDER))):
        raise Failure(Outcome.FAILED, f"{store.uri}/{min(listed)} is listed, but was not found", retry=True)
    return {path: content for path, content in found.items() if content is not None}


def read_all(store: Store) -> list[Ref]:
    return [ref for path, content in contents(store).items() if (ref := parse(path, content))]
