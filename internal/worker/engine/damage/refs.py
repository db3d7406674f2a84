"""Finds the damage in the files of tags and branches, and writes that of a branch again."""

from __future__ import annotations

import json
import time
import uuid
from dataclasses import dataclass
from urllib.parse import quote

from engine.damage.structure import Damage, File
from engine.damage.versions import History, manifests_in
from engine.lancelib import refs, transactions
from engine.lancelib.files import Store
from engine.lancelib.manifest import ManifestFile


@dataclass(frozen=True)
class Ref(refs.Ref):
    file: File
    damage: Damage | None


def read_all(store: Store) -> list[Ref]:
    return [ref for path, content in refs.contents(store).items() if (ref := parse(store.uri, path, content))]


def read(store: Store, path: str) -> Ref | None:
    return parse(store.uri, path, store.content(path))


def parse(root: str, path: str, content: bytes | None) -> Ref | None:
    if content is None or not (ref := refs.parse(path, content)):
        return None
    damage = None if ref.content else damage_of(content)
    return Ref(path, ref.kind, ref.name, ref.content, File(root, path, ref.kind), damage)


def damage_of(content: bytes) -> Damage:
    if not content:
        return Damage("empty", "it is empty")
    if not any(content):
        return Damage("zeroed", "it holds only zeros")
    return Damage("corrupt", "it is cut off or overwritten")


def is_escaped(history: History) -> bool:
    """Say whether a branch lies in a folder with an escaped name, where Lance 1 puts it in an object store."""
    return not history.manifests and bool(manifests_in(history.roots.own, quote(history.prefix)))


def of_branch(history: History, others: list[Ref]) -> bytes | None:
    """Write the file of a branch again, from the commit that made it. Without it a cleanup would delete its files."""
    own, first = history.roots.own, min(history.manifests, default=0)
    try:  # Lance opens no version of such a branch
        stored = ManifestFile(own.content(history.manifests[first].path) or b"")
        named = f"{history.prefix}_transactions/{stored.transaction_file}"
        parent = refs.branch_named(transactions.parent_branch(stored.inline_transaction() or own.content(named) or b""))
    except (AttributeError, LookupError, TypeError, ValueError):
        return None
    lineages = {ref.name: ref.lineage for ref in others}
    children = [lineages[ref.name][:-1] for ref in others if ref.parent[0] == history.branch]
    lineage = children[0] if children else [*lineages.get(parent, []), [first, uuid.uuid4().hex]]
    content = {
        "parentBranch": parent or None,
        "identifier": {"version_mapping": lineage},
        "parentVersion": first,
        "createAt": int(time.time()),
        "manifestSize": len(stored.content),
    }
    return json.dumps(content, indent=2).encode()
