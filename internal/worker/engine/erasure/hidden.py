"""Finds the removed values in data files that no manifest shows, and takes them out of a compaction's new files.

Those are the bytes under nulls, the dictionary entries that no live row has, and dropped fields of packed structs.
"""

from __future__ import annotations

import json
import uuid
from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import Any

import pyarrow as pa
from lance import LanceDataset
from lance.file import LanceFileReader
from lance.fragment import DataFile, FragmentMetadata
from lance.optimize import RewriteResult

from engine import budget
from engine.erasure import arrays, ledger
from engine.lancelib import disk, fieldpaths, fields, pages, transactions
from engine.lancelib.files import open_store
from engine.lancelib.table import Table
from engine.message import Reason
from engine.outcome import Failure, Outcome, Refusal

COPYING = ("", "Merge", "DataReplacement", "Overwrite", "Restore")  # commits that may copy whole columns


class Hidden:
    """Reads the data files of a version."""

    def __init__(self, table: Table, ds: LanceDataset) -> None:
        self.table = table
        self.ds = ds
        self.dead: set[Any] = set()  # entries of dictionaries
        self._live = live_entries(ds)
        self._packed = {
            field.id(): field for field in all_fields(ds.lance_schema.fields()) if fields.is_packed(field.metadata)
        }
        self._successors: dict[str, set[str]] = {}  # of each file that was rewritten
        stored = (file for fragment in ds.get_fragments() for file in fragment.data_files())
        found = {file.path for file in stored if self.hides(file)}
        self.obstacles = self._obstacles(found)
        self.files = set() if self.obstacles else found  # that are to be rewritten
        self._followed = ds.version

    def follow(self, ds: LanceDataset) -> None:
        """Add the files into which updates have moved rows of those. A row takes its whole dictionary along."""
        if not self.files:
            return
        versions = range(self._followed, ds.version + 1)
        for before, commit in pairwise(ledger.read(self.table, version) for version in versions):
            if not before or not commit:
                raise Failure(Outcome.CONFLICT, "others have removed versions during the erasure", retry=True)
            if commit.changed_files(before.stored) & self.files:
                self.files |= {path.removeprefix("data/") for path in commit.updated_rows()}
        self._followed = ds.version

    def is_replaced_in(self, ds: LanceDataset) -> bool:
        """Say whether each file gave way to our own copy, or lost all rows. Another compaction keeps such values."""
        files = paths_in(fragment.metadata for fragment in ds.get_fragments())
        others = {path for path in self.files if not self._successors.get(path, set()) & files}
        for version in range(self.ds.version + 1, ds.version + 1) if others else ():
            tx = transactions.read(ds, version)
            if transactions.kind(tx) in COPYING or getattr(tx and tx.operation, "fields_modified", None):
                return False
            for group in transactions.compacted(tx):
                new = paths_in(group.new_fragments)
                if any(not new <= self._successors.get(path, set()) for path in others & paths_in(group.old_fragments)):
                    return False
        return True

    def hides(self, file: DataFile) -> bool:
        if not file.column_indices:  # the legacy format has no nulls, and its dictionaries are in the manifest
            return False
        stored = self._reader(file).metadata()
        current = sum(len(self._packed[number].children()) for number in file.fields if number in self._packed)
        found = sum(map(packed_children, stored.schema)) > current
        columns = [field.name for field in stored.schema if not has_blobs(field)]
        for column in self._columns(file, columns, stored.num_rows) if columns else ():
            entries = {entry for part in arrays.dictionaries(column) for entry in part.dictionary.to_pylist()}
            dead = entries - self._live - {None}
            self.dead |= dead
            found = found or bool(dead) or arrays.hides_under_nulls(column)
        return found

    def _reader(self, file: DataFile, columns: list[str] | None = None) -> LanceFileReader:
        if file.base_id is None:
            return self.table.files.reader(f"data/{file.path}", columns)
        base = self.ds.base_paths()[file.base_id]
        return open_store(base.path, self.table.options).reader(f"{'data/' * base.is_dataset_root}{file.path}", columns)

    def _columns(self, file: DataFile, names: list[str], rows: int) -> Iterator[pa.Array]:
        reader = self._reader(file)
        if len(names) < len(reader.metadata().schema):
            reader = self._reader(file, names)
        step = budget.current().rows((file.file_size_bytes or 0) / max(rows, 1))
        for first in range(0, rows, step):
            for column in reader.read_range(first, min(step, rows - first)).to_table().columns:
                yield from column.chunks

    def scrub(self, result: RewriteResult) -> RewriteResult:
        """Write the new files of a result again, if they have such values. Nothing names them yet."""
        content = json.loads(result.json())
        for fragment, described in zip(result.new_fragments, content["new_fragments"], strict=True):
            for file, entry in zip(fragment.files, described["files"], strict=True):
                if self.hides(file):
                    name = self._copy(file)
                    entry.update(path=name, file_size_bytes=self.table.files.size(f"data/{name}"))
                    entry.update(file_metadata_size_bytes=None)
        new = {entry["path"] for described in content["new_fragments"] for entry in described["files"]}
        self._successors |= {file.path: new for fragment in result.original_fragments for file in fragment.files}
        return RewriteResult.from_json(json.dumps(content))

    def _copy(self, file: DataFile) -> str:
        disk.require(self.table.uri, file.file_size_bytes or 0)
        name = f"{uuid.uuid4().hex}.lance"
        kept = pages.copy(
            self.table, file, self.table, f"data/{name}", lambda values: arrays.scrubbed(values, self.dead)
        )
        if not kept:
            pages.remove(self.table, f"data/{name}")
            raise Refusal(Reason.NOT_ERASED, f"a copy of {file.path} has other columns", "write its rows again")
        pages.remove(self.table, f"data/{file.path}")
        return name

    def _obstacles(self, files: set[str]) -> list[Failure]:
        """Say why such values have to stay, in the manifest or in some files."""
        if self.ds.data_storage_version == "0.1" and any(arrays.has_dictionary(f.type) for f in self.ds.schema):
            why = "the legacy format keeps the dictionary of a column in each manifest"
        elif files and any(map(fields.is_blob, self.ds.lance_schema.fields())):  # they are found by their file's name
            why = f"{min(files)} has removed values under nulls or in a dictionary, and its blobs rule out a copy"
        else:
            return []
        return [Refusal(Reason.NOT_ERASED, why, "overwrite the table with newly made arrays of its rows")]


def paths_in(fragments: Iterable[FragmentMetadata]) -> set[str]:
    return {file.path for fragment in fragments for file in fragment.files}


def live_entries(ds: LanceDataset) -> set[Any]:
    """Return the values that live rows have in dictionary columns."""
    columns = [fieldpaths.quoted_name(field.name) for field in ds.schema if arrays.has_dictionary(field.type)]
    found = set()
    for batch in ds.scanner(columns=columns, **pages.STREAMED).to_batches() if columns else ():
        for part in (part for column in batch.columns for part in arrays.dictionaries(column)):
            found.update(part.dictionary.take(part.indices.unique().drop_null()).to_pylist())
    return found


def all_fields(some: list[Any]) -> Iterator[Any]:  # the stub of LanceField is incomplete
    for field in some:
        yield field
        yield from all_fields(field.children())


def children_of(field: pa.Field) -> list[pa.Field]:
    return [field.type.field(i) for i in range(field.type.num_fields)]


def packed_children(field: pa.Field) -> int:
    if has_blobs(field):
        return 0
    if fields.is_packed({key.decode(): value.decode() for key, value in (field.metadata or {}).items()}):
        return int(field.type.num_fields)
    return sum(map(packed_children, children_of(field)))


def has_blobs(field: pa.Field) -> bool:
    """Say so of a field in a data file."""
    metadata = field.metadata or {}
    extension = getattr(field.type, "extension_name", metadata.get(b"ARROW:extension:name", b"").decode())
    return b"lance-encoding:blob" in metadata or extension == fields.BLOB or any(map(has_blobs, children_of(field)))
