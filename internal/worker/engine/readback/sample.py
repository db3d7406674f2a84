"""Chooses the rows and values with which a changed index is queried."""

from __future__ import annotations

import bisect
import functools
import itertools
from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset, LanceFragment

from engine import budget
from engine.job import Job
from engine.lancelib import errors, fieldpaths, manifest, private, sources, widths
from engine.quality import columns
from engine.readback import arrays

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

ROWS = 64  # of those that are new to the index, and as many of all
CHANGED = 8  # rows with their old values
SEARCHED_BYTES = 256 << 20  # of a column, in which changed rows are looked for


@dataclass(frozen=True)
class IndexChange:
    """An index before a commit, and in a preview of it."""

    job: Job
    before: LanceDataset
    after: LanceDataset
    name: str
    reads_old_rows: bool = True  # not if some of their files are archived

    @functools.cached_property
    def old(self) -> IndexDescription:
        return next(index for index in self.before.describe_indices() if index.name == self.name)

    @functools.cached_property
    def new(self) -> IndexDescription:
        return next(index for index in self.after.describe_indices() if index.name == self.name)

    @functools.cached_property
    def covered(self) -> list[LanceFragment]:
        return [fragment for fragment in columns.covered(self.after, self.new) if fragment.count_rows()]

    @functools.cached_property
    def gained(self) -> list[LanceFragment]:
        """Return the fragments whose rows are new to the index, or have moved."""
        had = {number for segment in self.old.segments for number in segment.fragment_ids}
        return [fragment for fragment in self.covered if fragment.fragment_id not in had]

    @functools.cached_property
    def others(self) -> list[LanceFragment]:
        """Return the fragments that it has kept. A merge or a remap rewrites their entries too."""
        gained = ids_of(self.gained)
        return [fragment for fragment in self.covered if fragment.fragment_id not in gained and self.reads_old_rows]

    @functools.cached_property
    def moves_rows(self) -> bool:
        return not ids_of(self.after.get_fragments()) <= ids_of(self.before.get_fragments())

    def sample(self, expression: str) -> pa.Table:
        """Read the `value` and the `id` of some gained rows, and of some others. It has no NULLs."""
        column = self.new.field_names[0]
        width = widths.fixed(self.after, column) if expression == fieldpaths.quoted(column) else 0
        parts = [columns.sample(self.after, expression, ROWS, some, width) for some in (self.gained, self.others)]
        return pa.concat_tables(parts, promote_options="default").combine_chunks()

    def changed(self, expression: str) -> pa.Table | None:
        """Read the `id`, `value` and `old` value of some gained rows that the index may still know by other values."""
        try:
            found = list(itertools.islice(self._changed(expression), CHANGED))
        except (OSError, ValueError) as error:  # the old version may be cleaned up just now
            if errors.may_pass(error) and not errors.archived_file(error):
                raise
            return None
        return pa.concat_tables(found).combine_chunks() if found else None

    def _changed(self, expression: str) -> Iterator[pa.Table]:
        """A row keeps its id if its column is rewritten in place, or if the table has stable row ids."""
        was_known = self.before.has_stable_row_ids or any(len(f.data_files()) > 1 for f in self.gained)
        newest_known = max((n for segment in self.old.segments for n in segment.fragment_ids), default=-1)
        if self.moves_rows or not (was_known or min(ids_of(self.gained), default=newest_known) < newest_known):
            return
        then = self._last_indexed()
        next_id = manifest.top(then).get(manifest.NEXT_ROW_ID, 0)
        had = sources.fragments_of(then).keys()
        fragments = [f for f in self.gained if then.has_stable_row_ids or f.fragment_id in had]
        width = widths.of_row(self.after, self.new.field_names[0])
        named_then = next(index for index in then.describe_indices() if index.name == self.name)
        path_now, path_then = (fieldpaths.quoted(index.field_names[0]) for index in (self.new, named_then))
        read_then = {"value": expression.replace(path_now, path_then, 1), "id": "_rowid"}
        rows = self.after.scanner(
            {"value": expression, "id": "_rowid"},
            f"_rowid < {next_id}" if then.has_stable_row_ids else None,
            limit=max(1, SEARCHED_BYTES // width),
            fragments=fragments,
            batch_size=budget.current().rows(width),
        )
        for batch in rows.to_batches() if fragments else ():
            old = then.scanner(read_then, row_addr_allowlist=private.encoded_rows(batch["id"].to_pylist())).to_table()
            now = pa.table(batch).take(pc.index_in(old["id"], batch["id"]))
            for place in arrays.differing(old["value"].combine_chunks(), now["value"].combine_chunks()):
                yield now[place : place + 1].append_column("old", old["value"][place : place + 1])

    def _last_indexed(self) -> LanceDataset:
        """Return the oldest version that has the index as it was before this change."""
        ds, segments = self.before, {segment.uuid for segment in self.old.segments}

        def has_segments(version: int) -> bool:
            return segments <= {
                s.uuid for index in ds.checkout_version(version).describe_indices() for s in index.segments
            }

        built = max(segment.dataset_version_at_last_update for segment in self.old.segments)
        versions = sorted(ref["version"] for ref in ds.version_refs() if built <= ref["version"] < ds.version)
        return ds.checkout_version([*versions, ds.version][bisect.bisect_left(versions, True, key=has_segments)])


def ids_of(fragments: list[LanceFragment]) -> set[int]:
    return {fragment.fragment_id for fragment in fragments}
