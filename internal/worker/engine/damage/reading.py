"""Decodes rows, blobs and index files, in bounded memory."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyarrow as pa
from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine import budget
from engine.damage import sandbox
from engine.damage.structure import CorruptError, Damage, File, decoding, stands_alone
from engine.damage.versions import Location, Roots, Version
from engine.lancelib import pages
from engine.lancelib.fields import ids, is_blob
from engine.lancelib.files import open_store
from engine.report import counted

BATCH, MOST_ROWS = min(8 << 20, budget.current().batch), budget.current().rows(1)  # bytes and rows of a batch
BUFFER = min(64 << 20, budget.current().read_ahead)  # bytes; Lance would read 2 GB ahead
GROUP, GROUP_FRAGMENTS = 1 << 30, 256  # what one scan takes; small fragments would spend their time on starting scans
PACKED, DEDICATED = 1, 2  # kinds of blobs that are in files beside their data file
EXTERNAL = 3  # the kind that is only a URI
ROW_IN_FRAGMENT = (1 << 32) - 1

Found = dict[File, Damage]
Progress = Callable[[int], None]  # hears of bytes that were read


def columns_in(version: Version, fields: Iterable[int]) -> list[Any]:
    """Return the top-level fields of which a data file holds a part."""
    stored = set(fields)
    return [field for field in version.ds.lance_schema.fields() if ids(field) & stored]


def names(fields: list[Any]) -> dict[str, str]:
    """Project fields whatever their names are."""
    return {f"c{i}": "`" + field.name().replace("`", "``") + "`" for i, field in enumerate(fields)}


def blob_columns(version: Version) -> list[Any]:
    return list(filter(is_blob, version.ds.lance_schema.fields()))


class Reader:
    """Reads fragments of one version."""

    def __init__(self, version: Version, progress: Progress = lambda _: None) -> None:
        self.version, self.progress = version, progress
        self.blob_bytes: dict[int, int] = {}  # by fragment
        self._blobs = names(blob_columns(version))

    def size(self, fragment: FragmentMetadata) -> int:
        roots, files = self.version.history.roots, self.version.data_files(fragment)
        stored = sum(file.size or roots[file.root].size(file.path) or 0 for file in files)
        return max(stored + self.blob_bytes.get(fragment.id, 0), 1)

    def _options(self, fragments: list[FragmentMetadata]) -> dict[str, Any]:
        row = max(self.size(f) // max(f.physical_rows, 1) for f in fragments) + 1
        return {"fragments": [f.id for f in fragments], "batch_size": max(1, min(MOST_ROWS, BATCH // row))}

    def batches(self, fragments: list[FragmentMetadata], **options: Any) -> Iterator[pa.RecordBatch]:
        return scan(self.version.ds, **self._options(fragments), **options)

    def decode(self, fragments: list[FragmentMetadata], whole: bool = True, **options: Any) -> None:
        """Raise CorruptError unless the fragments give their rows."""
        version, expected = self.version, sum(f.num_rows for f in fragments)
        location, options = version.history.locate(version.number), self._options(fragments) | options
        rows, external = sandbox.call(decode_rows, location, options)
        if self._blobs and not external:  # Lance would follow their URIs, and those files are not the table's
            sandbox.call(decode_rows, location, {"columns": self._blobs, "blob_handling": "all_binary"} | options)
        if whole and rows != expected:
            raise CorruptError(f"it gives {counted(rows, 'row')} instead of {expected:,}")

    def check(self, fragments: list[FragmentMetadata]) -> Found:
        found: Found = {}
        for group in self._groups(fragments):
            try:
                self.decode(group)
            except CorruptError:
                for fragment in group:
                    found |= self.check_part(fragment, 0, 1)
            else:
                self.progress(sum(map(self.size, group)))
        return found

    def check_part(self, fragment: FragmentMetadata, start: float, end: float) -> Found:
        """Read the rows between two shares of a fragment."""
        first = int(start * fragment.num_rows)
        part = {} if (start, end) == (0, 1) else {"offset": first, "limit": int(end * fragment.num_rows) - first + 1}
        try:
            self.decode([fragment], not part, **part)
        except CorruptError as error:
            return self._blame(fragment, error)
        finally:
            self.progress(int((end - start) * self.size(fragment)))
        return {}

    def _groups(self, fragments: list[FragmentMetadata]) -> Iterator[list[FragmentMetadata]]:
        group: list[FragmentMetadata] = []
        size = 0
        for fragment in fragments:
            group.append(fragment)
            size += self.size(fragment)
            if size >= GROUP or len(group) == GROUP_FRAGMENTS:
                yield group
                group, size = [], 0
        if group:
            yield group

    def _blame(self, fragment: FragmentMetadata, error: CorruptError) -> Found:
        """Find the files behind an error. Lance's errors often name none."""
        files = self.version.files_of(fragment)
        if len(fragment.files) == 1:
            return {next((file for file in files if file.path in str(error)), files[0]): error.damage()}
        found = {}
        for file, stored in zip(files, fragment.files, strict=False):
            try:
                if fields := columns_in(self.version, stored.fields):
                    self.decode([fragment], columns=names(fields))
            except CorruptError as own:
                found[file] = own.damage()
        return found or {files[0]: error.damage()}

    def blob_files(self, fragment: FragmentMetadata) -> dict[File, list[tuple[int, int]]]:
        """Return the blob files of a fragment, with the offset of each row in them and the byte where its blob ends.

        No manifest lists these files. Those of nested and managed blobs are checked only when they are decoded.
        """
        found: dict[tuple[File, int], list[tuple[int, int]]] = defaultdict(list)
        size = 0
        for file, stored in zip(self.version.data_files(fragment), fragment.files, strict=False):
            for field in columns_in(self.version, stored.fields):
                if field.metadata.get("ARROW:extension:name") != "lance.blob.v2":
                    continue
                with decoding():
                    for batch in self.batches([fragment], columns=names([field]), with_row_address=True):
                        for blob, row in zip(batch["c0"].to_pylist(), batch["_rowaddr"].to_pylist(), strict=True):
                            if blob and blob["kind"] in (PACKED, DEDICATED):
                                found[file, blob["blob_id"]].append(
                                    (row & ROW_IN_FRAGMENT, blob["position"] + blob["size"])
                                )
                                size += blob["size"]
        self.blob_bytes[fragment.id] = size
        return {blob_file(file, number, max(end for _, end in rows)): rows for (file, number), rows in found.items()}


def scan(ds: LanceDataset, fragments: list[int], **options: Any) -> Iterator[pa.RecordBatch]:
    chosen = [found for number in fragments if (found := ds.get_fragment(number))]
    ahead: dict[str, Any] = {"io_buffer_size": BUFFER, "batch_readahead": 4, "fragment_readahead": 4}
    if options.keys() & {"filter", "offset", "limit"}:  # they apply to the whole scan, not to each range
        yield from ds.scanner(fragments=chosen, **ahead, **options).to_batches()
    else:
        yield from pages.scan(ds, chosen, BATCH / options["batch_size"], **ahead, **options)


def decode_rows(location: Location, options: dict[str, Any]) -> tuple[int, bool]:
    """Count the rows, and say whether one has an external blob."""
    ds, rows = location.open(), 0
    external = False
    with decoding():
        for batch in scan(ds, **options):
            for column in batch.columns:
                column.validate(full=not is_temporal(column.type))
                external = external or has_external_blob(column)
            rows += batch.num_rows
    return rows, external


def has_external_blob(column: pa.Array) -> bool:
    if "blob_uri" not in str(column.type):
        return False
    if not pa.types.is_struct(column.type):
        return has_external_blob(column.values)
    if {"kind", "blob_uri"} <= {field.name for field in column.type}:
        return EXTERNAL in column.field("kind").to_pylist()
    return any(map(has_external_blob, column.flatten()))


def is_temporal(kind: pa.DataType) -> bool:
    """Arrow's full validation refuses dates and times that Lance stores, also within other types."""
    inner = (kind.field(i).type for i in range(kind.num_fields))
    return pa.types.is_temporal(kind) or pa.types.is_decimal(kind) or any(map(is_temporal, inner))


def blob_file(data: File, number: int, size: int) -> File:
    return File(data.root, f"{data.path.removesuffix('.lance')}/{f'{number:032b}'[::-1]}.blob", "blob", size)


def check_file(roots: Roots, file: File, start: float = 0, end: float = 1) -> Damage | None:
    """Decode a file by itself, between two shares of its rows. One in another format than Lance's own passes."""
    store = roots[file.root]
    if not stands_alone(store, file.path):
        return None
    size = store.size(file.path) or 1
    try:
        sandbox.call(decode_file, file, roots.table.options, size, (start, end))
    except CorruptError as error:
        return error.damage()
    return None


def decode_file(file: File, options: dict[str, str] | None, size: int, shares: tuple[float, float]) -> None:
    with decoding():
        reader = open_store(file.root, options).reader(file.path)
        rows = reader.num_rows()
        batch = max(1, min(MOST_ROWS, BATCH * rows // size))
        step = batch * (BUFFER // BATCH)  # this reader has no bound on what it reads ahead
        last = min(rows, int(shares[1] * rows) + 1)
        for first in range(int(shares[0] * rows), last, step):
            for part in reader.read_range(first, min(step, last - first), batch_size=batch).to_batches():
                part.validate()
