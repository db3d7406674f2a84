"""Tags and branches: small JSON files that name a version."""

from __future__ import annotations

import json
import re
import time
import uuid
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote

from engine.integrity.flaws import File, Flaw
from engine.integrity.lines import TRANSACTION_FILE, Line, inline_transaction, top
from engine.integrity.place import Place
from engine.safety.manifest import fields

KINDS = {"tags": ("tag", "version"), "branches": ("branch", "parentVersion")}  # by folder, with the key that it needs
CLONE, PARENT = 113, 2  # fields of Lance's protobuf messages Transaction and Clone


@dataclass(frozen=True)
class Ref:
    file: File
    name: str
    content: dict[str, Any]  # empty if it has a flaw
    flaw: Flaw | None

    @property
    def target(self) -> tuple[str, int]:
        """Return the branch and the version that a tag names."""
        return self.content.get("branch") or "", self.content.get("version", 0)


def read_all(place: Place) -> list[Ref]:
    return [ref for path in sorted(place.under("_refs")) if (ref := read(place, path))]


def read(place: Place, path: str) -> Ref | None:
    named = re.fullmatch(r"_refs/(tags|branches)/(.+)\.json", path)
    content = place.content(path) if named else None
    if not named or content is None:
        return None
    kind, key = KINDS[named[1]]
    file, name = File(place.uri, path, kind), unquote(named[2])
    try:
        found = json.loads(content)
        if isinstance(found, dict) and isinstance(found.get(key), int):
            return Ref(file, name, found, None)
    except ValueError:
        pass
    if not content:
        return Ref(file, name, {}, Flaw("empty", "it is empty"))
    if not any(content):
        return Ref(file, name, {}, Flaw("zeroed", "it holds only zeros"))
    return Ref(file, name, {}, Flaw("corrupt", "it is cut off or overwritten"))


def of_branch(line: Line, others: list[Ref]) -> bytes | None:
    """Write the file of a branch again, from the commit that made it. Without it a cleanup would delete its files."""
    own, first = line.roots.own, min(line.manifests, default=0)
    try:  # Lance opens no version of such a branch
        stored = own.content(line.manifests[first].path) or b""
        named = f"{line.prefix}_transactions/{top(stored)[TRANSACTION_FILE].decode()}"
        made = inline_transaction(stored, top(stored)) or own.content(named) or b""
        clone = dict(fields(dict(fields(made))[CLONE]))
        parent = clone.get(PARENT, b"").decode() or None
    except (AttributeError, LookupError, TypeError, ValueError):
        return None
    lineages = {ref.name: ref.content.get("identifier", {}).get("version_mapping", []) for ref in others}
    children = [lineages[ref.name][:-1] for ref in others if ref.content.get("parentBranch") == line.branch]
    lineage = children[0] if children else [*lineages.get(parent or "", []), [first, uuid.uuid4().hex]]
    content = {
        "parentBranch": parent,
        "identifier": {"version_mapping": lineage},
        "parentVersion": first,
        "createAt": int(time.time()),
        "manifestSize": len(stored),
    }
    return json.dumps(content, indent=2).encode()
