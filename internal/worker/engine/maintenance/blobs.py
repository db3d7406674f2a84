"""Finds the sizes of blob files, which no manifest has. They lie in a folder that is named after their data file.

A compaction copies them with their rows. It leaves managed blobs, in _blobs, where they are, so those do not count.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine.lancelib.fields import is_blob
from engine.lancelib.files import BLOBS
from engine.lancelib.table import Table


class Blobs:
    def __init__(self, table: Table, ds: LanceDataset) -> None:
        self._table = table
        self.possible = any(map(is_blob, ds.lance_schema.fields()))  # a compaction may change the older encoding
        self._bytes: dict[str, int] = {}  # by folder
        if self.possible:
            self._bytes = self._list(ds)

    def _list(self, ds: LanceDataset) -> dict[str, int]:
        found = Counter({folder_of(file.path): 0 for f in ds.get_fragments() for file in f.data_files()})
        for file in self._table.files.listing(ds, BLOBS):
            found[file.path.rpartition("/")[0]] += file.size
        return dict(found)

    def folders(self, fragments: Iterable[FragmentMetadata]) -> dict[str, int]:
        """Return the folders of the fragments that have blob files, with their bytes."""
        if not self.possible:
            return {}
        names = [folder_of(file.path) for f in fragments for file in f.files]
        for name in set(names) - self._bytes.keys():  # written since the listing
            self._bytes[name] = self._table.files.folder_size(name)
        return {name: self._bytes[name] for name in names if self._bytes[name]}

    def live_bytes(self, f: FragmentMetadata) -> int:
        """Estimate the size of a fragment with its blobs, and without its deleted rows."""
        return live_bytes(f) + sum(self.folders([f]).values()) * f.num_rows // max(f.physical_rows, 1)


def folder_of(data_file: str) -> str:
    return f"data/{data_file.removesuffix('.lance')}"


def live_bytes(f: FragmentMetadata) -> int:
    """Estimate the size of a fragment without its deleted rows."""
    return sum(file.file_size_bytes or 0 for file in f.files) * f.num_rows // max(f.physical_rows, 1)
