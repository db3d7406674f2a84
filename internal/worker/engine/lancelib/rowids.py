"""Stores the stable row ids of a compacted fragment so that an older Lance reads them quickly, and finds all rows.

A fragment's ids are a list of segments. Rows that were deleted or updated leave gaps in them, which does three harms:

- Lance before 11 finds the id of each row by counting from the start of such a segment, so a scan takes quadratic time.
- For a search, Lance before 9 removes the gaps from the ids of all earlier segments too. Updated rows keep their ids,
  so those can lie in the gaps. Its own compaction puts the segments of several fragments behind each other, and turns
  an ascending array into a range with gaps.
- With a scalar index, Lance before 4 panics or reads wrong rows if any segment but the first has its gaps in a bitmap.
"""

from __future__ import annotations

import bisect
import functools
import itertools
import json
import struct
from collections.abc import Iterable, Iterator, Sequence

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset
from lance.fragment import FragmentMetadata, RowIdMeta, RowIdSequence
from lance.optimize import RewriteResult

from engine.lancelib.protobuf import delimited, fields, numeric, repeated

READS_LONG_SEGMENTS = (11, 0)
FINDS_MOVED_ROWS_ONCE = (10, 0)
READS_OVERLAPS = (9, 0)
READS_LATER_BITMAPS = (4, 0)
LONGEST = 256  # ids in a segment with gaps
SHORTEST = 16  # ids that are worth a segment of their own
LONGEST_ARRAY = 1024  # so that the offsets mostly fit into two bytes
BATCH = 1 << 20  # ids that are read at once

SEGMENTS = 1  # the field of RowIdSequence
WITH_GAPS = {2, 3}  # the fields of U64Segment that have a range, with its gaps in a list or in a bitmap
ARRAY = 5  # another one. A delete never turns it into a range with gaps, as it may a sorted array.
U16, U32, U64 = 1, 2, 3  # of EncodedU64Array
BASE, OFFSETS = 1, 2  # of each of those


def for_reader(ds: LanceDataset, results: list[RewriteResult], reader: tuple[int, ...]) -> list[RewriteResult]:
    """`ds` must have all fragments that will precede the new ones, with the rows that were updated meanwhile."""
    if reader >= READS_LONG_SEGMENTS or not ds.has_stable_row_ids:
        return results
    live = LiveIds(ds)
    return [reencoded(result, live, reader) for result in results]


def reencoded(result: RewriteResult, live: LiveIds, reader: tuple[int, ...]) -> RewriteResult:
    content = json.loads(result.json())
    sources = {f.id for f in result.original_fragments}
    written: list[pa.Array] = []
    for fragment in content["new_fragments"]:
        if stored := (fragment.get("row_id_meta") or {}).get("Inline"):
            ids = decoded(bytes(stored))
            others = itertools.chain(written, live.near(ids, but=sources))
            earlier = between(ids, others) if reader < READS_OVERLAPS else []
            fragment["row_id_meta"] = {"Inline": list(b"".join(segments(ids, reader, earlier)))}
            written.append(ids)
    return RewriteResult.from_json(json.dumps(content))


class LiveIds:
    """Reads the ids of one version. Large fragments seldom overlap, so most are read only once, for their bounds."""

    def __init__(self, ds: LanceDataset) -> None:
        self._ds = ds

    def near(self, ids: pa.Array, but: set[int]) -> Iterator[pa.Array]:
        """Yield the ids of the fragments that overlap with the range of these."""
        least, most = pc.min(ids).as_py(), pc.max(ids).as_py()
        overlapping = {number for number, low, high in self._bounds if low < most and high > least} - but
        if fragments := [f for f in self._ds.get_fragments() if f.fragment_id in overlapping]:
            scanner = self._ds.scanner(columns=[], with_row_id=True, fragments=fragments, batch_size=BATCH)
            for batch in scanner.to_batches():
                yield batch["_rowid"]

    def overlap_with_earlier(self, fragments: set[int]) -> bool:
        """Say whether some rows of these fragments may have been updated out of one that precedes them."""
        first = min(fragments)
        own = [(low, high) for number, low, high in self._bounds if number in fragments]
        earlier = [(low, high) for number, low, high in self._bounds if number < first]
        return any(low < most and high > least for least, most in own for low, high in earlier)

    @functools.cached_property
    def _bounds(self) -> list[tuple[int, int, int]]:
        """Return a fragment's id, and its least and greatest row id, for each batch of its rows."""
        found: list[tuple[int, int, int]] = []
        for batch in self._ds.to_batches(columns=[], with_row_id=True, with_row_address=True, batch_size=BATCH):
            rows = pa.table({"fragment": batch["_rowaddr"].to_numpy() >> 32, "id": batch["_rowid"]})
            groups = rows.group_by("fragment").aggregate([("id", "min"), ("id", "max")])
            found += [(group["fragment"], group["id_min"], group["id_max"]) for group in groups.to_pylist()]
        return found


def hides_rows(fragment: FragmentMetadata) -> bool:
    """Say whether the gaps of a segment have ids of an earlier one, which no search of a Lance before 9 finds."""
    sequence = bytes(json.loads(fragment.row_id_meta.json()).get("Inline", [])) if fragment.row_id_meta else b""
    stored = list(repeated(sequence, SEGMENTS))
    if len(stored) <= 1:
        return False
    ids = decoded(sequence).to_numpy()
    places = np.argsort(ids, kind="stable")
    ordered = ids[places]
    start = 0
    for segment in stored:
        own = decoded(delimited(SEGMENTS, segment)).to_numpy()
        if len(own) and WITH_GAPS.intersection(dict(fields(segment))):
            low, high = np.searchsorted(ordered, own[[0, -1]])
            if places[low : high + 1].min() < start:
                return True
        start += len(own)
    return False


def between(ids: pa.Array, others: Iterable[pa.Array]) -> list[pa.Array]:
    """Return one of the other ids for each gap that holds any, so that the memory does not grow with the table.

    An id that is in both has a deletion carried over, which the next compaction turns into such a gap.
    """
    if not ids:
        return []
    ordered = ids.sort().to_numpy()
    in_gap_before = ordered.copy()
    found = np.zeros(len(ids), bool)
    for some in map(pa.Array.to_numpy, others):
        inside = some[(some > ordered[0]) & (some < ordered[-1])]
        gaps = np.searchsorted(ordered, inside)
        np.minimum.at(in_gap_before, gaps, inside)
        found[gaps] = True
    return [pa.array(in_gap_before[found])]


def segments(ids: pa.Array, reader: tuple[int, ...], earlier: Sequence[pa.Array] = ()) -> Iterator[bytes]:
    """Encode the long runs as ranges, and the ids between them as arrays. `earlier` are ids of other fragments."""
    skipped = sum(map(len, earlier))
    found = runs(pa.concat_arrays([*earlier, ids]), may_overlap=reader >= READS_OVERLAPS)
    bounds = [0, *(end - skipped for _, end in found if end > skipped)]
    done = 0
    for start, end in itertools.pairwise(bounds):
        if end - start >= min(SHORTEST, len(ids)):
            yield from arrays(ids[:start], done, bounds)
            run = ids[start:end]
            if reader < READS_LATER_BITMAPS and has_gaps(run):
                yield array(run)  # in one piece, since the application's own compaction makes a bitmap of each
            else:
                yield from ranges(run)
            done = end
    yield from arrays(ids, done, bounds)


def runs(ids: pa.Array, may_overlap: bool) -> Iterator[tuple[int, int]]:
    """Return the bounds of ascending runs. Unless they may overlap, one ends at a gap that may hold an earlier id."""
    continues = pc.greater(ids[1:], ids[:-1])
    if not may_overlap:
        above_all_earlier = pc.equal(ids, pc.cumulative_max(ids))[:-1]
        none_between = pc.equal(pc.pairwise_diff(pc.rank(ids).cast(pa.int64())), 1)[1:]
        continues = pc.and_(continues, pc.or_(above_all_earlier, none_between))
    lasts = pc.indices_nonzero(pc.invert(continues)).to_pylist()
    return itertools.pairwise([0, *(last + 1 for last in lasts), len(ids)])


def has_gaps(run: pa.Array) -> bool:
    return bool(run[-1].as_py() - run[0].as_py() >= len(run))


def ranges(ids: pa.Array) -> Iterator[bytes]:
    """Halve ascending ids until each part is short or has no gaps."""
    if len(ids) <= LONGEST or not has_gaps(ids):
        yield encoded(ids)
        return
    middle = len(ids) // 2
    yield from ranges(ids[:middle])
    yield from ranges(ids[middle:])


def arrays(ids: pa.Array, first: int, bounds: list[int]) -> Iterator[bytes]:
    """Encode the ids from a position on. Where they ascend, each run stays by itself."""
    for start in range(first, len(ids), LONGEST_ARRAY):
        part = ids[start : start + LONGEST_ARRAY]
        end = start + len(part)
        cuts = bounds[bisect.bisect_right(bounds, start) : bisect.bisect_left(bounds, end)]
        if not cuts or part != part.sort():
            yield array(part)
            continue
        for run in (ids[a:b] for a, b in itertools.pairwise([start, *cuts, end])):
            yield array(run) if has_gaps(run) else encoded(run)


def array(ids: pa.Array) -> bytes:
    return delimited(SEGMENTS, delimited(ARRAY, packed(ids.to_pylist())))


def packed(ids: list[int]) -> bytes:
    base = min(ids)
    for field, code, limit in ((U16, "H", 2**16), (U32, "I", 2**32)):
        if max(ids) - base < limit:
            offsets = struct.pack(f"<{len(ids)}{code}", *(number - base for number in ids))
            return delimited(field, numeric(BASE, base) + delimited(OFFSETS, offsets))
    return delimited(U64, delimited(OFFSETS, struct.pack(f"<{len(ids)}Q", *ids)))


def decoded(sequence: bytes) -> pa.Array:
    stored = RowIdMeta.from_dict({"Inline": list(sequence)})  # type: ignore[attr-defined]
    return RowIdSequence.from_inline_metadata(stored).to_pyarrow()


def encoded(ids: pa.Array) -> bytes:
    """Return a sequence of one segment, of the kind that Lance finds smallest."""
    return bytes(json.loads(RowIdSequence(ids).to_inline_metadata().json())["Inline"])
