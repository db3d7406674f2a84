"""Tags and branches: small JSON files that name a version."""

from __future__ import annotations

import json
import re
import time
import uuid
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote

from engine.damage.strays import REF_SIDECAR
from engine.damage.structure import Damage, File
from engine.damage.versions import History
from engine.lancelib import transactions
from engine.lancelib.files import Store
from engine.lancelib.manifest import DETACHED, ManifestFile

KINDS = {"tags": ("tag", "version"), "branches": ("branch", "parentVersion")}  # by folder, with the key that it needs


@dataclass(frozen=True)
class Ref:
    file: File
    name: str
    content: dict[str, Any]  # empty if it has a damage
    damage: Damage | None

    @property
    def target(self) -> tuple[str, int]:
        """Return the branch and the version that a tag names. A detached one is in no history, and counts as 0."""
        version = self.content.get("version", 0)
        return self.content.get("branch") or "", version if version < DETACHED else 0

    @property
    def parent(self) -> tuple[str, int]:
        """Return the branch and the version at which a branch begins."""
        return self.content.get("parentBranch") or "", self.content.get("parentVersion", 0)


def read_all(store: Store) -> list[Ref]:
    return [ref for path in sorted(store.under("_refs")) if (ref := read(store, path))]


def read(store: Store, path: str) -> Ref | None:
    return parse(store.uri, path, store.content(path))


def parse(root: str, path: str, content: bytes | None) -> Ref | None:
    named = re.fullmatch(r"_refs/(tags|branches)/(.+)\.json", path)
    if not named or content is None or REF_SIDECAR.fullmatch(path):
        return None
    kind, key = KINDS[named[1]]
    file, name = File(root, path, kind), unquote(named[2])
    try:
        found = json.loads(content)
        if isinstance(found, dict) and isinstance(found.get(key), int):
            return Ref(file, name, found, None)
    except ValueError:
        pass
    if not content:
        return Ref(file, name, {}, Damage("empty", "it is empty"))
    if not any(content):
        return Ref(file, name, {}, Damage("zeroed", "it holds only zeros"))
    return Ref(file, name, {}, Damage("corrupt", "it is cut off or overwritten"))


def of_branch(history: History, others: list[Ref]) -> bytes | None:
    """Write the file of a branch again, from the commit that made it. Without it a cleanup would delete its files."""
    own, first = history.roots.own, min(history.manifests, default=0)
    try:  # Lance opens no version of such a branch
        stored = ManifestFile(own.content(history.manifests[first].path) or b"")
        named = f"{history.prefix}_transactions/{stored.transaction_file}"
        parent = transactions.parent_branch(stored.inline_transaction() or own.content(named) or b"")
    except (AttributeError, LookupError, TypeError, ValueError):
        return None
    lineages = {ref.name: ref.content.get("identifier", {}).get("version_mapping", []) for ref in others}
    children = [lineages[ref.name][:-1] for ref in others if ref.content.get("parentBranch") == history.branch]
    lineage = children[0] if children else [*lineages.get(parent or "", []), [first, uuid.uuid4().hex]]
    content = {
        "parentBranch": parent,
        "identifier": {"version_mapping": lineage},
        "parentVersion": first,
        "createAt": int(time.time()),
        "manifestSize": len(stored.content),
    }
    return json.dumps(content, indent=2).encode()
