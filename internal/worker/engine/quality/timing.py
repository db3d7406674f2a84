"""Times queries as an application sends them: with a limit of ten, and fetching all columns of their rows."""

from __future__ import annotations

import statistics
from collections.abc import Callable, Iterable, Sequence

from lance import LanceDataset, LanceScanner
from lance.fragment import LanceFragment

from engine.outcome import brief
from engine.protocol import Measurement
from engine.quality import columns

Scan = Callable[[], LanceScanner]

SETTLING = 8  # runs
PATIENCE = 1500  # milliseconds, after which a query is not repeated further


def add_times(found: Measurement, query: Callable[[], float], scan: Callable[[], float]) -> Measurement:
    """Time an index that has passed. These queries read all columns, so their failure says nothing against it."""
    try:
        return found | {"query_ms": query(), "scan_ms": round(scan(), 2), "fetches_rows": True}
    except BaseException as error:  # a panic in Lance is no Exception
        if columns.may_pass(error):
            raise
        warning = f"queries were not timed, since their rows cannot be read: {brief(error)}"
        return found | {"warnings": [*found.get("warnings", []), warning]}


def warm(scans: Iterable[Scan]) -> float:
    """Return the median milliseconds of queries whose files are cached, as they are in a running application."""
    return round(statistics.median(best_time(scan, 2) for scan in scans), 2)


def settled(scan: Scan) -> float:
    """Time a query without an index. The first few take up to three times as long, until the process has the memory."""
    return best_time(scan, SETTLING)


def best_time(scan: Scan, runs: int) -> float:
    times: list[float] = []
    while len(times) < runs and (len(times) <= 1 or sum(times) < PATIENCE):
        times.append(columns.timed(lambda: scan().to_table())[1])
    return min(times)


def times_larger(ds: LanceDataset, fragments: Sequence[LanceFragment]) -> float:
    """Return the factor from the time of a scan of some fragments to that of the table."""
    return sum(f.physical_rows for f in ds.get_fragments()) / max(1, sum(f.physical_rows for f in fragments))
