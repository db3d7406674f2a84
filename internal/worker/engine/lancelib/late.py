"""Finds the commits that have deleted from a fragment which the table no longer had. Lance ignores that part of them.

A writer makes one if it commits with the newest version as its read version, as lance-spark 0.4.0 does. Lance's own
writers meet a conflict instead. internal/lance/late.go finds the same commits.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from engine.lancelib import manifest, protobuf, transactions
from engine.lancelib.conflicts import fragment_id, listed_ids
from engine.lancelib.files import Store
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.transactions import Operation

# Has an empty file for each such commit, whose name ends in what has become of it.
FOLDER = "_lancemaster/late-deletes"
APPLIED, GIVEN_UP, PENDING = "applied", "given-up", "pending"
# The fields with the updated fragments, and with the ids of the removed ones.
FIELDS: dict[int, tuple[int, int]] = {Operation.DELETE: (1, 2), Operation.UPDATE: (2, 1)}

Lacks = Callable[[int, int], bool]  # whether a version is known to lack a fragment


@dataclass(frozen=True)
class Delete:
    """The rows that a Delete or an Update is meant to take out of their fragments."""

    version: int
    transaction: str  # the name of its file
    committed: float
    masked: dict[int, bytes] = field(default_factory=dict)  # fragments with their new deletion files
    removed: frozenset[int] = frozenset()
    last_restore: int = 0  # of the table

    def ignored(self, lacks: Lacks) -> Delete | None:
        """Return the part that has had no effect, if there is one."""
        masked = {number: fragment for number, fragment in self.masked.items() if lacks(self.version, number)}
        removed = frozenset(number for number in self.removed if lacks(self.version - 1, number))
        return replace(self, masked=masked, removed=removed) if masked or removed else None

    def mark(self, state: str) -> str:
        return f"{FOLDER}/{self.version}-{self.transaction}.{state}"


def pending_versions(marks: set[str]) -> set[int]:
    """Return the versions that a cleanup has pointed out."""
    numbers = (path.rpartition("/")[2].partition("-")[0] for path in marks if path.endswith(f".{PENDING}"))
    return {int(number) for number in numbers if number.isdecimal()}


class Finder:
    """Collects the deletes of the versions that somebody reads anyway."""

    def __init__(self, files: Store) -> None:
        self._files = files
        self._unread: list[Delete] = []  # their manifests have no copy of the transaction
        self._deletes: dict[int, Delete] = {}
        self._restores: list[int] = []

    def see(self, stored: ManifestFile) -> None:
        if not stored.transaction_file:
            return
        commit = Delete(stored.version, stored.transaction_file, stored.committed)
        if inline := stored.inline_transaction():
            self._take(commit, inline)
        else:
            self._unread.append(commit)

    def ignored(self, lacks: Lacks) -> list[Delete]:
        """Return the deletes that Lance has ignored in part, the oldest first."""
        self._read()
        found = filter(None, (self._deletes[version].ignored(lacks) for version in sorted(self._deletes)))
        return [replace(delete, last_restore=max(self._restores, default=0)) for delete in found]

    def _read(self) -> None:
        unread, self._unread = self._unread, []
        list(self._files.each(unread, lambda commit: self._take(commit, self._content(commit))))

    def _content(self, commit: Delete) -> bytes:
        with contextlib.suppress(FileNotFoundError):
            return self._files.content(f"_transactions/{commit.transaction}") or b""
        return b""

    def _take(self, commit: Delete, transaction: bytes) -> None:
        with contextlib.suppress(LookupError, TypeError, ValueError):  # it is damaged, which a verification reports
            kind, operation = transactions.operation_of(transaction)
            if kind == Operation.RESTORE:
                self._restores.append(commit.version)
            elif kind in FIELDS and not transactions.is_ours(commit.transaction):  # a barrier does so on purpose
                removed = frozenset(listed_ids(operation, FIELDS[kind][1]))
                updated = {fragment_id(f): bare(f) for f in protobuf.repeated(operation, FIELDS[kind][0])}
                masked = {n: f for n, f in updated.items() if n not in removed and deletions_of(f)}
                self._deletes[commit.version] = replace(commit, masked=masked, removed=removed)


def bare(fragment: bytes) -> bytes:
    """Leave out its row ids and their versions, which can be large."""
    kept = (manifest.FRAGMENT_ID, manifest.FILES, manifest.DELETIONS)
    return b"".join(protobuf.replaced(b"", {n: value}) for n, value in protobuf.fields(fragment) if n in kept)


def deletions_of(fragment: bytes) -> bytes:
    return b"".join(protobuf.repeated(fragment, manifest.DELETIONS))
