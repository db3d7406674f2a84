"""A private shallow clone of a table. It reads the table's files, and its commits change nothing there."""

from __future__ import annotations

import contextlib
import copy
import uuid
from collections.abc import Iterator
from dataclasses import replace

from lance import LanceDataset, LanceOperation, Transaction
from lance.fragment import DataFile, DeletionFile, FragmentMetadata

from engine.lancelib import access
from engine.lancelib.table import Table, new_session


@contextlib.contextmanager
def cloned(table: Table, ds: LanceDataset, cache: int, folder: str = "") -> Iterator[LanceDataset]:
    """Clone into memory, or else into what looks like an uncommitted index, so that a cleanup removes leftovers.

    A clone in a given folder may lack the indexes of old writers.
    """
    clone = shallow(table, ds, folder or f"memory://{uuid.uuid4()}", {}, cache)
    if folder or not lacks_indexes(clone, ds):
        yield without_cleanup(clone)
        return
    with clone_beside(table, ds, cache) as clone:
        yield clone


@contextlib.contextmanager
def clone_beside(table: Table, ds: LanceDataset, cache: int, folder: str = "") -> Iterator[LanceDataset]:
    """Clone into what looks like an uncommitted index of the table."""
    folder = folder or f"_indices/{uuid.uuid4()}"
    try:
        clone = shallow(table, ds, f"{table.uri}/{folder}", access.current(table.options), cache)
        if access.is_vended(table.options):  # that handle renews no key
            clone = access.dataset(f"{table.uri}/{folder}", table.options, session=new_session(cache))
        yield without_cleanup(clone)
    finally:
        table.files.remove_folder(folder)


def shallow(table: Table, ds: LanceDataset, uri: str, options: access.Options, cache: int) -> LanceDataset:
    if table.address != table.uri:  # the clone would commit through the table's DynamoDB, too
        ds = access.dataset(table.uri, table.options, ds.version)
    return ds.shallow_clone(uri, ds.version, options, session=new_session(cache))


def without_cleanup(clone: LanceDataset) -> LanceDataset:
    """The commits of a clone must not set off a cleanup."""
    if inherited := [key for key in clone.config() if key.startswith("lance.auto_cleanup.")]:
        clone.delete_config_keys(inherited)
    return clone


def lacks_indexes(clone: LanceDataset, ds: LanceDataset) -> bool:
    """From another store, Lance cannot open the vector indexes of old writers, or some of their segments."""
    return count_segments(clone) < count_segments(ds)


def count_segments(ds: LanceDataset) -> int:
    return sum(len(index.segments) for index in ds.describe_indices())


@contextlib.contextmanager
def previewed(
    table: Table, ds: LanceDataset, operation: LanceOperation.BaseOperation, cache: int = 0
) -> Iterator[LanceDataset]:
    """Yield a clone that is as the table will be after an operation."""
    if isinstance(operation, LanceOperation.Restore):
        with cloned(table, ds.checkout_version(operation.version), cache) as clone:
            yield clone
        return
    with cloned(table, ds, cache) as clone:
        (source,) = clone.base_paths().keys() - ds.base_paths().keys()
        yield LanceDataset.commit(clone, Transaction(clone.version, in_base(operation, source)))


def in_base(operation: LanceOperation.BaseOperation, base: int) -> LanceOperation.BaseOperation:
    """Return an operation whose files are in the source of a clone."""
    if isinstance(operation, LanceOperation.CreateIndex):
        new = [replace(index, base_id=base) if index.base_id is None else index for index in operation.new_indices]
        return replace(operation, new_indices=new)
    if isinstance(operation, LanceOperation.Update):
        return replace(
            operation,
            updated_fragments=[fragment_in(f, base) for f in operation.updated_fragments],
            new_fragments=[fragment_in(f, base) for f in operation.new_fragments],
        )
    raise NotImplementedError(f"{type(operation).__name__} has no preview")


def fragment_in(fragment: FragmentMetadata, base: int) -> FragmentMetadata:
    def moved(file: DataFile) -> DataFile:
        file = copy.copy(file)
        if file.base_id is None:
            file.base_id = base
        return file

    deletions = fragment.deletion_file
    if deletions and deletions.base_id is None and deletions.path(fragment.id):
        deletions = DeletionFile(
            deletions.read_version,
            deletions.id,
            deletions.file_type,
            deletions.num_deleted_rows,
            base_id=base,
            path=deletions.stored_path,
        )
    return replace(
        fragment,
        files=[moved(file) for file in fragment.files],
        overlays=[replace(overlay, data_file=moved(overlay.data_file)) for overlay in fragment.overlays],
        deletion_file=deletions,
    )
