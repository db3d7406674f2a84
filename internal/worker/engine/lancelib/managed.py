"""Reads from the rows of versions which blob files they need.

No manifest lists a managed blob. It lies in _blobs, or still beside a data file that a compaction has replaced.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterable

import pyarrow.compute as pc
from lance import LanceDataset, LanceFragment

from engine.lancelib import access, fields, manifest
from engine.lancelib.conflicts import fragment_id
from engine.lancelib.deletions import deleted_offsets
from engine.lancelib.errors import brief
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.table import Table, new_session

FOLDER = "_blobs/"
FILE = re.compile(r"(_blobs|data/[^/]+)/[\w-]+\.blob", re.ASCII)

Columns = frozenset[int]  # the ids of the fields in the columns that have blobs


class BlobReferences:
    """The blob files to which the live rows of some versions refer by name. More versions can be added at any time.

    Nothing is read before the first question. A data file is read again only for rows that were deleted in all
    versions so far, so add the oldest first.
    """

    def __init__(self, table: Table, files: Iterable[str]) -> None:
        """`files` are all of the table's."""
        self.unreadable: dict[str, str] = {}  # the manifests whose rows may refer to any file, each with its error
        self._table = table
        self._has_folder = any(path.startswith(FOLDER) for path in files)
        self._names: set[str] = set()
        self._pending: deque[str] = deque()  # manifests
        self._fragments: set[tuple[Columns, bytes]] = set()
        self._unread: dict[tuple[Columns, frozenset[str]], set[int]] = {}  # offsets of rows, by their data files

    def add(self, manifests: Iterable[str]) -> None:
        """Take in versions by the paths of their manifests, also detached and staged ones and those of branches."""
        self._pending.extend(manifests)

    def names(self, path: str) -> bool:
        """Say whether a row is known to refer to a file."""
        self._read_pending()
        return name_of(path) in self._names

    def are_among(self, files: Iterable[str]) -> bool:
        """Say whether all rows were read, and refer to no other files than these."""
        self._read_pending()
        return not self.unreadable and self._names.issubset(map(name_of, files))

    def _read_pending(self) -> None:
        while self._pending:
            version = self._pending.popleft()
            try:
                self._read(version)
            except (KeyboardInterrupt, SystemExit):
                raise
            except BaseException as error:  # a panic in Lance is no Exception
                self.unreadable[version] = brief(error)

    def may_need(self, path: str) -> bool:
        """Say no only if all rows were read, and none refers to the file."""
        return self.names(path) or bool(self.unreadable)

    def _read(self, path: str) -> None:
        content = self._table.files.content(path)
        if content is None:  # its rows may live on in a version that was not added
            raise FileNotFoundError("it is gone")
        manifest.split(content)  # raises if it is cut off
        stored = ManifestFile(content)
        if not self._has_folder and not stored.flags.reader & manifest.MANAGED_BLOBS:
            return
        branch = path.rpartition("_versions/")[0].removeprefix("tree/").rstrip("/")
        table = self._table.branch(branch) if branch else self._table
        ds = LanceDataset(
            table.uri, **access.arguments(table.options), serialized_manifest=stored.message, session=new_session()
        )
        columns = frozenset().union(*map(fields.ids, filter(fields.has_blobs, ds.lance_schema.fields())))
        for fragment in stored.fragments() if columns else ():
            if (columns, fragment) not in self._fragments:
                self._read_fragment(ds, columns, fragment)
                self._fragments.add((columns, fragment))

    def _read_fragment(self, ds: LanceDataset, columns: Columns, stored: bytes) -> None:
        key = (columns, frozenset(path for path in manifest.paths_of(stored) if path.startswith("data/")))
        unread = self._unread.get(key)
        if unread == set():
            return
        fragment = LanceFragment(ds, fragment_id(stored))
        deleted = set(deleted_offsets(fragment))
        if unread is not None and unread <= deleted:
            return
        for blobs in fields.blob_descriptors(ds, [fragment]):
            uris = blobs["blob_uri"].unique()
            self._names.update(map(name_of, uris.filter(pc.ends_with(uris, ".blob")).to_pylist()))
        self._unread[key] = deleted if unread is None else unread & deleted


def name_of(path: str) -> str:
    """Return the end of a path that is the same from every base. Beside a data file, only the folder is random."""
    return "/".join(path.split("/")[-2:]).removeprefix(FOLDER)
