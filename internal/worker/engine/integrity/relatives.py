"""The tags, branches and clones that refer to a table's versions, and the manifests that forks share."""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Iterable

from engine.damage import refs
from engine.damage.structure import CorruptError, File, decoding, inspect
from engine.damage.versions import History, manifests_in
from engine.lancelib import forks, protobuf, staging, transactions
from engine.lancelib.files import Store
from engine.lancelib.manifest import ManifestFile

CLONE = "a clone or a stored permutation"


class Relatives:
    """`cloned` are the versions of the main branch that other tables refer to. Only the master knows those."""

    def __init__(self, histories: list[History], all_refs: list[refs.Ref], cloned: Iterable[int]) -> None:
        self._histories = {history.branch: history for history in histories}
        self._origins: dict[str, tuple[str, int]] = {}  # the parent of each branch, and its version
        self._tags: dict[tuple[str, int], list[str]] = defaultdict(list)
        self._cloned = set(cloned)
        self.inexact: set[tuple[str, int]] = set()  # versions whose new manifests may differ from the lost ones
        for ref in all_refs:
            if ref.file.kind == "tag":
                self._tags[ref.target].append(f"the tag {ref.name}")
            elif not ref.damage:
                self._origins[ref.name] = ref.parent
            elif content := refs.of_branch(self._histories[ref.name], all_refs):
                self._origins[ref.name] = (refs.parse(ref.file.root, ref.file.path, content) or ref).parent

    def forks_at(self, history: History, number: int) -> list[str]:
        """Name those that read the files of a version without its manifest."""
        names = [f"the branch {branch}" for branch in self.branches_at(history, number)]
        return [*names, CLONE] if not history.branch and number in self._cloned else names

    def referrers(self, history: History, number: int) -> list[str]:
        return self.forks_at(history, number) + self._tags[history.branch, number]

    def is_vacated(self, history: History, number: int) -> bool:
        """Say whether a version gets no manifest, since others would take it for the one that they refer to."""
        return (history.branch, number) in self.inexact and bool(self.referrers(history, number))

    def branches_at(self, history: History, number: int) -> list[str]:
        return [branch for branch, origin in self._origins.items() if origin == (history.branch, number)]

    def from_branch(self, history: History, number: int) -> tuple[ManifestFile, str] | None:
        """Take a version from the first manifest of a branch that forks there. Return the name of that, too."""
        for branch in self.branches_at(history, number):
            prefix = self._histories[branch].prefix
            if source := source_of(history, number, history.roots.own, prefix):
                return source, branch
        return None

    def from_parent(self, history: History, number: int) -> ManifestFile | None:
        """Make the first manifest of a branch from the version at which it forks."""
        branch, first = self._origins.get(history.branch, ("", 0))
        parent = self._histories.get(branch)
        if number != first or not parent or (branch, number) in self.inexact:
            return None
        staged = parent.staged.get(number)
        source = staged.manifest if staged else whole_manifest(parent.roots.own, parent.prefix, number)
        if not source or staging.is_placeholder(source):
            return None
        with contextlib.suppress(CorruptError), decoding():
            return forks.forked(source, parent.table.uri, branch, history.branch)
        return None

    def from_source(self, history: History, number: int, transaction: bytes) -> tuple[ManifestFile, str] | None:
        """Make the first manifest of a shallow clone from its source. Return the URI of that, too."""
        kind, operation = transactions.operation_of(transaction)
        clone = dict(protobuf.fields(operation))
        if history.branch or kind != transactions.Operation.CLONE or not clone.get(transactions.CLONE_IS_SHALLOW):
            return None
        uri = clone[transactions.CLONE_PATH].decode()
        source = whole_manifest(history.roots[uri], "", number)
        if source and not staging.is_placeholder(source):
            with contextlib.suppress(CorruptError), decoding():
                return forks.forked(source, uri, clone.get(transactions.CLONE_PARENT, b"").decode(), ""), uri
        return None


def whole_manifest(store: Store, prefix: str, number: int) -> ManifestFile | None:
    path = manifests_in(store, prefix).get(number)
    if path and not inspect(store, File(store.uri, path, "manifest")):
        with contextlib.suppress(CorruptError), decoding():
            stored = ManifestFile(store.content(path) or b"")
            return stored if stored.version == number else None
    return None


def source_of(history: History, number: int, store: Store, prefix: str) -> ManifestFile | None:
    """Return a version of a table from the first manifest of a fork, whose files are in a store below a prefix."""
    first = whole_manifest(store, prefix, number)
    if not first or staging.is_placeholder(first):
        return None
    with contextlib.suppress(CorruptError), decoding():
        transaction = first.inline_transaction() or store.content(f"{prefix}_transactions/{first.transaction_file}")
        kind, operation = transactions.operation_of(transaction or b"")
        if kind != transactions.Operation.CLONE:
            return None
        path = dict(protobuf.fields(operation))[transactions.CLONE_PATH].decode()
        base = max(base for base, named in forks.bases(first).items() if named == path)
        source = forks.unforked(first, base, history.branch)
        return source.without_transaction()
    return None
