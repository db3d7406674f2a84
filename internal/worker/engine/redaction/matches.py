"""Finds the stored rows that match the filter, deleted or not.

A column that is added or rewritten has fillers in the places of deleted rows: nulls, or copies of another row's value.
Nothing shows which of a fragment's files is an original, since the first one may have been dropped or replaced. So the
filter tells nothing about the deleted rows of a fragment with several files.

Lance's errors quote the filter and the values of rows, so none of them is passed on unless it is about a file.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from lance import LanceDataset, LanceScanner

from engine.damage.structure import File
from engine.lancelib import errors, manifest, pages, private, protobuf
from engine.lancelib.deletions import OFFSET
from engine.message import Reason
from engine.outcome import Refusal
from engine.redaction import misreadings
from engine.redaction.versions import Offsets, Version

NO_COLUMN = r"No field named|Column .* does not exist"
LACKS_COLUMN = "lacks a column of the filter"
OF_A_FILE = rf"(?s)^(?!.*(Invalid user input|Cast error|Parser error|Query Execution error)).*({errors.PASSING})"


class UnfitError(Exception):
    """Says why the filter does not apply to a version."""


class Found(NamedTuple):
    """What the filter says of one fragment of a version."""

    rows: Offsets  # that match, deleted or not
    undecided: Offsets  # the deleted rows that may have matched


class Matches:
    def __init__(self, where: str) -> None:
        self._where = where
        self._known: dict[object, Offsets] = {}  # by the columns and the files of a fragment
        self._fits: dict[object, str] = {}  # by the columns: why not, or nothing

    def of(self, version: Version) -> dict[int, Found]:
        """Search each fragment. A fragment that several versions have is read once."""
        columns = tuple(version.stored.columns())
        if columns not in self._fits:
            self._fits[columns] = self._try(version)
        if why := self._fits[columns]:
            raise UnfitError(why)
        keys = {number: (columns, number, files_of(version, number)) for number in version.fragments}
        if unread := [number for number, key in keys.items() if key not in self._known]:
            found = self._scan(version, unread)
            self._known |= {keys[number]: private.bitmap_of(found[number]) for number in unread}
        results = {}
        for number, key in keys.items():
            is_backfilled = len(files_of(version, number)) > 1
            undecided = version.deleted(number) if is_backfilled else private.bitmap_of([])
            results[number] = Found(self._known[key] - undecided, undecided)
        return results

    def _scanner(self, ds: LanceDataset) -> LanceScanner:
        return ds.scanner([], self._where, with_row_address=True, use_scalar_index=False, **pages.STREAMED)

    def _try(self, version: Version) -> str:
        empty = version.open({})
        try:
            self._scanner(empty).explain_plan()
        except (KeyboardInterrupt, SystemExit):
            raise
        except BaseException as error:  # a panic in Lance is no Exception
            lacks = re.search(NO_COLUMN, str(error))
            return LACKS_COLUMN if lacks else "has columns of types that do not fit the filter"
        misreadings.check(self._where, empty.schema)
        return ""

    def _scan(self, version: Version, fragments: list[int]) -> dict[int, list[int]]:
        whole = {n: protobuf.replaced(version.fragments[n], {manifest.DELETIONS: None}) for n in fragments}
        found = defaultdict(list)
        for address in self._addresses(version.open(whole)):
            found[address >> 32].append(address & OFFSET)
        return found

    def _addresses(self, ds: LanceDataset) -> Iterator[int]:
        try:
            for batch in self._scanner(ds).to_batches():
                yield from batch["_rowaddr"].to_pylist()
        except (KeyboardInterrupt, SystemExit):
            raise
        except BaseException as error:  # a panic in Lance is no Exception
            if re.search(OF_A_FILE, str(error)):
                raise
            why = "the filter fails on a stored row, as a cast or a division can; deleted rows count too"
            raise Refusal(Reason.INVALID, why, "use a filter that any value passes, as with TRY_CAST") from None


def files_of(version: Version, fragment: int) -> tuple[tuple[File, tuple[int, ...]], ...]:
    """Return what decides the values of a fragment: each file, with the fields that it supplies."""
    metadata = version.described.fragments[fragment]
    described = [*metadata.files, *(overlay.data_file for overlay in metadata.overlays)]
    return tuple(zip(version.described.data_files(metadata), (tuple(f.fields) for f in described), strict=True))
