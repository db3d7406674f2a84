"""Takes back one upsert or update whose file is lost, and keeps the later writes.

The previous values are copied from the version before it into new fragments. So no fragment gets rows back that an
index or an open handle takes for deleted.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceOperation
from lance.fragment import FragmentMetadata, write_fragments

from engine.damage import reading
from engine.damage.structure import CorruptError, File
from engine.damage.versions import Version
from engine.integrity import recovery
from engine.integrity.lineage import deletions
from engine.integrity.survey import Survey, of
from engine.lancelib import access, disk
from engine.lancelib.staging import is_placeholder
from engine.report import Loss


@dataclass
class Write:
    """An update that can be taken back."""

    version: int
    source: Version  # the one before it
    removed: set[int] = field(default_factory=set)  # fragments of the newest version
    offsets: dict[int, set[int]] = field(default_factory=dict)  # of the rows to copy, by fragment of the source

    def loss(self, head: Version, unreadable: set[int]) -> Loss:
        """Count as a rollback does: a row that keeps its place is neither lost nor brought back."""
        lost = readable = 0
        returned = sum(map(len, self.offsets.values()))
        for number in self.removed:
            rows = head.fragments[number].num_rows
            if number in self.offsets:
                returned -= rows
            else:
                lost += rows
                readable += 0 if number in unreadable else rows
        return Loss(lost, readable, returned)

    def text(self, head: Version, loss: Loss) -> str:
        text = (
            f"take back the update or upsert of version {self.version}{of(head.history)}, which {loss}: the rows that "
            f"it changed get their values of version {self.source.number}, those that it inserted go, and later "
            "writes stay"
        )
        if head.segments:
            text += "; these rows are unindexed until an optimize"
        if head.ds.has_stable_row_ids:
            text += "; they get new row ids"
        return text

    def copy(self, head: Version) -> list[FragmentMetadata]:
        """Write the previous values, and return their fragments."""
        table, schema = head.history.table, self.source.ds.schema
        if not any(self.offsets.values()):
            return []
        disk.require(table.uri, self._size())
        return write_fragments(
            pa.RecordBatchReader.from_batches(schema, self._batches(schema)),
            table.uri,
            mode="append",
            data_storage_version=head.ds.data_storage_version,
            **access.arguments(table.options),
        )

    def _size(self) -> int:
        size = 0
        for number, offsets in self.offsets.items():
            fragment = self.source.fragments[number]
            size += sum(file.file_size_bytes or 0 for file in fragment.files) * len(offsets) // fragment.physical_rows
        return size

    def _batches(self, schema: pa.Schema) -> Iterator[pa.RecordBatch]:
        reader = reading.Reader(self.source)
        for number, offsets in sorted(self.offsets.items()):
            wanted = pa.array([number << 32 | offset for offset in offsets], pa.uint64())
            for batch in reader.batches([self.source.fragments[number]], with_row_address=True):
                rows = batch.filter(pc.is_in(batch["_rowaddr"], wanted))
                yield pa.RecordBatch.from_arrays([rows[name] for name in schema.names], schema=schema)


def find(survey: Survey, head: Version, fragment: FragmentMetadata, file: File, mended: set[File]) -> Write | None:
    """Return the update that wrote a data file, if the values before it are whole and still those of the same rows."""
    made = recovery.origin(survey, head, file, fragment.id)
    tx = made.transaction() if made else None
    if not made or not tx or not isinstance(tx.operation, LanceOperation.Update) or reading.blob_columns(head):
        return None
    source = made.history.at(made.number - 1)
    if not source or source.ds.lance_schema != head.ds.lance_schema or is_placeholder(source.manifest):
        return None
    new = [f for f in made.fragments.values() if f.id not in source.fragments]
    touched = [f for f in source.fragments.values() if made.fragments.get(f.id) != f]
    if not all(has_files_of(head, made, f.id) for f in new) or not survey.is_sound(source, touched, mended):
        return None
    write = Write(made.number, source, {f.id for f in new})
    try:
        followed = all(add_rows_of(write, then, made, head, survey) for then in touched)
        return write if followed and touched and repeat_deletes(write, new, made, head) else None
    except CorruptError:  # a deletion file, or a predicate
        return None


def has_files_of(head: Version, made: Version, number: int) -> bool:
    now = head.fragments.get(number)
    return now is not None and head.data_files(now) == made.data_files(made.fragments[number])


def add_rows_of(write: Write, then: FragmentMetadata, made: Version, head: Version, survey: Survey) -> bool:
    """Note the rows that the update has taken from a fragment, or changed in it. Say whether those are known."""
    live = set(range(then.physical_rows)).difference(deletions(write.source, then))
    after = made.fragments.get(then.id)
    if not after:
        write.offsets[then.id] = live
        return True
    in_place = made.data_files(after) != write.source.data_files(then)
    if not in_place and made.deletion_file(after) not in survey.damages:
        write.offsets[then.id] = live.intersection(deletions(made, after))
        return True
    if not has_files_of(head, made, then.id):
        return False
    now = head.fragments[then.id]
    if head.deletion_file(now) != made.deletion_file(after):
        live -= set(deletions(head, now)).difference(deletions(made, after))
    write.offsets[then.id] = live
    write.removed.add(then.id)
    return True


def repeat_deletes(write: Write, new: list[FragmentMetadata], made: Version, head: Version) -> bool:
    """Apply the later deletes of the written rows to their previous values. Say whether nothing else has changed them.

    Only the lost file knew which rows a later update has replaced, so those would be in the table twice.
    """
    if not any(head.fragments[f.id].num_deletions for f in new):
        return True
    if write.removed & write.offsets.keys():  # the predicates would also hit rows that it has left alone
        return False
    later = head.history.since(made.number, head.number) if made.history is head.history else None
    deleted = 0
    for version in later or []:
        now = sum(version.fragments[f.id].num_deletions for f in new if f.id in version.fragments)
        if now == deleted:
            continue
        deleted, tx = now, version.transaction()
        if not tx or not isinstance(tx.operation, LanceOperation.Delete):
            return False
        predicate = tx.operation.predicate
        if re.search(recovery.VOLATILE, predicate) or re.search(recovery.POSITIONAL, predicate):
            return False
        for number, offsets in write.offsets.items():
            offsets.difference_update(recovery.selected(write.source, write.source.fragments[number], predicate))
    return later is not None
