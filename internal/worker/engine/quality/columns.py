"""Names, samples and parts of a column, for the queries that test its index."""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, TypeVar

import pyarrow as pa
from lance import LanceDataset
from lance.fragment import LanceFragment

from engine.message import Message, Reason
from engine.protocol import Measurement

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

T = TypeVar("T")

PROBE = 16  # rows that tell how large the others are
SAMPLE_BYTES = 32 << 20


def covered(ds: LanceDataset, index: IndexDescription) -> list[LanceFragment]:
    ids = {fragment for segment in index.segments for fragment in segment.fragment_ids}
    return [fragment for fragment in ds.get_fragments() if fragment.fragment_id in ids]


def part(fragments: Sequence[LanceFragment], rows: int) -> list[LanceFragment]:
    """Pick fragments with about so many rows, evenly from the last to the first. Tiny ones alone are no fair part."""
    sizes = [fragment.physical_rows for fragment in fragments]
    step = max(1, min(sum(sizes) // rows, len(sizes)))
    while step > 1 and 2 * sum(sizes[::-step]) < rows:
        step -= 1
    return list(fragments[::-step])[::-1]


def sample(
    ds: LanceDataset, expression: str, count: int, fragments: Sequence[LanceFragment] | None = None, width: int = 0
) -> pa.Table:
    """Read random rows, as `value` and `id`, without the NULLs. The same table gives the same rows.

    Unless the `width` of a row is given, a few are read first to measure it.
    """
    wanted = None if fragments is None else {fragment.fragment_id for fragment in fragments}
    starts, sizes, start = [], [], 0
    for fragment in ds.get_fragments():
        size = fragment.count_rows()
        if size and (wanted is None or fragment.fragment_id in wanted):
            starts.append(start)
            sizes.append(size)
        start += size
    columns = {"value": expression, "id": "_rowid"}
    if not sizes:
        return pa.table({"value": pa.nulls(0), "id": pa.array([], pa.uint64())})
    positions = drawn(starts, sizes, count)
    if width:
        fitting = max(PROBE, SAMPLE_BYTES // width)
    else:
        probe = ds.take(sorted(positions[:PROBE]), columns)
        fitting = max(PROBE, SAMPLE_BYTES * probe.num_rows // max(1, probe.nbytes))
    rows = ds.take(sorted(positions[:fitting]), columns)
    rows = rows.filter(rows["value"].is_valid())
    if rows.num_rows < min(PROBE, sum(sizes)) and len(positions) < sum(sizes):  # a column of nearly only NULLs
        filled, most = f"{expression} IS NOT NULL", min(count, fitting)
        return ds.scanner(columns, filled, most, fragments=fragments, use_scalar_index=False).to_table()
    return rows


def drawn(starts: list[int], sizes: list[int], count: int) -> list[int]:
    """Draw different positions from ranges, in random order."""
    dice, total = random.Random(0), sum(sizes)
    ranges, before, positions = iter(zip(starts, sizes, strict=True)), 0, []
    start, size = next(ranges)
    for number in sorted(dice.sample(range(total), min(count, total))):
        while number >= before + size:
            before += size
            start, size = next(ranges)
        positions.append(start + number - before)
    dice.shuffle(positions)
    return positions


def timed(run: Callable[[], T]) -> tuple[T, float]:
    """Return a result, and the milliseconds that it took."""
    start = time.perf_counter()
    return run(), (time.perf_counter() - start) * 1000


def untested(why: str) -> Measurement:
    return {"queries": 0, "notices": [Message(Reason.NOT_CHECKED, f"the index was not tested: {why}")]}
