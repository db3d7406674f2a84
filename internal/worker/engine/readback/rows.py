"""Compares the fragments that a rewrite has made with those that it has read. A rewrite keeps the order of the rows."""

from __future__ import annotations

import bisect
import functools
import itertools
import random
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

import pyarrow as pa
from lance import LanceDataset, LanceFragment

from engine import budget
from engine.damage.archive import Archive
from engine.damage.reading import has_external_blob
from engine.lancelib import fieldpaths, pages
from engine.lancelib.fields import is_blob, is_packed
from engine.lancelib.table import Table
from engine.quality import predicates
from engine.readback import arrays

ROW_ID = "_rowid"
SAMPLE = 1024  # rows of copied pages
TINY_FILE = 4 << 10  # bytes
SINGLE_ROWS = 12  # of nested columns, that are fetched one by one
WINDOWS, WINDOW_BYTES = 4, 2 << 20  # of the rows whose blobs are compared byte by byte
LARGEST_BLOB = 64 << 20  # bytes; of larger ones, only the sizes are compared

Columns = dict[str, str]  # expressions in SQL, by the names under which they are read


@dataclass(frozen=True)
class Rows:
    """The live rows of some fragments."""

    ds: LanceDataset
    fragments: list[LanceFragment]
    width: int  # bytes of a wide row

    @classmethod
    def of(cls, ds: LanceDataset, ids: Iterable[int], width: int) -> Rows:
        by_id = {fragment.fragment_id: fragment for fragment in ds.get_fragments()}
        return cls(ds, [by_id[number] for number in ids], width)

    @functools.cached_property
    def count(self) -> int:
        return sum(fragment.count_rows() for fragment in self.fragments)

    def scan(self, columns: Columns) -> Iterator[pa.RecordBatch]:
        options = pages.STREAMED | {"batch_size": budget.current().rows(self.width)}
        if not self._are_whole(columns):
            return pages.scan(self.ds, self.fragments, self.width, columns=columns, **options)
        batches = pages.scan(self.ds, self.fragments, self.width, with_row_id=ROW_ID in columns.values(), **options)
        return (batch.rename_columns(list(columns)) for batch in batches)

    def _are_whole(self, columns: Columns) -> bool:
        """Say whether rows can be read without a projection, whose planning takes quadratic time in the columns."""
        whole = list(map(quoted, self.ds.lance_schema.fields()))
        return list(columns.values()) in (whole, [*whole, ROW_ID])

    def take(self, columns: Columns, positions: list[int]) -> Iterator[pa.RecordBatch]:
        """Fetch rows by their positions among these. Lance wants those in the whole table."""
        everything = self.ds.get_fragments()
        offsets = dict(zip((f.fragment_id for f in everything), starts_of(everything), strict=False))
        starts = starts_of(self.fragments)
        places = [bisect.bisect_right(starts, position) - 1 for position in positions]
        rows = [
            offsets[self.fragments[place].fragment_id] + position - starts[place]
            for position, place in zip(positions, places, strict=True)
        ]
        batch = budget.current().rows(self.width)
        for first in range(0, len(rows), batch):
            yield from self.ds.take(rows[first : first + batch], columns).to_batches()

    def window(self, columns: Columns, first: int, count: int, **options: Any) -> list[pa.RecordBatch]:
        scanner = self.ds.scanner(columns, offset=first, limit=count, fragments=self.fragments, **options)
        return list(scanner.to_batches())

    def count_nulls(self, column: str) -> int:
        where = f"{column} IS NULL"
        scanner = self.ds.scanner([], where, fragments=self.fragments, with_row_id=True, use_scalar_index=False)
        return sum(map(len, scanner.to_batches()))


def difference(sources: Rows, copies: Rows, fields: list[Any], *, sampled: bool = False) -> str:
    """Say how the copies differ from their sources in some top-level fields, or nothing. It never quotes a value."""
    if sources.count != copies.count:
        return f"it has {copies.count:,} rows instead of {sources.count:,}"
    blobs = {quoted(field) for field in fields if is_blob(field)}
    for columns in projections(fields, row_ids=copies.ds.has_stable_row_ids and not sampled):
        if sampled:
            positions = sample(sources)
            column = first_differing(sources.take(columns, positions), copies.take(columns, positions), columns, blobs)
        else:
            column = first_differing(sources.scan(columns), copies.scan(columns), columns, blobs)
        if column:
            return f"{column.replace('`', '')} has other values"
    if column := differing_blobs(sources, copies, named(sorted(blobs))):
        return f"{column.replace('`', '')} has other blobs"
    if nested := named(quoted(field) for field in fields if field.children()):
        positions = predicates.spaced(boundaries(sources), SINGLE_ROWS)
        # Lance decodes single rows in another way than a scan, and a scan may never join the rows of two pages.
        for some in [*([position] for position in positions), positions]:
            list(copies.take(nested, some))
    for field in fields if copies.ds.data_storage_version == "0.1" else ():
        if not field.children() and filters_worse(sources, copies, quoted(field)):
            return f"filters find other NULLs in {field.name()}"
    return ""


def filters_worse(sources: Rows, copies: Rows, column: str) -> bool:
    """Filters on the legacy format trust the statistics of its pages, which may be wrong in the sources too."""
    before, after = sources.count_nulls(column), copies.count_nulls(column)
    if before == after:
        return False
    nulls = sum(batch["value"].null_count for batch in copies.scan({"value": column}))
    return abs(after - nulls) > abs(before - nulls)


def projections(fields: list[Any], *, row_ids: bool) -> Iterator[Columns]:
    """Yield the whole columns, and then each field of a struct by itself.

    Lance takes the NULLs of a struct from the first field that it reads, so one field can hide the values of another.
    """
    yield named([*map(quoted, fields), *[ROW_ID] * row_ids])
    inner = [list(leaves(field, quoted(field))) for field in fields]
    for paths in itertools.zip_longest(*(some for some in inner if len(some) > 1)):
        yield named(filter(None, paths))


def leaves(field: Any, path: str) -> Iterator[str]:  # the stub of LanceField is incomplete
    """Yield the innermost paths that Lance can read alone. SQL does not reach into lists, and packing hides fields."""
    is_plain = "ARROW:extension:name" not in field.metadata and not is_packed(field.metadata)
    names = [child.name() for child in field.children()]
    if not (is_plain and names and all(names) and pa.types.is_struct(field.to_arrow().type)):
        yield path
        return
    for child in field.children():
        yield from leaves(child, f"{path}.{quoted(child)}")


def quoted(field: Any) -> str:
    return fieldpaths.quoted_name(field.name())


def named(expressions: Iterable[str]) -> Columns:
    return {f"c{number}": expression for number, expression in enumerate(expressions)}


def first_differing(
    these: Iterable[pa.RecordBatch], those: Iterable[pa.RecordBatch], columns: Columns, blobs: set[str]
) -> str:
    """Return the expression of a column in which two streams of rows differ, or nothing."""
    with_blobs = {name for name, path in columns.items() if any(path.startswith(blob) for blob in blobs)}
    for one, other in aligned(these, those):
        for name, path in columns.items():
            if not arrays.same(one[name], other[name], blobs=name in with_blobs):
                return path
    return ""


def aligned(these: Iterable[pa.RecordBatch], those: Iterable[pa.RecordBatch]) -> Iterator[tuple[pa.RecordBatch, ...]]:
    """Yield batches of equal lengths. If one stream ends first, the last pair has different lengths."""
    left, right = filter(len, these), filter(len, those)
    one, other = next(left, None), next(right, None)
    while one is not None and other is not None:
        rows = min(len(one), len(other))
        yield one[:rows], other[:rows]
        one = one[rows:] if len(one) > rows else next(left, None)
        other = other[rows:] if len(other) > rows else next(right, None)
    if (rest := other if one is None else one) is not None:
        yield rest, rest[:0]


def starts_of(fragments: list[LanceFragment]) -> list[int]:
    return [0, *itertools.accumulate(fragment.count_rows() for fragment in fragments)]


def boundaries(sources: Rows) -> list[int]:
    """Return the positions of the first and the last row of each fragment."""
    starts = starts_of(sources.fragments)
    return sorted({row for start, end in itertools.pairwise(starts) if start < end for row in (start, end - 1)})


def sample(sources: Rows) -> list[int]:
    drawn = random.Random(0).sample(range(sources.count), min(SAMPLE, sources.count))
    return sorted({*drawn, *boundaries(sources)})


def differing_blobs(sources: Rows, copies: Rows, columns: Columns) -> str:
    """Compare the bytes of some blobs, which a rewrite copies as they are. External ones are not the table's.

    If one is archived, the rewrite has not read it either, and has kept only the reference to its file.
    """
    rows, count = sources.count, max(1, WINDOW_BYTES // max(1, sources.width))
    if not columns or sources.width > LARGEST_BLOB:
        return ""
    starts = {max(0, rows - count) * step // (WINDOWS - 1) for step in range(WINDOWS)}
    for first in sorted(starts) if rows else ():
        if any(
            has_external_blob(column) for batch in sources.window(columns, first, count) for column in batch.columns
        ):
            continue
        with Archive().skipping():
            these = sources.window(columns, first, count, blob_handling="all_binary")
            those = copies.window(columns, first, count, blob_handling="all_binary")
            if column := first_differing(these, those, columns, set()):
                return column
    return ""


def pays_to_sample(sources: Rows) -> bool:
    """To tell whether pages were copied, each file is opened. That costs as much as reading a tiny one."""
    return sources.count > SAMPLE and sources.count * sources.width > TINY_FILE * len(sources.fragments)


def has_copied_pages(table: Table, sources: Rows, copies: Rows) -> bool:
    """Say whether the files have pages of the same sizes. Lance does not tell whether it could copy them."""

    def page_sizes(rows: Rows) -> Counter[tuple[int, ...]]:
        paths = [f"data/{file.path}" for fragment in rows.fragments for file in fragment.data_files()]
        described = table.files.each(paths, lambda path: table.files.reader(path).metadata().columns)
        found = (page for columns in described for column in columns for page in column.pages)
        return Counter(tuple(buffer.size for buffer in page.buffers) for page in found)

    in_bases = any(file.base_id is not None for fragment in sources.fragments for file in fragment.data_files())
    has_deletions = any(fragment.num_deletions for fragment in sources.fragments)
    is_paged = sources.ds.data_storage_version != "0.1"
    return is_paged and not in_bases and not has_deletions and page_sizes(sources) == page_sizes(copies)
