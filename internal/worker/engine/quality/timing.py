"""Times queries as an application sends them: with a limit of ten, and fetching all columns of their rows."""

from __future__ import annotations

import statistics
import time
from collections.abc import Callable, Iterable, Sequence

from lance import LanceDataset, LanceScanner
from lance.fragment import LanceFragment

from engine import budget
from engine.lancelib import errors
from engine.lancelib.errors import brief
from engine.message import Message, Reason
from engine.protocol import Measurement
from engine.quality import columns

Scan = Callable[[], LanceScanner]

LEAST_RUNS, SETTLING = 3, 4  # runs
HURRIED = 2  # runs; the first alone has cold caches, and would overstate what an index gains
PATIENCE = 800  # milliseconds, after which no further query is timed for the same figure


def add_times(found: Measurement, query: Callable[[], float], scan: Callable[[], float]) -> Measurement:
    """Time an index that has passed. These queries read all columns, so their failure says nothing against it."""
    try:
        before = query()
        scan_ms = round(scan(), 2)
        query_ms = statistics.median([before, query(), query()])  # one busy moment can spoil a whole round
        return found | {"query_ms": query_ms, "scan_ms": scan_ms, "fetches_rows": True}
    except BaseException as error:  # a panic in Lance is no Exception
        if errors.may_pass(error):
            raise
        what = f"queries were not timed, since their rows cannot be read: {brief(error)}"
        return found | {"notices": [*found.get("notices", []), Message(Reason.NOT_CHECKED, what)]}


def warm(scans: Iterable[Scan]) -> float:
    """Return the median milliseconds of queries whose files are cached, as they are in a running application."""
    return round(median(min(run(scan), run(scan)) for scan in scans), 2)


def median(times: Iterable[float]) -> float:
    """Take measurements until they have used up the patience. Many fragments or columns make each query slow."""
    found, deadline = [], time.monotonic() + PATIENCE / 1000
    for one in times:
        found.append(one)
        if time.monotonic() > deadline:
            break
    return statistics.median(found)


def settled(scan: Scan, hurried: bool = False) -> float:
    """Time a query without an index, as the best of some runs."""
    times: list[float] = []
    while len(times) < (HURRIED if hurried else SETTLING) and (len(times) < LEAST_RUNS or sum(times) < PATIENCE):
        with budget.ordinary_heap():
            times.append(run(scan))
    return min(times)


def run(scan: Scan) -> float:
    return columns.timed(lambda: scan().to_table())[1]


def times_larger(ds: LanceDataset, fragments: Sequence[LanceFragment]) -> float:
    """Return the factor from the time of a scan of some fragments to that of the table."""
    return sum(f.physical_rows for f in ds.get_fragments()) / max(1, sum(f.physical_rows for f in fragments))
