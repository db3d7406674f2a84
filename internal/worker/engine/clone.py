"""A private shallow clone of a table. It reads the table's files, and its commits change nothing there."""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Iterator

import lance
from lance import LanceDataset

from engine.table import Table, new_session


@contextlib.contextmanager
def cloned(table: Table, ds: LanceDataset, cache: int, folder: str = "") -> Iterator[LanceDataset]:
    """Clone into memory, or else into what looks like an uncommitted index, so that a cleanup removes leftovers.

    A clone in a given folder may lack the indexes of old writers.
    """
    name = uuid.uuid4()
    if table.address != table.uri:  # the clone would commit through the table's DynamoDB, too
        ds = lance.dataset(table.uri, ds.version, storage_options=table.options)

    def clone_to(uri: str, options: dict[str, str] | None) -> LanceDataset:
        return ds.shallow_clone(uri, ds.version, options, session=new_session(cache))

    with contextlib.ExitStack() as stack:
        clone = clone_to(folder or f"memory://{name}", {})
        if not folder and lacks_indexes(clone, ds):
            stack.callback(table.discard, f"_indices/{name}")
            clone = clone_to(f"{table.uri}/_indices/{name}", table.options)
        if inherited := [key for key in clone.config() if key.startswith("lance.auto_cleanup.")]:
            clone.delete_config_keys(inherited)  # its commits must not set off a cleanup
        yield clone


def lacks_indexes(clone: LanceDataset, ds: LanceDataset) -> bool:
    """From another store, Lance cannot open the vector indexes of old writers."""
    return len(clone.describe_indices()) < len(ds.describe_indices())
