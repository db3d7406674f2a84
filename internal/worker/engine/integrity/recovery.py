"""Makes a damaged data or deletion file again from an older version."""

from __future__ import annotations

import contextlib
import re
import secrets
from dataclasses import dataclass, replace
from typing import Protocol

import pyarrow as pa
from lance import LanceOperation
from lance.fragment import DataFile, DeletionFile, FragmentMetadata, LanceFragment

from engine.damage import reading
from engine.damage.structure import CorruptError, File, decoding
from engine.damage.versions import History, Version
from engine.integrity import carried
from engine.integrity.lineage import deletions, doubt_of
from engine.integrity.survey import Survey
from engine.lancelib import access, disk, transactions
from engine.lancelib.fields import leaves
from engine.lancelib.private import encoded_bitmap
from engine.outcome import Failure, Outcome

VOLATILE = r"(?i)\b(now|today|random|uuid|current_\w+)\b"  # in a predicate that may select other rows next time
POSITIONAL = r"\b_row(id|addr|offset)\b"  # in one that selects other rows in other files


class Recovery(Protocol):
    @property
    def source(self) -> Version: ...

    @property
    def doubt(self) -> str:
        """Say why the rows may differ from the lost ones."""

    def apply(self, fragment: FragmentMetadata) -> FragmentMetadata:
        """Write the file, and return the fragment with it."""


def find(survey: Survey, head: Version, fragment: FragmentMetadata, file: File, mended: set[File]) -> Recovery | None:
    if file.kind == "deletion":
        with contextlib.suppress(CorruptError):
            return repeated_deletes(survey, head, fragment, mended)
    return compacted_rows(survey, head, fragment, file, mended) if file.kind == "data" else None


def origin(survey: Survey, version: Version, file: File, fragment: int) -> Version | None:
    """Return the oldest version that has a file. A branch may have it from its parent."""
    first = version.history.first(file, fragment, version.number)
    for ref in survey.refs:
        if (ref.kind, ref.name, ref.parent[1]) == ("branch", version.history.branch, first):
            parents = (history.at(first) for history in survey.heads if history.branch == ref.parent[0])
            if parent := next(parents, None):
                return origin(survey, parent, file, fragment)
    return version.history.at(first)


@dataclass(frozen=True)
class Compacted:
    """A compaction copies the live rows of some fragments in their order."""

    source: Version
    target: History
    fragments: list[FragmentMetadata]
    offset: int
    deleted: list[int]  # the offsets in the file of rows that were deleted before its commit
    file: DataFile  # as the compaction wrote it
    doubt: str

    def apply(self, fragment: FragmentMetadata) -> FragmentMetadata:
        table, ds = self.target.table, self.source.ds
        disk.require(table.uri, self.file.file_size_bytes or 0)
        fields = reading.columns_in(self.source, self.file.fields)
        schema = pa.schema([ds.schema.field(field.name()) for field in fields])
        live = fragment.physical_rows - len(self.deleted)
        batches = reading.Reader(self.source).batches(
            self.fragments, columns=reading.names(fields), offset=self.offset, limit=live
        )
        if self.deleted:
            batches = carried.padded(batches, self.deleted, fragment.physical_rows)
        rows = pa.RecordBatchReader.from_batches(
            schema, (pa.RecordBatch.from_arrays(batch.columns, schema=schema) for batch in batches)
        )
        written = LanceFragment.create(
            table.uri,
            rows,
            schema=schema,
            mode="overwrite",
            data_storage_version=ds.data_storage_version,
            **access.arguments(table.options),
        )
        (new,) = written.files
        if written.physical_rows != fragment.physical_rows or layout(new) != layout(self.file):
            raise Failure(Outcome.DAMAGED, f"data/{self.file.path} cannot be written again in the same layout")

        def mended(old: DataFile) -> DataFile:
            versions = new.file_major_version, new.file_minor_version
            return DataFile(new.path, old.fields, old.column_indices, *versions, new.file_size_bytes)

        return replace(fragment, files=[mended(f) if f.path == self.file.path else f for f in fragment.files])


def layout(file: DataFile) -> tuple[object, ...]:
    """The first format finds a column by its field id, the others by its position."""
    columns = file.column_indices if file.file_major_version else file.fields
    return file.file_major_version, file.file_minor_version, list(columns)


def compacted_rows(
    survey: Survey, head: Version, fragment: FragmentMetadata, file: File, mended: set[File]
) -> Compacted | None:
    made = origin(survey, head, file, fragment.id)
    tx = made.transaction() if made else None
    if not made or not tx or reading.blob_columns(made):
        return None
    for group in transactions.compacted(tx):
        old, new = list(group.old_fragments), list(group.new_fragments)
        found = [(i, f) for i, written in enumerate(new) for f in written.files if file.path.endswith(f"/{f.path}")]
        in_order = not any(f.clustering_id is not None for f in new)
        if not found or not in_order or sum(f.num_rows for f in old) != sum(f.num_rows for f in new):
            continue
        position, written = found[0]
        columns = reading.columns_in(made, written.fields)
        if not set().union(*map(leaves, columns)) <= set(written.fields):
            return None
        source = source_of(survey, made, old, mended)
        deleted = first_deletions(made, group, new[position])
        if source and deleted is not None:
            offset = sum(f.num_rows for f in new[:position])
            return Compacted(source, head.history, old, offset, deleted, written, doubt_of(made, fragment.id))
    return None


def source_of(survey: Survey, made: Version, old: list[FragmentMetadata], mended: set[File]) -> Version | None:
    """Return a version from which the fragments that a compaction has replaced can be read."""
    tx = made.transaction()
    for source in filter(None, map(made.history.at, (tx.read_version if tx else 0, made.number - 1))):
        same = source.ds.lance_schema == made.ds.lance_schema and all(source.fragments.get(f.id) == f for f in old)
        if same and survey.is_sound(source, old, mended):
            return source
    return None


def first_deletions(made: Version, group: carried.Group, new: FragmentMetadata) -> list[int] | None:
    """Return the deleted offsets with which a compaction has committed a fragment, if they are known."""
    with contextlib.suppress(CorruptError):
        return sorted(deletions(made, new))
    with contextlib.suppress(CorruptError):
        offsets = carried.offsets(made, group, new, {})
        return offsets if len(offsets) == new.num_deletions else None
    return None


@dataclass(frozen=True)
class Carried:
    """The deletes that a compaction has carried over follow from the deletion files of its sources."""

    source: Version
    target: History
    offsets: list[int]
    doubt: str = ""

    def apply(self, fragment: FragmentMetadata) -> FragmentMetadata:
        file = DeletionFile(self.source.number, secrets.randbits(63), "bitmap", len(self.offsets))
        self.target.roots.own.write(f"{self.target.prefix}{file.path(fragment.id)}", encoded_bitmap(self.offsets))
        return replace(fragment, deletion_file=file)


@dataclass(frozen=True)
class Deleted:
    """A delete keeps its predicate, and that selects the same rows of the same files again."""

    source: Version
    target: History
    offsets: list[int]  # of the selected rows; Lance's own delete would ask an index, which may be damaged too
    doubt: str = ""

    def apply(self, fragment: FragmentMetadata) -> FragmentMetadata:
        old = self.source.ds.get_fragment(fragment.id)
        written = old.delete_rows(self.offsets) if old else None
        if not written or written.num_deletions != fragment.num_deletions:
            raise Failure(Outcome.DAMAGED, f"the deletes of fragment {fragment.id} select other rows now")
        parent = self.source.history
        if parent is not self.target and (file := self.source.deletion_file(written)):
            parent.roots.own.duplicate(file.path, self.target.prefix + file.path.removeprefix(parent.prefix))
        return replace(fragment, deletion_file=written.deletion_file)


def columns_of(version: Version, fragment: FragmentMetadata) -> tuple[object, ...]:
    """Return what gives a predicate its meaning. To drop or rename a column changes no file."""
    return version.ds.lance_schema, version.data_files(fragment)


def selected(version: Version, fragment: FragmentMetadata, predicate: str) -> list[int]:
    """Return the offsets of the rows that match, or raise CorruptError."""
    with decoding():
        batches = reading.Reader(version).batches(
            [fragment], columns=[], with_row_address=True, filter=predicate, use_scalar_index=False
        )
        return [row & reading.ROW_IN_FRAGMENT for batch in batches for row in batch["_rowaddr"].to_pylist()]


def repeated_deletes(survey: Survey, head: Version, fragment: FragmentMetadata, mended: set[File]) -> Recovery | None:
    """Follow the deletes back to a whole file, or to a compaction. Raise CorruptError if one cannot be repeated."""
    predicates: list[str] = []
    version, then = head, fragment
    while (file := version.deletion_file(then)) and file in survey.damages and file not in mended:
        made = origin(survey, version, file, fragment.id)
        if made and carried.rows_of(made):
            alike = not predicates or columns_of(made, made.fragments[fragment.id]) == columns_of(version, then)
            offsets = carried_deletes(survey, made, fragment, any_of(predicates), mended) if alike else []
            read = made.history.at(carried.rows_of(made))
            return Carried(read, head.history, offsets) if read and len(offsets) == fragment.num_deletions else None
        tx, source = (made.transaction(), made.history.at(made.number - 1)) if made else (None, None)
        if not made or not tx or not source or not isinstance(tx.operation, LanceOperation.Delete):
            return None
        if not any(
            version.deletion_file(f) == file or made.deletion_file(f) == file for f in tx.operation.updated_fragments
        ):
            return None  # the commit that wrote the file is gone
        older = source.fragments.get(fragment.id)
        # All predicates are applied to the oldest version, so their columns must not have changed between them.
        if not older or (predicates and columns_of(source, older) != columns_of(version, then)):
            return None
        predicates.append(tx.operation.predicate)
        version, then = source, older
    predicate = any_of(predicates)
    if re.search(VOLATILE, predicate) or not survey.is_sound(version, [then], mended):
        return None
    offsets = selected(version, then, predicate)
    as_many = then.num_deletions + len(offsets) == fragment.num_deletions
    return Deleted(version, head.history, offsets) if as_many else None


def any_of(predicates: list[str]) -> str:
    return " OR ".join(f"({predicate})" for predicate in predicates)


def carried_deletes(
    survey: Survey, made: Version, fragment: FragmentMetadata, predicate: str, mended: set[File]
) -> list[int]:
    """Return the offsets that a compaction has carried over and those that match a predicate, or raise CorruptError.

    Lance cannot read the fragment without its deletion file, so the predicate is applied to the sources.
    """
    groups = transactions.compacted(made.transaction())
    group = next((group for group in groups if any(f.id == fragment.id for f in group.new_fragments)), None)
    if not group:
        raise CorruptError("the commit that wrote the file is gone")
    later = {}
    if predicate:
        source = source_of(survey, made, list(group.old_fragments), mended)
        if not source or re.search(VOLATILE, predicate) or re.search(POSITIONAL, predicate):
            raise CorruptError("the later deletes cannot be repeated")
        later = {f.id: selected(source, f, predicate) for f in group.old_fragments}
    return carried.offsets(made, group, fragment, later)
