"""Tells from two manifests whether a commit has removed values, and of which columns."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from engine.lancelib import manifest, transactions
from engine.lancelib.conflicts import NEW_FRAGMENTS, fragment_id
from engine.lancelib.files import Store
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.protobuf import fields, numbers, repeated
from engine.lancelib.transactions import Operation

# These may move rows or add some, but remove none. The last is also what a barrier does.
KEEPING = (Operation.APPEND, Operation.CREATE_INDEX, Operation.REWRITE, Operation.RESERVE_FRAGMENTS)
# A delete stores its predicate, and an upsert a filter of its keys.
QUOTING = (Operation.DELETE, Operation.UPDATE)
REPLACED = 2**64 - 2  # the id -2, which a field has in its old file once it is rewritten
FILE_FIELDS = 2  # of DataFile
FIELD_ID, FIELD_PARENT = 3, 4  # of Field


@dataclass(frozen=True)
class Commit:
    stored: ManifestFile
    operation: int  # 0 if its transaction is gone or damaged
    transaction: bytes = b""

    @classmethod
    def read(cls, files: Store, stored: ManifestFile, prefix: str = "") -> Commit:
        """`prefix` is the folder of a branch."""
        transaction = stored.inline_transaction()
        if not transaction and stored.transaction_file:
            transaction = files.content(f"{prefix}_transactions/{stored.transaction_file}") or b""
        try:
            return cls(stored, transactions.effect_of(transaction)[0], transaction)
        except (LookupError, TypeError, ValueError):
            return cls(stored, 0)

    @property
    def quotes_values(self) -> bool:
        return self.operation in QUOTING or (not self.operation and bool(self.stored.transaction_file))

    def rows_of(self, before: ManifestFile) -> int:
        """Return the version whose rows a compaction has copied, if its new files have deleted ones, or 0."""
        if self.operation:
            return transactions.rows_of(self.transaction)
        known = before.fragment_ids()
        is_born_masked = any(fragment_id(f) not in known and masks_of(f) for f in self.stored.fragments())
        return 1 if is_born_masked else 0  # any version, since the transaction is gone

    def changed_files(self, before: ManifestFile) -> set[str]:
        """Return the data files of the fragments that it has changed or removed."""
        return {path for old, _ in self._changed(before) for _, path in files_of(old)}

    def updated_rows(self) -> set[str]:
        """Return the data files of the fragments that an update or an upsert has added."""
        if self.operation != Operation.UPDATE:
            return set()
        fragments = repeated(transactions.operation_of(self.transaction)[1], NEW_FRAGMENTS)
        return {f"data/{path}" for fragment in fragments for _, path in files_of(fragment)}

    def removed_fields(self, before: ManifestFile) -> set[int]:
        """Return the fields that have lost a value, with the fields around them."""
        if self.operation in KEEPING:
            return set()
        parents = parents_of(before)
        if self.operation == Operation.RESTORE:  # it brings back old files, whatever they hold
            return {*parents, *parents_of(self.stored)}
        removed = parents.keys() - parents_of(self.stored).keys()
        for old, new in self._changed(before):
            if new is None or masks_of(old) != masks_of(new):
                return set(parents)
            removed |= {field for field, _ in files_of(old) - files_of(new)}
        return with_parents(removed, parents)

    def _changed(self, before: ManifestFile) -> Iterator[tuple[bytes, bytes | None]]:
        """Yield what each changed fragment was, and what it is."""
        after = {fragment_id(fragment): fragment for fragment in self.stored.fragments()}
        for old in set(before.fragments()).difference(after.values()):
            yield old, after.get(fragment_id(old))

    def removes(self, before: ManifestFile) -> bool:
        """A predicate has values even if no row has matched it."""
        return self.operation == Operation.DELETE or bool(self.removed_fields(before))


def parents_of(stored: ManifestFile) -> dict[int, int]:
    columns = [dict(fields(column)) for column in repeated(stored.message, manifest.SCHEMA)]
    return {column.get(FIELD_ID, 0): column.get(FIELD_PARENT, 0) for column in columns}


def with_parents(some: set[int], parents: dict[int, int]) -> set[int]:
    found = some & parents.keys()
    while around := {parents[field] for field in found} & parents.keys() - found:
        found |= around
    return found


def has_dead_values(stored: ManifestFile) -> bool:
    """Say whether the data files of a version have deleted rows, or dropped or rewritten columns."""
    current = parents_of(stored).keys()
    for fragment in stored.fragments():
        if masks_of(fragment) or any(is_dead(field, current) for field, _ in files_of(fragment)):
            return True
    return False


def is_dead(field: int, current: Collection[int]) -> bool:
    """Other negative ids are those of Lance's own columns."""
    return field == REPLACED or (field < 2**63 and field not in current)


def masks_of(fragment: bytes) -> set[str]:
    """Return the paths of the files that hide values of a fragment: its deletions and its overlays."""
    return set(manifest.paths_of(fragment)) - {f"data/{path}" for _, path in files_of(fragment)}


def files_of(fragment: bytes) -> set[tuple[int, str]]:
    """Return each field of a fragment with its data file."""
    found = set()
    for file in repeated(fragment, manifest.FILES):
        path = dict(fields(file))[manifest.FILE_PATH].decode()
        found |= {(field, path) for field in numbers(b"".join(repeated(file, FILE_FIELDS)))}
    return found
